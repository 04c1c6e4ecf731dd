import { crc32 } from 'node:zlib'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { joinCrc32 } from '../../src/wire/join-crc32.ts'

test('the checksum of two parts is that of the whole', async () => {
  const bytes = fc.uint8Array({ maxLength: 3_000 })
  await fc.assert(
    fc.property(bytes, bytes, (first, second) => {
      const whole = crc32(Buffer.concat([first, second]))
      expect(joinCrc32(crc32(first), crc32(second), second.length)).toBe(whole)
    }),
  )
})
