import { connect } from 'node:http2'
import { promisify } from 'node:util'
import { Server, ServerCredentials, ServerInterceptingCall } from '@grpc/grpc-js'
import type { ServerDuplexStream, ServerInterceptor } from '@grpc/grpc-js'
import { expect, test } from 'vitest'
import { keepPartsJoined } from '../../src/grpc/call-gate.ts'
import { eventually } from '../session/edge-fixture.ts'
import { liveBuffers } from '../session/heap.ts'

const [calls, bytes] = [40, 60_000]

test('P10: an open call keeps nothing of a message that its handler has taken', async () => {
  const intercept: ServerInterceptor = (_method, call) => {
    keepPartsJoined(call)
    return new ServerInterceptingCall(call)
  }
  const rpc = new Server({ interceptors: [intercept] })
  const lengths: number[] = []
  const take = (call: ServerDuplexStream<number, Buffer>): void =>
    void call.on('data', (length: number) => lengths.push(length))
  const lengthOf = ({ length }: Buffer): number => length
  rpc.register('/a/b', take, (answer: Buffer) => answer, lengthOf, 'bidi')
  const port = await promisify(rpc.bindAsync.bind(rpc))(
    '127.0.0.1:0',
    ServerCredentials.createInsecure(),
  )
  const connection = connect(`http://127.0.0.1:${port}`).on('error', () => {})
  const message = Buffer.alloc(5 + bytes)
  message.writeUInt32BE(bytes, 1)
  const headers = { ':method': 'POST', ':path': '/a/b', 'content-type': 'application/grpc' }

  const before = liveBuffers()
  for (let n = 0; n < calls; n++) {
    const stream = connection.request(headers).on('error', () => {})
    stream.write(message)
  }
  await eventually(() => lengths.length === calls)
  const kept = (liveBuffers() - before) / calls
  connection.destroy()
  rpc.forceShutdown()
  expect(new Set(lengths)).toEqual(new Set([bytes]))
  expect(kept).toBeLessThan(bytes / 4)
})
