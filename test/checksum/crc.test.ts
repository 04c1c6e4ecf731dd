import { crc32 as zlibCrc32 } from 'node:zlib'
import scriptCrc32c from 'crc-32/crc32c.js'
import * as fc from 'fast-check'
import { beforeAll, describe, expect, test } from 'vitest'
import { crc32, crc32c, loadNativeCrc, minNativeBytes } from '../../src/checksum/crc.ts'

/** Parts of a larger buffer, at any alignment, on both sides of the bound for native code. */
const parts = fc
  .tuple(
    fc.uint8Array({ minLength: 1, maxLength: 100 }),
    fc.nat(15),
    fc.oneof(fc.nat(8 * minNativeBytes), fc.constantFrom(0, minNativeBytes - 1, minNativeBytes)),
  )
  .map(([fill, from, length]) => Buffer.alloc(from + length + 1, fill).subarray(from, -1))

test('a package that gives other sums is not used', async () => {
  const wrong = { crc32: () => 1, crc32c: () => 1 }
  await expect(loadNativeCrc(async () => wrong)).rejects.toThrow('wrong')
  const long = Buffer.alloc(minNativeBytes)
  expect(crc32(long)).toBe(zlibCrc32(long))
})

// What one node has written with the package, another one reads without it.
describe.for([
  ['without', async () => {}],
  ['with', loadNativeCrc],
] as const)('%s the native package', ([, load]) => {
  beforeAll(() => load())

  test('the sums are those of the standards', () => {
    const digits = Buffer.from('123456789')
    expect([crc32(digits), crc32c(digits)]).toEqual([0xcbf4_3926, 0xe306_9283])
  })

  test('CRC-32 is that of zlib, also behind other bytes', async () => {
    const sums = fc.integer({ min: 0, max: 2 ** 32 - 1 })
    await fc.assert(
      fc.property(parts, sums, (it, before) => crc32(it, before) === zlibCrc32(it, before)),
    )
  })

  test('CRC-32C is that of the script', async () => {
    await fc.assert(fc.property(parts, (it) => crc32c(it) === scriptCrc32c.buf(it) >>> 0))
  })
})
