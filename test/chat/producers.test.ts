import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ProducerFloors, Producers, maxFloors, maxProducers } from '../../src/chat/producers.ts'
import type { Write } from '../../src/chat/outcome.ts'
import { ProducerWindow, pageSlot } from '../../src/chat/producer-window.ts'
import { tables } from '../../src/chat/tables.ts'
import { userIdFromBytes, userIdFromHalves } from '../../src/ids/user-id.ts'
import { anna, ben, people, pub, team } from './world.ts'

const user = (i: number): ReturnType<typeof userIdFromHalves> => userIdFromHalves(0, i + 1)
const name = (i: number): string => (1_000_000 + i).toString(36)

/** The same from its rows. */
function reopened(rows: ReadonlyMap<string, Uint8Array>): ProducerFloors {
  const floors = new ProducerFloors()
  for (const [key, value] of rows) {
    floors.restore(key === '' ? null : userIdFromBytes(Buffer.from(key, 'hex')), value)
  }
  return floors
}

function save(rows: Map<string, Uint8Array>, floors: ProducerFloors): void {
  const writes: Write[] = []
  floors.takeWrites(writes)
  for (const { key, value } of writes) {
    const id = Buffer.from(key).toString('hex')
    if (value === null) rows.delete(id)
    else rows.set(id, value)
  }
}

test('a floor only rises, by the time in the ids, and is each user’s own', () => {
  const floors = new ProducerFloors()
  floors.raise(user(1), 'zz')
  floors.raise(user(1), '100')
  floors.raise(user(1), 'zy')
  const covered = ['1', 'zz', '0zz', '100', '101', '1000'].filter((id) =>
    floors.covers(user(1), id),
  )
  expect(covered).toEqual(['1', 'zz', '0zz', '100'])
  expect(floors.covers(user(2), '1')).toBe(false)
})

test('floors of very many users become one, and nobody retired is taken for new', () => {
  const all = new ProducerFloors()
  const rows = new Map<string, Uint8Array>()
  const total = maxFloors + 10
  for (let i = 0; i < total; i++) {
    all.raise(user(i), name(i))
    if (i % 1_000 === 0) save(rows, all)
  }
  save(rows, all)
  expect(rows.size).toBeLessThan(maxFloors)
  for (const floors of [all, reopened(rows)]) {
    for (let i = 0; i < total; i += 7) {
      if (!floors.covers(user(i), name(i))) expect(i).toBeNull()
    }
    expect(floors.covers(user(0), name(total))).toBe(false)
    expect(floors.covers(user(total), name(total))).toBe(false)
    expect(floors.covers(user(total), name(0))).toBe(true)
  }
})

test('of changes without a message of their own the first are forgotten, however many are under way', () => {
  const producers = new Producers()
  const [atOnce, total] = [64, 3 * maxProducers]
  // Each waits until the next ones have been made, so they end in another order.
  for (let from = 0; from < total; from += atOnce) {
    for (let i = from + atOnce - 1; i >= from; i--) {
      if (producers.look(user(1), name(i), 1).kind !== 'next') expect(i).toBeNull()
      producers.add(user(1), name(i), 1, 1, 0, 0)
    }
  }
  expect(producers.size).toBe(maxProducers)
  expect(producers.look(user(1), name(total - 1), 1).kind).toBe('known')
  expect(producers.look(user(1), name(0), 1).kind).toBe('forgotten')
})

test('of an erased user neither producers nor a floor stay, also in a topic that is deleted', () => {
  const w = people()
  w.shadowed = false
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  for (let n = 0; n <= maxProducers; n++) w.run(ben, team, pub('x'))
  w.run(anna, team, { kind: 'del', what: 'topic', hard: true })
  w.shadowed = true
  w.ask(ben, { kind: 'close', admin: 'operator', forget: true })
  const left = [...w.rows.get(team)!.values()].filter(({ table }) => table === tables.producer)
  expect(left.map(({ key }) => key.length)).toEqual([0]) // the floor for everybody
})

test('P3: the rows of a window say all that it knows, however many pages a batch touches', async () => {
  const step = fc.oneof(fc.constant(1), fc.integer({ min: 1, max: 40 }), fc.constant(400))
  const batches = fc.array(fc.array(step, { maxLength: 40 }), { maxLength: 10 })
  await fc.assert(
    fc.property(batches, (all) => {
      const window = new ProducerWindow()
      const rows = new Map<number, Uint8Array>()
      for (const steps of all) {
        for (const by of steps) window.add(window.last + by, window.lastSeq + 1, by)
        for (const page of window.takeChanged())
          rows.set(pageSlot(page.number), window.encode(page))
        const again = new ProducerWindow()
        for (const row of rows.values()) again.restore(row)
        expect([again.last, again.pages]).toEqual([window.last, window.pages])
      }
    }),
  )
})
