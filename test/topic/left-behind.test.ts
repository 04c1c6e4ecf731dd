import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { producerIdAt } from '../../src/ids/producer-id.ts'
import { limits } from '../../src/limits.ts'
import { group, Scene } from '../conformance/topic.ts'
import { VirtualEdge } from '../session/virtual-edge.ts'
import type { VirtualClient } from '../session/virtual-edge.ts'
import { LateLinks } from './late-links.ts'

type Change = (ben: string, cem: string) => Command
const name =
  (fn: string): Change =>
  () => ({ kind: 'set', desc: { public: { fn } } })
const give =
  (whom: 0 | 1, mode: string): Change =>
  (...users) =>
    ({ kind: 'set', sub: { user: users[whom], mode } }) as Command
const want: Change = () => ({ kind: 'set', sub: { mode: 'JRWPASO' } })
const enter =
  (more = {}): Change =>
  () => ({ kind: 'sub', ...more })
const remove: Change = (user) => ({ kind: 'del', what: 'sub', user }) as Command

test.for([
  ['the same thing', [name('one')], [name('two')], [503, 200]],
  ['the same member', [give(0, 'JRW')], [remove], [503, 200]],
  ['the same rights by a `{sub}`', [want], [enter({ mode: 'JRO' })], [503, 200]],
  ['nothing by a `{sub}`', [want], [enter()], [200, 200]],
  ['another member', [give(0, 'JRW')], [give(1, 'JR')], [200, 200]],
  ['nothing', [name('one'), name('two')], [], [200, 200]],
] as const)(
  'changes wait at the last owner of a topic, and the next one has changed %s',
  async ([, early, later, codes]) => {
    const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 3 }, 3)
    const [ann, ben, cem] = [clients[0]!, clients[1]!, clients[2]!]
    const send = (change: Change) => ann.send(group, change(ben.uid, cem.uid))
    const late = new LateLinks(world)
    late.hold(3, 1)
    const ids = early.map(send)
    await world.settle(10)
    world.groupOf(group).elect(2)
    await world.settle(100)
    ids.push(...later.map(send))
    await world.settle(100)
    late.release(3, 1)
    await world.settle(1_000)
    expect(ids.map((id) => ann.answer(id).code)).toEqual(codes)
  },
)

/** Ann's change is held up on its way to node 1, she writes at once, and node 2 takes the group over. */
async function writtenBehind(change: Change) {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 3 }, 3)
  const [ann, ben, cem] = [clients[0]!, clients[1]!, clients[2]!]
  const late = new LateLinks(world)
  late.hold(3, 1)
  const ids = [ann.send(group, change(ben.uid, cem.uid)), ann.publish(group, 'one')]
  await world.settle(10)
  world.groupOf(group).elect(2)
  await world.settle(100)
  ids.push(ann.publish(group, 'two'))
  await world.settle(100)
  const codes = () => ids.map((id) => ann.answer(id)?.code)
  const read = () => [ben, cem].map((it) => it.data(group).map(([, text]) => text))
  return { world, ann, late, codes, read }
}

test.for([
  ['a ban', give(0, 'N')],
  ['a ban that leaves R', give(0, 'RW')],
  ['a removal', remove],
  ['the end of the right to read', give(0, 'JW')],
] as const)('no message overtakes %s while the topic moves', async ([, change]) => {
  const { world, late, codes, read } = await writtenBehind(change)
  late.release(3, 1)
  await world.settle(1_000)
  expect(read()).toEqual([[], ['one', 'two']])
  expect(codes()).toEqual([200, 202, 202])
})

test.for(['is silent', 'is lost'])(
  'messages behind a ban are refused if its owner %s, and later ones go',
  async (fate) => {
    const { world, ann, late, codes, read } = await writtenBehind(give(0, 'N'))
    if (fate === 'is lost') late.reset(3, 1)
    await world.settle(limits.requestDeadlineMs - 100)
    expect(codes()).toEqual([504, 503, 503])
    ann.publish(group, 'three')
    await world.settle()
    expect(read()[1]).toEqual(['three'])
  },
)

test.for([
  ['a name', name('one')],
  ['rights that still let somebody read', give(0, 'JR')],
] as const)('messages do not wait for %s', async ([, change]) => {
  const { codes } = await writtenBehind(change)
  expect(codes()).toEqual([undefined, 202, 202])
})

test('a bot that removes many at once, and says so after each, has nothing refused by a far owner', async () => {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 3 }, 13)
  const members = clients.slice(1)
  const bot = new VirtualEdge(world, world.node(3)).connect(clients[0]!.uid, 'bot')
  await bot.ask('sub', { topic: group })
  const late = new LateLinks(world)
  late.hold(3, 1)
  const ids = members.flatMap(({ uid }) => [
    bot.send('del', { topic: group, what: 'sub', user: uid }),
    bot.send('pub', { topic: group, content: uid }),
  ])
  for (let round = 0; round <= members.length; round++) {
    late.pass(3, 1, Infinity)
    await world.settle(300)
  }
  expect(ids.map((id) => bot.answer(id)?.code)).toEqual(members.flatMap(() => [200, 202]))
  expect(members.map((it) => it.data(group).length)).toEqual([...members.keys()])
})

/** Ann's ban of Ben is held up on its way to node 1, and node 2 takes the group over. */
async function movedBehindBan() {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 3 }, 3)
  const edge = new VirtualEdge(world, world.node(3))
  const [ann, ...others] = clients.map(({ uid }, i) => edge.connect(uid, `app${i}`))
  for (const it of [ann!, ...others]) await it.ask('sub', { topic: group })
  await ann!.ask('pub', { topic: group, content: 'first' })
  const late = new LateLinks(world)
  late.hold(3, 1)
  ann!.send('set', { topic: group, sub: { user: clients[1]!.uid, mode: 'N' } })
  await world.settle(10)
  world.groupOf(group).elect(2)
  await world.settle(100)
  /** Whether Ben and Cem are told it, also if they ask. */
  const know = async (word: string) => {
    for (const it of others) await it.ask('get', { topic: group, what: 'aux' })
    return others.map(({ got }) => JSON.stringify(got).includes(word))
  }
  return { world, late, ann: ann!, know }
}

const soon = (now: number) => ({
  time: new Date(now + 600).toISOString(),
  producer: producerIdAt('1e0w2mfr5a2q', now),
})
const secrets: [string, (ann: VirtualClient, now: number) => string][] = [
  ['what admins note', (ann) => ann.send('set', { topic: group, aux: { plan: 'hush' } })],
  [
    'a note with data',
    (ann) => ann.send('note', { topic: group, what: 'data', payload: { plan: 'hush' } }),
  ],
  [
    'a message for later',
    (ann, now) => ann.send('pub', { topic: group, content: 'hush' }, soon(now)),
  ],
]

test.for(secrets)('%s waits for a ban while the topic moves', async ([, tell]) => {
  const { world, late, ann, know } = await movedBehindBan()
  tell(ann, world.time.now())
  await world.settle(100)
  expect(await know('hush')).toEqual([false, false])
  late.release(3, 1)
  await world.settle(2_000)
  expect(await know('hush')).toEqual([false, true])
})

test.for(secrets)('%s is dropped behind a ban that gets no answer', async ([kind, tell]) => {
  const { world, ann, know } = await movedBehindBan()
  const id = tell(ann, world.time.now())
  await world.settle(limits.requestDeadlineMs)
  expect(await know('hush')).toEqual([false, false])
  expect(ann.answer(id)?.code).toBe(kind === 'a note with data' ? undefined : 503)
  expect(await ann.ask('pub', { topic: group, content: 'next' })).toMatchObject({ code: 202 })
})

test('what follows a change that waits for a ban stays behind it', async () => {
  const { world, late, ann } = await movedBehindBan()
  ann.send('set', { topic: group, aux: { plan: 'hush' } })
  ann.send('get', { topic: group, what: 'aux' })
  await world.settle(100)
  late.release(3, 1)
  await world.settle(1_000)
  expect(ann.got.find(({ meta }) => meta?.aux)?.meta.aux).toEqual({ plan: 'hush' })
})
