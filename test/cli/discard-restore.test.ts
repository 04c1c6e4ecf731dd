import fastify from 'fastify'
import type { FastifyInstance } from 'fastify'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import yargs from 'yargs'
import { peopleRoutes } from '../../src/admin/people-routes.ts'
import { rowsIn } from '../../src/backup/row-facts.ts'
import type { TopicFacts } from '../../src/chat/admin-views.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { maxErased } from '../../src/chat/erasing.ts'
import { messageKey } from '../../src/chat/message-row.ts'
import { tables } from '../../src/chat/tables.ts'
import { AdminRefused } from '../../src/cli/cluster/admin-client.ts'
import { eraseCommand } from '../../src/cli/commands/erase-user.ts'
import { topicCommand } from '../../src/cli/commands/topic.ts'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import { grpTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { truthOf } from '../topic/drawn-links.ts'
import { backUp, Operator, whenDone } from '../topic/operator.ts'
import type { Backup } from '../topic/operator.ts'
import { account, Client, World } from '../topic/world.ts'

// From the commands through the routes of a node to the stores of three.

const [anna, ben, carl] = [11n, 12n, 13n].map(userIdFromBigInt)
const [team, chat] = [grpTopic(6, 1), p2pName(anna!, ben!)]
const admin = 'root'
let world: World
let app: FastifyInstance
let backup: Backup
let client: Client
let printed: string
/** Runs before each order to an entity. It may wait, or give the order that the owner gets instead. */
let before: (order: EntityRequest) => Promise<EntityRequest | void> | EntityRequest | void

async function people(method: 'GET', path: string[], { query = {} } = {}): Promise<unknown> {
  const reply = await app.inject({ method, url: `/v1/${path.join('/')}`, query })
  if (reply.statusCode === 200) return reply.json()
  throw new AdminRefused(reply.json().error, reply.json().says)
}

vi.mock('../../src/cli/commands/people-call.ts', () => ({
  jsonOption: { type: 'boolean' },
  lookAt: (_: unknown, path: string[], query: object) => people('GET', path, { query }),
  askPeople: async (_: unknown, ask: (admin: object) => unknown) =>
    ask({ people, status: () => ({}) }),
}))

/** → what it prints. */
async function flotilla(line: string): Promise<any> {
  printed = ''
  const commands = yargs([...line.split(' '), '--json']).command(topicCommand)
  const run = commands.command(eraseCommand).strict().fail(false).parseAsync()
  const ticking = setInterval(() => void world.settle(0), 0)
  await run.finally(() => clearInterval(ticking))
  return JSON.parse(printed)
}

const said = (): string => vi.mocked(process.stderr).write.mock.calls.join()
const discard = (topic: string) => flotilla(`topic delete ${topic} --unfinished --yes`)
const unfinished = async (): Promise<string[]> =>
  (await flotilla('topic find --unfinished')).topics.map((it: TopicFacts) => it.topic).sort()
const remove = (topic: TopicName) => truthOf(world, topic, { kind: 'close-topic', admin })
const restore = (topic: TopicName) => new Operator(world, 2).restoreTopic(backup, topic)

/** The messages of a topic that a backup gets. */
async function stored(topic: TopicName): Promise<number> {
  await world.settle(0)
  const rows = (await backUp(world)).chunks.flatMap((chunk) => rowsIn(chunk))
  const start = Buffer.from(rowKey(entityKey(topic), tables.messages, new Uint8Array(0)))
  return rows.filter(({ key }) => start.equals(key.subarray(0, start.length))).length
}

/** A restore writes so many messages, and is broken off. */
async function breakOff(topic: TopicName, count: number): Promise<void> {
  const rows = Array.from({ length: count }, (_, n) => ({
    table: tables.messages,
    key: messageKey(n + 1),
    value: Uint8Array.of(1),
  }))
  const { restorations } = new Operator(world, 2).people
  expect(await whenDone(world, restorations.messages(topic, rows, 0))).toMatchObject({ ok: true })
}

/** A cluster that has only the three accounts. */
async function found(): Promise<void> {
  world = await new World(3).start(1)
  for (const [n, uid] of [anna, ben, carl].entries()) await account(world, 1, uid!, `user${n}`)
  before = () => {}
  for (const { hub } of world.nodes) {
    const order = hub.order.bind(hub)
    hub.order = async (name, ask) => order(name, (await before(ask)) ?? ask)
  }
}

beforeEach(async () => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => Boolean((printed += String(text))))
  await found()
  client = new Client(world, 1, anna!, makeProducerId(world.time.now(), 1))
  await client.sub(team, { create: 'grp' }, 'new')
  await client.sub(chat)
  for (const topic of [team, chat]) for (const text of ['a', 'b', 'c']) client.publish(topic, text)
  await world.settle()
  backup = await backUp(world)
  app = fastify()
  peopleRoutes(app, { people: () => new Operator(world, 3).people, refuse: () => null })
})

afterEach(async () => {
  vi.restoreAllMocks()
  await app.close()
})

/** Does something once, just before the first order of this kind. */
function justBefore(kind: EntityRequest['kind'], run: () => Promise<unknown>): void {
  before = async (order) => {
    if (order.kind !== kind) return
    before = () => {}
    await run()
  }
}

test('hidden messages go, also beyond the last number and while owners change, and a restore works afterwards', async () => {
  const count = maxErased + 5
  for (const topic of [team, chat]) await remove(topic)
  for (const topic of [team, chat]) await breakOff(topic, count)
  expect(await unfinished()).toEqual([team, chat])
  let orders = 0
  before = () => world.groupOf(team).elect(1 + (++orders % 3))
  expect(await discard(team)).toEqual({ topic: team, discarded: count })
  expect(said()).toContain(`${maxErased} hidden messages`)
  before = () => {}
  expect([await stored(team), await stored(chat)]).toEqual([0, count])
  expect(await unfinished()).toEqual([chat])
  expect(await discard(team)).toEqual({ topic: team, discarded: 0 })
  await whenDone(world, restore(team))
  expect(await stored(team)).toBe(3)
})

test.for(['was deleted', 'was never there'])(
  'a restore of a topic that %s stops when it is discarded, and the next one is complete',
  async (past) => {
    const isNew = past === 'was never there'
    await (isNew ? found() : remove(team))
    let goOn = (): void => {}
    const discarded = new Promise<void>((resolve) => (goOn = resolve))
    const reached = new Promise<void>((resolve) =>
      justBefore('restore-topic', () => {
        resolve()
        return discarded
      }),
    )
    const running = restore(team)
    await whenDone(world, reached)
    expect(await discard(team)).toMatchObject({ discarded: 3 })
    goOn()
    await expect(whenDone(world, running)).rejects.toThrow('made-anew')
    await whenDone(world, restore(team))
    expect(await stored(team)).toBe(3)
    const { seq } = await truthOf<TopicFacts>(world, team, { kind: 'topic' })
    expect(seq > 1_000_000).toBe(isNew) // a lost cluster may have gone on with it
  },
)

test('an order to discard that comes again late leaves the next restore alone', async () => {
  await remove(team)
  await breakOff(team, 3)
  let late: EntityRequest | undefined
  before = (order) => void (order.kind === 'discard-messages' && (late = order))
  await discard(team)
  justBefore('restore-topic', () => world.node(1).hub.order(team, late!))
  await whenDone(world, restore(team))
  expect(await stored(team)).toBe(3)
})

test('a chat that somebody opens at the last moment stays as it is', async () => {
  await remove(chat)
  await breakOff(chat, 1)
  justBefore('discard-messages', async () => {
    await client.sub(chat)
    client.publish(chat, 'again')
    await world.settle()
  })
  await expect(discard(chat)).rejects.toThrow(`${chat} is there, and stays`)
  await expect(discard(team)).rejects.toThrow(`${team} is there, and stays`)
  expect([await stored(chat), await stored(team)]).toEqual([2, 3])
})

test('an owner that does not know the request is named', async () => {
  await remove(team)
  await breakOff(team, 3)
  for (const kind of ['hidden-messages', 'discard-messages']) {
    before = (order) => (order.kind === kind ? ({ kind: 'unknown' } as never) : order)
    await expect(discard(team)).rejects.toThrow(`the node that leads ${team} runs a version`)
  }
})

test('an erasure names the way out of a group, and succeeds after it', async () => {
  await remove(team)
  await breakOff(team, 3)
  const cure = `flotilla topic delete ${team} --unfinished --yes`
  await expect(flotilla(`erase ${carl} --yes`)).rejects.toThrow(cure)
  await discard(team)
  await flotilla(`erase ${carl} --yes`)
})

test('an erasure empties a long chat of the user beyond its last number', async () => {
  // Its sweep takes several steps.
  const long = { kind: 'pub', producer: '', n: 0, hash: 1, head: null, content: '1' } as const
  for (let n = 3; n < 3 * maxErased; n++) {
    client.send(chat, { ...long, noecho: true })
    if (n % 64 === 0) await world.settle(0)
  }
  await world.settle()
  expect(await stored(chat)).toBe(3 * maxErased)
  await remove(chat)
  await breakOff(chat, 3 * maxErased + 10)
  await flotilla(`erase ${ben} --yes`)
  expect(await stored(chat)).toBe(0)
  expect(said()).toContain(`emptying ${chat}`)
})

test('an erasure finds the chat that was under way when the restore of its user broke off, and no other', async () => {
  const ofOthers = p2pName(anna!, carl!)
  await breakOff(ofOthers, 2)
  await truthOf(world, ben!, { kind: 'close', admin })
  await world.settle()
  justBefore('restore-topic', () => Promise.reject(new Error('broken off')))
  const restoring = new Operator(world, 2).restoreUser(backup, ben!)
  await expect(whenDone(world, restoring)).rejects.toThrow('broken off')
  expect(await stored(chat)).toBe(3)
  await flotilla(`erase ${ben} --yes`)
  expect([await stored(chat), await stored(ofOthers)]).toEqual([0, 2])
})
