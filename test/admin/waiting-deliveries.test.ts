import { expect, test } from 'vitest'
import { WaitingDeliveries } from '../../src/admin/waiting-deliveries.ts'
import type { WaitingDeliveriesDeps } from '../../src/admin/waiting-deliveries.ts'
import type { ReceiverStatus } from '../../src/partition/receiver.ts'

const now = Date.UTC(2026, 11, 24)

/** A partition in which an event of each age (s) waits. `why`: of the last try. */
function partition(receiver: string, ages: readonly number[], why: string): ReceiverStatus {
  const open = ages.map((age) => {
    const id = `${receiver}-${age}`
    return { id, entity: 'grp1', event: 'message', at: now - age * 1_000, tries: 1, why }
  })
  return { partition: 1, receiver, waiting: ages.length, lost: 0, open }
}

test('a receiver that takes nothing for a minute is named once, with its oldest event', () => {
  const status = [
    partition('hooks', [90, 20], 'refused'),
    partition('hooks', [300], 'no answer'),
    partition('push', [30], 'refused'), // a short absence
    partition('other', [500], ''), // the first try is under way
  ]
  const deps = { clock: { now: () => now }, owned: () => [{ status, replay: () => null }] }
  const waiting = new WaitingDeliveries(deps as unknown as WaitingDeliveriesDeps)
  expect(waiting.stalled()).toEqual([
    { receiver: 'hooks', waiting: 3, since: now - 300_000, why: 'no answer' },
  ])
})

test('a hook that never fails is named when it is a minute behind', () => {
  const status = [partition('hooks', [61, 1], '')]
  const deps = { clock: { now: () => now }, owned: () => [{ status, replay: () => null }] }
  expect(new WaitingDeliveries(deps as unknown as WaitingDeliveriesDeps).stalled()).toEqual([
    {
      receiver: 'hooks',
      waiting: 2,
      since: now - 61_000,
      why: 'no try has failed; it is slow, or takes a replay',
    },
  ])
})
