import { expect, test } from 'vitest'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import type { Device } from '../../src/chat/devices.ts'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { realSystem } from '../../src/node/system.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { VirtualTime } from '../group/virtual-time.ts'
import { DeviceSender } from '../../src/push/device-sender.ts'
import type { Notice } from '../../src/push/notice.ts'
import { PrintedPush } from '../../src/push/other-ways.ts'
import { PushReceiver } from '../../src/push/push-receiver.ts'
import type { PushWay } from '../../src/push/push-way.ts'

const ann = 'usrFYHpffQQIhE' as UserId
const ben = 'usrAAAAAAAAAAE' as UserId
const lunch = 'grpOne' as TopicName
const other = 'grpOther' as TopicName
const read = 'grpRead' as TopicName
const device: Device = { id: 'phone', platform: 'android', lang: 'de-CH', at: 1, sid: '' }
const news: Readonly<Record<string, { seq: number; read: number }>> = {
  grpOther: { seq: 5, read: 2 },
  grpRead: { seq: 3, read: 3 },
}

/** Ben is away, has two unread messages in `lunch`, and had notices about two other groups. `messages`: by seq, all at once. */
async function printed(
  hasContent: boolean,
  messages: Readonly<Record<number, Pick<StoredMessage, 'head' | 'content'> | null>> = {
    7: { head: null, content: '"who is hungry?"' },
  },
) {
  const asked: [string, EntityRequest][] = []
  const lines: string[] = []
  const ask = async (entity: string, question: EntityRequest): Promise<EntityResponse> => {
    asked.push([entity, question])
    if (question.kind === 'notice-readers') {
      const readers = [{ uid: ben, unread: 2, asChan: false }]
      return { public: { fn: 'Lunch' }, readers } as EntityResponse
    }
    if (question.kind === 'notice') {
      return { devices: [device], noticed: [other, read] } as EntityResponse
    }
    if (question.kind === 'card') return { public: { fn: 'Ann' } } as unknown as EntityResponse
    return (news[entity] ?? null) as unknown as EntityResponse
  }
  const system = { ...realSystem(() => {}), logger: silentLogger, metrics: noMetrics }
  const ways = [new PrintedPush((line) => lines.push(line))]
  const sender = new DeviceSender({ ...system, ways, isOf: async () => true, gone: async () => {} })
  const rest = { settleMs: 0, idleMs: 60_000, reads: () => false, owns: () => true }
  const receiver = new PushReceiver({ ...system, ...rest, sender, hasContent, ask })
  const errand = { isWanted: true, failed: (why: string) => expect.fail(why) }
  const taken = Object.entries(messages).map(([seq, said]) => {
    const message = said === null ? null : ({ from: ann, ts: 9, ...said } as StoredMessage)
    const event = { kind: 'message', seq: Number(seq), from: ann } as const
    const delivery = { id: `d${seq}`, entity: lunch, at: 9, event, message: async () => message }
    return receiver.take(delivery, errand)
  })
  expect(await Promise.all(taken)).toEqual(taken.map(() => true))
  receiver.close()
  return { asked, notices: lines.map((line) => JSON.parse(line).push) }
}

test('the badge counts what is unread in all topics; those that were read are forgotten', async () => {
  const { asked, notices } = await printed(true)
  expect(notices).toEqual([
    {
      user: ben,
      device: { id: 'phone', platform: 'android' },
      notice: expect.objectContaining({
        title: 'Lunch',
        text: 'Ann: who is hungry?',
        content: 'who is hungry?',
        unread: 2,
        badge: 5,
      }),
    },
  ])
  expect(asked).toContainEqual([ben, { kind: 'notice', topic: lunch, seen: [read] }])
  // A whole row would bring the picture of each group, for each notice.
  const rows = asked.map(([, question]) => question).filter(({ kind }) => kind === 'row')
  expect(rows).toMatchObject([{ brief: true }, { brief: true }])
})

test('without content a notice names neither people nor groups, and has no text', async () => {
  const { notices } = await printed(false)
  expect(notices[0].notice).toMatchObject({ topic: lunch, seq: 7, from: '', text: '', badge: 5 })
  expect(notices[0].notice.title).toBe('Neue Nachricht')
  expect(JSON.stringify(notices)).not.toMatch(/Lunch|Ann|hungry/)
})

test('of several messages the last counts about which people have to hear', async () => {
  const { notices } = await printed(true, {
    7: { head: null, content: '"hello"' },
    8: { head: null, content: '"who is hungry?"' },
    9: { head: '{"replace":":7"}', content: '"hello!"' },
    10: null, // deleted
  })
  expect(notices.map(({ notice }) => [notice.seq, notice.text])).toEqual([
    [8, 'Ann: who is hungry?'],
  ])
})

test('who seemed to read and has gone hears later, and nobody else hears twice', async () => {
  const eve = 'usrAAAAAAAAAAI' as UserId
  const lines: string[] = []
  const isThere = new Set([eve])
  const ask = async (entity: string, question: EntityRequest): Promise<EntityResponse> => {
    const readers = [ben, eve].map((uid) => ({ uid, unread: 1, asChan: false }))
    if (question.kind === 'notice-readers') return { readers } as EntityResponse
    return { devices: [{ ...device, id: entity }], noticed: [] } as unknown as EntityResponse
  }
  const time = new VirtualTime()
  const system = { ...realSystem(() => {}), logger: silentLogger, metrics: noMetrics }
  const ways = [new PrintedPush((line) => lines.push(line))]
  const sender = new DeviceSender({ ...system, ways, isOf: async () => true, gone: async () => {} })
  const reads = (_topic: TopicName, uid: UserId) => isThere.has(uid)
  const rest = { settleMs: 0, idleMs: 60_000, reads, owns: () => true, hasContent: false }
  const receiver = new PushReceiver({ ...system, ...rest, timers: time, sender, ask })
  const event = { kind: 'message', seq: 7, from: ann } as const
  const message = { from: ann, ts: 9, head: null, content: '"hello"' } as StoredMessage
  const delivery = { id: 'd7', entity: lunch, at: 9, event, message: async () => message }
  await receiver.take(delivery, { isWanted: true, failed: (why) => expect.fail(why) })
  const heard = () => lines.map((line) => JSON.parse(line).push.user)
  expect(heard()).toEqual([ben])
  isThere.clear()
  for (const ms of [60_000, 60_000]) {
    await time.advance(ms)
    await new Promise((resolve) => setImmediate(resolve))
  }
  expect(heard()).toEqual([ben, eve])
  receiver.close()
})

test('a notice does not overtake a later one about the same topic', async () => {
  const system = { ...realSystem(() => {}), logger: silentLogger, metrics: noMetrics }
  const answers: (() => void)[] = []
  const sent: number[] = []
  const way: PushWay = {
    name: 'slow',
    takes: () => true,
    serverOf: () => '',
    send: (_user, _device, { seq }) => {
      sent.push(seq)
      return new Promise((resolve) => answers.push(() => resolve({ kind: 'sent' })))
    },
    close: () => {},
  }
  const sender = new DeviceSender({
    ...system,
    ways: [way],
    isOf: async () => true,
    gone: async () => {},
  })
  const errand = { isWanted: true, failed: (why: string) => expect.fail(why) }
  const send = (seq: number) =>
    sender.send(ben, device, { topic: 'grpOne', seq, id: `d${seq}` } as Notice, errand)
  const turn = () => new Promise((resolve) => setImmediate(resolve))
  const first = send(1)
  await turn()
  const second = send(2)
  await turn()
  expect(sent).toEqual([1])
  answers[0]!()
  expect(await first).toBe(true)
  await turn()
  expect(sent).toEqual([1, 2])
  answers[1]!()
  expect(await second).toBe(true)
  sender.close()
})

test('of scheduled messages that fall due together, each author hears of that of the other', async () => {
  const heard: [UserId, number][] = []
  const ask = async (_entity: string, question: EntityRequest): Promise<EntityResponse> => {
    if (question.kind !== 'notice-readers') return { devices: [device], noticed: [] }
    const unread = [ann, ben].filter((uid) => uid !== question.from)
    return { readers: unread.map((uid) => ({ uid, unread: 1, asChan: false })) }
  }
  const rest = { settleMs: 0, idleMs: 60_000, reads: () => false, owns: () => true, ask }
  const receiver = new PushReceiver({
    metrics: noMetrics,
    ...rest,
    hasContent: false,
    clock: new VirtualTime(),
    timers: new VirtualTime(),
    logger: silentLogger,
    sender: {
      send: async (uid, _device, { seq }) => heard.push([uid, seq]) > 0,
      isStuck: () => false,
      close: () => {},
    },
  })
  const taken = [ben, ben, ann, ann].map((from, at) => {
    const message = async () => ({ from, ts: 9, head: null, content: '"hello"' })
    const event = { kind: 'message', seq: at + 1, from } as const
    const errand = { isWanted: true, failed: (why: string) => expect.fail(why) }
    return receiver.take({ id: `d${at}`, entity: lunch, at: 9, event, message }, errand)
  })
  await Promise.all(taken)
  expect(heard).toEqual([
    [ben, 4],
    [ann, 2],
  ])
})
