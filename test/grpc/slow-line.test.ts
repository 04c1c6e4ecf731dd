import type { Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { FileCalls, TooSlow } from '../../src/grpc/file-calls.ts'
import { watchLife } from '../../src/grpc/signs-of-life.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

/** After how many seconds a connection is cut. `each` runs in every second before. */
function cutAfter(each: (socket: { bytesRead: number; bytesWritten: number }, s: number) => void) {
  const time = new VirtualTime(0)
  let isCut = false
  const socket = { bytesRead: 0, bytesWritten: 0, destroy: () => (isCut = true) }
  watchLife(socket as unknown as Socket, { clock: time, timers: time })
  for (let s = 0; s < 1_000; s++) {
    if (isCut) return s
    each(socket, s)
    time.advance(1_000)
  }
  return Infinity
}

test('a client that answers pings stays, and one that is silent is cut after a minute', () => {
  expect(cutAfter((it, s) => s % 54 === 0 && (it.bytesRead += 17))).toBe(Infinity)
  expect(cutAfter((it, s) => s % 25 === 0 && (it.bytesWritten += 17))).toBe(60)
})

test('a client gets the time that a slow line needs for what stands before the ping', () => {
  expect(cutAfter((it) => (it.bytesWritten = 600_000))).toBe(120 + 55)
})

test('but not for ever, however much that was', () => {
  expect(cutAfter((it) => (it.bytesWritten = 1e9))).toBe(180 + 55)
})

test('an upload is judged only after a whole window, though periodic timers begin at any moment', async () => {
  const time = new VirtualTime()
  time.every = (_ms, task) => time.after(1, task)
  const call = new PassThrough({ objectMode: true })
  const caller = { address: 'here', flow: { bytesRead: 0 } }
  const files = new FileCalls({} as never, { timers: time } as never)
  const received = files.receive(call as never, caller as never)
  time.advance(119_999)
  caller.flow.bytesRead = 64 * 1024
  time.advance(120_000)
  expect(call.destroyed).toBe(false)
  time.advance(1)
  await expect(received).rejects.toBeInstanceOf(TooSlow)
})
