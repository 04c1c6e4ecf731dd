import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { joinSmallParts } from '../../src/wire/small-parts.ts'

const readBytes = 8_192
/** A part, as a view of the read in which it came. */
const part = fc
  .tuple(fc.oneof(fc.nat(3), fc.nat(readBytes)), fc.nat(255))
  .map(([length, byte]) => Buffer.alloc(readBytes, byte).subarray(0, length))

test('parts keep their bytes, are few, and keep little else in memory', async () => {
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 60, size: 'max' }), (sent) => {
      const parts: Uint8Array[] = []
      for (const next of sent) {
        parts.push(next)
        joinSmallParts(parts)
      }
      const whole = Buffer.concat(sent)
      const kept = parts.reduce((sum, { buffer }) => sum + buffer.byteLength, 0)
      expect(Buffer.concat(parts).equals(whole)).toBe(true)
      expect(parts.length).toBeLessThanOrEqual(1 + whole.length / 512)
      expect(kept).toBeLessThanOrEqual(readBytes + 2 * whole.length)
    }),
  )
})
