import { expect, onTestFinished, test, vi } from 'vitest'
import type { PeerMessage } from '../../src/wire/peer-frames.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { allUp, introduce, startNode, until } from '../peer/surroundings.ts'

/** Links as a build has them that knows no version above `newest`: it ends a connection at the first frame of another one. */
async function startOlder(index: number, newest: number): ReturnType<typeof startNode> {
  vi.resetModules()
  vi.doMock('../../src/wire/versions.ts', async (original) => ({
    ...(await original<object>()),
    peerVersion: newest,
    isPeerVersion: (version: number) => version <= newest,
    commonPeerVersion: ({ min }: { min: number }) => (min <= newest ? newest : 0),
  }))
  return (await import('../peer/surroundings.ts')).startNode({ index })
}

const actor = ['usrFYHpffQQIhE', 'auth', 's1', false, true, [null, 0]]
const receipt = { kind: 'note', what: 'read', seq: 7 }
const note: PeerMessage = [topicKinds.request, 1, 'grpFYHpffQQIhE', actor, receipt, 1_000]

test('each link speaks the newest version that both of its ends know', async () => {
  const [one, two] = [await startNode({ index: 1 }), await startNode({ index: 2 })]
  const older = await startOlder(3, 1)
  const all = [one, two, older]
  onTestFinished(() => all.forEach((node) => node.close()))
  introduce(all)
  await until(() => allUp(all), 'all up')

  /** What the note adds to the bytes that wait for a node. */
  const bytesTo = (to: number): number => {
    const before = one.peers.waitingBytes(to)
    one.peers.post(to, note)
    return one.peers.waitingBytes(to) - before
  }
  expect(bytesTo(2)).toBeLessThan(bytesTo(3))
  older.peers.post(1, note)
  await until(() => all.every(({ got }) => got.length > 0), 'a note at each node')
  expect(all.map(({ got }) => got[0]?.message)).toEqual([note, note, note])
  expect(all.flatMap(({ events }) => events).filter((it) => it.startsWith('down'))).toEqual([])
})

test.each([1, 2])('a node that speaks version %i gets publishes one by one', async (version) => {
  const [one, two] = [await startNode({ index: 1 }), await startNode({ index: 2 })]
  const older = await startOlder(3, version)
  const all = [one, two, older]
  onTestFinished(() => all.forEach((node) => node.close()))
  introduce(all)
  await until(() => allUp(all), 'all up')

  for (const n of [1, 2]) {
    const who = ['grpFYHpffQQIhE', 'usrFYHpffQQIhE', 'auth', 's1', 'producer']
    const what = [n, 0, null, '"text"', true, null, null, [null, 0], null, null, null]
    for (const to of [2, 3]) one.peers.post(to, [topicKinds.publish, n, ...who, ...what])
  }
  await until(() => two.got.length > 0 && older.got.length > 0, 'publishes at both')
  const kinds = [two, older].map(({ got }) => got.map(({ message }) => message[0]))
  expect(kinds).toEqual([[topicKinds.publishRun], [topicKinds.publish, topicKinds.publish]])
})
