import { PassThrough } from 'node:stream'
import { Server } from '@grpc/grpc-js'
import { expect, test } from 'vitest'
import { screenCalls } from '../../src/grpc/call-gate.ts'

test.for([
  [{ closed: true }, 0],
  [{ destroyed: true }, 0],
  [{}, 1],
] as const)('P10: the library gets only calls that have not ended: %o', ([state, expected]) => {
  const rpc = new Server()
  expect(rpc['_streamHandler']).toHaveLength(3)
  let handled = 0
  rpc['_streamHandler'] = () => void handled++
  screenCalls(rpc, () => {})
  const stream = { on: () => new PassThrough(), ...state }
  rpc['_streamHandler']([], stream, {})
  expect(handled).toBe(expected)
})
