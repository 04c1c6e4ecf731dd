import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import { tables } from '../../src/chat/tables.ts'
import { deliverySideOf } from '../../src/node/delivery-side.ts'
import type { DeliverySideDeps } from '../../src/node/delivery-side.ts'
import { realSystem } from '../../src/node/system.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { group, Scene } from '../conformance/topic.ts'
import type { World } from '../topic/world.ts'

/** Push, as node 3 wires it. */
function receiverOf(world: World) {
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-push-'))
  const push = join(folder, 'push.json')
  writeFileSync(push, '{"stdout":true}', { mode: 0o600 })
  const { hub, owner } = world.node(3)
  const { time, partitions } = world
  const system = { ...realSystem(() => {}), logger: silentLogger, metrics: noMetrics }
  const node = { ...system, clock: time, timers: time, keys: { pushKey: Buffer.alloc(32, 1) } }
  const config = { options: { hooks: '', push, 'idle-timeout-ms': 60_000 } }
  const deps = { config, node, hub, owner, overhearers: [], partitions }
  const side = deliverySideOf(deps as unknown as DeliverySideDeps)
  onTestFinished(() => {
    side.close()
    rmSync(folder, { recursive: true })
  })
  return side.options.receivers[0]!
}

// A delivery that stays open holds up the later ones of its topic, and at last all of its partition.
test.for(['member', 'topic'])('P11: an unreadable %s keeps no delivery open', async (what) => {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 2)
  const [a, b] = [clients[0]!, clients[1]!]
  b.gone()
  a.publish(group, 'hello')
  await world.settle(2_000)
  const name = what === 'member' ? b.uid : group
  const { store, partition } = world.node(3)
  const row = rowKey(entityKey(name), tables.self, new Uint8Array(0))
  const key = Buffer.concat([partition(world.groupOf(name).id).rows.prefix, row])
  await store.write([{ key, value: Uint8Array.of(1) }])
  for (const each of world.groups.slice(1)) each.elect(3)
  await world.settle(1_000)

  const message = async () => ({ from: a.uid, ts: 9, head: null, content: '""' }) as StoredMessage
  const event = { kind: 'message', seq: 1, from: a.uid } as const
  const delivery = { id: 'd1', entity: group, at: 9, event, message }
  const taken = receiverOf(world).take(delivery, { isWanted: true, failed() {} })
  await world.settle(10_000)
  expect(await Promise.race([taken, Promise.resolve('open')])).toBe(true)
})
