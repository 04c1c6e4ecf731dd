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
  const told = all.filter((ms) => trips.add(ms)).length
  expect({ isSlow: trips.isSlow, told }).toEqual(expected)
})

test('a node says that a link is slow, and what helps', async () => {
  const settings = { ...patientSettings, pingEveryMs: 10, slowRttMs: 0 }
  const [one, two] = (await startNodes(2, { settings })) as [TestNode, TestNode]
  onTestFinished(() => [one, two].forEach((node) => node.close()))
  await until(() => one.peers.isSlow(2), 'ten late answers')
  expect(one.seen.lines).toContainEqual(expect.stringMatching(/^warn .*round trips.*raise tick-ms/))
  expect(one.peers.isSlow(1)).toBe(false)
})
