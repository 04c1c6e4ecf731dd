import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeNodeHeartbeat, encodeNodeHeartbeat } from '../../src/wire/node-heartbeat.ts'
import type { PeerMessage } from '../../src/wire/peer-frames.ts'

const count = fc.maxSafeNat()
const led = fc.record({ group: fc.nat(4096), term: count, commit: count })

test('a heartbeat of a node comes back as it was', async () => {
  const heartbeats = fc.record({ confirms: count, list: count, groups: fc.array(led) })
  await fc.assert(
    fc.property(heartbeats, (sent) => {
      expect(decodeNodeHeartbeat(encodeNodeHeartbeat(sent))).toEqual(sent)
    }),
  )
})

test('any other shape is refused', () => {
  const good = encodeNodeHeartbeat({
    confirms: 1,
    list: 2,
    groups: [{ group: 3, term: 4, commit: 5 }],
  }) as readonly unknown[]
  expect(decodeNodeHeartbeat(good as unknown as PeerMessage)).not.toBeNull()
  const bad = [
    [17, ...good.slice(1)],
    good.slice(0, -1),
    good.slice(0, 2),
    good.with(3, 5_000),
    good.with(4, -1),
    good.with(1, 'x'),
  ]
  for (const wire of bad) expect(decodeNodeHeartbeat(wire as unknown as PeerMessage)).toBeNull()
})
