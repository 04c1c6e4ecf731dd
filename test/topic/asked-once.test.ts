import { afterEach, expect, test, vi } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { deviceName } from '../../src/chat/devices.ts'
import type { NoticeTargets } from '../../src/chat/devices.ts'
import { invitationsName } from '../../src/chat/invitations.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { limits, MemoryShare } from '../../src/limits.ts'
import { Partition } from '../../src/partition/partition.ts'
import { silentLogger } from '../../src/ports.ts'
import { tellDevice } from '../../src/session/devices.ts'
import { forRequest } from '../../src/session/deadline.ts'
import { personOf } from '../../src/session/login-providers.ts'
import { maxOwed } from '../../src/session/owed.ts'
import { refusal, type Refusal } from '../../src/session/refusal.ts'
import type { SessionOptions } from '../../src/session/session-options.ts'
import type { Session } from '../../src/session/session.ts'
import { invitationHash, SignUpPolicy } from '../../src/session/sign-up.ts'
import { VirtualEdge } from '../session/virtual-edge.ts'
import { truthOf } from './drawn-links.ts'
import { LateLinks } from './late-links.ts'
import { account, Client, World } from './world.ts'

// What nobody would ask for a second time, at an owner that refuses all for a while.

const [annId, benId] = [userIdFromHalves(1, 1), userIdFromHalves(1, 2)]
const chat = p2pName(annId, benId)
const head = '{"webrtc":"started"}'
const call = { kind: 'pub', producer: '', n: 0, hash: 1, head, content: '1', noecho: true } as const

afterEach(() => void vi.restoreAllMocks())

/** Node 1 owns all. Ann and Ben have their chat open on node 2. */
async function scene() {
  const world = await new World(2).start(1)
  await account(world, 1, annId, 'ann')
  await account(world, 1, benId, 'ben')
  const [ann, ben] = [new Client(world, 2, annId, 'a'), new Client(world, 2, benId, 'b')]
  for (const client of [ann, ben]) await client.sub(chat)
  const { hub } = world.node(2)
  const settled = async <T>(answer: T) => (await world.settle(), answer)
  const whileFull = async (task: () => unknown, ms = 2_000): Promise<void> => {
    const full = vi.spyOn(MemoryShare.prototype, 'isFull', 'get').mockReturnValue(true)
    void task()
    await world.settle(ms)
    full.mockRestore()
  }
  const note = (by: Client, event: string, seq = 1) =>
    settled(by.send(chat, { kind: 'note', what: 'call', seq, event }))
  const order = (entity: string, ask: EntityRequest) => settled(hub.order(entity, ask))
  const states = () => ben.got.flatMap(({ data }) => data?.head.webrtc ?? [])
  const edge = new VirtualEdge(world, world.node(2))
  return { world, hub, edge, ann, ben, settled, whileFull, note, order, states }
}

test('a call that nobody answers ends', async () => {
  const { world, ann, whileFull, states } = await scene()
  await ann.ask(chat, call)
  await whileFull(() => {}, 31_000)
  await world.settle(2_000)
  expect(states()).toEqual(['started', 'missed'])
})

test.for(['is gone', 'hangs up'])('a call ends whose caller %s', async (how) => {
  const { world, ann, ben, whileFull, note, states } = await scene()
  await ann.ask(chat, call)
  await note(ben, 'accept')
  await world.settle(2_000)
  await whileFull(() => (how === 'is gone' ? ann.gone() : note(ann, 'hang-up')))
  await world.settle(2_000)
  expect(states()).toEqual(['started', 'accepted', 'disconnected'])
  expect((await ben.ask(chat, call)).code).toBe(202)
})

test('also if the call is accepted just after the hang-up was refused', async () => {
  const { world, ann, ben, whileFull, note, states } = await scene()
  await ann.ask(chat, call)
  await whileFull(() => note(ann, 'hang-up'), 0)
  await note(ben, 'accept')
  await world.settle(2_000)
  expect(states()).toEqual(['started', 'accepted', 'disconnected'])
})

test('a refused hang-up of another session, or of another call, ends nothing', async () => {
  const { world, ann, ben, whileFull, note, states } = await scene()
  const other = ann.beside('other')
  await other.sub(chat)
  await ann.ask(chat, call)
  await note(ben, 'accept')
  await whileFull(() => note(other, 'hang-up'), 0)
  await whileFull(() => note(ann, 'hang-up', 2), 0)
  await world.settle(2_000)
  expect(states()).toEqual(['started', 'accepted'])
})

test('last seen is stored', async () => {
  const { world, ann, ben, whileFull } = await scene()
  await ann.me()
  await whileFull(() => ann.gone())
  await world.settle(2_000)
  await ben.me()
  const { sub } = await ben.ask(meTopic(benId), { kind: 'get', query: { what: ['sub'] } })
  expect(sub[0].seen).toMatchObject({ ua: 'test' })
})

/** Ann's phone has logged in. */
async function withPhone() {
  const it = await scene()
  const warnings: object[] = []
  const logger = { warn: (fields: object) => warnings.push(fields) }
  const deps = { ...it.edge.deps, options: { takesDevices: true }, logger }
  const session = () => ({ deps, uid: annId, serial: 1, lang: '', platform: 'ios', sid: 'a' })
  const tell = (device: string, before = '') =>
    tellDevice({ ...session(), device } as unknown as Session, before)
  const devices = async () => {
    const targets = await it.order(annId, { kind: 'notice', topic: chat, seen: [] })
    return (targets as NoticeTargets).devices.map(({ id }) => id)
  }
  await it.settled(tell('phone'))
  expect(await devices()).toEqual(['phone'])
  return { ...it, session, tell, devices, deps, warnings }
}

test('a phone that logs out gets no more notices, at the price of a few requests', async () => {
  const { world, whileFull, tell, devices } = await withPhone()
  const asked = vi.spyOn(Partition.prototype, 'ask')
  await whileFull(() => tell('', 'phone'), 10_000)
  await world.settle(10_000)
  expect(await devices()).toEqual([])
  expect(asked.mock.calls.filter(([, { kind }]) => kind === 'device-remove')).toHaveLength(8)
})

test('also if its account has no owner for a while', async () => {
  const { world, tell, devices } = await withPhone()
  world.kill(1)
  void tell('', 'phone')
  await world.settle(2 * limits.requestDeadlineMs)
  await world.start(2)
  expect(await devices()).toEqual([])
})

test('also if it is lost with a link, and then refused', async () => {
  const { world, whileFull, tell, devices } = await withPhone()
  const links = new LateLinks(world)
  links.hold(2, 1)
  void tell('', 'phone')
  await world.settle(limits.requestDeadlineMs + 500)
  await whileFull(() => {
    links.reset(2, 1)
    links.release(2, 1)
  })
  await world.settle(4_000)
  expect(await devices()).toEqual([])
})

test('also if it is refused for nearly two minutes', async () => {
  const { world, whileFull, tell, devices, warnings } = await withPhone()
  await whileFull(() => tell('', 'phone'), 105_000)
  await world.settle(10_000)
  expect([await devices(), warnings]).toEqual([[], []])
})

test('a logout that is given up is counted, and the log names the account', async () => {
  const { edge, whileFull, tell, warnings } = await withPhone()
  await whileFull(() => tell('', 'phone'), 121_000)
  expect(warnings).toEqual([{ request: 'device-remove', entity: annId, why: 'queue-full' }])
  expect(edge.counts.get('session_given_up_total')).toBe(1)
})

test('a logout is owed until it is carried out, and a stop before that names the account', async () => {
  const { world, edge, whileFull, tell, deps, warnings } = await withPhone()
  const { owed } = edge.deps
  world.kill(1)
  void tell('', 'phone')
  for (const ms of [10, 2 * limits.requestDeadlineMs]) {
    await world.settle(ms)
    expect(owed.size).toBe(1)
  }
  await world.start(2)
  expect(owed.size).toBe(0)
  await whileFull(() => tell('', 'phone'))
  owed.giveUp({ ...silentLogger, ...deps.logger })
  expect(warnings).toEqual([{ request: 'device-remove', entity: annId }])
})

test('one account cannot take all room for logouts', async () => {
  const { edge, whileFull, tell, warnings } = await withPhone()
  const { owed } = edge.deps
  const never = new Promise(() => {})
  for (let n = 0; n <= maxOwed / 2; n++)
    void owed.until(never, { request: 'device-remove', entity: annId })
  await whileFull(() => tell('', 'phone'), limits.requestDeadlineMs)
  expect(warnings).toHaveLength(1)
  expect(owed.hasRoomFor(benId)).toBe(true)
})

/** Ben logs in on Ann's phone, and no owner answers for a minute. */
async function withPhoneLent(takesDevices = true, behindMs = 0) {
  const it = await withPhone()
  const deps = { ...it.deps, options: { takesDevices }, clock: it.world.time.ahead(-behindMs) }
  const his = { ...it.session(), deps, uid: benId, device: 'phone', hasEnded: false }
  it.world.kill(1)
  void tellDevice(his as unknown as Session)
  await it.world.settle(60_000)
  const retries = () => it.edge.counts.get('session_device_retries_total')
  const mend = async () => {
    await it.world.start(2)
    await it.world.settle(20_000)
    return it.order(deviceName('phone'), { kind: 'name-find' })
  }
  return { ...it, his, retries, mend }
}

test.for([true, false])(
  'a login ends the notices of the earlier user as soon as owners answer; with push: %s',
  async (takesDevices) => {
    const { edge, devices, retries, mend } = await withPhoneLent(takesDevices)
    expect(edge.deps.owed.size).toBe(0)
    // Ben is not registered so late: he may have logged out by another connection.
    expect([await mend(), await devices(), retries()]).toEqual([null, [], 6])
  },
)

test.for([0, 30_000])('that undoes no later login, with a clock %i ms behind', async (behindMs) => {
  const { world, settled, tell, devices, retries } = await withPhoneLent(true, behindMs)
  await world.start(2)
  await settled(tell('phone'))
  expect(retries()).toBe(5)
  await world.settle(40_000)
  expect([await devices(), retries()]).toEqual([['phone'], 6])
})

test.for(['ends', 'logs out'])('it is not tried any more when the session %s', async (how) => {
  const { world, his, retries } = await withPhoneLent()
  const before = retries()
  if (how === 'ends') his.hasEnded = true
  else void tellDevice(Object.assign(his, { device: '' }) as unknown as Session, 'phone')
  await world.settle(40_000)
  expect(retries()).toBe(before)
})

test('a late logout does not undo the next login', async () => {
  const { world, whileFull, tell, devices } = await withPhone()
  await whileFull(() => tell('', 'phone'))
  void tell('phone')
  await world.settle(4_000)
  expect(await devices()).toEqual(['phone'])
})

/** There is an invitation for one account. */
async function withInvitation() {
  const { world, hub, edge, order, ...it } = await scene()
  const once = { uses: 1, createdAt: 0, expiresAt: world.time.now() + 60_000, note: '', usedBy: [] }
  const invitation = { hash: invitationHash('code'), ...once }
  await order(invitationsName, { kind: 'invitation-create', invitation })
  const policy = new SignUpPolicy({ signUp: 'invitation' } as SessionOptions, hub)
  const credentials = [{ meth: 'invite', val: 'code' }]
  const request = { address: '', isAnonymous: false, isByRoot: false, credentials }
  const take = (n: number) =>
    it.settled(policy.take(request, userIdFromHalves(2, n), forRequest(edge.deps)))
  return { ...it, world, take }
}

test('an invitation of which no account came is good again', async () => {
  const { world, whileFull, take } = await withInvitation()
  await whileFull((await take(1)) as () => void)
  await world.settle(4_000)
  expect(await take(2)).toBeTypeOf('function')
})

test('also if it was taken, and the answer came too late', async () => {
  const { world, take } = await withInvitation()
  const raft = world.groupOf(invitationsName)
  raft.commits = false
  const first = take(1)
  await world.settle(limits.requestDeadlineMs)
  expect(await first).toMatchObject({ error: 'no-owner' })
  raft.commits = true
  raft.commit()
  expect(await take(2)).toBeTypeOf('function')
  expect(await take(3)).toMatchObject({ error: 'policy' })
})

test.for(['its provider refuses the link', 'it is made too late'])(
  'an account that nobody could log in to is deleted, if %s',
  async (how) => {
    const { world, edge, whileFull, order } = await scene()
    const uid = userIdFromHalves(3, 1)
    const deps = { ...edge.deps, mint: { ...edge.deps.mint, user: () => uid } }
    let refuse = (): void => {}
    const link = () => new Promise<Refusal>((answer) => (refuse = () => answer(refusal('denied'))))
    const raft = world.groupOf(uid)
    raft.commits = how !== 'it is made too late'
    const login = personOf(forRequest(deps), { isDisabled: false, profile: {}, link })
    await world.settle(limits.requestDeadlineMs + 100)
    raft.commits = true
    raft.commit()
    await whileFull(refuse)
    await world.settle(4_000)
    expect(await login).toHaveProperty('error')
    expect(await order(uid, { kind: 'card' })).toMatchObject({ state: 'del' })
  },
)

test('also if the owner to which that goes has lost the account, and cannot say so', async () => {
  const world = await new World(3).start(1)
  const late = new LateLinks(world)
  const { deps } = new VirtualEdge(world, world.node(2))
  const uid = userIdFromHalves(3, 1)
  const link = async (): Promise<Refusal> => {
    late.cut(1, 2)
    late.hold(3, 2)
    world.groupOf(uid).elect(3)
    late.mend(2, 1)
    return refusal('taken')
  }
  const mint = { ...deps.mint, user: () => uid }
  void personOf(forRequest({ ...deps, mint }), { isDisabled: false, profile: {}, link })
  await world.settle()
  late.mend(1, 2)
  late.release(3, 2)
  await world.settle(limits.requestDeadlineMs + 500)
  expect(await truthOf(world, uid, { kind: 'card' })).toMatchObject({ state: 'del' })
})
