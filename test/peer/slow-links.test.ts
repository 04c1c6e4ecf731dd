import { expect, onTestFinished, test } from 'vitest'
import { RoundTrips } from '../../src/peer/round-trips.ts'
import { patientSettings, startNodes, until } from './surroundings.ts'
import type { TestNode } from './surroundings.ts'

const times = (count: number, ms: number): number[] => Array.from({ length: count }, () => ms)

test.for<[string, number[], { isSlow: boolean; told: number }]>([
  ['at the limit', times(30, 300), { isSlow: false, told: 0 }],
  ['above it', times(30, 301), { isSlow: true, told: 1 }],
  ['with stalls', [...times(9, 1_900), 1, ...times(9, 1_900)], { isSlow: false, told: 0 }],
  ['that are short again', [...times(10, 900), 1], { isSlow: false, told: 1 }],
])('round trips %s', ([, all, expected]) => {
  const trips = new RoundTrips(300)
  const told = all.filter((ms) => trips.add(ms, true)).length
  expect({ isSlow: trips.isSlow, told }).toEqual(expected)
})

test.for<[string, { ms: number; isQuiet: boolean }, number]>([
  ['rises when the way has become longer', { ms: 200, isQuiet: true }, 200],
  ['does not rise with the queue of bulk streams', { ms: 200, isQuiet: false }, 50],
  ['falls also beside bulk streams', { ms: 10, isQuiet: false }, 10],
])('the shortest round trip %s', ([, { ms, isQuiet }, expected]) => {
  const trips = new RoundTrips(300)
  for (const first of times(15, 50)) trips.add(first, true)
  for (let n = 0; n < 20; n++) trips.add(ms + (n % 3) * 100, isQuiet)
  expect(trips.leastMs).toBe(expected)
})

test('a node says that a link is slow, and what helps', async () => {
  const settings = { ...patientSettings, pingEveryMs: 10, slowRttMs: 0 }
  const [one, two] = (await startNodes(2, { settings })) as [TestNode, TestNode]
  onTestFinished(() => [one, two].forEach((node) => node.close()))
  await until(() => one.peers.isSlow(2), 'ten late answers')
  expect(one.seen.lines).toContainEqual(expect.stringMatching(/^warn .*round trips.*raise tick-ms/))
  expect(one.peers.isSlow(1)).toBe(false)
})
