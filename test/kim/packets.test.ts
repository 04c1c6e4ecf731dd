import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { bodies, decodeBody, encodeBody } from '../../src/kim/bodies.ts'
import type { Schema } from '../../src/kim/bodies.ts'
import { kimContentOf, kimPublishOf } from '../../src/kim/contents.ts'
import { messageIdOf, sendTimeOf, timeIn } from '../../src/kim/message-id.ts'
import { pong, readPacket, writePacket } from '../../src/kim/packets.ts'
import { kimResultOf } from '../../src/kim/results.ts'
import { oddContent, oddHead } from '../chat/odd-content.ts'

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')

describe('golden packets (facts of docs/kim.md)', () => {
  test('fact 1: ping and pong', () => {
    expect(readPacket(hex('c315a765 0001 0000'))).toEqual({ kind: 'ping' })
    expect(pong).toEqual(hex('c315a765 0002 0000'))
  })

  test('fact 2: login with sequence 1 and token T, and its answer', () => {
    const login = hex('c311a365 00000010 0a0c6c6f67696e2e7369676e696e1801 00000003 0a0154')
    const packet = readPacket(login)
    expect(packet).toMatchObject({ header: { command: 'login.signin', sequence: 1, flag: 0 } })
    expect(decodeBody(bodies.login, (packet as { body: Buffer }).body)).toEqual({ token: 'T' })
    const answer = writePacket(
      { command: 'login.signin', channelId: 'c7', sequence: 1, flag: 1 },
      encodeBody(bodies.loggedIn, { channelId: 'c7', account: 'ann' }),
    )
    expect(answer).toEqual(
      hex(
        'c311a365 00000016 0a0c6c6f67696e2e7369676e696e1202633718012001 00000009 0a0263371203616e6e',
      ),
    )
  })

  test('fact 4: the notice to a session that was replaced', () => {
    expect(encodeBody(bodies.replaced, { channelId: 'c7' })).toEqual(hex('0a026337'))
  })

  test('fact 7: a message as bob gets it', () => {
    const content = { messageId: 5_000n, type: 1, body: 'hi', sender: 'ann', sendTime: 1n }
    const push = writePacket(
      { command: 'chat.user.talk', flag: 2, dest: 'bob' },
      encodeBody(bodies.push, content),
    )
    const golden =
      '0a0e636861742e757365722e74616c6b 2002 3203626f62 00000010 088827 1001 1a026869 2a03616e6e 3001'
    expect(push).toEqual(hex(`c311a365 00000017 ${golden}`))
  })

  test.for([
    [8, 'an ack', bodies.ack, { messageId: 5_000n }, '088827'],
    [9, 'an index from the beginning', bodies.ack, { messageId: 0n }, ''],
    [
      9,
      'one entry of an index',
      bodies.indexes,
      {
        indexes: [{ messageId: 5_000n, direction: 0, sendTime: 1n, accountB: 'ann', group: 'g1' }],
      },
      '0a0e 088827 1801 2203616e6e 2a026731',
    ],
    [10, 'two numbers', bodies.contentsOf, { messageIds: [5_000n, 1n] }, '0a03 8827 01'],
    [
      10,
      'a content, and an empty one',
      bodies.contents,
      {
        contents: [
          { messageId: 5_000n, type: 1, body: 'hi', extra: '' },
          { messageId: 1n, type: 0, body: '', extra: '' },
        ],
      },
      '0a09 088827 1001 1a026869 0a02 0801',
    ],
    [
      11,
      'a new group',
      bodies.newGroup,
      { name: 'g', avatar: '', introduction: '', owner: 'ann', members: ['ann', 'bob'] },
      '0a0167 2203616e6e 2a03616e6e 2a03626f62',
    ],
    [
      11,
      'somebody who joins',
      bodies.groupMember,
      { account: 'bob', groupId: 'g1' },
      '0a03626f62 12026731',
    ],
    [
      11,
      'the description of a group',
      bodies.groupDetail,
      {
        id: 'g1',
        name: 'g',
        avatar: '',
        introduction: '',
        owner: 'ann',
        members: [{ account: 'ann', alias: 'A', avatar: '', joinTime: 7n }],
        createdAt: 5n,
      },
      '0a026731 120167 2a03616e6e 320a 0a03616e6e 120141 2007 3805',
    ],
  ] as const)('fact %i: %s', ([, , schema, body, golden]) => {
    const bytes = encodeBody(schema as Schema, body)
    expect(bytes).toEqual(hex(golden))
    expect(decodeBody(schema as Schema, bytes)).toEqual(body)
  })

  test('fact 3: a message to bob, an answer without a body, an answer that refuses', () => {
    const talk = writePacket(
      { command: 'chat.user.talk', sequence: 2, dest: 'bob' },
      encodeBody(bodies.talk, { type: 1, body: 'hi' }),
    )
    const golden = '0a0e636861742e757365722e74616c6b18023203626f62 00000006 080112026869'
    expect(talk).toEqual(hex(`c311a365 00000017 ${golden}`))
    expect(
      writePacket({ command: 'chat.talk.ack', sequence: 9, flag: 1 }, Buffer.alloc(0)),
    ).toEqual(hex('c311a365 00000013 0a0d636861742e74616c6b2e61636b18092001 00000000'))
    const refusal = writePacket(
      { command: 'chat.user.talk', sequence: 3, flag: 1, status: 100 },
      encodeBody(bodies.error, { message: 'dest is empty' }),
    )
    expect(refusal).toEqual(
      hex(
        'c311a365 00000016 0a0e636861742e757365722e74616c6b180320012864 0000000f 0a0d6465737420697320656d707479',
      ),
    )
  })
})

test('numbers may come packed or one by one, and unknown fields are skipped', () => {
  const ids = { messageIds: [1n, 300n, 2n ** 62n] }
  expect(decodeBody(bodies.contentsOf, encodeBody(bodies.contentsOf, ids))).toEqual(ids)
  expect(decodeBody(bodies.contentsOf, hex('0801 08ac02 5005'))).toEqual({ messageIds: [1n, 300n] })
  expect(decodeBody(bodies.ack, hex('08ffffffffffffffffff01'))).toEqual({ messageId: -1n })
})

test('a body has at most 8,192 fields, each element of a list counted', () => {
  const isRead = (count: number): boolean[] => {
    const members = encodeBody(bodies.newGroup, { members: Array(count).fill('ann') })
    const packed = encodeBody(bodies.contentsOf, { messageIds: Array(count).fill(1n) })
    return [
      decodeBody(bodies.newGroup, members),
      decodeBody(bodies.contentsOf, packed),
      decodeBody(bodies.ack, members),
    ].map((body) => body !== null)
  }
  expect(isRead(8_192)).toEqual([true, true, true])
  expect(isRead(8_193)).toEqual([false, false, false])
})

test('lengths that lie, other magic and bytes behind the packet are no packet', () => {
  const good = writePacket({ command: 'x' }, Buffer.from([1]))
  expect(readPacket(good)).not.toBeNull()
  for (let at = 0; at < good.length; at++) expect(readPacket(good.subarray(0, at))).toBeNull()
  expect(readPacket(Buffer.concat([good, Buffer.from([0])]))).toBeNull()
  expect(readPacket(hex('c311a365 ffffffff 00000000'))).toBeNull()
  expect(readPacket(hex('c311a366 00000000 00000000'))).toBeNull()
})

test('any bytes are a packet or none, and never an error', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) => {
      readPacket(Buffer.concat([hex('c311a365'), bytes]))
      for (const schema of Object.values(bodies)) decodeBody(schema, bytes)
    }),
  )
})

test('numbers of messages rise with time, and hold it', async () => {
  const times = fc.integer({ min: Date.UTC(2024, 0), max: Date.UTC(2050, 0) })
  await fc.assert(
    fc.property(times, fc.nat(1e6), fc.nat(1e6), (ts, a, b) => {
      const id = messageIdOf('grpAbcDefGhiJk', a, ts)
      expect(timeIn(id)).toBe(ts)
      expect(messageIdOf('p2pxyz', b, ts + 1)).toBeGreaterThan(id)
      expect(id).toBeLessThan(2n ** 63n)
    }),
  )
  expect(messageIdOf('grpAbcDefGhiJk', 7, 1_800_000_000_000)).toBe(1_863_639_996_827_578_375n)
  expect(sendTimeOf(5)).toBe(5_999_999n)
})

test('whatever other clients write can be pushed, with any time that a message may have', async () => {
  const times = fc.integer({ min: 0, max: Date.UTC(2050, 0) })
  const canBePushed = fc.property(oddHead, oddContent, times, (head, content, time) => {
    const data = { topic: 'grpAbcDefGhiJk', seq: 1, ts: '', head, content }
    const messageId = messageIdOf(data.topic, data.seq, time)
    encodeBody(bodies.push, { messageId, ...kimContentOf(data), sendTime: sendTimeOf(time) })
  })
  await fc.assert(canBePushed, { numRuns: 5_000 })
})

test('texts, pictures and what other clients write', () => {
  const there = (content: Parameters<typeof kimPublishOf>[0]): object =>
    kimContentOf({ topic: '', ts: '', seq: 1, ...(kimPublishOf(content) as { content: unknown }) })
  for (const content of [
    { type: 1, body: 'hi', extra: '' },
    { type: 1, body: 'hi', extra: 'more' },
    { type: 2, body: 'https://example.org/a.jpg', extra: '' },
    { type: 4, body: 'no link', extra: 'x' },
  ]) {
    expect(there(content)).toEqual(content)
  }
  const data = { topic: '', ts: '', seq: 1 }
  expect(
    kimContentOf({ ...data, content: { txt: 'bold', fmt: [{ len: 4, tp: 'ST' }] } }).body,
  ).toBe('bold')
  expect(kimContentOf({ ...data, content: { a: 1 } }).body).toBe('{"a":1}')
})

test.for([
  ['a picture', 2, '/a.png', ' ', { tp: 'IM', data: { mime: 'image/png', ref: '/a.png' } }],
  [
    'a small picture, which stands in the message',
    2,
    'data:image/png;base64,AAAA',
    ' ',
    { tp: 'IM', data: { mime: 'image/png', val: 'AAAA' } },
  ],
  ['a file', 1, '📎 a.pdf /a', ' ', { tp: 'EX', data: { name: 'a.pdf', ref: '/a' } }],
  ['a picture with a text', 1, '🖼 /a.png Look!', ' Look!', { tp: 'IM', data: { ref: '/a.png' } }],
  ['a call', 1, '📞', ' ', { tp: 'VC', data: {} }],
  ['a link', 1, 'x marks it', 'x marks it', { tp: 'LN', data: { url: 'http://x' } }],
] as const)('%s of the web app says what it is', ([, type, body, txt, entity]) => {
  const content = { txt, fmt: [{ at: 0, len: 1, key: 0 }], ent: [entity] }
  expect(kimContentOf({ topic: '', ts: '', seq: 1, content })).toEqual({ type, body, extra: '' })
})

test('a header and a body come out as they went in', async () => {
  const text = fc.string({ maxLength: 40 })
  const headers = fc.record({
    command: text,
    channelId: text,
    sequence: fc.nat(65_535),
    flag: fc.constantFrom(0, 1, 2),
    status: fc.constantFrom(0, 100, 300),
    dest: text,
  })
  await fc.assert(
    fc.property(headers, fc.uint8Array({ maxLength: 300 }), (header, bytes) => {
      const body = Buffer.from(bytes)
      expect(readPacket(writePacket(header, body))).toEqual({ kind: 'logic', header, body })
    }),
  )
})

test('lines of other clients stay lines', () => {
  const content = { txt: 'Cups: 2 10 eggs', fmt: [{ at: 7, len: 1, tp: 'BR' }] }
  expect(kimContentOf({ topic: '', ts: '', seq: 1, content }).body).toBe('Cups: 2\n10 eggs')
})

test('fact 5: a change whose fate nobody knows gets no answer; 300 says that it was not done', () => {
  const codes = [429, 500, 503, 504]
  const statusesIf = (changes: boolean) => codes.map((code) => kimResultOf(code, changes)?.status)
  expect(statusesIf(true)).toEqual([300, undefined, 300, undefined])
  expect(statusesIf(false)).toEqual([300, 300, 300, 300])
})
