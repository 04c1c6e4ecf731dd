import { connect } from 'node:net'
import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { parseTopicName } from '../../src/ids/topic-name.ts'
import { userIdToBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { GoimFrameReader, headerBytes, maxBodyBytes } from '../../src/goim/frames.ts'
import { goimProtocol } from '../../src/goim/goim-protocol.ts'
import { topicOfRoom } from '../../src/goim/rooms.ts'
import { TokenMint } from '../../src/session/token.ts'
import type { TokenFacts } from '../../src/session/token.ts'
import { tokenKey } from '../session/edge-fixture.ts'
import { LiveWorld } from '../session/live-world.ts'
import { frame, StockGoimClient } from './stock-client.ts'

/** Bytes that go over the wire, one by one as docs/goim.md describes them, and others that nobody should send. */
let live: LiveWorld
/** The port for TCP. */
let port = 0
let user: UserId
let auth = ''
const clients: StockGoimClient[] = []

beforeAll(async () => {
  live = await LiveWorld.open(1, { openGroups: true, upgradesPerAddress: 0 }, () => [
    goimProtocol({ listen: ['tcp://127.0.0.1:0'], trustsMids: false }),
  ])
  port = live.edges[0]!.otherPorts[0]!
  user = (await live.client('ann')).user as UserId
  const card = (await live.world.node(1).hub.ask(user, { kind: 'card' })) as { serial: number }
  const expires = Date.now() + 1_000_000_000_000
  const { serial } = card
  const facts = { uid: user, level: 'auth', serial, expires, features: 1, login: '' } as TokenFacts
  auth = `"token":"${new TokenMint(() => [tokenKey]).issue(facts)}"`
})

afterAll(async () => {
  for (const client of clients) client.close()
  await live.close()
})

async function open(): Promise<StockGoimClient> {
  const client = await StockGoimClient.tcp(port)
  clients.push(client)
  return client
}

test('golden frames: each request and its answer, byte by byte', async () => {
  const socket = connect({ host: '127.0.0.1', port })
  let heard: Buffer = Buffer.alloc(0)
  socket.on('data', (bytes: Buffer) => (heard = Buffer.concat([heard, bytes])))
  socket.write(frame(7, 1, `{${auth},"room_id":"live://1"}`))
  const two = Buffer.from('live://2').toString('hex')
  const numbers = Buffer.from('1000,1001').toString('hex')
  const golden: [fact: number, sent: string, answer: string][] = [
    [3, '', '00000010 0010 0001 00000008 00000001'],
    [8, '00000010 0010 0001 00000002 00000002', '00000014 0010 0001 00000003 00000002 00000001'],
    [8, '00000010 0010 0000 00000002 00000003', '00000014 0010 0000 00000003 00000003 00000001'],
    [9, '00000012 0010 0001 00000004 00000004 6869', '00000010 0010 0001 00000004 00000004'],
    [
      10,
      `00000018 0010 0001 0000000c 00000005 ${two}`,
      `00000018 0010 0001 0000000d 00000005 ${two}`,
    ],
    [10, '00000010 0010 0001 0000000c 00000006', '00000010 0010 0001 0000000d 00000006'],
    [8, '00000010 0010 0001 00000002 00000007', '00000014 0010 0001 00000003 00000007 00000000'],
    [
      11,
      `00000019 0010 0001 0000000e 00000008 ${numbers}`,
      `00000019 0010 0001 0000000f 00000008 ${numbers}`,
    ],
    [
      11,
      `00000019 0010 0001 00000010 00000009 ${numbers}`,
      `00000019 0010 0001 00000011 00000009 ${numbers}`,
    ],
    [12, '00000012 0010 0001 00000063 0000000a 6869', '00000010 0010 0001 00000063 0000000a'],
    [12, '00000010 0010 0001 00000007 0000000b', '00000010 0010 0001 00000007 0000000b'],
    // A longer header is skipped.
    [
      12,
      '00000018 0018 0001 00000063 0000000c 0102030405060708',
      '00000010 0010 0001 00000063 0000000c',
    ],
  ]
  for (const [fact, sent, answer] of golden) {
    heard = Buffer.alloc(0)
    if (sent !== '') socket.write(Buffer.from(sent.replaceAll(' ', ''), 'hex'))
    const expected = answer.replaceAll(' ', '')
    await expect
      .poll(() => heard.length * 2, { timeout: 20_000 })
      .toBeGreaterThanOrEqual(expected.length)
    expect([fact, heard.toString('hex')]).toEqual([fact, expected])
  }
  socket.destroy()
})

test('whatever comes is read or ends the stream, and no more than one frame waits', async () => {
  const some = fc.array(
    fc.oneof(
      fc.uint8Array({ maxLength: 40 }),
      // A frame whose length or header length lies.
      fc.tuple(fc.integer(), fc.integer({ min: 0, max: 0xffff })).map(([length, header]) => {
        const bytes = frame(2, 1, 'body')
        bytes.writeInt32BE(length, 0)
        bytes.writeUInt16BE(header, 4)
        return bytes
      }),
      fc.nat(5_000).map((length) => frame(4, 1, Buffer.alloc(length))),
    ),
    { maxLength: 8 },
  )
  await fc.assert(
    fc.property(some, (parts) => {
      const reader = new GoimFrameReader()
      let waiting = 0
      for (const part of parts) {
        const frames = reader.take(Buffer.from(part))
        if (frames === null) return
        waiting += part.length
        for (const { length } of frames) waiting -= length
        expect(waiting).toBeLessThan(2 * (headerBytes + maxBodyBytes))
      }
    }),
  )
})

test('any text is the name of a room or is not, and entering it is answered in any case', async () => {
  const rooms = fc.oneof(
    fc.string({ unit: 'binary', maxLength: 60 }),
    fc.string({ maxLength: 200 }).map((id) => `live://${id}`),
    fc.string({ maxLength: 12 }).map((id) => `grp://${id}`),
  )
  await fc.assert(
    fc.property(rooms, (room) => {
      const topic = topicOfRoom(room)
      expect(topic === null || parseTopicName(topic) === topic).toBe(true)
    }),
  )
  const client = await open()
  expect((await client.ask(7, `{${auth}}`)).operation).toBe(8)
  const entering = fc.property(rooms, async (room) => {
    const { operation, body } = await client.ask(12, room)
    expect([operation, body]).toEqual([13, Buffer.from(room)])
  })
  await fc.assert(entering, { numRuns: 60 })
  expect(client.isClosed).toBe(false)
})

test('nobody logs in as somebody else, or with a token that was changed', async () => {
  const own = BigInt.asIntN(64, userIdToBigInt(user))
  const others = fc.oneof(
    fc
      .bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
      .filter((mid) => mid !== own && mid !== 0n)
      .map((mid) => `{"mid":${mid},${auth}}`),
    // Not the last character: base64 has bits to spare there.
    fc.nat(auth.length - 14).map((at) => {
      const place = at + 9
      const other = auth[place] === 'A' ? 'B' : 'A'
      return `{"mid":${own},${auth.slice(0, place)}${other}${auth.slice(place + 1)}}`
    }),
  )
  const calm = await open()
  await calm.ask(7, `{"mid":${own},${auth}}`)
  const refused = fc.property(others, async (json) => {
    const client = await open()
    client.write(frame(7, 1, json))
    await client.holds('the end', () => client.isClosed)
    expect(client.heard).toEqual([])
  })
  await fc.assert(refused, { numRuns: 30 })
  expect((await calm.ask(2)).operation).toBe(3)
})

test('the token may be the key, and frames behind the first need not wait for its answer', async () => {
  const client = await open()
  const first = frame(7, 2, `{${auth.replace('token', 'key')},"room_id":"live://early"}`)
  client.write(Buffer.concat([frame(2, 1), first, frame(4, 3, 'early'), frame(2, 4)]))
  await client.until('the last answer', ({ sequence }) => sequence === 4)
  const answers = client.heard.map(({ operation, body }) => `${operation} ${body.toString('hex')}`)
  expect(answers).toEqual(['8 ', '4 ', '3 00000001'])
})

test('a port that another node has taken is named with its option', async () => {
  const listen = [`tcp://127.0.0.1:${port}`]
  const other = LiveWorld.open(1, {}, () => [goimProtocol({ listen, trustsMids: false })])
  await expect(other).rejects.toThrow(`goim-listen, ${listen[0]}`)
})
