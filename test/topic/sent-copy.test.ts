import { expect, test } from 'vitest'
import { sentCopy } from './sent-copy.ts'

test('the links of tests copy the bytes of a message, and not the buffer behind them', () => {
  const bytes = new Uint8Array(4_096).subarray(8, 11).fill(7)
  const copy = sentCopy([1, { bytes }] as const)
  bytes.fill(0)
  expect(copy).toEqual([1, { bytes: Uint8Array.of(7, 7, 7) }])
  expect(copy[1].bytes.buffer.byteLength).toBe(3)
})
