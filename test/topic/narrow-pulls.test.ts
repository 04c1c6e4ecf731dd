import { expect, test } from 'vitest'
import type { Attachment } from '../../src/edge/attachment.ts'
import type { ProxyTopic } from '../../src/edge/proxy-topic.ts'
import { Pulls } from '../../src/edge/pulls.ts'
import type { PullsDeps } from '../../src/edge/pulls.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { limits } from '../../src/limits.ts'
import { noMetrics } from '../../src/ports.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

// Readers that come back to a node with a narrow line to the owner (P4, P10).

interface Case {
  readonly readers: number
  readonly messages: number
  readonly bytes: number
  readonly mbit: number
  /** The line carries nothing for so long, ms. */
  readonly stallMs?: number
}

/** Lets all readers catch up, for ten minutes at most. */
function catchUp({ readers, messages, bytes, mbit, stallMs = 0 }: Case) {
  const time = new VirtualTime()
  const began = time.monotonic()
  const content = 'x'.repeat(bytes)
  const line = { freeAt: began + stallMs, waits: [] as number[], counts: [] as number[] }
  const page: PullsDeps['page'] = (_topic, _attachment, { low, high, maxBytes }, took) => {
    const count = Math.min(high - low, Math.ceil(maxBytes / bytes))
    const now = time.monotonic()
    line.freeAt = Math.max(line.freeAt, now) + (count * bytes) / (mbit * 125)
    line.waits.push(line.freeAt - now)
    line.counts.push(count)
    const ms = Math.ceil(line.freeAt - now) + 80
    const found = Array.from({ length: count }, (_, i) => ({ seq: low + i, content, ts: 0 }))
    const answer = count < high - low ? 'too-large' : { messages: found as never, hidden: [] }
    const { requestDeadlineMs } = limits
    const isLate = ms > requestDeadlineMs
    time.after(Math.min(ms, requestDeadlineMs), () => took(isLate ? 'no-answer' : answer))
  }
  const pulls = new Pulls({ clock: time, hasOwner: () => true, page }, time, noMetrics)
  const topic = { name: grpTopic(1, 1), reached: messages, sessions: new Map() }
  for (let sid = 0; sid < readers; sid++) {
    const attachment = {
      subscriber: { sid, deliver: () => {} },
      since: 0,
      takes: () => true,
      deletedFromNow: () => () => false,
    }
    topic.sessions.set(sid, attachment)
    pulls.begin(topic as unknown as ProxyTopic, attachment as unknown as Attachment)
  }
  while (pulls.size > 0 && time.monotonic() - began < 600_000) time.advance(50)
  const neededMs = stallMs + (readers * messages * bytes) / (mbit * 125)
  return { ...line, slowdown: (time.monotonic() - began) / neededMs }
}

test.each([
  { readers: 1, messages: 100, bytes: 80_000, mbit: 2 },
  { readers: 8, messages: 20, bytes: 80_000, mbit: 10 },
  { readers: 20, messages: 200, bytes: 4_000, mbit: 4 },
  { readers: 500, messages: 300, bytes: 200, mbit: 4 },
])(
  'P10: $readers readers of messages of $bytes bytes catch up over $mbit Mbit/s, and leave room for others',
  (it) => {
    const { slowdown, waits } = catchUp(it)
    expect(slowdown).toBeLessThan(1.5)
    expect(Math.max(...waits)).toBeLessThan(2_000)
  },
)

test('after pages have come too late, readers ask for single messages', () => {
  const it = { readers: 2, messages: 1_000, bytes: 200, mbit: 4, stallMs: 5_000 }
  expect(catchUp(it).counts.slice(0, 4)).toEqual([16, 16, 1, 1])
})

test.each([
  [200, limits.maxHistoryPage],
  [32_768, 8],
])('on a fast line, pages of messages of %i bytes soon have %i', (bytes, most) => {
  const { counts } = catchUp({ readers: 1, messages: 1_000, bytes, mbit: 1_000 })
  expect([counts[8], Math.max(...counts)]).toEqual([most, most])
})
