import { expect, test } from 'vitest'
import { Pressure } from '../../src/edge/pressure.ts'
import type { Strain } from '../../src/edge/pressure.ts'
import { WorkDebts } from '../../src/edge/work-debts.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { timed, tooLargeOutcome } from '../../src/partition/evaluation.ts'
import { noMetrics } from '../../src/ports.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const [anna, ben, carl] = [1, 2, 3].map((n) => userIdFromHalves(1, n)) as [UserId, UserId, UserId]

interface Scene {
  readonly time: VirtualTime
  readonly debts: WorkDebts
  readonly pressure: { all: Strain; light(): void; heavy(): void }
}

/** A node on which somebody has been waiting for the work of others for a while. */
function scene(): Scene {
  const time = new VirtualTime()
  const pressure = { all: { isLate: true, isWaitedFor: true }, light: () => {}, heavy: () => {} }
  const debts = new WorkDebts({ clock: time, timers: time, metrics: noMetrics, pressure })
  time.advance(3_000)
  return { time, debts, pressure }
}

/** Does pieces of 10 ms of work one after the other, and waits in between while that is asked of the user. */
function work(debts: WorkDebts, uid: UserId, atMost = Infinity): { pieces: number } {
  const done = { pieces: 0 }
  const next = (): void => {
    while (!debts.isInDebt(uid) && done.pieces < atMost) {
      done.pieces++
      debts.charge(uid, 10)
    }
    if (done.pieces < atMost) debts.whenPaid(uid, next)
  }
  next()
  return done
}

test('who causes little never waits, and who causes much waits for the rest', () => {
  const { time, debts } = scene()
  const heavy = work(debts, anna)
  expect(heavy.pieces).toBe(6) // 50 ms may be done at once
  for (let second = 0; second < 10; second++) {
    for (let i = 0; i < 100; i++) debts.charge(ben, 0.5)
    expect(debts.isInDebt(ben)).toBe(false)
    time.advance(1_000)
  }
  expect(debts.isInDebt(anna)).toBe(true)
  expect(heavy.pieces).toBeGreaterThan(6 + 45) // a twentieth of the time
  expect(heavy.pieces).toBeLessThan(6 + 55)
})

test('an owner that stands still in an evaluation does not hold its user up for minutes', () => {
  const { time, debts } = scene()
  const { tookMs = 0 } = timed(time, () => {
    time.advance(45_000, true)
    return tooLargeOutcome
  })
  debts.charge(anna, tookMs)
  expect(debts.isInDebt(anna)).toBe(true)
  time.advance(20_000)
  expect(debts.isInDebt(anna)).toBe(false)
})

test('those in debt share equally, however many there are', () => {
  const { time, debts } = scene()
  const all = [anna, ben, carl].map((uid) => work(debts, uid))
  time.advance(60_000)
  for (const { pieces } of all) {
    expect(pieces).toBeGreaterThan(6 + 92)
    expect(pieces).toBeLessThan(6 + 108)
  }
})

/** Ten users have been in debt for 20 s, and go on. */
function underAttack(): Scene & { readonly done: () => number } {
  const made = scene()
  const floods = Array.from({ length: 10 }, (_, n) => work(made.debts, userIdFromHalves(2, n)))
  made.time.advance(20_000)
  return { ...made, done: () => floods.reduce((sum, { pieces }) => sum + pieces, 0) }
}

test('who causes much for a moment goes ahead of those who have done so for long, each time', () => {
  const { time, debts } = underAttack()
  for (let n = 0; n < 3; n++) {
    const lists = work(debts, anna, 15)
    time.advance(3_000) // an equal share would take 20 s
    expect(lists.pieces).toBe(15)
    time.advance(12_000)
  }
})

test('a burst does not keep a user in debt who goes on with half of what is free', () => {
  const { time, debts } = underAttack()
  debts.charge(anna, 60)
  for (let n = 0; n < 300; n++) {
    debts.whenPaid(anna, () => debts.charge(anna, 3))
    time.advance(100)
  }
  expect([debts.isInDebt(anna), debts.waitingOf(anna)]).toEqual([false, 0])
})

test('new debtors take from the share of the old ones, leave them a quarter, and soon are old', () => {
  const { time, debts, done } = underAttack()
  const before = done()
  const next = work(debts, anna)
  time.advance(10_000)
  expect(next.pieces - 6).toBeCloseTo(37, -0.6) // of 50
  const soFar = next.pieces
  time.advance(110_000)
  expect(next.pieces - soFar).toBeCloseTo(50, -0.6) // of 550
  expect(done() - before + next.pieces - 6).toBeCloseTo(600, -1.4)
})

test('what waits for the payment of a debt begins one by one', () => {
  const { time, debts } = scene()
  debts.charge(anna, 55)
  const begun: number[] = []
  for (let n = 0; n < 5; n++) debts.whenPaid(anna, () => void begun.push(time.monotonic()))
  time.advance(1_000)
  expect(begun).toHaveLength(5)
  expect(new Set(begun).size).toBe(5)
  expect(debts.isInDebt(anna)).toBe(false)
})

test('who is in debt gets more and more while no node is late', () => {
  const { time, debts, pressure } = scene()
  const heavy = work(debts, anna, 5_000)
  time.advance(1_000)
  pressure.all = { isLate: false, isWaitedFor: true }
  const before = heavy.pieces
  time.advance(4_000)
  expect(heavy.pieces).toBeGreaterThan(before + 40)
  expect(heavy.pieces).toBeLessThan(before + 100)
  time.advance(30_000)
  expect(heavy.pieces).toBe(5_000)
})

test('a quiet hour does not let heavy work begin all at once, and yet it soon has a node that is not late', () => {
  const { time, debts, pressure } = scene()
  pressure.all = { isLate: false, isWaitedFor: true }
  time.advance(3_600_249)
  const heavy = work(debts, anna, 5_000)
  time.advance(200)
  expect(heavy.pieces).toBeGreaterThan(6)
  expect(heavy.pieces).toBeLessThan(6 + 5)
  time.advance(1_200)
  expect(heavy.pieces).toBeLessThan(6 + 80) // 0.8 cores by now
  time.advance(2_400)
  expect(heavy.pieces).toBe(5_000)
  debts.charge(anna, 10_000)
  expect(debts.isInDebt(anna)).toBe(false)
})

test('one stall does not end the start of heavy work', () => {
  const { time, debts, pressure } = scene()
  const heavy = work(debts, anna, 5_000)
  time.advance(250)
  pressure.all = { isLate: false, isWaitedFor: true }
  time.advance(4_000)
  expect(heavy.pieces).toBe(5_000)
})

test('a node that is late under a large share ends the start at once', () => {
  const { time, debts, pressure } = scene()
  pressure.all = { isLate: false, isWaitedFor: true }
  const heavy = work(debts, anna, 5_000)
  time.advance(1_400)
  pressure.all = { isLate: true, isWaitedFor: true }
  time.advance(20)
  pressure.all = { isLate: false, isWaitedFor: true }
  time.advance(4_000)
  expect(heavy.pieces).toBeLessThan(800)
  time.advance(2_000)
  expect(heavy.pieces).toBe(5_000)
})

test('the share does not start anew while one large debt is paid', () => {
  const { time, debts } = scene()
  debts.charge(anna, 550)
  time.advance(9_000) // at 50 ms a second, and not at 100
  expect(debts.isInDebt(anna)).toBe(true)
})

test('who comes after an attack does not have to live with what the attackers had', () => {
  const { time, debts, pressure } = scene()
  const attacker = work(debts, anna, 20)
  time.advance(3_000)
  expect(attacker.pieces).toBe(20)
  pressure.all = { isLate: false, isWaitedFor: true }
  time.advance(1_500)
  const heavy = work(debts, ben, 5_000)
  time.advance(3_800)
  expect(heavy.pieces).toBe(5_000)
})

test('nobody pays while there is nobody else, however much there is to do', () => {
  const { time, debts, pressure } = scene()
  const heavy = work(debts, anna, 5_000)
  pressure.all = { isLate: true, isWaitedFor: false }
  time.advance(30)
  expect(heavy.pieces).toBe(5_000)
  pressure.all = { isLate: true, isWaitedFor: true }
  time.advance(100)
  debts.charge(anna, 10)
  expect(debts.isInDebt(anna)).toBe(true)
})

test('while the event loop is late, users in debt get less', () => {
  const { time, debts } = scene()
  const heavy = work(debts, anna)
  const before = heavy.pieces
  for (let i = 0; i < 100; i++) time.advance(100, true)
  expect(heavy.pieces - before).toBeLessThan(15) // of 50 in 10 s
  expect(heavy.pieces - before).toBeGreaterThan(2)
})

test('a debt of long ago is forgotten', () => {
  const { time, debts } = scene()
  debts.charge(anna, 40)
  time.advance(1_200)
  debts.charge(anna, 40)
  expect(debts.isInDebt(anna)).toBe(false)
  debts.charge(anna, 40)
  expect(debts.isInDebt(anna)).toBe(true)
})

test('users wait for others when a node is late and somebody is there who causes little', () => {
  const time = new VirtualTime()
  const node = new Pressure({ clock: time, timers: time, metrics: noMetrics, tell: () => {} })
  const isHigh = (): boolean => node.all.isLate && node.all.isWaitedFor
  const stall = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 50) time.advance(50, true)
  }
  stall(400)
  expect(isHigh()).toBe(false) // nobody is there
  node.light(anna, time.monotonic())
  node.heavy(ben, time.monotonic())
  stall(100)
  expect(isHigh()).toBe(true)
  stall(1_100)
  expect(isHigh()).toBe(false)
  node.light(anna, time.monotonic())
  time.advance(900)
  expect(isHigh()).toBe(false) // it is not late any more
})

test('who sends or gets a large file does not wait for the sake of its own first bytes', () => {
  const time = new VirtualTime()
  const pressure = new Pressure({ clock: time, timers: time, metrics: noMetrics, tell: () => {} })
  const debts = new WorkDebts({ clock: time, timers: time, metrics: noMetrics, pressure })
  debts.charge(ben, 1, false)
  expect(pressure.all.isWaitedFor).toBe(false) // nor for a heartbeat, or a scrape of metrics
  debts.charge(anna, 10)
  expect(pressure.all.isWaitedFor).toBe(true)
  debts.charge(anna, 100)
  expect(pressure.all.isWaitedFor).toBe(false)
  debts.charge(ben, 1)
  debts.charge(carl, 10)
  debts.charge(carl, 100)
  expect(pressure.all.isWaitedFor).toBe(true) // Ben is still there
  debts.close()
  pressure.close()
})

test('a late event loop is looked at closely while somebody waits on any node, and only then', () => {
  const time = new VirtualTime()
  let looks = 0
  const metrics = { ...noMetrics, gauge: () => ({ set: () => void looks++ }) }
  const node = new Pressure({ clock: time, timers: time, metrics, tell: () => {} })
  const looksIn = (ms: number): number => {
    looks = 0
    for (let passed = 0; passed < ms; passed += 13) time.advance(13, true)
    return looks
  }
  expect(looksIn(2_000)).toBeLessThan(10)
  node.heard(2, { isLate: false, isWaitedFor: true })
  looksIn(300)
  expect(looksIn(400)).toBeGreaterThan(10)
  expect(node.all.isLate).toBe(true)
  looksIn(300) // the other node says nothing any more
  expect(looksIn(2_000)).toBeLessThan(10)
  node.close()
})

test('users who cause little work do not keep a node awake, but it notices when it is late for them', () => {
  const time = new VirtualTime()
  let looks = 0
  const metrics = { ...noMetrics, gauge: () => ({ set: () => void looks++ }) }
  const pressure = new Pressure({ clock: time, timers: time, metrics, tell: () => {} })
  const debts = new WorkDebts({ clock: time, timers: time, metrics, pressure })
  for (let n = 0; n < 20; n++) {
    debts.charge(anna, 0.5)
    time.advance(100)
  }
  expect(looks).toBe(2 * 8)
  for (let passed = 0; passed < 500; passed += 13) time.advance(13, true)
  expect(pressure.all).toEqual({ isLate: true, isWaitedFor: true })
})

test('a node notices short stalls while a user of another one is in debt', () => {
  const time = new VirtualTime()
  const deps = { clock: time, timers: time, metrics: noMetrics }
  const owner: Pressure = new Pressure({ ...deps, tell: (...told) => pressure.heard(1, ...told) })
  const pressure = new Pressure({ ...deps, tell: (...told) => owner.heard(2, ...told) })
  const debts = new WorkDebts({ ...deps, pressure })
  const noticed: boolean[] = []
  for (let round = 0; round < 20; round++) {
    owner.light(anna, time.monotonic())
    if (!debts.isInDebt(ben)) debts.charge(ben, 100_000)
    time.advance(100)
    time.advance(70, true) // between two looks of a calm node
    noticed.push(owner.all.isLate)
    time.advance(round < 4 ? 80 : 580)
  }
  expect(debts.isInDebt(ben)).toBe(true)
  expect(noticed.slice(2)).not.toContain(false)
})

test('the others hear at the next look that a queue stands, and that it is gone', () => {
  const time = new VirtualTime()
  const told: boolean[] = []
  let stands = false
  const queues = { stands: () => stands, waited() {} }
  const tell = ({ isLate }: Strain): void => void told.push(isLate)
  const node = new Pressure({ clock: time, timers: time, metrics: noMetrics, queues, tell })
  node.light(anna, time.monotonic())
  node.heavy(ben, time.monotonic())
  for (stands of [true, true, false, false]) time.advance(20)
  expect(told).toEqual([true, false])
})

test('nodes tell each other, and what a dead node said is forgotten', () => {
  const time = new VirtualTime()
  const told: Strain[] = []
  const tell = (strain: Strain): void => void told.push(strain)
  const node = new Pressure({ clock: time, timers: time, metrics: noMetrics, tell })
  const isHigh = (): boolean => node.all.isLate && node.all.isWaitedFor
  time.advance(1_000)
  expect(told).toEqual([]) // there is nothing to say
  node.light(anna, time.monotonic())
  time.advance(250)
  expect(told).toEqual([{ isLate: false, isWaitedFor: true }])
  node.heard(2, { isLate: true, isWaitedFor: false })
  expect(isHigh()).toBe(true)
  node.heard(2, { isLate: false, isWaitedFor: false })
  expect(isHigh()).toBe(false)
  node.heard(2, { isLate: true, isWaitedFor: false })
  time.advance(800)
  expect(isHigh()).toBe(false)
  time.advance(600)
  expect(told.at(-1)).toEqual({ isLate: false, isWaitedFor: false })
  const { length } = told
  time.advance(1_000)
  expect(told).toHaveLength(length)
})

test('any number may wait for one debt, and they go on in their order', () => {
  const { time, debts } = scene()
  debts.charge(anna, 51)
  const woken: number[] = []
  for (let n = 0; n < 300_000; n++) debts.whenPaid(anna, () => woken.push(n))
  time.advance(100)
  expect(woken.slice(0, 3)).toEqual([0, 1, 2])
})
