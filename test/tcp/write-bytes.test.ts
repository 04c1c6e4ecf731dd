import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { writeSync } from 'node:fs'
import { buffer, text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { writeBytes } from '../../src/tcp/write-bytes.ts'
import { pair } from './socket-pair.ts'

test('on this version of Node, bytes go past the stream', async () => {
  const { client, accepted } = await pair()
  expect(writeBytes(accepted, Buffer.from('hello'))).toBe(true)
  expect(accepted.bytesWritten).toBe(process.platform === 'win32' ? 5 : 0)
  accepted.end()
  expect(await text(client)).toBe('hello')
})

test('they keep their order with those of the stream, also while it is corked', async () => {
  const { client, accepted } = await pair()
  accepted.write('a')
  writeBytes(accepted, Buffer.from('b'))
  accepted.cork()
  accepted.write('c')
  writeBytes(accepted, Buffer.from('d'))
  accepted.uncork()
  accepted.end('e')
  expect(await text(client)).toBe('abcde')
})

test.each([1_000, 1_000_003])(
  'a reader that is behind gets all pieces of %i bytes in order, and the writer is told to wait',
  async (size) => {
    const { client, accepted } = await pair()
    const sent = randomBytes(32 * 1024 * 1024)
    const heard = buffer(client)
    let waits = 0
    for (let at = 0; at < sent.length; at += size) {
      if (writeBytes(accepted, sent.subarray(at, at + size))) continue
      waits++
      // When the reader has made room, and the stream has not used it yet, nothing may overtake.
      await once(client, 'readable')
    }
    accepted.end()
    expect((await heard).equals(sent)).toBe(true)
    expect(waits).toBeGreaterThan(0)
  },
)

test('a broken connection is an error of the socket, and nothing is thrown', async () => {
  const { client, accepted } = await pair()
  const failed = once(accepted, 'error')
  client.resetAndDestroy()
  writeBytes(accepted, Buffer.from('too late'))
  expect(await failed).toMatchObject([{ code: 'ECONNRESET' }])
  expect(writeBytes(accepted, Buffer.from('later still'))).toBe(false)
})

test('nothing is written behind the end', async () => {
  const { client, accepted } = await pair()
  const failed = once(accepted, 'error')
  accepted.end('last')
  writeBytes(accepted, Buffer.from('more'))
  expect(await failed).toMatchObject([{ code: 'ERR_STREAM_WRITE_AFTER_END' }])
  expect(await text(client)).toBe('last')
})

test('if the kernel has no room at all, the bytes wait in the stream', async () => {
  const { client, accepted } = await pair()
  const { fd } = (accepted as unknown as { _handle: { fd: number } })._handle
  const piece = Buffer.alloc(64 * 1024)
  let sent = piece.length
  expect(() => {
    for (;;) sent += writeSync(fd, piece)
  }).toThrow('EAGAIN')
  writeBytes(accepted, piece)
  accepted.end()
  expect((await buffer(client)).length).toBe(sent)
})
