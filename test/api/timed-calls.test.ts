import { expect, onTestFinished, test } from 'vitest'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import { ApiServer } from '../../src/api/api-server.ts'
import type { Api } from '../../src/api/operation.ts'
import { silentLogger } from '../../src/ports.ts'
import { appKeyText, newAppKey } from '../../src/session/app-key.ts'
import { SlowReads } from '../session/slow-reads.ts'

test('a call that fails is timed, with its wait for the check of its key', async () => {
  let ms = 1
  const { debts, trustedProxies, timers } = new SlowReads()
  const metrics = new MetricRegistry({})
  const ask = async () => void (ms += 4_000) // no owner answers
  const server = new ApiServer({
    debts,
    trustedProxies,
    timers: { ...timers, every: () => () => {} },
    metrics,
    api: { hub: { ask } } as unknown as Api,
    version: '',
    maxBodyBytes: 1_024,
    maxConnections: 8,
    stallMs: 3_600_000,
    clock: { now: Date.now, monotonic: () => ms },
    logger: silentLogger,
    ready: () => true,
  })
  const { port } = await server.listen('127.0.0.1', 0)
  onTestFinished(() => server.close())
  const statusWith = async (key: string): Promise<number> => {
    const headers = { authorization: `Bearer ${key}`, connection: 'close' }
    return (await fetch(`http://127.0.0.1:${port}/v1/users`, { headers })).status
  }
  expect([await statusWith(appKeyText(newAppKey())), await statusWith('none')]).toEqual([503, 401])
  expect(await metrics.text()).toMatch(/api_call_seconds_sum 4\n\w+_count 2\n/)
  expect([metrics.value('api_failed_total'), metrics.value('api_refused_total')]).toEqual([1, 2])
})
