import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'

const idleMemory = new URL('../../src/node/idle-memory.ts', import.meta.url)

test('in the process of a node a small buffer keeps about 8 KiB', () => {
  const program = `
    import { tuneHeap } from '${idleMemory.href}'
    tuneHeap()
    const small = Array.from({ length: 1_000 }, () => Buffer.allocUnsafe(200))
    console.log(String(small.at(-1).buffer.byteLength))`
  const flags = ['--input-type=module', '--eval', program]
  const { stdout } = spawnSync(process.execPath, flags, { encoding: 'utf8' })
  expect(Number(stdout)).toBeOneOf([8_192, 8_192 + 64])
})
