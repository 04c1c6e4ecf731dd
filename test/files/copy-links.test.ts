import { expect, test } from 'vitest'
import { CopyLinks } from '../../src/files/copy-links.ts'
import type { CopyLinkDeps } from '../../src/files/copy-links.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { peerKinds } from '../../src/wire/peer-kinds.ts'
import { VirtualTime } from '../group/virtual-time.ts'

test('P10: slow downloads through other nodes leave places for the copies of uploads', async () => {
  const time = new VirtualTime()
  const opened: string[] = []
  const reader = {
    foot: { size: 1, hash: '', sums: new Uint32Array(1) },
    read: async function* () {
      yield Buffer.of(1)
    },
  }
  const openBulk = (_to: number, [kind]: [string]) => {
    opened.push(kind)
    return { write: () => new Promise(() => {}) }
  }
  const system = { clock: time, timers: time, logger: silentLogger, metrics: noMetrics }
  const rest = { copies: { reader: async () => reader }, bulk: { openBulk }, post: () => true }
  const links = new CopyLinks({ ...system, ...rest } as unknown as CopyLinkDeps)
  const file = 'a' as FileId
  for (let n = 1; n <= 20; n++) links.receive(2, [peerKinds.fileQuestion, 1, n, [file, n, 0, 1]])
  await expect.poll(() => opened.length).toBeGreaterThanOrEqual(12)
  void links.push(2, file, reader as never)
  await expect.poll(() => opened).toContain('copy')
})
