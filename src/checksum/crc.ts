import { crc32 as zlibCrc32 } from 'node:zlib'
import type * as NativeCrc from '@node-rs/crc32'
import scriptCrc32c from 'crc-32/crc32c.js'

/** For fewer bytes the call of the package takes longer than its sum saves. */
export const minNativeBytes = 1_024

type Sums = Pick<typeof NativeCrc, 'crc32' | 'crc32c'>

/** Null until it is loaded. The sums are the same with it and without. */
let native: Sums | null = null

/**
 * From now on long sums use the processor's own instructions, which Node's zlib leaves out.
 * Rejects if the optional package `@node-rs/crc32` is missing, has no native part for this machine, or gives other sums.
 */
export async function loadNativeCrc(
  load = (): Promise<Sums> => import('@node-rs/crc32'),
): Promise<void> {
  const loaded = await load()
  const bytes = Uint8Array.from({ length: minNativeBytes + 1 }, (_, i) => i * i)
  if (loaded.crc32(bytes, 1) !== crc32(bytes, 1) || loaded.crc32c(bytes) !== crc32c(bytes))
    throw new Error('its sums are wrong')
  native = loaded
}

/** CRC-32 as zlib and zip have it, unsigned. `before`: that of the bytes in front of these. */
export function crc32(bytes: Uint8Array, before = 0): number {
  if (native === null || bytes.length < minNativeBytes) return zlibCrc32(bytes, before)
  return native.crc32(bytes, before)
}

/** CRC-32C (Castagnoli, RFC 3720) as LevelDB has it, unsigned. */
export function crc32c(bytes: Uint8Array): number {
  if (native === null || bytes.length < minNativeBytes) return scriptCrc32c.buf(bytes) >>> 0
  return native.crc32c(bytes)
}
