import { expect, onTestFinished, test, vi } from 'vitest'
import { FlotillaClient, MessageList, Publisher } from '../../src/client/client.ts'
import type { ClientDeps } from '../../src/client/client-deps.ts'
import { realClientDeps } from '../../src/client/client-deps.ts'
import { FakeCluster } from './fake-server.ts'

const nowhere = ['127.0.0.1:1']

/** `running`: the timers that would keep a program alive. */
function watchedDeps(): { deps: ClientDeps; running: Set<unknown> } {
  const running = new Set<unknown>()
  const after = (ms: number, task: () => void) => {
    const cancel = realClientDeps.timers.after(ms, () => {
      running.delete(cancel)
      task()
    })
    running.add(cancel)
    return () => void (running.delete(cancel) && cancel())
  }
  return { deps: { ...realClientDeps, timers: { ...realClientDeps.timers, after } }, running }
}

test('a client that is closed when it hears of a loss does not connect again', async () => {
  const { deps, running } = watchedDeps()
  const events = { lost: () => client.close() }
  const client: FlotillaClient = new FlotillaClient({ addresses: nowhere, deps, events })
  expect(await client.connect()).toMatchObject({ kind: 'fail', text: 'closed' })
  expect(running.size).toBe(0)
})

test('nothing tries again with a client that is closed', { timeout: 3_000 }, async () => {
  const { deps, running } = watchedDeps()
  const client = new FlotillaClient({ addresses: nowhere, deps })
  const publisher = new Publisher(client, deps)
  const list = new MessageList(client, 'slf', { deps })
  list.subscribe(() => {})
  const begun = [
    publisher.publish('slf', 'one'),
    publisher.publish('slf', 'two'),
    client.schedule('slf', 'three', new Date()).then(({ outcome }) => outcome),
  ]
  client.close()
  const closed = { kind: 'fail', code: 0, text: 'closed' }
  for (const outcome of [...begun, client.connect()]) expect(await outcome).toMatchObject(closed)
  expect(list.current().ended).toMatchObject(closed)
  expect(running.size).toBe(0)
})

test('in Node the client takes a socket that it can cut, also if the platform has another', async () => {
  const cluster = new FakeCluster()
  const { address } = await cluster.start()
  vi.stubGlobal(
    'WebSocket',
    class {
      close(): void {}
    },
  ) // connects to nothing
  vi.resetModules()
  const loaded = await import('../../src/client/client.ts')
  vi.unstubAllGlobals()
  const client = new loaded.FlotillaClient({ addresses: [address], apiKey: cluster.apiKey })
  onTestFinished(() => {
    client.close()
    cluster.stop()
  })
  expect(await client.connect(3_000)).toMatchObject({ kind: 'ok' })
})
