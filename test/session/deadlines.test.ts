import { expect, test } from 'vitest'
import type { LoginRecord } from '../../src/chat/ask.ts'
import type { UserCard } from '../../src/chat/command.ts'
import { loginNameOf } from '../../src/chat/name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { whoClaims } from '../../src/session/http-who.ts'
import { Vouching } from '../../src/session/vouching.ts'
import { pass, truthOf } from '../topic/drawn-links.ts'
import { account, World } from '../topic/world.ts'
import { AccountEdges, base64, basic, byCode } from './account-edge.ts'
import type { VirtualClient } from './virtual-edge.ts'
import { sentCopy } from '../topic/sent-copy.ts'

const email = (fields: object) => ({ meth: 'email', ...fields })
const newUser = (login: string) => ({
  user: 'new',
  login: true,
  ...basic(`${login}:secret12`),
  cred: [email({ val: `${login}@b.com` })],
})

/** Anna has proved her address, and Ben has not yet. Their node owns nothing. */
async function scene() {
  const world = await new World(3).start(1)
  for (const group of world.groups.slice(3)) group.elect(2)
  const edges = new AccountEdges(world, ['email'])
  const edge = edges.at(world.node(3))
  const check = async () => ({ isDisabled: false, externalId: 'shop:42', profile: {} })
  Object.assign(edge.deps, { providers: { schemes: ['shop'], check } })
  let count = 0
  const open = (): VirtualClient => {
    const client = edge.open(`line${count++}`)
    client.say({ hi: { ver: '0.25' } })
    return client
  }
  const code = (login: string) => edges.mails.findLast(({ val }) => val.startsWith(login))!.code
  const [anna, root] = [open(), open()]
  const { user: uid, token } = (await anna.ask('acc', newUser('anna'))).params
  await anna.ask('login', { scheme: 'token', secret: token, cred: [email({ resp: code('anna') })] })
  await anna.ask('sub', { topic: 'me' })
  await anna.ask('set', { topic: 'me', cred: email({ val: 'second@b.com' }) })
  await open().ask('login', { scheme: 'reset', secret: base64('basic:email:anna@b.com') })
  const bens = (await open().ask('acc', newUser('benny'))).params.token
  await account(world, 1, userIdFromHalves(1, 1), 'root', 'root')
  root.session.identified({ uid: userIdFromHalves(1, 1), level: 'root', login: 'root', serial: 1 })
  return { world, edge, edges, open, code, anna, root, uid, token, bens }
}
type Scene = Awaited<ReturnType<typeof scene>>

/** Sends a request. The result gives the code of its answer, once that has come. */
type Ask = (scene: Scene) => () => number | undefined

function sent(client: VirtualClient, verb: string, body: object): ReturnType<Ask> {
  const id = client.send(verb, body)
  return () => client.answer(id)?.code
}

function called(work: Promise<object>): ReturnType<Ask> {
  let code: number | undefined
  void work.then((answer) => (code = 'error' in answer ? 503 : 200))
  return () => code
}

const requests = {
  'login by password': (s) => sent(s.open(), 'login', basic('anna:secret12')),
  'login by token': (s) => sent(s.open(), 'login', { scheme: 'token', secret: s.token }),
  'login by a provider': (s) => sent(s.open(), 'login', { scheme: 'shop', secret: 'eA==' }),
  'login with a code': (s) =>
    sent(s.open(), 'login', {
      scheme: 'token',
      secret: s.bens,
      cred: [email({ resp: s.code('benny') })],
    }),
  'login without its code': (s) => sent(s.open(), 'login', basic('benny:secret12')),
  'password by HTTP': (s) => called(whoClaims(s.edge.deps, basic('anna:secret12'), '')),
  'first login by KIM': (s) => called(new Vouching(s.edge.deps).forLogin('dora', true)),
  'first login by goim': (s) =>
    called(new Vouching(s.edge.deps).forUser(userIdFromHalves(1, 2), true)),
  'sign-up': (s) => sent(s.open(), 'acc', newUser('dora')),
  'sign-up by root': (s) => sent(s.root, 'acc', { ...newUser('dora'), login: false }),
  'new password': (s) => sent(s.anna, 'acc', basic(':another1')),
  'new address': (s) => sent(s.anna, 'set', { topic: 'me', cred: email({ val: 'c@b.com' }) }),
  'two new addresses': (s) =>
    sent(s.anna, 'acc', { cred: [email({ val: 'c@b.com' }), email({ val: 'd@b.com' })] }),
  'proof of an address': (s) =>
    sent(s.anna, 'set', { topic: 'me', cred: email({ resp: s.code('second') }) }),
  'reset by a code': (s) => sent(s.open(), 'acc', byCode(s.code('anna'), 'anna@b.com', 'another1')),
  'reset by root': (s) => sent(s.root, 'acc', { user: s.uid, ...basic(':another1') }),
  suspension: (s) => sent(s.root, 'acc', { user: s.uid, status: 'susp' }),
  deletion: (s) => sent(s.anna, 'del', { what: 'user' }),
} satisfies Record<string, Ask>

/** `answerMs`: of all that goes to the node of the clients. `tripMs`: there and back between any two nodes. `diskMs`: of a commit. */
function slowDown(world: World, { answerMs = 0, tripMs = 0, diskMs = 0 }): void {
  const { time } = world
  const post = world.post.bind(world)
  world.post = (from, to, message) => {
    if (from === to) return post(from, to, message)
    const copy = sentCopy(message)
    time.after(tripMs / 2 + (to === 3 ? answerMs : 0), () => post(from, to, copy))
    return true
  }
  for (const group of world.groups) {
    const [commit, readIndex] = [group.commit.bind(group), group.readIndex.bind(group)]
    group.commit = () => void time.after(tripMs + diskMs, commit)
    group.readIndex = (by, done) => void time.after(tripMs, () => readIndex(by, done))
  }
}

async function timed(s: Scene, ask: Ask, slow: Parameters<typeof slowDown>[1]) {
  const { time } = s.world
  slowDown(s.world, slow)
  const [answer, begin] = [ask(s), time.monotonic()]
  while (answer() === undefined && time.monotonic() < begin + 30_000) await s.world.settle(40)
  return { code: answer(), ms: time.monotonic() - begin }
}

test.for(Object.entries(requests))('answered in time by slow owners: %s', async ([, ask]) => {
  for (const answerMs of [1_200, 3_000]) {
    const { ms } = await timed(await scene(), ask, { answerMs })
    expect(ms, `owners take ${answerMs} ms`).toBeLessThanOrEqual(limits.requestDeadlineMs + 100)
  }
})

// Here each step takes two round trips.
test.for(Object.entries(requests))('succeeds with nodes 300 ms apart: %s', async ([name, ask]) => {
  const { code } = await timed(await scene(), ask, { tripMs: 300, diskMs: 10 })
  const lacksCode = name === 'sign-up' || name === 'login without its code'
  expect(code).toBe(lacksCode ? 300 : name === 'sign-up by root' ? 201 : 200)
})

test('a reset that has begun to set the password is finished after its 504', async () => {
  const s = await scene()
  expect(await timed(s, requests['reset by a code'], { answerMs: 1_500 })).toMatchObject({
    code: 504,
  })
  await pass(s.world, 4_000)
  const { serial } = await truthOf<UserCard>(s.world, s.uid, { kind: 'card' })
  const name = await truthOf<LoginRecord>(s.world, loginNameOf('anna'), { kind: 'login-find' })
  expect(name).toMatchObject({ secret: expect.stringContaining('another1'), epoch: serial })
  expect(s.anna.session.hasEnded).toBe(true)
})

test.for([
  ['with a code', 300],
  ['by a provider', 503],
] as const)('a login %s that takes too long succeeds when it is repeated', async ([how, code]) => {
  const s = await scene()
  const { providers, timers } = s.edge.deps
  const check = providers!.check.bind(providers)
  providers!.check = (...said) =>
    new Promise((done) => timers.after(2_500, () => done(check(...said))))
  const ask = requests[`login ${how}`]
  expect(await timed(s, ask, { answerMs: 1_200 })).toMatchObject({ code })
  await pass(s.world, 4_000)
  providers!.check = check
  expect(await timed(s, ask, {})).toMatchObject({ code: 200 })
})
