import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { PassThrough } from 'node:stream'
import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Intake } from '../../src/files/intake.ts'
import { sentBody } from '../../src/files/upload-form.ts'
import { readMessageBody } from '../../src/session/message-body.ts'
import { joinWhilePaused } from '../../src/session/paused-input.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { pair } from '../tcp/socket-pair.ts'
import { liveHeap } from './heap.ts'

const text = Buffer.alloc(30_000, 'a slow line ')

async function message(body: PassThrough): Promise<unknown> {
  const bounds = { maxBytes: text.length, maxSkippedBytes: text.length }
  const call = { request: body as unknown as IncomingMessage, pays: () => undefined }
  const read = await readMessageBody(call, bounds, () => {})
  return read.kind === 'message' && read.bytes
}

async function file(body: PassThrough, payer = {}): Promise<unknown> {
  const disk = { isShared: false, pieceBytes: 512 * 1024 }
  const intake = new Intake({ disk, timers: new VirtualTime(), uploads: () => 1 })
  const pieces: Uint8Array[] = []
  for await (const piece of sentBody(body, intake, payer)) pieces.push(piece)
  return Buffer.concat(pieces)
}

/** Its sender is in debt until it has sent everything. */
function fileThatWaits(body: PassThrough): Promise<unknown> {
  const paid = new Promise((go) => body.once('sent', go))
  return file(body, { pays: () => paid })
}

test.for([
  ['message', message],
  ['file', file],
  ['file that has to wait', fileThatWaits],
] as const)('small parts of a %s take little memory', async ([, read]) => {
  const body = new PassThrough()
  const whole = read(body)
  const before = liveHeap()
  for (const byte of text) {
    body.push(Buffer.of(byte))
    await turn()
  }
  const grown = liveHeap() - before
  body.emit('sent')
  body.end()
  expect(String(await whole)).toBe(String(text))
  expect(grown).toBeLessThan(1_000_000)
})

test('a socket that joins parts while it is paused reads little ahead, and loses nothing', async () => {
  const { client, accepted } = await pair()
  const sent = randomBytes(4 * 1024 * 1024)
  const heard: Buffer[] = []
  let [taken, ahead] = [0, 0]
  joinWhilePaused(accepted)
  accepted.on('data', (part: Buffer) => {
    heard.push(part)
    ahead = Math.max(ahead, accepted.bytesRead - taken)
    taken += part.length
    accepted.pause()
    void turn()
      .then(() => turn())
      .then(() => accepted.resume())
  })
  client.end(sent)
  await once(accepted, 'end')
  expect(Buffer.concat(heard).equals(sent)).toBe(true)
  expect(ahead).toBeLessThan(512 * 1024)
})
