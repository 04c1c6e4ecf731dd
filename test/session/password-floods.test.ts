import { readdirSync, readFileSync } from 'node:fs'
import { getPriority } from 'node:os'
import { expect, test } from 'vitest'
import { calmOfAddress, calmOfNode, PasswordFloods } from '../../src/session/password-floods.ts'
import { PasswordQueue } from '../../src/session/password-queue.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { noDebts, testCost } from './edge-fixture.ts'

/** How many of `count` derivations are no flood, if one comes every `everyMs`. */
function calmOnes(
  floods: PasswordFloods,
  count: number,
  everyMs: number,
  addressOf: (n: number) => string,
): number {
  return Array.from({ length: count }).filter((_, n) => !floods.count(addressOf(n), n * everyMs))
    .length
}

test('people who log in now and then are no flood', () => {
  expect(calmOnes(new PasswordFloods(), 1_000, 1_000, (n) => `home ${n % 10}`)).toBe(1_000)
})

test('the flood of one address does not count against others, and ends after a pause', () => {
  const floods = new PasswordFloods()
  expect(calmOnes(floods, 10_001, 10, () => 'flood')).toBe(calmOfAddress.burst)
  expect(floods.count('home', 100_000)).toBe(false)
  expect(floods.count('flood', 100_000 + 2 * calmOfAddress.everyMs)).toBe(false)
})

test('very many addresses together are a flood, too', () => {
  expect(calmOnes(new PasswordFloods(), 10_000, 10, String)).toBe(calmOfNode.burst)
})

test('only a flood gives way to the rest of the node', async () => {
  const time = new VirtualTime()
  const queue = new PasswordQueue({
    cost: testCost,
    clock: time,
    timers: time,
    debts: noDebts,
    refused: { add: () => {} },
  })
  const lowest = (): number => {
    const stats = readdirSync('/proc/self/task').map((id) =>
      readFileSync(`/proc/self/task/${id}/stat`, 'utf8'),
    )
    return Math.max(...stats.map((it) => Number(it.slice(it.lastIndexOf(')') + 2).split(' ')[16])))
  }
  await queue.check({ address: 'home', login: 'anna', password: 'secret' }, undefined)
  for (let n = 1; n < calmOfAddress.burst; n++) await queue.hash('secret', 'home')
  expect(lowest()).toBe(getPriority())
  await queue.hash('secret', 'home')
  // 19 is the least that a thread can ask for, also when all of them have little already.
  expect(lowest()).toBe(Math.min(19, getPriority() + 10))
})
