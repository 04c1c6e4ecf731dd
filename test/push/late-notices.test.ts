import { expect, test } from 'vitest'
import { J, P, R } from '../../src/chat/access-mode.ts'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { DeviceSender } from '../../src/push/device-sender.ts'
import { PushReceiver } from '../../src/push/push-receiver.ts'
import type { PushWay } from '../../src/push/push-way.ts'
import type { Ask } from '../../src/push/questions.ts'
import { seeded, VirtualTime } from '../group/virtual-time.ts'

const ann = 'usrFYHpffQQIhE' as UserId
const all = J | R | P
const unread = { acs: { want: all, given: all }, seq: 7, read: 5 }
const stored = { from: ann, ts: 9, head: null, content: '"secret"' } as StoredMessage
const benMustHear = {
  'notice-readers': { readers: [{ uid: 'ben', unread: 2, asChan: false }] },
  notice: { devices: [{ id: 'phone', lang: 'en' }], noticed: [] },
}

/** Gives push message 7, and 5 s for it. */
async function deliver(
  time: VirtualTime,
  way: PushWay,
  ask: Ask,
  message: () => Promise<StoredMessage | null>,
): Promise<boolean> {
  const system = { clock: time, timers: time, random: seeded(1), logger: silentLogger }
  const owners = { isOf: async () => true, gone: async () => {} }
  const sender = new DeviceSender({ ...system, ...owners, metrics: noMetrics, ways: [way] })
  const rest = { settleMs: 0, idleMs: 60_000, reads: () => false, owns: () => true }
  const receiver = new PushReceiver({
    ...system,
    metrics: noMetrics,
    ...rest,
    sender,
    hasContent: true,
    ask,
  })
  const event = { kind: 'message', seq: 7, from: ann } as const
  const delivery = { id: 'd7', entity: 'grpOne' as TopicName, at: 9, event, message }
  const done = receiver.take(delivery, { isWanted: true, failed: () => {} })
  for (let turn = 0; turn < 5; turn++) {
    await new Promise((resolve) => setImmediate(resolve))
    await time.advance(1_000)
  }
  receiver.close()
  return done
}

test.for<[string, object | null | undefined, boolean, string[], (object | 'silent')?]>([
  ['nothing has changed', unread, false, ['secret']],
  ['the topic does not answer at first', undefined, false, ['secret']],
  ['nobody can say whether its time is over', undefined, false, [''], 'silent'],
  ['the message is deleted, and another is unread', unread, true, ['']],
  ['the message is deleted', { ...unread, read: 7 }, true, []],
  ['the user has read it', { ...unread, read: 7 }, false, []],
  ['the message is edited', { ...unread, seq: 8 }, false, [''], { isEdited: true }],
  [
    'the user has read it, and not its edit',
    { ...unread, seq: 8, read: 7 },
    false,
    [],
    { readers: [] },
  ],
  ['the user has deleted it, and another is unread', unread, false, [''], { readers: [] }],
  ['the user is no member any more', null, false, []],
  ['the user is banned', { ...unread, acs: { want: all, given: R | P } }, false, []],
  ['the user has muted the topic', { ...unread, acs: { want: J | R, given: all } }, false, []],
])('when the push service is back and %s', async ([, row, isDeleted, expected, later]) => {
  const time = new VirtualTime()
  const taken: string[] = []
  let wasTried = false
  const way: PushWay = {
    name: 'fails once',
    takes: () => true,
    serverOf: () => '',
    send: async (_user, _device, { text }) => {
      if (wasTried) taken.push(text)
      wasTried = true
      return taken.length > 0
        ? { kind: 'sent' }
        : { kind: 'failed', why: '503', retryAfterMs: null }
    },
    close: () => {},
  }
  const answers: Readonly<Record<string, unknown>> = { ...benMustHear, row }
  const ask = async (_entity: string, { kind }: EntityRequest) => {
    if (!wasTried || kind !== 'notice-readers') return answers[kind] as EntityResponse
    if (later === 'silent') return undefined
    return { ...(answers[kind] as object), ...later } as EntityResponse
  }
  const message = async () => (isDeleted && wasTried ? null : stored)
  expect([await deliver(time, way, ask, message), taken]).toEqual([true, expected])
})

test.for([
  ['is removed', null, []],
  ['mutes the topic', { ...unread, acs: { want: J | R, given: all } }, []],
  ['stays', unread, ['secret']],
] as const)('while the account takes 3 s to answer, the user %s', async ([, row, expected]) => {
  const time = new VirtualTime()
  const taken: string[] = []
  const way: PushWay = {
    name: 'takes all',
    takes: () => true,
    serverOf: () => '',
    send: async (_user, _device, { text }) => (taken.push(text), { kind: 'sent' }),
    close: () => {},
  }
  const answers: Readonly<Record<string, unknown>> = { ...benMustHear, row }
  const ask = async (_entity: string, { kind }: EntityRequest) => {
    if (kind === 'notice') await new Promise<void>((resolve) => time.after(3_000, resolve))
    return answers[kind] as EntityResponse
  }
  expect([await deliver(time, way, ask, async () => stored), taken]).toEqual([true, expected])
})
