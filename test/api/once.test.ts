import { expect, test } from 'vitest'
import { OnceOnly } from '../../src/api/once.ts'
import type { KeyedRequest } from '../../src/chat/idempotency-keys.ts'
import { silentLogger } from '../../src/ports.ts'

const write = { app: 'shop', idempotencyKey: 'k', text: '{"password":"hunter22"}' }

/** Writes under one key. `first` is what the cluster has stored of it. */
function oneKey() {
  let first: KeyedRequest | undefined
  const once = new OnceOnly({
    topics: { order: async (_, it) => (it.kind === 'key-begin' ? (first ??= it.first) : true) },
    clock: { now: () => 0, monotonic: () => 0 },
    logger: silentLogger,
  })
  const run = (more: object) =>
    once.run(
      { ...write, ...more },
      () => 'id',
      async (id) => id,
    )
  return { run, stored: () => first?.request }
}

test('what is stored of a password can be guessed only with the secret of the app', async () => {
  const stored = new Set()
  for (const appSecret of [undefined, 'one', 'another']) {
    const key = oneKey()
    await key.run({ appSecret })
    stored.add(key.stored())
  }
  expect(stored.size).toBe(3)
})

test.for([undefined, 'one'])('a first attempt with the secret %s is known again', async (first) => {
  const { run } = oneKey()
  await run({ appSecret: first })
  expect((await run({ appSecret: 'one' })).answer).toBe('id')
  await expect(run({ appSecret: 'one', text: '{"password":"other"}' })).rejects.toMatchObject({
    error: 'key-of-another-request',
  })
})
