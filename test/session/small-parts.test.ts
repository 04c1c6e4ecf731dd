import type { IncomingMessage } from 'node:http'
import { PassThrough } from 'node:stream'
import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Intake } from '../../src/files/intake.ts'
import { sentBody } from '../../src/files/upload-form.ts'
import { readMessageBody } from '../../src/session/message-body.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { liveHeap } from './heap.ts'

const text = Buffer.alloc(30_000, 'a slow line ')

async function message(body: PassThrough): Promise<unknown> {
  const bounds = { maxBytes: text.length, maxSkippedBytes: text.length }
  const read = await readMessageBody(body as unknown as IncomingMessage, bounds, () => {})
  return read.kind === 'message' && read.bytes
}

async function file(body: PassThrough): Promise<unknown> {
  const disk = { isShared: false, pieceBytes: 512 * 1024 }
  const intake = new Intake({ disk, timers: new VirtualTime(), uploads: () => 1 })
  const pieces: Uint8Array[] = []
  for await (const piece of sentBody(body, intake)) pieces.push(piece)
  return Buffer.concat(pieces)
}

test.for([
  ['message', message],
  ['file', file],
] as const)('a %s that comes in small parts takes little memory', async ([, read]) => {
  const body = new PassThrough()
  const whole = read(body)
  const before = liveHeap()
  for (const byte of text) {
    body.write(Buffer.of(byte))
    await turn()
  }
  const grown = liveHeap() - before
  body.end()
  expect(String(await whole)).toBe(String(text))
  expect(grown).toBeLessThan(1_000_000)
})
