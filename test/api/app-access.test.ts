import { expect, test } from 'vitest'
import { AppAccess } from '../../src/api/app-access.ts'
import { scheduledOperations } from '../../src/api/scheduled-operations.ts'
import type { AppScope } from '../../src/chat/app-keys.ts'
import type { Topics } from '../../src/edge/topics.ts'
import { appKeyHash, appKeyText, newAppKey } from '../../src/session/app-key.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const scope = 'any' as AppScope

/** A node that has read one key just now. Further reads take `readMs`, and give `list`. */
async function nodeWith(readMs: number, list: [] | undefined) {
  const time = new VirtualTime()
  const key = newAppKey()
  const first = [[{ id: key.id, hash: appKeyHash(key.secret), scopes: [scope], perSecond: 100 }]]
  const ask = async () => first.pop() ?? new Promise((go) => time.after(readMs, () => go(list)))
  const access = new AppAccess({ topics: { ask } as unknown as Topics, clock: time })
  await access.admit(`Bearer ${appKeyText(key)}`, scope)
  /** What a call comes to, and how long it waits. */
  const call = async (): Promise<[string, number]> => {
    const began = time.monotonic()
    const result = access.admit(`Bearer ${appKeyText(key)}`, scope).then(
      () => 'ok',
      ({ error }) => error as string,
    )
    for (;;) {
      const got = await Promise.race([result, new Promise<void>((go) => setImmediate(go))])
      if (got !== undefined) return [got, time.monotonic() - began]
      time.advance(100)
    }
  }
  return { time, call, access, key }
}

test('a revoked key is void after 2 s, also if the owner of the list is slow', async () => {
  const { time, call } = await nodeWith(3_000, [])
  time.advance(2_100)
  expect(await call()).toEqual(['auth-failed', 3_000])
})

test('while the list has no owner calls wait for it, and keys count for 10 s from the last read', async () => {
  const { time, call } = await nodeWith(4_000, undefined)
  expect(await call()).toEqual(['ok', 0])
  time.advance(2_100)
  expect(await call()).toEqual(['ok', 4_000])
  expect(await call()).toEqual(['no-owner', 4_000])
})

test('a new key is not called unknown by a list that was asked for before it was made, or by none', async () => {
  const reads: ((list: unknown) => void)[] = []
  const ask = () => new Promise((go) => reads.push(go))
  const access = new AppAccess({ topics: { ask } as unknown as Topics, clock: new VirtualTime() })
  const call = (key = newAppKey()) =>
    access.admit(`Bearer ${appKeyText(key)}`, scope).then(
      () => 'ok',
      ({ error }) => error as string,
    )
  const answer = (list: unknown) => (reads.shift()?.(list), new Promise(setImmediate))
  const key = newAppKey()
  const calls = [call(), call(key), call()]
  await answer([])
  await answer([{ id: key.id, hash: appKeyHash(key.secret), scopes: [scope], perSecond: 100 }])
  calls.push(call())
  await answer(undefined)
  expect(await Promise.all(calls)).toEqual(['auth-failed', 'ok', 'auth-failed', 'no-owner'])
})

test('a key opens only with its secret, and only its scopes', async () => {
  const { access, key } = await nodeWith(0, [])
  const guessed = appKeyText({ ...newAppKey(), id: key.id })
  await expect(access.admit(`Bearer ${guessed}`, scope)).rejects.toMatchObject({ status: 401 })
  const right = `Bearer ${appKeyText(key)}`
  await expect(access.admit(right, 'users')).rejects.toMatchObject({ status: 403 })
})

test('who may only send does not read what people have scheduled', () => {
  expect(scheduledOperations.find(({ method }) => method === 'GET')?.scope).toBe('read')
})
