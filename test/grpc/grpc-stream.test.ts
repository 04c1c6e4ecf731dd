import { EventEmitter } from 'node:events'
import { expect, test } from 'vitest'
import { GrpcStream } from '../../src/grpc/grpc-stream.ts'
import { closeReasons } from '../../src/session/close-reasons.ts'
import { TurnFlusher } from '../../src/session/turn-flusher.ts'
import { clientObjectLimits } from '../../src/wire/client-codec.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const nothing = (): void => {}

test.each([
  ['done', 0],
  ['revoked', 0],
  ['hostile', 9],
  ['unsendable', 13],
  ['restart', 14],
  ['slow', 8],
] as const)('a session that ends as %s ends its call with the status %i', (why, expected) => {
  let status: number | undefined
  const call = {
    end: () => (status = 0),
    emit: (_event: string, { code }: { code: number }) => (status = code),
  }
  const flusher = new TurnFlusher(new VirtualTime(), { frames: 10, bytes: 1_000 })
  const stream = new GrpcStream(call as never, {} as never, flusher, nothing, nothing)
  stream.end(closeReasons[why].code, closeReasons[why].reason, true)
  expect(status).toBe(expected)
})

test.for([
  [clientObjectLimits.maxDepth, ['passed on']],
  [clientObjectLimits.maxDepth + 1, [{ id: '7' }, expect.stringContaining('too many levels')]],
] as const)('P10: JSON of %i levels in a field', ([levels, expected]) => {
  const content = Buffer.from('['.repeat(levels) + ']'.repeat(levels))
  const messages = { maxBytes: 1_000, read: () => ({ pub: { id: '7', content } }) }
  const call = new EventEmitter()
  const flusher = new TurnFlusher(new VirtualTime(), { frames: 10, bytes: 1_000 })
  const stream = new GrpcStream(call as never, messages as never, flusher, nothing, nothing)
  const heard: unknown[] = []
  stream.listener = {
    heardBytes() {},
    heardMessage: () => heard.push('passed on'),
    heardMalformed: (request: object, why: object) => heard.push(request, JSON.stringify(why)),
  } as never
  stream.open(() => {})
  call.emit('data', Buffer.alloc(1))
  expect(heard).toEqual(expected)
})

test.for([
  ['nothing for a request', { hi: {} }, 4, 0],
  [
    'the price of a request for one that is refused',
    { pub: { content: Buffer.from('no') } },
    4,
    0.1,
  ],
  ['its size if little of it is a request', { hi: {} }, 10_000, 0.65],
] as const)('P10: beside the session, a message costs %s', ([, message, bytes, expected]) => {
  const call = new EventEmitter()
  const messages = { maxBytes: 10_000, read: () => message }
  const flusher = new TurnFlusher(new VirtualTime(), { frames: 10, bytes: 1_000 })
  const stream = new GrpcStream(call as never, messages as never, flusher, nothing, nothing)
  stream.listener = { heardBytes() {}, heardMessage() {}, heardMalformed() {} } as never
  let wasted = 0
  stream.open((ms) => (wasted += ms))
  call.emit('data', Buffer.alloc(bytes))
  expect(wasted).toBeCloseTo(expected)
})
