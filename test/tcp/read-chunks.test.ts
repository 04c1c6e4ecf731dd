import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { expect, test, vi } from 'vitest'
import { keptCopy, readChunks } from '../../src/tcp/read-chunks.ts'
import { pair } from './socket-pair.ts'

/** Sends each text when the one before has been heard. */
async function sendInTurn(client: Socket, heard: unknown[], texts: string[]): Promise<void> {
  for (const text of texts) {
    const before = heard.length
    client.write(text)
    await vi.waitUntil(() => heard.length > before, { interval: 1 })
  }
}

const turn = () => new Promise((resolve) => setImmediate(resolve))

test('on this version of Node, all sockets are read into the same memory from their second chunk on', async () => {
  const memories: ArrayBufferLike[] = []
  for (const { client, accepted } of [await pair(), await pair()]) {
    const heard: Buffer[] = []
    readChunks(accepted, (chunk) => heard.push(chunk))
    await sendInTurn(client, heard, ['one', 'two', 'three'])
    memories.push(...heard.slice(1).map(({ buffer }) => buffer))
  }
  expect(memories).toHaveLength(4)
  expect(new Set(memories).size).toBe(1)
})

test('megabytes arrive whole and in order, behind what was put back, although the reader pauses; then the end', async () => {
  const { client, accepted } = await pair()
  const sent = randomBytes(8 * 1024 * 1024)
  client.end(sent.subarray(100))
  await vi.waitUntil(() => accepted.readableLength > 0, { interval: 1 })
  accepted.unshift(sent.subarray(0, 100))
  const heard: Buffer[] = []
  readChunks(accepted, (chunk) => {
    if (heard.push(keptCopy(chunk)) % 3 !== 1) return
    accepted.pause()
    setImmediate(() => accepted.resume())
  })
  await once(accepted, 'end')
  expect(Buffer.concat(heard).equals(sent)).toBe(true)
})

test('nothing overtakes what the stream still holds', async () => {
  const { client, accepted } = await pair()
  client.write('two')
  await vi.waitUntil(() => accepted.readableLength > 0, { interval: 1 })
  accepted.unshift(Buffer.from('one'))
  let heard = ''
  readChunks(accepted, (chunk) => {
    if (heard === '') accepted.pause()
    heard += String(chunk)
  })
  await turn()
  client.end('three')
  await vi.waitUntil(() => accepted.bytesRead === 8, { interval: 1 })
  await once(accepted.resume(), 'end')
  expect(heard).toBe('onetwothree')
})

test('a socket that is paused is not read, also if it was resumed for a moment', async () => {
  const { client, accepted } = await pair()
  const heard: string[] = []
  readChunks(accepted, (chunk) => heard.push(String(chunk)))
  await sendInTurn(client, heard, ['one', 'two'])
  accepted.pause().resume().pause()
  await new Promise((resolve) => client.write('three', resolve))
  for (let i = 0; i < 20; i++) await turn()
  expect(heard).toEqual(['one', 'two'])
  accepted.resume()
  await vi.waitUntil(() => heard.length === 3, { interval: 1 })
})

test('a reset is an error of the socket', async () => {
  const { client, accepted } = await pair()
  const heard: Buffer[] = []
  readChunks(accepted, (chunk) => heard.push(chunk))
  await sendInTurn(client, heard, ['one', 'two'])
  client.resetAndDestroy()
  expect(await once(accepted, 'error')).toMatchObject([{ code: 'ECONNRESET' }])
})

test('a kept copy holds no more memory than its bytes', () => {
  const copy = keptCopy(Buffer.from('a chunk').subarray(2))
  expect([String(copy), copy.buffer.byteLength]).toEqual(['chunk', 5])
})
