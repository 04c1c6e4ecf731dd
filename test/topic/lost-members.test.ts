import { expect, test } from 'vitest'
import { maxSmallGroup } from '../../src/chat/large-group.ts'
import { grpTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { group, Scene } from '../conformance/topic.ts'
import { LateLinks } from './late-links.ts'
import { unheard, ways } from './unheard.ts'
import { account, Client } from './world.ts'

// What an open chat shows of the other members, after news of them were lost between nodes.

/** Node 1 owns all, and everybody acts on node 2. Ann has written two messages, and has the topic open on node 3. */
async function scene(kind: 'group' | 'chat' = 'group') {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 3)
  const [ann, ben, cem] = [clients[0]!, clients[1]!, clients[2]!]
  const topic: TopicName = kind === 'group' ? group : p2pName(ann.uid, ben.uid)
  if (kind === 'chat') for (const client of [ann, ben]) await client.sub(topic)
  for (const text of ['one', 'two']) ann.publish(topic, text)
  await world.settle(limits.maxClockAheadMs) // a new owner names what may be later by another clock
  const open = async (sid: string, uid = ann.uid): Promise<Client> => {
    const app = new Client(world, 3, uid, sid)
    await app.sub(topic)
    return app
  }
  const mark = (by: Client, what: 'read' | 'recv', seq: number) => {
    by.send(topic, { kind: 'note', what, seq })
    return world.settle(20)
  }
  const give = (mode: string) => ann.ask(topic, { kind: 'set', sub: { user: ben.uid, mode } })
  const stranger = (n: number) => new Client(world, 2, userIdFromBigInt(BigInt(5_000 + n)), `n${n}`)
  return { world, topic, ann, ben, cem, app: await open('app'), open, mark, give, stranger }
}

const marks = ({ got }: Client) =>
  got.flatMap(({ info }) => (info === undefined ? [] : [[info.from, info.what, info.seq]]))
const rights = (client: Client) => client.pres('acs').map(({ src, dacs }) => [src, dacs])

test.for(ways.flatMap((way) => (['group', 'chat'] as const).map((kind) => [kind, way] as const)))(
  'missed marks in a %s are told once when %s',
  async ([kind, way]) => {
    const { world, ben, app, mark } = await scene(kind)
    await unheard(world, () => mark(ben, 'read', 1).then(() => mark(ben, 'recv', 2)), way)
    await unheard(world, async () => {}, ways[1])
    expect(marks(app)).toEqual([
      [ben.uid, 'read', 1],
      [ben.uid, 'recv', 2],
    ])
    expect(rights(app)).toEqual([])
  },
)

test.for(['queue-full', 'term-changed'] as const)(
  'a missed mark is told although the owner has read the rights and then refuses as %s',
  async (why) => {
    const { world, ben, app, mark } = await scene()
    const partition = world.node(1).partition(world.groupOf(group).id)
    const ask = partition.ask.bind(partition)
    partition.ask = (name, request, sink) => {
      if (request.kind !== 'changed-members') return ask(name, request, sink)
      partition.ask = ask
      // It has stood still between two time slices, or has had no confirmation of its lead in time.
      ask(name, request, { ...sink, released: () => sink.refused(why) })
    }
    await unheard(world, () => mark(ben, 'read', 2))
    expect(marks(app)).toEqual([[ben.uid, 'read', 2]])
  },
)

test('a missed mark comes behind the messages, but not behind a later one of its member', async () => {
  const { world, ben, cem, app, mark } = await scene()
  await unheard(world, async () => {
    await mark(ben, 'read', 1)
    ben.publish(group, 'three')
    await world.settle()
    await mark(cem, 'read', 3)
  })
  expect(app.got.filter(({ data, info }) => data ?? info)).toMatchObject([
    { data: { seq: 3 } },
    { info: { from: cem.uid, what: 'read', seq: 3 } },
  ])
})

test.for(ways)('who came, went or got other rights unheard is told once when %s', async (way) => {
  const { world, ben, cem, app, give, stranger } = await scene()
  const dan = stranger(0)
  const change = async (): Promise<void> => {
    await give('JRP')
    await cem.ask(group, { kind: 'leave', unsub: true })
    await dan.sub(group)
  }
  await unheard(world, change, way)
  await unheard(world, async () => {}, ways[1])
  expect(rights(app)).toEqual([
    [ben.uid, { want: 'JRWPS', given: 'JRP' }],
    [cem.uid, { want: 'N', given: 'N' }],
    [dan.uid, { want: 'JRWPS', given: 'JRWPS' }],
  ])
})

test('not to those who would not have heard it', async () => {
  const { world, ben, cem, open, give, mark } = await scene()
  await give('JWP')
  const app = await open('without R and S', ben.uid)
  await unheard(world, async () => {
    await mark(cem, 'read', 1)
    await cem.ask(group, { kind: 'set', sub: { mode: 'JRP' } })
  })
  expect([...marks(app), ...rights(app)]).toEqual([])
})

test('what was heard, or was before the session, is not told', async () => {
  const { world, ben, cem, app, open, mark, give } = await scene()
  await mark(cem, 'read', 2)
  app.gone()
  const later = await open('later')
  await mark(ben, 'read', 1)
  await give('JRWP')
  ben.publish(group, 'three')
  await world.settle()
  later.got.length = 0
  await unheard(world, async () => {})
  expect([...marks(later), ...rights(later)]).toEqual([])
})

test('a mark is told that came while the first {sub} of a node waited for a commit', async () => {
  const { world, ann, ben, mark, app: earlier } = await scene()
  const [late, raft] = [new LateLinks(world), world.groupOf(group)]
  await earlier.ask(group, { kind: 'leave', unsub: false })
  await world.settle(60_000)
  const app = new Client(world, 3, ann.uid, 'next')
  raft.commits = false
  late.hold(1, 3)
  ann.publish(group, 'three') // the {sub} waits behind it
  await world.settle(10)
  const id = app.send(group, { kind: 'sub' })
  await world.settle(10)
  await mark(ben, 'read', 2)
  raft.commits = true
  raft.commit()
  await world.settle(10)
  while (app.answer(id) === undefined) {
    late.pass(1, 3, 1)
    await world.settle(0)
  }
  expect(marks(app)).toEqual([])
  late.reset(1, 3)
  late.release(1, 3)
  await world.settle(1_000)
  expect(marks(app)).toEqual([[ben.uid, 'read', 2]])
})

test('nor is anything of the members of a large group', async () => {
  const { world, ben, app, mark, stranger } = await scene()
  await unheard(world, async () => {
    for (let n = 0; n < maxSmallGroup; n++) stranger(n).send(group, { kind: 'sub' })
    await mark(ben, 'read', 1)
  })
  expect([...marks(app), ...rights(app)]).toEqual([])
})

test('no mark is told that lies below what the list of members has shown', async () => {
  const { world, ann, ben, app, open, mark } = await scene()
  await mark(ben, 'read', 1)
  ben.publish(group, 'three') // the list shows it as read by him
  ann.publish(group, 'four')
  await world.settle()
  app.gone()
  const later = await open('later')
  await unheard(world, () => mark(ben, 'recv', 4))
  expect(marks(later)).toEqual([[ben.uid, 'recv', 4]])
})

test('a stranger who is banned has never been there', async () => {
  const { world, ann, app, stranger } = await scene()
  const { uid } = stranger(0)
  await account(world, 2, uid, 'dan')
  const ban = { kind: 'set', sub: { user: uid, mode: 'N' }, byProgram: true } as const
  await unheard(world, async () => expect(await ann.ask(group, ban)).toMatchObject({ code: 200 }))
  expect(rights(app)).toEqual([])
})

/** Ben is a member of Ann's channel. */
async function channelScene() {
  const { world, ann, ben } = await scene()
  const channel = grpTopic(77, 1)
  await ann.sub(channel, { create: 'chn' }, 'nch1')
  await ann.ask(channel, { kind: 'set', sub: { user: ben.uid } })
  const app = new Client(world, 3, ann.uid, 'in the channel')
  const chn = `chn${channel.slice(3)}`
  const leave = (said?: string) => ben.ask(channel, { kind: 'leave', unsub: true }, said)
  return { world, channel, chn, ben, app, leave, read: () => ben.sub(channel, {}, chn) }
}

test('nothing shows that a former member has read the channel', async () => {
  const { world, channel, chn, app, leave, read } = await channelScene()
  await leave()
  await app.sub(channel)
  await read()
  await leave(chn)
  await unheard(world, async () => {})
  expect(rights(app)).toEqual([])
})

test('a member who has left unheard is told as gone, also if they read the channel now', async () => {
  const { world, channel, ben, app, leave, read } = await channelScene()
  await app.sub(channel)
  await unheard(world, () => leave().then(read))
  expect(rights(app)).toEqual([[ben.uid, { want: 'N', given: 'N' }]])
})
