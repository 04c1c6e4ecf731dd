import { expect, test } from 'vitest'
import { GrpcStream } from '../../src/grpc/grpc-stream.ts'
import { closeReasons } from '../../src/session/close-reasons.ts'
import { TurnFlusher } from '../../src/session/send-queue.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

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
  const stream = new GrpcStream(call as never, {} as never, flusher, () => {})
  stream.end(closeReasons[why].code, closeReasons[why].reason, true)
  expect(status).toBe(expected)
})
