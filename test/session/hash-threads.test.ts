import { scryptSync } from 'node:crypto'
import { expect, test } from 'vitest'
import { deriveKey, endIdleHashThreads } from '../../src/session/hash-threads.ts'

test('whoever logs in before, while or after idle threads end gets a key', async () => {
  const asked = { password: 'p', salt: Buffer.alloc(16), bytes: 32, options: { N: 16 } }
  const key = scryptSync(asked.password, asked.salt, asked.bytes, asked.options)
  const before = deriveKey(asked, 'normal')
  await endIdleHashThreads()
  expect(await before).toEqual(key)
  const ending = endIdleHashThreads()
  expect(await deriveKey(asked, 'normal')).toEqual(key)
  await ending
  await endIdleHashThreads()
  expect(await deriveKey(asked, 'normal')).toEqual(key)
})
