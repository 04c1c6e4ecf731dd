import { once } from 'node:events'
import type { Socket } from 'node:net'
import fastify from 'fastify'
import { expect, onTestFinished, test, vi } from 'vitest'
import { backupRoutes } from '../../src/admin/backup-routes.ts'
import type { Backups } from '../../src/backup/backups.ts'
import { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { EmptyCluster } from '../../src/cli/cluster/backup-client.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'

const id = fileIdFromBytes(new Uint8Array(16).fill(1))
const file = { id, size: 100 * 1024 * 1024, type: 'a/b', hash: 'h', chunks: [] }

/** A restore has sent the last part of the file, and the node gives it to its keepers until `kept` is called. */
async function whileKept() {
  const app = fastify({ connectionTimeout: 60_000, forceCloseConnections: true })
  onTestFinished(() => (vi.useRealTimers(), app.close()))
  let begun: (kept: (ok: boolean) => void) => void
  const keeping = new Promise<(ok: boolean) => void>((resolve) => (begun = resolve))
  const files = { write: async () => true, finish: () => new Promise((kept) => begun(kept)) }
  const backups = { files, prepare: async () => ({}) } as unknown as Backups
  backupRoutes(app, { backups: () => backups, refuse: () => null })
  const { host } = new URL(await app.listen({ host: '127.0.0.1', port: 0 }))
  const connected = once(app.server, 'connection')
  const to = new EmptyCluster(new AdminClient(host))
  await to.prepare('b1')
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const sent = to.file(file, (async function* () {})()).then(() => 'sent', String)
  const [socket] = (await connected) as [Socket]
  return { sent, socket, kept: await keeping }
}

test('a restore waits for a file that takes five minutes to reach its keepers', async () => {
  const { sent, kept } = await whileKept()
  vi.advanceTimersByTime(5 * 60_000)
  kept(true)
  expect(await sent).toBe('sent')
})

test('but not for ever', async () => {
  const { sent } = await whileKept()
  vi.advanceTimersByTime(3_600_000)
  expect(await sent).toContain('did not answer')
})

test('the node does not close that connection for its silence', async () => {
  const { sent, socket, kept } = await whileKept()
  expect(socket.timeout).toBe(0)
  kept(true)
  await sent
  expect(socket.timeout).toBeGreaterThan(0)
})
