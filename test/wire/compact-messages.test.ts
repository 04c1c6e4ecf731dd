import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { compact, compactVersion, uncompact } from '../../src/wire/compact-messages.ts'
import { flatBytes } from '../../src/wire/flat-messages.ts'
import type { PeerMessage } from '../../src/wire/peer-frames.ts'
import { peerKinds } from '../../src/wire/peer-kinds.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { newReader, newWriter } from './framing.ts'

const word = fc.string({ maxLength: 14 })
const [seq, flag] = [fc.nat(), fc.boolean()]
/** With all of `always`, and any of `sometimes`. */
const objectOf = (always: Fields, sometimes: Fields) =>
  fc.record(
    { ...always, ...sometimes },
    { requiredKeys: Object.keys(always), noNullPrototype: true },
  )
type Fields = Record<string, fc.Arbitrary<unknown>>

const info = {
  kind: fc.constant('info'),
  from: word,
  what: word,
  seq,
  skipSid: word,
  skipOwn: flag,
  toWatchers: flag,
}
const pres = { kind: fc.constant('pres'), to: word, what: word, needs: seq, anyOf: seq }
const presMore = { seq, act: word, onlyUser: word, skipSid: word }
const note = { kind: fc.constant('note'), what: word, seq }
const stored = fc.tuple(seq, word, seq, fc.constant(null), word, word)

const usualEvent = fc.oneof(stored, objectOf(info, {}), objectOf(pres, presMore))
const anyEvent = fc.oneof(
  usualEvent,
  objectOf(info, { onlyOwn: flag, onlyUser: word, payload: fc.constant({ a: [1] }) }),
  objectOf(pres, { ...presMore, evenAttached: flag, tgt: word }),
  fc.constant({ kind: 'closed' }),
)
const streamOf = (event: fc.Arbitrary<unknown>, maxLength: number) =>
  fc.tuple(fc.constant(topicKinds.events), word, seq, fc.array(event, { maxLength, size: 'max' }))

const actor = fc.tuple(word, word, word, flag, flag, fc.tuple(fc.option(word), seq))
const requestOf = (command: fc.Arbitrary<unknown>) =>
  fc.tuple(fc.constant(topicKinds.request), seq, word, actor, command, seq)

const usual = fc.oneof(streamOf(usualEvent, 16), requestOf(objectOf(note, {})))
const any = fc.oneof(
  usual,
  streamOf(anyEvent, 20),
  requestOf(objectOf(note, { event: word, payload: word })),
  requestOf(fc.constant({ kind: 'leave', unsub: true, more: 1 })),
)

function frames(messages: readonly PeerMessage[], version: number): Buffer {
  const writer = newWriter()
  writer.version = version
  for (const message of messages) writer.add(message)
  return Buffer.concat(writer.take())
}

function read(bytes: Buffer): PeerMessage[] {
  const got: PeerMessage[] = []
  expect(newReader().push(bytes, (message) => void got.push(message))).toBeNull()
  return got
}

test('notes and events arrive with all their fields and in order, in both versions', async () => {
  await fc.assert(
    fc.property(fc.array(any), fc.constantFrom(1, compactVersion), (messages, version) => {
      expect(read(frames(messages, version))).toEqual(messages)
    }),
    { numRuns: 500 },
  )
})

test('the usual ones are flat', async () => {
  await fc.assert(fc.property(usual, (message) => flatBytes(compact(message)) < Infinity))
})

test('a long stream has no keys either, except for a node of version 1 that gets the same one', async () => {
  const events = fc.array(usualEvent, { minLength: 17, maxLength: 200 })
  const news = { kind: 'pres', to: 'watchers', what: 'msg', seq: 1, needs: 3, anyOf: 0 }
  await fc.assert(
    fc.property(events, (some) => {
      const stream = [topicKinds.events, 'grp', 1, [...some, news]] as const
      for (const version of [compactVersion, 1, compactVersion]) {
        const bytes = frames([stream], version)
        expect(read(bytes)).toEqual([stream])
        expect(bytes.includes('anyOf')).toBe(version === 1)
      }
    }),
  )
})

test('a node that speaks version 1 gets no compact form', async () => {
  await fc.assert(
    fc.property(usual, (message) => {
      // A reader unfolds nothing in a frame of version 1.
      expect(read(frames([compact(message)], 1))[0]?.[0]).not.toBe(message[0])
      expect(read(frames([message], 1))[0]?.[0]).toBe(message[0])
    }),
  )
})

test('nothing that a peer calls compact makes the reader throw', async () => {
  const kind = fc.constantFrom(peerKinds.compactNote, peerKinds.compactEvents)
  await fc.assert(
    fc.property(kind, fc.array(fc.anything()), (it, rest) => void uncompact([it, ...rest])),
  )
})
