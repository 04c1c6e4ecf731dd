import { expect, test } from 'vitest'
import { J, R } from '../../src/chat/access-mode.ts'
import type { Command } from '../../src/chat/command.ts'
import { maxSmallGroup } from '../../src/chat/large-group.ts'
import { KnownMembers } from '../../src/edge/known-members.ts'
import { work } from '../../src/edge/work-debts.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { changed } from './drawn-lists.ts'
import { LateLinks } from './late-links.ts'
import { account, Client } from './world.ts'

// Apps take rights from news, lists and answers, and believe what comes last. That must be how they are.

/** Reads slowly as a session does. */
class App extends Client {
  sendKept(): void {
    this.got.push(...this.kept.splice(0).map(([, frame]) => frame))
  }

  /** As `want/given`. */
  shows(uid: string): string {
    const changes = this.got.flatMap(({ pres, ctrl, meta }) => {
      const whose = pres?.topic === 'me' ? pres.tgt : pres?.src
      if (pres?.what === 'acs') return (whose ?? this.uid) === uid ? pres.dacs : []
      if (ctrl?.params?.acs) return (ctrl.params.user ?? this.uid) === uid ? ctrl.params.acs : []
      return meta?.sub?.find(({ user }: any) => user === uid)?.acs ?? []
    })
    const side = (name: string) => changes.reduce((mode, it) => changed(mode, it[name]), '')
    return `${side('want')}/${side('given')}`
  }
}

const enter: Command = { kind: 'sub', get: { what: ['sub'] } }
const want = (mode: string): Command => ({ kind: 'set', sub: { mode } })

/** Node 1 owns all, and everybody acts on node 2. Ann owns the group, and has it open on node 3 as well. */
async function scene(aheadMs: readonly number[] = []) {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 2, aheadMs }, 2)
  const [ann, ben] = [clients[0]!, clients[1]!]
  await world.settle(aheadMs.length > 0 ? 5_000 : 0)
  const app = new App(world, 3, ann.uid, 'app')
  await app.ask(group, enter)
  const give = (mode: string): Command => ({ kind: 'set', sub: { user: ben.uid, mode } })
  const send = (by: Client, command: Command) => (by.send(group, command), world.settle())
  const log = world.groupOf(group)
  return { world, log, late: new LateLinks(world), ann, ben, app, give, send }
}

test('an answer overtakes the news of an earlier change in the same commit', async () => {
  const { world, log, ann, ben, app, give, send } = await scene()
  log.commits = false
  await send(ann, give('JRP'))
  await send(app, give('JRWP'))
  log.commits = true
  log.commit()
  await world.settle()
  expect(app.shows(ben.uid)).toBe('JRWPS/JRWP')
})

test('a session that changes rights alone gets no news of that', async () => {
  const { ann, app, give, send } = await scene()
  await send(app, give('JRP'))
  await send(ann, give('JRWP'))
  await send(app, give('JRP'))
  expect(app.pres('acs').map(({ dacs }) => dacs)).toEqual([{ given: '+W' }])
})

test('an answer overtakes the news that wait for a slow reader', async () => {
  const { ann, ben, app, give, send } = await scene()
  app.isSlow = true
  await send(ann, give('JRP'))
  await send(app, give('JRWP'))
  app.sendKept()
  expect(app.shows(ben.uid)).toBe('JRWPS/JRWP')
})

test.for([
  ['others', 'JRW'],
  ['as they were', 'JRWP'],
] as const)(
  'the next owner makes them %s before the answer of the last comes',
  async ([, mode]) => {
    const { world, log, late, ann, ben, app, give, send } = await scene()
    await send(ann, give('JRWP'))
    late.hold(1, 3)
    await send(app, give('JRP'))
    late.hold(3, 2)
    log.elect(2)
    await send(ann, give(mode))
    late.release(3, 2)
    await world.settle()
    late.release(1, 3)
    await world.settle()
    expect(app.shows(ben.uid)).toBe(`JRWPS/${mode}`)
  },
)

test('the same happens to the own rights', async () => {
  const { world, log, late, ann, app, send } = await scene()
  late.hold(1, 3)
  await send(app, want('JRWASDO'))
  late.hold(3, 2)
  log.elect(2)
  await send(ann, want('JRWPASDO'))
  late.release(3, 2)
  await world.settle()
  late.release(1, 3)
  await world.settle()
  expect(app.shows(ann.uid)).toBe('JRWPASDO/JRWPASDO')
})

test('the news of a change without an answer come behind those of a later one', async () => {
  const { world, ann, ben, app, give, send } = await scene()
  const post = world.post.bind(world)
  world.post = (from, to, it) => (to === 3 && it[0] === topicKinds.answer) || post(from, to, it)
  await send(app, give('JRP'))
  await send(ann, give('JRWP'))
  await world.settle(4_000)
  expect(app.shows(ben.uid)).toBe('JRWPS/JRWP')
})

test('news from before a change are not repeated behind its answer, although an earlier one brought none', async () => {
  const { world, ann, ben, give, send } = await scene()
  const app = new App(world, 3, ben.uid, 'on-me')
  await app.me()
  await send(app, { kind: 'set', desc: { private: { arch: true } }, sub: { mode: 'JRWPS' } })
  await send(ann, give('JRP'))
  await send(app, enter)
  await send(ann, give('JRWPS'))
  await send(app, { kind: 'leave', unsub: false })
  await send(app, want('JRWS'))
  expect(app.shows(ben.uid)).toBe('JRWS/JRWPS')
})

test('a list waits at the owner behind the answer to a removal, and later news do not', async () => {
  const { world, log, ann, app, send } = await scene()
  const uids = [1n, 2n, 3n, 4n, 5n].map(userIdFromBigInt)
  const user = uids.find((uid) => world.groupOf(uid) !== log)!
  await account(world, 2, user, 'cem')
  await send(new Client(world, 2, user, 'cem'), enter)
  const ofCem = world.groupOf(user)
  ofCem.commits = false
  await send(app, { kind: 'del', what: 'sub', user, hard: false })
  await send(app, { kind: 'get', query: { what: ['sub'] } })
  await send(ann, want('JRWASDO'))
  ofCem.commits = true
  ofCem.commit()
  await world.settle()
  expect(app.shows(ann.uid)).toBe('JRWASDO/JRWPASDO')
})

test('a mark that has waited for a list does not come behind a later message of its member', async () => {
  const { world, late, ann, ben, app, send } = await scene()
  ann.publish(group, 'first')
  await world.settle()
  late.hold(3, 1)
  await send(app, { kind: 'get', query: { what: ['sub'] } })
  await send(ben, { kind: 'note', what: 'read', seq: 1 })
  ben.publish(group, 'second')
  await world.settle()
  late.release(3, 1)
  await world.settle()
  const marks = app.got.flatMap(({ info, data }) => info ?? data ?? [])
  expect(marks.findLast(({ from }) => from === ben.uid).seq).toBe(2)
})

test('a change is missed under a new owner whose clock is behind', async () => {
  const { world, log, late, ann, ben, app, give, send } = await scene([2_000, 0, 0])
  late.cut(2, 3)
  log.elect(2)
  await send(ann, give('JRP'))
  late.mend(2, 3)
  late.mend(3, 2)
  await world.settle()
  expect(app.shows(ben.uid)).toBe('JRWPS/JRP')
})

test('a change is missed, and the next one comes before the owner has said so', () => {
  const [members, uid] = [new KnownMembers(1_000, 1), userIdFromBigInt(1n)]
  const acs = { want: J | R, given: J | R }
  members.gap()
  members.follow({ kind: 'modes', uid, ...acs, member: true })
  expect(members.compare([{ uid, acs }])).toMatchObject([{ dacs: { want: 'JR', given: 'JR' } }])
  expect(members.compare([{ uid, acs }])).toEqual([])
})

test('news for an earlier session come to the next, and what followed them was not sent', async () => {
  const { world, late, ann, ben, app, give, send } = await scene()
  late.hold(1, 3)
  await send(ann, give('JRP'))
  app.gone()
  await world.settle()
  await send(ann, give('JRWP'))
  const next = new App(world, 3, ann.uid, 'next')
  await send(next, enter)
  late.release(1, 3)
  await world.settle()
  expect(next.shows(ben.uid)).toBe('JRWPS/JRWP')
})

test('the news of a block wait for the session that lifts it', async () => {
  const { world, late, ben, send } = await scene()
  const next = new App(world, 3, ben.uid, 'next')
  late.hold(3, 1)
  await send(next, { kind: 'sub' })
  await send(ben, want('N'))
  late.release(3, 1)
  await world.settle()
  expect(next.shows(ben.uid)).toBe('JRWPS/JRWPS')
})

/** The first session of node 3 enters while its user mutes the group elsewhere. All members are on `me` there. */
async function enterAmong(members: number) {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, members)
  for (const { uid, sid } of clients) void new Client(world, 3, uid, `${sid}-me`).me()
  await world.settle(2_000)
  const [ben, late, { debts }] = [clients[1]!, new LateLinks(world), world.node(3).hub]
  const post = world.post.bind(world)
  let reported = 0
  world.post = (from, to, it) => {
    if (it[0] === topicKinds.interest) reported += it[4].length
    return post(from, to, it)
  }
  const before = debts.chargedMs
  late.hold(3, 1)
  new Client(world, 3, ben.uid, 'next').send(group, { kind: 'sub' })
  await ben.ask(group, want('JRWS'))
  late.release(3, 1)
  await world.settle()
  return { reported, chargedMs: debts.chargedMs - before }
}

test('a session that enters causes no report in a large group, whose owner would name no members', async () => {
  expect((await enterAmong(maxSmallGroup + 1)).reported).toBe(0)
})

test('in a small group its user pays for that report', async () => {
  const { reported, chargedMs } = await enterAmong(maxSmallGroup)
  expect(reported).toBe(maxSmallGroup)
  expect(chargedMs).toBeGreaterThanOrEqual(reported * work.question)
})
