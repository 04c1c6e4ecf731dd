import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { midOf, readAuth, userOfMid } from '../../src/goim/auth.ts'
import {
  empty,
  GoimFrameReader,
  maxBodyBytes,
  readFrame,
  writeFrame,
} from '../../src/goim/frames.ts'
import type { GoimFrame } from '../../src/goim/frames.ts'
import { publishOf, pushOf } from '../../src/goim/messages.ts'
import { nameOfRoom, topicOfRoom } from '../../src/goim/rooms.ts'
import type { DataObject, ParsedMessage } from '../../src/session/client-protocol.ts'

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')

function parsed(data: Partial<DataObject>): [ParsedMessage, DataObject] {
  const whole = { topic: 'grpAbcDefGhiJk', ts: '', seq: 1, content: '', ...data }
  return [
    { json: JSON.stringify({ data: whole }), value: { data: whole }, weight: 0, frames: undefined },
    whole,
  ]
}

describe('golden frames (facts of docs/goim.md)', () => {
  const frame = (operation: number, sequence: number, body: Buffer): Buffer =>
    writeFrame({ version: 1, operation, sequence, body })

  test('fact 1: auth, its answer, a heartbeat and its answer', () => {
    const json = '{"mid":7,"key":"k1","room_id":"live://1","platform":"web","accepts":[1000]}'
    const auth = Buffer.concat([hex('0000005b 0010 0001 00000007 00000001'), Buffer.from(json)])
    const [read] = new GoimFrameReader().take(auth)!.map(readFrame)
    expect(read).toEqual({ version: 1, operation: 7, sequence: 1, body: Buffer.from(json) })
    expect(readAuth(read!.body)).toMatchObject({ uid: userOfMid(7n), room: 'live://1', key: 'k1' })
    expect(frame(8, 1, empty)).toEqual(hex('00000010 0010 0001 00000008 00000001'))
    expect(frame(2, 2, empty)).toEqual(hex('00000010 0010 0001 00000002 00000002'))
    const three = hex('00000003')
    expect(frame(3, 2, three)).toEqual(hex('00000014 0010 0001 00000003 00000002 00000003'))
  })

  test('fact 2: a push is bare on TCP, and inside of operation 9 on a WebSocket', () => {
    const push = pushOf(...parsed({ content: 'hi', head: { goim: { op: 1000 } } }), false)
    expect(push).toEqual(hex('00000012 0010 0001 000003e8 00000000 6869'))
    const batch = pushOf(...parsed({ content: 'hi', head: { goim: { op: 1000 } } }), true)
    expect(batch).toEqual(Buffer.concat([hex('00000022 0010 0001 00000009 00000000'), push]))
  })

  test('a mid is the id of a user, also a negative one and one above 2^53', () => {
    expect(userOfMid(123n)).toBe('usrewAAAAAAAAA')
    expect(userOfMid(-1n)).toBe('usr__________8')
    expect(readAuth(Buffer.from('{"mid":-9007199254740993}'))?.uid).toBe(
      userOfMid(-9_007_199_254_740_993n),
    )
    expect(midOf('9223372036854775808')).toBeNull()
  })
})

test('what is no text, or no string, arrives as it was sent', () => {
  const bytes = Buffer.from([0xff, 0, 0x80])
  const [message, data] = parsed(publishOf(bytes, 7))
  expect(pushOf(message, data, false).subarray(16)).toEqual(bytes)
  const long = '{"n":12345678901234567890}'
  const json = `{"data":{"topic":"t","ts":"","seq":1,"content":${long}}}`
  const value = JSON.parse(json) as { data: DataObject }
  const push = pushOf({ json, value, weight: 0, frames: undefined }, value.data, false)
  expect(push.subarray(16).toString()).toBe(long)
})

test('rooms are groups, and open groups', () => {
  expect([nameOfRoom('grp://AbcDefGhiJk'), topicOfRoom('grp://AbcDefGhiJk')]).toEqual([
    'grpAbcDefGhiJk',
    'grpAbcDefGhiJk',
  ])
  expect(topicOfRoom('live://1000')).toMatch(/^grp[\w-]{11}$/)
  expect(topicOfRoom('live://1000')).not.toBe(topicOfRoom('live://1001'))
  for (const none of [
    '',
    'live',
    'grp://x',
    '://1',
    'live://',
    `live://${'x'.repeat(200)}`,
    'a://\0',
  ]) {
    expect([none, topicOfRoom(none)]).toEqual([none, null])
  }
})

test('frames that are split and joined anywhere are the same frames', async () => {
  const frames = fc.array(
    fc.record({
      version: fc.integer({ min: 0, max: 0xffff }),
      operation: fc.integer(),
      sequence: fc.integer(),
      body: fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes)),
    }),
    { maxLength: 12 },
  )
  await fc.assert(
    fc.property(frames, fc.array(fc.nat(2_000), { maxLength: 20 }), (sent, cuts) => {
      const stream = Buffer.concat(sent.map(writeFrame))
      const reader = new GoimFrameReader()
      const heard: GoimFrame[] = []
      const places = [...cuts, stream.length]
        .filter((at) => at <= stream.length)
        .toSorted((a, b) => a - b)
      let from = 0
      for (const at of places) {
        heard.push(...reader.take(Buffer.from(stream.subarray(from, at)))!.map(readFrame))
        from = at
      }
      expect(heard).toEqual(sent)
      expect(reader.isWhole).toBe(true)
    }),
  )
})

test('lengths that lie end the stream before anything is kept for them', () => {
  const lies = [
    '0000000f 0010 0001 00000002 00000001', // shorter than its header
    'ffffffff 0010 0001 00000002 00000001', // negative, for the reference
    '7fffffff 0010 0001 00000002 00000001',
    '00000010 000f 0001 00000002 00000001',
    '00000010 0011 0001 00000002 00000001', // the header is longer than all
  ]
  for (const lie of lies) expect(new GoimFrameReader().take(hex(lie))).toBeNull()
  const largest = writeFrame({
    version: 1,
    operation: 4,
    sequence: 1,
    body: Buffer.alloc(maxBodyBytes),
  })
  expect(new GoimFrameReader().take(largest)).toHaveLength(1)
  const larger = writeFrame({
    version: 1,
    operation: 4,
    sequence: 1,
    body: Buffer.alloc(maxBodyBytes + 1),
  })
  expect(new GoimFrameReader().take(larger)).toBeNull()
})

test.for([
  'no json',
  '[]',
  'null',
  '{"mid":"7"}',
  '{"mid":1.5}',
  '{"mid":7,"key":7}',
  '{"accepts":["1"]}',
  '{"accepts":[1e12]}',
  '{"accepts":7}',
])('auth %s is refused', (body) => {
  expect(readAuth(Buffer.from(body))).toBeNull()
})
