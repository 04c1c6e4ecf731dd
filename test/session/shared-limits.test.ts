import { expect, test } from 'vitest'
import { AddressGate } from '../../src/session/address-gate.ts'
import { LoginBackoff } from '../../src/session/login-backoff.ts'
import type { SharedLimit } from '../../src/session/shared-limits.ts'

/** As many ends as there are processes. What one tells, the others hear at the time that `now` says. */
function sharedBy(count: number, now: () => number): SharedLimit[] {
  const listeners: Parameters<SharedLimit['onUsed']>[0][] = []
  return Array.from({ length: count }, (_, i) => ({
    used: (by, used) => {
      for (const [at, listener] of listeners.entries()) if (at !== i) listener(by, used, now())
    },
    onUsed: (listener) => void (listeners[i] = listener),
  }))
}

test.for([1, 10, 160])('four processes admit %i together, and not each', (most) => {
  let now = 0
  const gates = sharedBy(4, () => now).map((shared) => new AddressGate(most, 1, shared))
  const admitted = (): number => {
    let count = 0
    for (let n = 0; n < 8 * most; n++) if (gates[n % 4]!.admits('a', now)) count++
    return count
  }
  const unreported = 3 * Math.floor(most / 16) // what the others have not heard of yet
  const first = admitted()
  expect(first).toBeGreaterThanOrEqual(most)
  expect(first).toBeLessThanOrEqual(most + unreported)
  // Too many at the beginning are missing later: the rate is kept.
  let later = 0
  for (now = 1_000; now <= 20_000; now += 1_000) later += admitted()
  expect(first + later).toBeLessThanOrEqual(21 * most + unreported)
  expect(later).toBeGreaterThanOrEqual(19 * most - unreported)
  expect(gates[0]!.admits('b', now)).toBe(true)
})

test('others who take everything at the same moment leave a debt, which is paid in full', () => {
  let now = 0
  const [here, there] = sharedBy(2, () => now)
  const gate = new AddressGate(10, 1, here)
  there!.used('a', 40)
  expect(gate.admits('a', (now = 3_000))).toBe(false)
  expect(gate.admits('a', (now = 3_200))).toBe(true)
})

test('wrong guesses at one process make the others wait, and a right one ends that', () => {
  const [one, other] = sharedBy(2, () => 0).map((shared) => new LoginBackoff(shared))
  for (let n = 0; n < 3; n++) {
    one!.failed('a', 'ann', 0)
    other!.failed('a', 'ann', 0)
  }
  expect([one, other].map((it) => it!.mayTry('a', 'ann', 249))).toEqual([false, false])
  expect([one, other].map((it) => it!.mayTry('a', 'ann', 250))).toEqual([true, true])
  one!.began('a', 'ann', 0)
  expect(other!.mayTry('a', 'ann', 249)).toBe(false)
  other!.succeeded('a', 'ann')
  expect(one!.mayTry('a', 'ann', 0)).toBe(true)
})

test('late news of a wrong guess does not shorten a pause', () => {
  const [one, other] = sharedBy(2, () => 0).map((shared) => new LoginBackoff(shared))
  for (let n = 0; n < 6; n++) one!.failed('a', 'ann', 5_000)
  other!.failed('a', 'ann', 0)
  expect(one!.mayTry('a', 'ann', 5_249)).toBe(false)
})
