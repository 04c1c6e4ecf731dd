import { expect, test } from 'vitest'
import { deliverySideOf } from '../../src/node/delivery-side.ts'
import type { DeliverySideDeps } from '../../src/node/delivery-side.ts'
import type { EventDelivery, Receiver } from '../../src/partition/receiver.ts'
import { deliveryKey } from '../../src/partition/rows.ts'
import { silentLogger } from '../../src/ports.ts'
import { publish, withGroup, world } from './world.ts'

/** What becomes of events that wait when the operator switches off both hooks and push. */
const keepMs = 3_600_000
const minuteMs = 60_000

type World = ReturnType<typeof world>

function withHook(taken: EventDelivery[]) {
  const hook: Receiver = {
    key: 1,
    name: 'away',
    isOrdered: true,
    settleMs: 0,
    wants: ({ kind }) => kind === 'message',
    take: (delivery) => new Promise(() => void taken.push(delivery)),
    lost: async () => {},
  }
  return { receivers: [hook], keepBytes: 1_000_000, keepMs }
}

async function pass(it: World, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= minuteMs) {
    it.time.advance(minuteMs)
    await it.run()
    await it.commit()
  }
}

function waiting({ partition }: World) {
  return partition.rows.between(deliveryKey(0), deliveryKey(99), { limit: 99 })
}

/** An owner as a node without receivers has it, of a partition in which an event waits for a hook. */
async function switchedOff(): Promise<World> {
  const before = await withGroup(withHook([]))
  before.ask('a', publish(1))
  await pass(before, minuteMs)
  const kept = { 'delivery-keep-bytes': 1_000_000, 'delivery-keep-s': keepMs / 1_000 }
  const deps = {
    config: { options: { hooks: '', push: '', ...kept } },
    node: { logger: silentLogger },
  }
  const { options } = deliverySideOf(deps as unknown as DeliverySideDeps)
  const it = world(options, { store: before.store })
  await it.lead(2)
  return it
}

async function switchedOn({ store }: World, taken: EventDelivery[]): Promise<World> {
  const it = world(withHook(taken), { store })
  await it.lead(3)
  return it
}

test('they go when they are too old, and a hook that comes back gets new ones', async () => {
  const off = await switchedOff()
  off.ask('b', publish(2))
  await pass(off, keepMs - minuteMs)
  expect(await waiting(off)).toHaveLength(1)
  await pass(off, 3 * minuteMs)
  expect(await waiting(off)).toEqual([])
  const taken: EventDelivery[] = []
  const on = await switchedOn(off, taken)
  on.ask('c', publish(3))
  await pass(on, minuteMs)
  expect(taken).toMatchObject([{ event: { seq: 3 } }])
})

test('until then a node that lacks the settings by mistake costs the hook none of them', async () => {
  const off = await switchedOff()
  await pass(off, 5 * minuteMs)
  const taken: EventDelivery[] = []
  await pass(await switchedOn(off, taken), minuteMs)
  expect(taken).toMatchObject([{ event: { seq: 1 } }])
})
