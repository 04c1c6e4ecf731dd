import { expect, test } from 'vitest'
import { PasswordQueue } from '../../src/session/password-queue.ts'
import { hashPassword, isPassword, nobodysPassword } from '../../src/session/password.ts'
import { realSystem } from '../../src/node/system.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { noDebts, testCost } from './edge-fixture.ts'

test('a password is known by its text, and by nothing else', async () => {
  const stored = await hashPassword('pässword:1', testCost)
  expect(stored).toMatch(/^\$scrypt\$ln=4,r=8,p=1\$[A-Za-z0-9+/]{22}\$[A-Za-z0-9+/]{43}$/)
  expect(await isPassword('pässword:1', stored)).toBe(true)
  expect(await isPassword('pässword:2', stored)).toBe(false)
  expect(await hashPassword('pässword:1', testCost)).not.toBe(stored)
})

test('the stored text says what it cost: a node with another setting still knows it', async () => {
  const stored = await hashPassword('secret', { ...testCost, costLog2: 5 })
  expect(await isPassword('secret', stored)).toBe(true)
})

test.for([
  '',
  'secret',
  '$scrypt$ln=4,r=8,p=1$c2FsdA$',
  '$scrypt$ln=40,r=8,p=1$c2FsdA$aGFzaA',
  '$scrypt$ln=4,r=99,p=1$c2FsdA$aGFzaA',
  '$scrypt$ln=0,r=8,p=1$c2FsdA$aGFzaA',
  '$scrypt$ln=4,r=8,p=0$c2FsdA$aGFzaA',
  '$scrypt$ln=4,r=8,p=1$c2FsdA$aGFzaA',
  nobodysPassword(testCost),
])('nobody logs in with the stored text %s', async (stored) => {
  expect(await isPassword('secret', stored)).toBe(false)
  expect(await isPassword('', stored)).toBe(false)
})

const { clock, timers } = realSystem((error) => {
  throw error
})
const guess = (address: string) => ({ address, login: address, password: 'guess' })

test('a flood from one address does not hold up another', async () => {
  const queue = new PasswordQueue({
    cost: { ...testCost, costLog2: 10 },
    clock,
    timers,
    debts: noDebts,
    refused: { add() {} },
  })
  const order: string[] = []
  const checks = Array.from({ length: 60 }, (_, i) =>
    queue.check({ ...guess('flood'), login: `${i}` }, undefined).then(() => order.push('flood')),
  )
  checks.push(queue.check(guess('calm'), undefined).then(() => order.push('calm')))
  await Promise.all(checks)
  // Whoever waits in one line with the others comes last. Threads of low priority may overtake each other.
  expect(order.indexOf('calm')).toBeLessThan(45)
  expect(order).toHaveLength(61)
})

test('guesses of one address at many logins leave room for others', async () => {
  const time = new VirtualTime()
  const queue = new PasswordQueue({
    cost: testCost,
    clock: time,
    timers: time,
    debts: noDebts,
    refused: { add() {} },
  })
  const flood = Array.from({ length: 600 }, (_, i) =>
    queue.check({ ...guess('flood'), login: `${i}` }, undefined),
  )
  expect(await queue.check(guess('calm'), await hashPassword('guess', testCost))).toBe(true)
  const answers = await Promise.all(flood)
  expect(answers.filter((answer) => answer === 'queue-full').length).toBeGreaterThan(300)
})

test('the queue is bounded, and what waited too long is refused', async () => {
  let refused = 0
  let now = 0
  const virtual = { now: () => 0, monotonic: () => now }
  const queue = new PasswordQueue({
    cost: testCost,
    clock: virtual,
    timers,
    debts: noDebts,
    refused: { add: () => void refused++ },
  })
  const answers = Array.from({ length: 600 }, (_, i) => queue.hash('x', `a${i}`))
  expect(queue.waiting).toBe(512)
  expect(refused).toBe(600 - 512 - 3)
  now = 10_000
  const hashes = await Promise.all(answers)
  expect(hashes.filter((hash) => hash !== undefined)).toHaveLength(3)
  expect(refused).toBe(597)
  expect(queue.waiting).toBe(0)
  expect(await queue.hash('x', 'a')).toBeTypeOf('string')
})

test('guesses that were sent at once wait for the pauses of those before them', async () => {
  const time = new VirtualTime()
  const queue = new PasswordQueue({
    cost: testCost,
    clock: time,
    timers: time,
    debts: noDebts,
    refused: { add() {} },
  })
  const ended: (readonly [number, boolean | string])[] = []
  const all = Array.from({ length: 15 }, () =>
    queue.check(guess('a'), undefined).then((is) => ended.push([time.monotonic(), is])),
  )
  for (let ms = 0; ms < 10_000; ms += 50) {
    time.advance(50)
    await new Promise((resolve) => setTimeout(resolve, 1))
  }
  await Promise.all(all)
  expect(ended.filter(([, is]) => is === 'too-many-guesses').length).toBeGreaterThanOrEqual(4)
  const looked = ended.filter(([, is]) => is === false).map(([at]) => at)
  expect(looked.length).toBeGreaterThan(6)
  expect(looked.length).toBeLessThanOrEqual(3 + 8) // those that may run, and those that may wait
  expect(looked.at(-1)! - looked[4]!).toBeGreaterThan(1_000)
})
