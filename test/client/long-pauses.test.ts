import { expect, test } from 'vitest'
import { LongestPause, LongPauses } from '../../src/client/long-pauses.ts'

/** A client with one connection after the other, in virtual time, behind a router that forgets silent connections. */
class Phone {
  now = 0
  readonly longest = new LongestPause()
  /** When connections broke, and the pause before each sign of life, s. */
  readonly breaks: number[] = []
  readonly asked: number[] = []
  /** The router forgets after so much silence, ms. */
  routerMs: number
  sendingMs = 0
  /** What the next node allows. */
  maxMs = 300_000
  #tasks: { at: number; run: () => void }[] = []
  #pauses: LongPauses | null = null
  #lastAt = 0

  constructor(routerMs: number) {
    this.routerMs = routerMs
    this.#connect()
  }

  #connect(): void {
    this.#lastAt = this.now
    const after = (ms: number, run: () => void): (() => void) => {
      const task = { at: this.now + ms, run }
      this.#tasks.push(task)
      return () => (this.#tasks = this.#tasks.filter((it) => it !== task))
    }
    this.#pauses = new LongPauses({
      clock: { now: () => this.now, monotonic: () => this.now },
      timers: { after, every: after, soon: (run) => void after(0, run) },
      longest: this.longest,
      maxMs: this.maxMs,
      ask: () => {
        const silence = this.now - this.#lastAt
        this.asked.push(silence / 1_000)
        if (silence <= this.routerMs) after(80, () => this.receive())
      },
      sendingMs: () => this.sendingMs,
      dead: () => {
        this.breaks.push(this.now / 1_000)
        this.#pauses?.close()
        this.#connect()
      },
    })
  }

  /** Something comes from the server. */
  receive(): void {
    this.#lastAt = this.now
    this.#pauses?.heard()
  }

  send(): void {
    this.#pauses?.sent()
  }

  to(seconds: number): void {
    for (;;) {
      const [next] = this.#tasks.toSorted((a, b) => a.at - b.at)
      if (next === undefined || next.at > seconds * 1_000) break
      this.#tasks = this.#tasks.filter((it) => it !== next)
      this.now = Math.max(this.now, next.at)
      next.run()
    }
    this.now = seconds * 1_000
  }
}

test('behind a router that forgets after 140 s it settles at 120 s, after one break', () => {
  const phone = new Phone(140_000)
  phone.to(12 * 3_600)
  expect(phone.asked.slice(0, 4).map(Math.round)).toEqual([60, 90, 120, 150])
  expect(phone.breaks).toHaveLength(1)
  expect(new Set(phone.asked.slice(4).map(Math.round))).toEqual(new Set([120]))
  // The next day it tries again: the phone may be elsewhere now.
  phone.routerMs = 1_000_000
  phone.to(48 * 3_600)
  expect(Math.round(phone.asked.at(-1)!)).toBe(300)
  expect(phone.breaks).toHaveLength(1)
})

test('a node that allows less than the one before is asked in time', () => {
  const phone = new Phone(1_000_000)
  phone.to(3_600)
  phone.maxMs = 60_000
  phone.routerMs = 0
  phone.send()
  phone.to(3_621)
  phone.routerMs = 1_000_000
  phone.asked.length = 0
  phone.to(4_000)
  expect(new Set(phone.asked.map(Math.round))).toEqual(new Set([60]))
})

test('while messages come nothing is asked', () => {
  const phone = new Phone(140_000)
  for (let second = 50; second < 3_000; second += 50) {
    phone.to(second)
    phone.receive()
  }
  expect(phone.asked).toEqual([])
})

test('a message that nothing answers: after 20 s the connection is given up, whatever the pauses are', () => {
  const phone = new Phone(140_000)
  phone.to(200)
  phone.routerMs = 0 // the network is gone
  phone.send()
  phone.to(205)
  phone.send()
  phone.to(300)
  expect(phone.breaks).toEqual([220])
  expect(phone.longest.ms).toBe(120_000) // that says nothing about pauses
})

test('a pause that the client has slept through says nothing about the router', () => {
  const phone = new Phone(140_000)
  phone.now = 600_000
  phone.to(3_600)
  expect(phone.breaks[0]).toBe(610)
  expect(phone.longest.isPossible(phone.now)).toBe(true)
  expect(phone.longest.ms).toBe(120_000)
})

test('a pause that was a minute late, as in a hidden tab, still counts', () => {
  const phone = new Phone(100_000)
  phone.now = 120_000
  phone.to(200)
  expect(phone.longest.isPossible(phone.now)).toBe(false)
})

test('where not even a minute goes well, the server must ask as usual, for a day', () => {
  const phone = new Phone(50_000)
  expect(phone.longest.isPossible(phone.now)).toBe(true)
  phone.to(100)
  expect(phone.longest.isPossible(phone.now)).toBe(false)
  expect(phone.longest.isPossible(phone.now + 24 * 3_600_000)).toBe(true)
})

test('a sign of life may wait behind a large request', () => {
  const phone = new Phone(0)
  phone.sendingMs = 26_000
  phone.send()
  phone.to(50)
  expect(phone.breaks).toEqual([10 + 10 + 26])
})
