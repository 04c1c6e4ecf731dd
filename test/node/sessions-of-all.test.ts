import { expect, test } from 'vitest'
import { SessionsOfAll } from '../../src/node/sessions-of-all.ts'
import { noMetrics } from '../../src/ports.ts'
import type { LiveSessions } from '../../src/session/live-sessions.ts'
import { largeUpToBytes } from '../../src/wire/link-fill.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

test('pushes pass over a node whose link is full, and count it as silent', async () => {
  const time = new VirtualTime()
  const waiting = new Map([
    [2, 0],
    [3, largeUpToBytes + 1],
  ])
  const nodeOf = (self: number): SessionsOfAll =>
    new SessionsOfAll({
      own: { size: 1, push: () => 1, pushToAll: () => true } as unknown as LiveSessions,
      others: () => [...waiting.keys()],
      waitingBytes: (node) => waiting.get(node) ?? 0,
      post: (to, message) => {
        queueMicrotask(() => nodes[to - 1]!.receive(self, message))
        return true
      },
      bootId: 1,
      timers: time,
      clock: time,
      metrics: noMetrics,
    })
  const nodes = [1, 2, 3].map(nodeOf)
  const [sender, content] = [nodes[0]!, { event: '', payload: 'news' }]
  expect(await sender.push({ devices: ['d'] }, content)).toEqual({ sessions: 2, silentNodes: 1 })
  expect(await sender.pushToAll(content, 0)).toMatchObject({ silentNodes: 1 })
  expect(await sender.count()).toBe(3)
})
