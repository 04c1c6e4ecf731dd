import { expect, onTestFinished, test } from 'vitest'
import { probeBytes, QueueProbe } from '../../src/peer/queue-probe.ts'
import { firstRoomKind } from '../../src/wire/peer-kinds.ts'
import { patientSettings, startNodes, until } from './surroundings.ts'
import type { TestNode } from './surroundings.ts'

test('one probe at a time follows the bytes, and other pings count as having none ahead', () => {
  const ended: number[][] = []
  const probe = new QueueProbe({ ended: (...times) => void ended.push(times) })
  const sends = (bytes: number, now: number): boolean => probe.wrote(bytes) && probe.begins(now)
  expect(sends(probeBytes - 1, 100)).toBe(false)
  expect(sends(1, 101)).toBe(true)
  expect(sends(3 * probeBytes, 150)).toBe(false)
  expect(probe.answered(90, 155)).toBe(false)
  expect(probe.answered(101, 160)).toBe(true)
  expect(probe.answered(101, 160)).toBe(false) // a usual ping of the same moment
  expect(sends(5, 161)).toBe(true)
  expect(probe.answered(161, 162)).toBe(true)
  expect(sends(probeBytes, 180)).toBe(false)
  expect(sends(0, 181)).toBe(true)
  expect(ended).toEqual([
    [90, 155, 0],
    [101, 160, probeBytes],
    [101, 160, 0],
    [161, 162, 3 * probeBytes + 5],
  ])
})

test('a link reports the time in which the other node has got many bytes', async () => {
  const ahead: number[] = []
  const ended = (_since: number, _now: number, bytes: number): void => void ahead.push(bytes)
  const options = { settings: patientSettings, queues: { watch: () => ({ ended }) } }
  const [one, two] = (await startNodes(2, options)) as [TestNode, TestNode]
  onTestFinished(() => [one, two].forEach((node) => node.close()))
  await until(() => ahead.length >= 2, 'the first pings of both links')
  one.peers.post(2, [firstRoomKind, Buffer.alloc(4 * probeBytes)])
  await until(() => ahead.some((bytes) => bytes > 4 * probeBytes), 'the answer to a probe')
  expect(two.got).toHaveLength(1)
})
