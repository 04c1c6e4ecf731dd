import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Loopback } from '../../src/peer/loopback.ts'
import { noMetrics } from '../../src/ports.ts'
import type { PeerMessage } from '../../src/wire/peer-frames.ts'
import {
  commandsOf,
  countOf,
  publishesOf,
  runLimits,
  runVersion,
} from '../../src/wire/publish-runs.ts'
import { pubCommandOf } from '../../src/wire/publish-fields.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { Publish, PublishRun } from '../../src/wire/topic-messages.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { newReader, newWriter } from './framing.ts'

/** Publish `n` of a session, behind an open one. `changes`: other values, by the place of the field. */
function publish(n: number, changes: Readonly<Record<number, unknown>> = {}): Publish {
  const who = ['grpA', 'usrA', 'auth', 'session', 'producer']
  const what = [n, 0xffff_0000 + n, null, `"text ${n}"`, true, false, null, [null, 1], 7 * n]
  const fields = [topicKinds.publish, 100 + 3 * n, ...who, ...what, null, null]
  return Object.assign(fields, changes) as unknown as Publish
}

const publishes = (count: number, changes = {}): Publish[] =>
  Array.from({ length: count }, (_, i) => publish(i + 1, changes))

function throughFrames(
  messages: readonly PeerMessage[],
  { version = runVersion, targetFrameBytes = 1 << 20 } = {},
): PeerMessage[] {
  const writer = newWriter({ targetFrameBytes })
  writer.version = version
  for (const message of messages) writer.add(message)
  const { bytes } = writer
  const stream = Buffer.concat(writer.take())
  expect(stream.length).toBe(bytes)
  const arrived: PeerMessage[] = []
  expect(newReader().push(stream, (message) => void arrived.push(message))).toBeNull()
  return arrived
}

function throughLoopback(messages: readonly PeerMessage[]): PeerMessage[] {
  const time = new VirtualTime()
  const arrived: PeerMessage[] = []
  const loopback = new Loopback({ clock: time, timers: time }, noMetrics, 1_000, (message) =>
    arrived.push(message),
  )
  for (const message of messages) loopback.post(message)
  time.advance(0)
  return arrived
}

const isRun = (m: PeerMessage): m is PublishRun => m[0] === topicKinds.publishRun
const split = (arrived: readonly PeerMessage[]): PeerMessage[] =>
  arrived.flatMap((m): PeerMessage[] => (isRun(m) ? publishesOf(m) : [m]))
const counts = (arrived: readonly PeerMessage[]): number[] =>
  arrived.map((m) => countOf(m as Publish))

const differences: readonly [what: string, changes: Record<number, unknown>][] = [
  ['topic', { 2: 'grpB' }],
  ['user', { 3: 'usrB' }],
  ['level', { 4: 'root' }],
  ['session', { 5: 'another' }],
  ['producer', { 6: 'another' }],
  ['number, which does not follow', { 7: 1_000 }],
  ['head', { 9: '{"mime":"text/x-drafty"}' }],
  ['length', { 10: 'x'.repeat(runLimits.chars + 1) }],
  ['echo', { 11: false }],
  ['place: it is the first open one', { 12: true }],
  ['numbering: the client does it', { 12: null }],
  ['files', { 13: ['file'] }],
  ['principal', { 14: ['usrRoot', 1] }],
  ['login', { 14: [null, 2] }],
  ['term', { 14: [null, 1, 2] }],
  ['key of the API', { 16: { key: 'k', request: 1 } }],
  ['time', { 17: 1_700_000_000_000 }],
]

describe.each([
  ['frames', throughFrames],
  ['the loopback', throughLoopback],
])('through %s', (_, through) => {
  test('publishes that follow each other arrive as runs of a bounded length', () => {
    const sent = publishes(2 * runLimits.publishes + 1)
    const arrived = through(sent)
    expect(counts(arrived)).toEqual([runLimits.publishes, runLimits.publishes, 1])
    expect(split(arrived)).toEqual(sent)
    expect(sent).toEqual(publishes(sent.length))
  })

  test.each(differences)('a publish that differs in its %s joins no run', (_what, changes) => {
    const sent = [publish(1), publish(2), publish(3, changes)]
    const arrived = through(sent)
    expect(counts(arrived)).toEqual([2, 1])
    expect(split(arrived)).toEqual(sent)
  })

  test('no publish passes another message', () => {
    const sent = [publish(1), [topicKinds.dropped, 'grpA', 'session', 'usrA'], publish(2)] as const
    expect(through(sent)).toEqual(sent)
  })

  test('whatever is sent arrives, in its order, and means the same commands', async () => {
    const change = fc.oneof(
      { weight: 6, arbitrary: fc.record({ 10: fc.string({ unit: 'grapheme', maxLength: 900 }) }) },
      { weight: 2, arbitrary: fc.constant({ 15: null }) },
      { weight: 1, arbitrary: fc.constantFrom(...differences.map(([, changes]) => changes)) },
    )
    await fc.assert(
      fc.property(fc.array(change, { size: 'medium' }), fc.boolean(), (changes, isKeyed) => {
        const sent = changes.map((it, i) => publish(i + 1, isKeyed ? { 12: null, ...it } : it))
        const arrived = through(sent)
        expect(split(arrived)).toEqual(sent)
        for (const run of arrived.filter(isRun)) {
          const each = publishesOf(run)
          const [calls, commands] = [each.map((m) => m[1]), each.map(pubCommandOf)]
          expect(commandsOf(run)).toEqual({ calls, commands })
        }
      }),
    )
  })
})

test('a node of an earlier release gets single publishes', () => {
  expect(throughFrames(publishes(5), { version: runVersion - 1 })).toEqual(publishes(5))
})

test.each([
  ['its frame', { targetFrameBytes: 600 }, {}],
  ['the memory of the writer', {}, { 10: 'ü'.repeat(runLimits.chars) }],
])('a run ends with %s', (_, options, changes) => {
  const sent = publishes(runLimits.publishes, changes)
  const arrived = throughFrames(sent, options)
  expect(arrived.filter(isRun).length).toBeGreaterThan(1)
  expect(split(arrived)).toEqual(sent)
})

test('no publish joins what has left', () => {
  const writer = newWriter()
  writer.version = runVersion
  const frames = publishes(2).flatMap((m) => (writer.add(m) ? writer.take() : []))
  const arrived: PeerMessage[] = []
  newReader().push(Buffer.concat(frames), (message) => void arrived.push(message))
  expect(arrived).toEqual(publishes(2))
})
