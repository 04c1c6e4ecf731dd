import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { work } from '../../src/edge/work-debts.ts'
import { fndTopic, grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { maxPages, maxSearches } from '../../src/owner/history-reads.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { Client, World, account } from './world.ts'

const [anna, ben] = [userIdFromHalves(3, 1), userIdFromHalves(3, 2)]

test('a search answers with one message of limited size, best hits first, and reads no further pictures', async () => {
  const world = await new World(2).start(1)
  for (const uid of [anna, ben]) await account(world, 1, uid, uid)
  const a = new Client(world, 2, anna, 'sa')
  const b = new Client(world, 1, ben, 'sb')
  const picture = '語'.repeat(7_000)
  const groups = Array.from({ length: 100 }, (_, i) => grpTopic(9, i + 1))
  for (const group of groups)
    a.send(group, { kind: 'sub', create: 'grp', desc: { public: { picture } }, tags: ['travel'] })
  await world.settle(1_000)
  const largest = groups[70] as TopicName
  await b.sub(largest)
  const fnd = `fnd${anna.slice(3)}` as TopicName
  await a.sub(fnd)
  await a.ask(fnd, { kind: 'set', desc: { public: 'travel' } })
  let pictures = 0
  const { topics } = world.node(2)
  const receive = topics.receive.bind(topics)
  topics.receive = (from, message) => {
    pictures += JSON.stringify(message).split(picture).length - 1
    receive(from, message)
  }
  const { debts } = world.node(2).hub
  const chargedMs = debts.chargedMs
  const id = a.send(fnd, { kind: 'get', query: { what: ['sub'] } })
  await world.settle(1_000)
  const answers = a.got.filter(({ meta, ctrl }) => (meta ?? ctrl)?.id === id)
  expect(answers).toHaveLength(1)
  const rows = answers[0].meta.sub
  expect(rows[0]).toMatchObject({ topic: largest, subcnt: 2, public: { picture } })
  expect(Buffer.byteLength(JSON.stringify(rows))).toBeLessThan(513 * 1024)
  const whole = rows.filter((row: any) => row.public.picture === picture)
  expect([rows.length, whole.length]).toEqual([groups.length, 12])
  expect(pictures).toBeLessThan(whole.length + 16)
  const questionsMs = (1 + groups.length + rows.length) * work.question
  const picturesMs = whole.length * picture.length * work.byteOut
  expect(debts.chargedMs - chargedMs).toBeGreaterThan(questionsMs + picturesMs)
})

test.each([
  { debtors: 10, answer: { meta: { sub: { length: 600 } } } },
  { debtors: 60, answer: { ctrl: { code: 503 } } },
])(
  'a search with many hits waits for its debt beside $debtors other debtors, but not without end',
  async ({ debtors, answer }) => {
    const world = await new World(2).start(1)
    for (const uid of [anna, ben]) await account(world, 1, uid, uid)
    const [a, b] = [new Client(world, 2, anna, 'sa'), new Client(world, 1, ben, 'sb')]
    for (let n = 1; n <= 600; n++)
      b.send(grpTopic(9, n), { kind: 'sub', create: 'grp', tags: ['travel'] })
    await a.sub(fndTopic(anna))
    await a.ask(fndTopic(anna), { kind: 'set', desc: { public: 'travel' } })
    const { hub } = world.node(2)
    world.time.every(250, () => hub.receive(1, [topicKinds.strain, true, true, true]))
    await world.settle(1_000)
    for (let n = 0; n < debtors; n++) hub.debts.charge(`heavy ${n}`, 10_000)
    hub.debts.charge(anna, 51) // so she is no newer a debtor than they are
    await world.settle(1_000)
    const id = a.send(fndTopic(anna), { kind: 'get', query: { what: ['sub'] } })
    const answers = () => a.got.filter(({ meta, ctrl }) => (meta ?? ctrl)?.id === id)
    await world.settle(limits.requestDeadlineMs)
    expect(answers().length).toBe(0)
    await world.settle(30_000)
    expect(answers()).toMatchObject([answer])
  },
)

test.each([
  ['search', { code: 501 }],
  ['from', { code: 204, params: { what: 'data', more: true } }],
] as const)(
  'where an owner of an earlier version does not know what %s is, the client does not get everything',
  async (unknown, inAll) => {
    const world = await new World(2).start(1)
    await account(world, 1, anna, anna)
    const a = new Client(world, 2, anna, 'sa')
    const group = grpTopic(9, 1)
    a.send(group, { kind: 'sub', create: 'grp' })
    await a.sub(meTopic(anna))
    const { topics } = world.node(1)
    const receive = topics.receive.bind(topics)
    topics.receive = (from, message) => {
      const command = message[0] === topicKinds.request ? message[4] : undefined
      if (command?.kind !== 'get') return receive(from, message)
      const { [unknown]: _, ...data } = command.query.data ?? {}
      const known = { ...command, query: { ...command.query, data } }
      receive(from, (message as readonly unknown[]).with(4, known) as unknown as TopicMessage)
    }
    const query = { what: ['data'], data: { search: 'lunch', from: anna } } as const
    a.publish(group, 'tea')
    await world.settle()
    expect(await a.ask(group, { kind: 'get', query })).toMatchObject({ code: 501 })
    expect(await a.ask(meTopic(anna), { kind: 'get', query })).toMatchObject(inAll)
    expect(a.got.filter(({ data }) => data !== undefined)).toEqual([])
  },
)

test.each([
  ['searches', { search: 'tea' }, maxSearches],
  ['reads', {}, maxPages],
])('an owner %s few pages at a time, and none that has waited too long', async (_, data, most) => {
  const world = await new World(2).start(1)
  await account(world, 1, anna, anna)
  const a = new Client(world, 2, anna, 'sa')
  const group = grpTopic(9, 1)
  await a.ask(group, { kind: 'sub', create: 'grp' })
  a.publish(group, 'tea')
  await world.settle()
  const [partition] = world
    .node(1)
    .topics.owner.led.filter(({ id }) => id === world.groupOf(group).id)
  const { rows } = partition!
  const history = rows.history.bind(rows)
  const reading: (() => void)[] = []
  rows.history = async (...asked) => {
    await new Promise<void>((go) => reading.push(go))
    return history(...asked)
  }
  const query = { what: ['data'], data } as const
  const ids = Array.from({ length: 3 * most }, () => a.send(group, { kind: 'get', query }))
  for (const ms of [200, limits.requestDeadlineMs]) {
    await world.settle(ms)
    expect(reading).toHaveLength(most)
    for (const go of reading.splice(0)) go()
  }
  await world.settle()
  expect(reading).toEqual([])
  expect(a.answer(ids[0]!)).toMatchObject({ code: 208 })
})

test('an owner that is asked for twice the pages that it can read goes on to serve in time', async () => {
  const world = await new World(2).start(1)
  await account(world, 1, anna, anna)
  const a = new Client(world, 2, anna, 'sa')
  const group = grpTopic(9, 1)
  await a.ask(group, { kind: 'sub', create: 'grp' })
  a.publish(group, 'tea')
  await world.settle()
  const { rows } = world.node(1).partition(world.groupOf(group).id)
  const history = rows.history.bind(rows)
  rows.history = async (...asked) => {
    await new Promise<void>((go) => world.time.after(400, go))
    return history(...asked)
  }
  const readers = Array.from({ length: 8 }, (_, n) => a.beside(`reader ${n}`))
  for (const reader of readers) await reader.sub(group)
  for (let step = 0; step < 140; step++) {
    if (step === 100) for (const { got } of readers) got.length = 0
    for (const reader of readers) reader.send(group, { kind: 'get', query: { what: ['data'] } })
    await world.settle(90)
  }
  const served = readers.flatMap(({ got }) => got).filter(({ ctrl }) => ctrl?.code === 208)
  expect(served.length).toBeGreaterThan(9 * maxPages) // it reads ten times in these 4 s
})

test('every part of a request to `fnd` is carried out, whether the node or the owner has it', async () => {
  const world = await new World(2).start(1)
  await account(world, 1, anna, anna)
  const a = new Client(world, 2, anna, 'sa')
  const [group, fnd] = [grpTopic(9, 1), fndTopic(anna)]
  await a.sub(group, { create: 'grp', tags: ['travel'] })
  const answers = async (client: Client, command: Command): Promise<unknown[]> => {
    const id = client.send(fnd, command)
    await world.settle(200)
    return client.got.map(({ meta, ctrl }) => meta ?? ctrl).filter((it) => it?.id === id)
  }
  await a.sub(fnd)
  const both = { public: 'cooking', private: 'travel' }
  expect(await answers(a, { kind: 'set', desc: both })).toMatchObject([{ code: 200 }])
  const get: Command = { kind: 'get', query: { what: ['desc', 'sub', 'tags'] } }
  expect(await answers(a, get)).toMatchObject([
    { desc: { private: 'travel' } },
    { code: 204, params: { what: 'sub' } },
    { code: 204, params: { what: 'tags' } },
  ])
  const sub: Command = { kind: 'sub', get: { what: ['sub', 'del'] } }
  expect(await answers(a.beside('other'), sub)).toMatchObject([
    { code: 200 },
    { code: 204, params: { what: 'del' } },
    { sub: [{ topic: group }] },
  ])
  expect(await answers(new Client(world, 2, ben, 'sb'), sub)).toMatchObject([{ code: 404 }])
})

test('a crowd with a tag hides neither who has it as a login, nor who has a rare tag too', async () => {
  const world = await new World(1).start(1)
  await account(world, 1, anna, 'anna')
  await account(world, 1, ben, 'benny', 'auth', {}, ['basic:benny'])
  const [a, b] = [new Client(world, 1, anna, 'sa'), new Client(world, 1, ben, 'sb')]
  for (let n = 1; n <= limits.maxListRows; n++) {
    a.send(grpTopic(9, n), { kind: 'sub', create: 'grp', tags: ['benny', 'common'] })
    if (n % 64 === 0) await world.settle(1_000)
  }
  await b.sub(meTopic(ben))
  await b.ask(meTopic(ben), { kind: 'set', tags: ['basic:benny', 'common', 'rare'] })
  const fnd = fndTopic(anna)
  await a.sub(fnd)
  for (const [text, count] of [
    ['benny', limits.maxListRows],
    ['rare common', 1],
    ['benny common', limits.maxListRows],
  ] as const) {
    await a.ask(fnd, { kind: 'set', desc: { public: text } })
    const id = a.send(fnd, { kind: 'get', query: { what: ['sub'] } })
    await world.settle(3_000)
    const rows = a.got.find(({ meta }) => meta?.id === id)?.meta.sub
    expect([rows?.[0].topic, rows?.length], text).toEqual([ben, count])
  }
})
