import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { R } from '../../src/chat/access-mode.ts'
import type { DataEvent } from '../../src/chat/event.ts'
import { parseUserId } from '../../src/ids/user-id.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { Attachment } from '../../src/edge/attachment.ts'
import { LargeEvents } from '../../src/edge/large-events.ts'
import { MemoryShare } from '../../src/limits.ts'
import { ProxyTopic } from '../../src/edge/proxy-topic.ts'
import type { ServerMessage } from '../../src/edge/server-message.ts'
import { proxyWorld, quick } from './proxy-world.ts'

const uid = parseUserId('usrFYHpffQQIhE')!
const other = parseUserId('usrsQy347iHEIk')!
const mode = 0x0f // JRWP

function message(seq: number, skipSid = ''): DataEvent {
  return { kind: 'data', seq, from: other, ts: seq, head: null, content: `${seq}`, skipSid }
}

/** A session that keeps the seqs it was given. */
function listener(sid: string) {
  const seqs: number[] = []
  const attachment = new Attachment(
    {
      sid,
      uid,
      level: 'auth',
      principal: quick.principal,
      userAgent: '',
      isSlow: false,
      knowsNotices: false,
      hasEnded: false,
      isBackground: false,
      keep() {},
      deliver(frame: ServerMessage) {
        const { data } = JSON.parse(frame.json)
        if (data) seqs.push(data.seq)
        return true
      },
    },
    false,
  )
  return { attachment, seqs }
}

function world() {
  const asked: { low: number; high: number }[] = []
  const needs: boolean[] = []
  const proxy = new ProxyTopic(grpTopic(1, 2), 1, {
    backlogs: new LargeEvents(new MemoryShare(Infinity, { set() {} })),
    translated: new Set(),
    now: () => 0,
    meSessions: () => [],
    isAttached: () => false,
    behind() {},
    catchUp: (_topic, low, high) => void asked.push({ low, high }),
    numbersOnly: (_topic, isEnough) => void needs.push(isEnough),
    unlisted() {},
    listChanged() {},
    doubt() {},
    agentChanged() {},
    ownRights() {},
    seesOthers: () => true,
    evicted() {},
    idle() {},
  })
  const enter = (sid: string, seq: number, given = mode) => {
    const { attachment, seqs } = listener(sid)
    proxy.sessions.set(sid, attachment)
    proxy.grant(1, uid, mode, given, false)
    proxy.enter(attachment, seq, 0)
    return seqs
  }
  const answer = () => {
    const { low, high } = asked.shift()!
    const page = Array.from({ length: Math.min(100, high - low) }, (_, i) => message(low + i))
    proxy.caughtUp(page, high, high - low > 100)
  }
  return { proxy, asked, needs, enter, answer }
}

test('a session gets every message from its attach point on, once and in order', () => {
  const { proxy, enter } = world()
  const seqs = enter('a', 5)
  proxy.events(1, [message(6), message(7), message(7), message(6), message(8)])
  expect(seqs).toEqual([6, 7, 8])
})

test('what comes between the request and the answer is not missed, what is history is not repeated', () => {
  const { proxy } = world()
  const { attachment, seqs } = listener('a')
  proxy.sessions.set('a', attachment)
  proxy.events(1, [message(5), message(6), message(7)])
  expect(seqs).toEqual([])
  proxy.grant(1, uid, mode, mode, false)
  proxy.enter(attachment, 5, 0)
  proxy.events(1, [message(8)])
  expect(seqs).toEqual([6, 7, 8])
})

test('a gap is filled before anything later is passed on', () => {
  const { proxy, asked, enter, answer } = world()
  const seqs = enter('a', 0)
  proxy.events(1, [message(1), message(4), message(5)])
  expect(seqs).toEqual([1])
  expect(asked).toEqual([{ low: 2, high: 4 }])
  proxy.events(1, [message(6)])
  answer()
  expect(seqs).toEqual([1, 2, 3, 4, 5, 6])
})

test('who is let in while a gap is filled takes nothing from those who wait behind it', () => {
  const { proxy, enter, answer } = world()
  const seqs = enter('a', 0)
  proxy.events(1, [message(1), message(4)])
  enter('b', 4)
  answer()
  expect(seqs).toEqual([1, 2, 3, 4])
})

test('a new owner: what was missed comes first, in as many pages as it takes', () => {
  const { proxy, enter, answer, asked } = world()
  const seqs = enter('a', 0)
  proxy.events(1, [message(1)])
  proxy.attaching()
  proxy.events(2, [message(252), message(253)])
  proxy.attached(2, 251, [[uid, mode, mode, true, false]])
  while (asked.length > 0) answer()
  expect(seqs).toEqual(Array.from({ length: 253 }, (_, i) => i + 1))
})

test('a stream of an older term is not listened to', () => {
  const { proxy, enter } = world()
  const seqs = enter('a', 0)
  proxy.events(3, [message(1)])
  proxy.events(2, [message(2)])
  expect(seqs).toEqual([1])
})

test('a publisher who asked for no echo gets none; his other sessions do', () => {
  const { proxy, enter } = world()
  const a = enter('a', 0)
  const b = enter('b', 0)
  proxy.events(1, [message(1, 'a')])
  expect([a, b]).toEqual([[], [1]])
})

test('without R in effect nothing is delivered; the change takes effect in its place in the stream', () => {
  const { proxy, enter } = world()
  const seqs = enter('a', 0)
  proxy.events(1, [
    message(1),
    { kind: 'modes', uid, want: mode, given: 0x0d, member: true },
    message(2),
    { kind: 'modes', uid, want: mode, given: mode, member: true },
    message(3),
  ])
  expect(seqs).toEqual([1, 3])
})

test('whatever is lost, repeated or late on the way: once, in order, without a gap', async () => {
  const step = fc.oneof(
    fc.record({ do: fc.constant('publish' as const), lost: fc.boolean(), twice: fc.boolean() }),
    fc.record({ do: fc.constant('answer' as const) }),
    fc.record({ do: fc.constant('new owner' as const) }),
  )
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const { proxy, asked, enter, answer } = world()
      const seqs = enter('a', 0)
      let last = 0
      let term = 1
      for (const it of steps) {
        if (it.do === 'publish') {
          const event = message(++last)
          if (!it.lost) proxy.events(term, it.twice ? [event, event] : [event])
        } else if (it.do === 'answer') {
          if (asked.length > 0) answer()
        } else {
          term++
          proxy.attaching()
          proxy.attached(term, last, [[uid, mode, mode, true, false]])
        }
        expect(seqs).toEqual(Array.from({ length: seqs.length }, (_, i) => i + 1))
      }
      proxy.events(term, [message(++last)])
      for (let i = 0; i < 50 && asked.length > 0; i++) answer()
      expect(seqs).toEqual(Array.from({ length: last }, (_, i) => i + 1))
    }),
  )
})

test('where nobody may read, numbers are enough; whoever may read again misses nothing from then on', () => {
  const { proxy, asked, needs, enter, answer } = world()
  const noReading = 0x0d // JWP
  const rights = { kind: 'modes', uid, want: mode, member: true } as const
  const seqs = enter('a', 0, noReading)
  proxy.events(1, [message(1)])
  expect(needs).toEqual([true])
  proxy.passed(1, 500)
  expect([seqs, asked]).toEqual([[], []])

  proxy.events(1, [{ ...rights, given: mode }, message(501)])
  expect([seqs, asked]).toEqual([[501], []])

  // The owner left out more before it heard that somebody reads here again.
  proxy.passed(1, 503)
  expect(needs).toEqual([true, false])
  proxy.events(1, [message(504)])
  proxy.passed(1, 506)
  answer()
  answer()
  expect(seqs).toEqual([501, 502, 503, 504, 505, 506])
  expect(asked).toEqual([])
})

test.each([mode, mode & ~R])(
  'a stream from a cursor goes on when its user is a member again, and no eviction came (rights %i)',
  (before) => {
    const { proxy, session } = proxyWorld(before)
    const attachment = session('back')
    attachment.resumes = true
    proxy.enter(attachment, 0, 0)
    // The owner that removed the user died before its stream said so. Only its answer to a watcher came.
    proxy.watched(1, 0, [[uid, 0, 0, false, false]])
    expect(attachment.isPaused).toBe(true)
    proxy.attached(2, 0, [[uid, mode, mode, true, false]])
    expect([attachment.live, attachment.isPaused]).toEqual([true, false])
  },
)

test('a paused stream of a removed member ends when they read the channel, so they learn no authors', () => {
  const { proxy, session } = proxyWorld(mode)
  const attachment = session('back')
  attachment.resumes = true
  proxy.enter(attachment, 0, 0)
  proxy.watched(1, 0, [[uid, 0, 0, false, false]])
  // Another session of the user begins to read the channel.
  proxy.grant(1, uid, mode, mode, true)
  expect(attachment.live).toBe(false)
})

test('of two catch-ups the first does not bring back a right that was taken before the end of the second', () => {
  const { proxy, session, got } = proxyWorld(mode & ~R)
  const give = (given: number) => ({ kind: 'modes', uid, want: mode, given, member: true }) as const
  proxy.enter(session('in no report'), 0, 0)
  proxy.attached(1, 1, [])
  proxy.events(1, [give(mode), message(3), give(mode & ~R), message(4)])
  proxy.attached(1, 4, [])
  proxy.caughtUp([message(1)], 2, false, 1)
  proxy.caughtUp([message(2), message(3), message(4)], 5, false, 1)
  expect(got.map(({ data }) => data?.seq)).not.toContain(4)
})

test('a mark that waited for the first session is not told again after a gap', () => {
  const { proxy, session, got } = proxyWorld()
  const first = session('first')
  const mark = { kind: 'info', from: other, what: 'read', seq: 5, skipSid: '' } as const
  proxy.events(1, [{ ...mark, skipOwn: true, toWatchers: false }])
  proxy.enter(first, 5, 0)
  proxy.events(2, [{ kind: 'members', members: [{ uid: other, read: 5, recv: 5 }] }])
  expect(got).toMatchObject([{ info: { what: 'read', seq: 5 } }])
})
