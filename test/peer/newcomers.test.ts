import { expect, onTestFinished, test } from 'vitest'
import { peerKinds } from '../../src/wire/peer-kinds.ts'
import type { PeersOptions } from '../../src/peer/peers.ts'
import { startNode, until, type TestNode } from './surroundings.ts'

const addressOf = (name: string, { peers }: TestNode) => ({
  name,
  host: '127.0.0.1',
  port: peers.port,
})

/** Node 1 has missed that node 4 joined, which dials it. */
async function apart(more: Partial<PeersOptions> = {}, ofOne: Partial<PeersOptions> = {}) {
  const list = { nextIndex: 4 }
  const one = await startNode(
    { index: 1 },
    { mayHaveJoined: (node) => node >= list.nextIndex, ...ofOne },
  )
  const four = await startNode({ index: 4, incarnation: '4'.repeat(32) }, more)
  onTestFinished(() => [one, four].forEach((node) => node.close()))
  four.members.set(1, addressOf('n1', one))
  four.peers.refresh()
  return { one, four, list }
}

const refused = ({ seen }: TestNode, why: string) => seen.lines.some((line) => line.includes(why))

test('a newcomer is heard, and keeps its link when it has said where it is', async () => {
  const { one, four } = await apart()
  await until(() => four.peers.isUp(1), 'the link of the newcomer')
  four.peers.post(1, [peerKinds.announce])
  await until(() => one.got.length > 0, 'its message')
  expect(one.got).toEqual([{ from: 4, message: [peerKinds.announce] }])
  expect([one.peers.nameOf(4), one.peers.isUp(4)]).toEqual(['n4', false])
  one.members.set(4, addressOf('n4', four))
  one.peers.refresh()
  await until(() => one.peers.isUp(4), 'the link back')
  expect(four.events).toEqual(['up 1 boot 1'])
})

test('a newcomer must know the secret', async () => {
  const { one } = await apart({ secrets: () => [Buffer.from('another secret')] })
  await until(() => refused(one, 'bad-proof'), 'the refusal')
  expect(one.peers.nameOf(4)).toBeUndefined()
})

test.for([
  ['is silent', false],
  ['has said where it is', true],
] as const)('a newcomer that %s loses its links when its secret ends', async ([, isDialled]) => {
  const [old, next] = [Buffer.from('the old secret'), Buffer.from('the new secret')]
  let accepted = [next, old]
  const { one, four } = await apart({ secrets: () => [old] }, { secrets: () => accepted })
  if (isDialled) one.members.set(4, addressOf('n4', four))
  one.peers.refresh()
  await until(() => four.peers.isUp(1) && one.peers.isUp(4) === isDialled, 'the links')
  accepted = [next]
  one.peers.doubtNewcomers()
  await until(() => refused(one, 'bad-proof'), 'the refusal')
  await until(() => !four.peers.isUp(1) && !one.peers.isUp(4), 'the end of the links')
})

test('a newcomer loses its link if the cluster does not know it', async () => {
  const { one, four, list } = await apart()
  await until(() => four.peers.isUp(1), 'the link of the newcomer')
  list.nextIndex = 5
  one.peers.refresh()
  await until(() => refused(one, 'unknown-member'), 'the refusal')
  expect(four.peers.isUp(1)).toBe(false)
})

test('the disk of a newcomer is compared as soon as the cluster has told it', async () => {
  const { one, four, list } = await apart()
  await until(() => four.peers.isUp(1), 'the link of the newcomer')
  list.nextIndex = 5
  one.members.set(4, { ...addressOf('n4', four), incarnation: '9'.repeat(32) })
  one.peers.refresh()
  await until(() => four.events.includes('down 1'), 'the end of its link')
  await until(() => refused(one, 'wiped-disk'), 'the refusal')
})

test.for([
  ['its secret ends', (one: TestNode) => one.peers.doubtNewcomers()],
  ['it is no member any more', (one: TestNode) => one.members.delete(4) && one.peers.refresh()],
] as const)('bulk streams from and to a node break when %s', async ([, end]) => {
  const streams: string[] = []
  const handlers = {
    bulk: async (_from: number, _header: unknown, chunks: AsyncIterable<Uint8Array>) => {
      for await (const chunk of chunks) streams.push(Buffer.from(chunk).toString())
    },
  } as unknown as PeersOptions['handlers']
  const { one, four } = await apart({ handlers }, { handlers })
  one.members.set(4, addressOf('n4', four))
  one.peers.refresh()
  const writers = [four.peers.openBulk(1, null), one.peers.openBulk(4, null)]
  for (const writer of writers) await writer.write(Buffer.from('begun'))
  await until(() => streams.length === 2, 'both streams')
  end(one)
  const ends = await Promise.allSettled(writers.map((writer) => writer.end()))
  expect(ends.map((it) => it.status)).toEqual(['rejected', 'rejected'])
})

test('the start of a newcomer whose secret has ended does not shut out who gets its index', async () => {
  const one = await startNode({ index: 1 }, { mayHaveJoined: (node) => node >= 4 })
  const unlisted = await startNode({ index: 4, bootId: 9 })
  const joined = await startNode({ index: 4, bootId: 2 })
  onTestFinished(() => [one, unlisted, joined].forEach((node) => node.close()))
  unlisted.members.set(1, addressOf('n1', one))
  unlisted.peers.refresh()
  one.members.set(4, addressOf('n4', unlisted))
  one.peers.refresh()
  await until(() => one.peers.isUp(4), 'the link to the first')
  unlisted.close()
  one.peers.doubtNewcomers()
  one.members.set(4, addressOf('n4', joined))
  joined.members.set(1, addressOf('n1', one))
  for (const { peers } of [one, joined]) peers.refresh()
  await until(() => one.peers.isUp(4) || refused(one, 'stale-boot'), 'the handshake')
  expect(one.events.at(-1)).toBe('up 4 boot 2')
})
