import { expect, onTestFinished, test, vi } from 'vitest'
import type { PeerMessage } from '../../src/wire/peer-frames.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { allUp, introduce, startNode, until } from '../peer/surroundings.ts'

/** Links as a release has them that knows only version 1: it ends a connection at the first frame of another one. */
async function startOlder(index: number): ReturnType<typeof startNode> {
  vi.resetModules()
  vi.doMock('../../src/wire/versions.ts', async (original) => ({
    ...(await original<object>()),
    peerVersion: 1,
    commonPeerVersion: ({ min }: { min: number }) => (min <= 1 ? 1 : 0),
  }))
  return (await import('../peer/surroundings.ts')).startNode({ index })
}

const actor = ['usrFYHpffQQIhE', 'auth', 's1', false, true, [null, 0]]
const receipt = { kind: 'note', what: 'read', seq: 7 }
const note: PeerMessage = [topicKinds.request, 1, 'grpFYHpffQQIhE', actor, receipt, 1_000]

test('each link speaks the newest version that both of its ends know', async () => {
  const [one, two] = [await startNode({ index: 1 }), await startNode({ index: 2 })]
  const older = await startOlder(3)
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
