import { crc32 } from 'node:zlib'
import * as fc from 'fast-check'
import { Packr } from 'msgpackr'
import { expect, test } from 'vitest'
import { FlatReader, flatBytes, writeFlat } from '../../src/wire/flat-messages.ts'
import { FrameReader } from '../../src/wire/frame-reader.ts'
import { FrameWriter } from '../../src/wire/frame-writer.ts'
import type { PeerMessage } from '../../src/wire/peer-frames.ts'
import { peerKinds } from '../../src/wire/peer-kinds.ts'
import { shortText } from '../../src/wire/short-texts.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'

const packr = new Packr({ useRecords: false })

const scalar = fc.oneof(
  fc.constantFrom(null, true, false, 0, 127, 128, 2 ** 32 - 1, 2 ** 32, -1, 0.5),
  fc.maxSafeInteger(),
  fc.nat(),
  fc.string({ maxLength: 40, size: 'max' }),
  fc.string({ unit: 'binary', maxLength: 40 }),
  fc.uint8Array().map((bytes) => Buffer.from(bytes)),
)
const flatKind = fc.constantFrom<number>(peerKinds.raft, topicKinds.publish, topicKinds.accepted)
const messageOf = (kind: fc.Arbitrary<number>, value: fc.Arbitrary<unknown>) =>
  fc.tuple(kind, fc.array(value, { maxLength: 20 })).map(([k, rest]): PeerMessage => [k, ...rest])
const flat = messageOf(flatKind, fc.oneof(scalar, fc.array(scalar)))
const other = fc.oneof(
  messageOf(flatKind, fc.constantFrom<unknown>({ key: 'k' }, [[1]], undefined, 1)),
  messageOf(fc.constant(topicKinds.events), scalar),
)

function written(message: PeerMessage): Buffer {
  const bytes = Buffer.alloc(flatBytes(message))
  return bytes.subarray(0, writeFlat(message, bytes, new DataView(bytes.buffer), 0))
}

test('a flat message is msgpack: nodes of earlier versions read the same', async () => {
  await fc.assert(
    fc.property(flat, (message) => {
      expect(packr.unpack(written(message))).toEqual(message)
      expect(new FlatReader(written(message), 0).next()).toEqual(message)
    }),
    { numRuns: 1_000 },
  )
})

test('flat messages and others share frames, and keep their order', async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(flat, other)), (messages) => {
      const writer = new FrameWriter({ checksum: crc32 })
      for (const message of messages) writer.add(message)
      const read: PeerMessage[] = []
      const reader = new FrameReader({ checksum: crc32 })
      expect(reader.push(Buffer.concat(writer.take()), (m) => void read.push(m))).toBeNull()
      expect(read).toEqual(messages)
    }),
    { numRuns: 500 },
  )
})

test('a message that is cut short is not read, and nothing is skipped', async () => {
  await fc.assert(
    fc.property(flat, fc.nat(), (message, cut) => {
      const whole = written(message)
      const reader = new FlatReader(whole.subarray(0, cut % whole.length), 0)
      expect([reader.next(), reader.at]).toEqual([null, 0])
    }),
    { numRuns: 1_000 },
  )
})

test.each([-1, 1])('a frame that is wrong about its number of messages by %i is refused', (by) => {
  const writer = new FrameWriter({ checksum: crc32 })
  writer.add([topicKinds.accepted, 1])
  writer.add([topicKinds.accepted, 2])
  const frame = Buffer.concat(writer.take())
  frame.writeUInt32BE(2 + by, 14)
  frame.writeUInt32BE(crc32(frame.subarray(12)), 8)
  expect(new FrameReader({ checksum: crc32 }).push(frame, () => true)).toBe('frame-malformed')
})

test('short texts that share a place are not taken for each other', () => {
  const texts = ['Aa', 'BB', 'Aa', '', 'é', ...Array.from({ length: 20_000 }, (_, n) => `usr${n}`)]
  const read = (text: string) => shortText(Buffer.from(`<${text}>`), 1, 1 + Buffer.byteLength(text))
  expect([...texts, ...texts].map(read)).toEqual([...texts, ...texts])
})
