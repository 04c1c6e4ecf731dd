import { expect, test } from 'vitest'
import {
  divideMachine,
  edgeCount,
  edgeHeapBytes,
  heapLimit,
  machineWarnings,
  minOpenFiles,
} from '../../src/config/machine-limits.ts'

const gibibyte = 2 ** 30
const configured = 64 * 2 ** 20

test.each([
  [minOpenFiles, 0.25],
  [400, 0.5],
  [1_024, 0.5],
  [4_096, 2],
  [65_536, 4],
  [1_048_576, 16],
  [Infinity, 4],
])('with %d files and %d GiB clients leave the node what it needs', (openFiles, heap) => {
  const heapBytes = heap * gibibyte
  const shares = divideMachine({ openFiles, heapBytes }, configured, true)
  const { connections, spareConnections, apiConnections, storeFiles, unprovenPeers } = shares
  expect(connections).toBeGreaterThanOrEqual(1)
  // A plain request may hold a file besides its socket. 60 are what an idle node has open.
  const taken = connections + 2 * (spareConnections + apiConnections) + storeFiles + unprovenPeers
  expect(taken + 60).toBeLessThanOrEqual(openFiles)
  const bytes = shares.entityBytes + shares.uncommittedBytes + shares.requestBytes
  const others = shares.sendQueueBytes + shares.logBytes + connections * 10_240
  expect(bytes + others).toBeLessThanOrEqual(heapBytes * 0.9)
})

test('the recommended limit of 65,536 files is enough for 50,000 clients', () => {
  const { connections } = divideMachine({ openFiles: 65_536, heapBytes: 4 * gibibyte }, configured)
  expect(connections).toBeGreaterThan(50_000)
})

test('too few files are refused with the cure; the configured bound of the log is not exceeded', () => {
  const machine = { openFiles: minOpenFiles - 1, heapBytes: gibibyte }
  expect(() => divideMachine(machine, configured)).toThrow(/needs 320: raise the limit/)
  expect(divideMachine({ ...machine, openFiles: 4_096 }, 1_000).logBytes).toBe(1_000)
})

test('edges: one for each core but one, which share the memory with their node', () => {
  expect([1, 2, 16, 128].map((cores) => edgeCount('auto', cores))).toEqual([0, 1, 15, 64])
  expect(edgeCount(3, 1)).toBe(3)
  expect(edgeHeapBytes(15, 32 * gibibyte, 4 * gibibyte)).toBe(1.5 * gibibyte)
  expect(edgeHeapBytes(1, 32 * gibibyte, 4 * gibibyte)).toBe(4 * gibibyte)
})

test.each([
  ['', 1_120, 1_024],
  ['', 4_288, 4_096],
  ['--max-old-space-size=2048', 2_144, 2_048],
  ['--max-old-space-size=64 --no-warnings --max_old_space_size=256', 352, 256],
  ['--max-old-space-size=0', 4_288, 4_096],
])(
  'the room for new objects is not divided: with "%s" V8 says %d MiB, of which %d count',
  (flags, says, mebibytes) => expect(heapLimit(flags, says * 2 ** 20)).toBe(mebibytes * 2 ** 20),
)

test.each([
  [0.5, 0.25, [expect.stringContaining('give it 1 GiB')]],
  [2, 2, [expect.stringContaining('half of the memory')]],
  [0.93, 0.55, []],
])(
  'a node with %d GiB of memory and a heap of %d says if they may not do',
  (memory, heap, said) => {
    const machine = { openFiles: 65_536, heapBytes: heap * gibibyte }
    const warnings = machineWarnings('.', machine, memory * gibibyte)
    expect(warnings.filter((warning) => warning.includes('of memory'))).toEqual(said)
  },
)

test.each([
  ['--max-semi-space-size=64', 4_288, 4_096],
  ['--max-semi-space-size=100', 4_480, 4_096],
  ['--max-semi-space-size=100 --max_semi_space_size=1', 4_099, 4_096],
  ['--max-old-space-size=200 --max-semi-space-size=100', 584, 200],
  ['--max-old-space-size-percentage=10', 448, 400],
  ['--max-old-space-size-percentage 2.5', 292, 100],
  ['--max-old-space-size-percentage=10 --max-semi-space-size=128', 784, 400],
  // An edge keeps to the size that its data node gives it, although Node prefers the percentage.
  ['--max-old-space-size-percentage=10 --max-old-space-size=200', 592, 200],
])('with "%s" V8 says %d MiB, of which %d count', (flags, says, mebibytes) =>
  expect(heapLimit(flags, says * 2 ** 20, 4_000 * 2 ** 20)).toBe(mebibytes * 2 ** 20),
)
