import { expect, onTestFinished, test } from 'vitest'
import { J, P, R } from '../../src/chat/access-mode.ts'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { limits } from '../../src/limits.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { DeviceSender } from '../../src/push/device-sender.ts'
import { PushReceiver } from '../../src/push/push-receiver.ts'
import type { PushWay } from '../../src/push/push-way.ts'
import { seeded, VirtualTime } from '../group/virtual-time.ts'

/** A healthy topic. What is named in `silent` lives in a partition without an owner: accounts, and devices as `ben's`. */
function topicOf(members: string[], silentAtFirst: string[]) {
  const time = new VirtualTime()
  const silent = new Set(silentAtFirst)
  const state = { members, deleted: new Set<number>(), isInTheWay: false, isOwner: true }
  const [heard, open] = [new Map<string, number[]>(), new Set<number>()]
  const asking = { now: 0, most: 0 }
  const isAnswered = async (name: string): Promise<boolean> => {
    if (!silent.has(name)) return true
    asking.most = Math.max(asking.most, ++asking.now)
    await new Promise<void>((resolve) => time.after(limits.requestDeadlineMs, resolve))
    asking.now--
    return false
  }
  const way: PushWay = {
    name: 'fcm',
    takes: () => true,
    serverOf: () => '',
    send: async (uid, _device, { seq }) => {
      heard.set(uid, [...(heard.get(uid) ?? []), seq])
      return { kind: 'sent' }
    },
    close: () => {},
  }
  const ask = async (entity: string, { kind }: EntityRequest): Promise<EntityResponse> => {
    if (!(await isAnswered(entity))) return undefined as never
    if (kind === 'notice')
      return { devices: [{ id: `${entity}'s`, lang: '' }], noticed: [] } as never
    if (kind === 'row')
      return { acs: { want: J | R | P, given: J | R | P }, seq: 9, read: 0 } as never
    return { readers: state.members.map((uid) => ({ uid, unread: 1 })) } as never
  }
  const system = { clock: time, timers: time, random: seeded(1), logger: silentLogger }
  const sender = new DeviceSender({
    ...system,
    metrics: noMetrics,
    ways: [way],
    isOf: async (_uid, { id }) => (await isAnswered(id)) || undefined,
    gone: async () => {},
  })
  const rest = { hasContent: false, settleMs: 0, idleMs: 60_000, reads: () => false }
  const receiver = new PushReceiver({
    ...system,
    metrics: noMetrics,
    ...rest,
    owns: () => state.isOwner,
    sender,
    ask,
  })
  onTestFinished(() => receiver.close())
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 100) {
      await new Promise((resolve) => setImmediate(resolve))
      await time.advance(100)
    }
  }
  const write = (seq: number, ms: number): Promise<void> => {
    const stored = { from: '', ts: 9, head: null, content: '"hello"' } as StoredMessage
    const message = async () => (state.deleted.has(seq) ? null : stored)
    const event = { kind: 'message', seq, from: '' } as const
    const errand = {
      get isWanted() {
        return state.isOwner && open.has(seq)
      },
      get isInTheWay() {
        return state.isInTheWay
      },
      failed: () => {},
    }
    open.add(seq)
    const delivery = { id: `d${seq}`, entity: 'grpOne' as TopicName, at: 9, event, message }
    void receiver.take(delivery, errand).then(() => open.delete(seq))
    return pass(ms)
  }
  return { state, silent, heard, open, asking, pass, write }
}

test('P10: a member whose account does not answer holds up nobody, and hears of the latest later', async () => {
  const { silent, heard, open, pass, write } = topicOf(['ben', 'eve'], ['ben'])
  await write(1, 5_000)
  for (const seq of [2, 3]) await write(seq, 100)
  expect([...heard]).toEqual([['eve', [1, 2, 3]]])
  expect([...open]).toEqual([3]) // the next owner would find it
  silent.clear()
  await pass(5_000)
  expect([heard.get('ben'), heard.get('eve'), open.size]).toEqual([[3], [1, 2, 3], 0])
  await write(4, 100)
  expect(heard.get('ben')).toEqual([3, 4])
})

test('in a large group the others wait for none of them, and few are asked at a time', async () => {
  const members = Array.from({ length: 1_000 }, (_, n) => `user${n}`)
  const silentOnes = members.filter((_, n) => n % 50 === 0)
  const few = topicOf(members, silentOnes)
  await few.write(1, 100)
  expect(few.heard.size).toBe(980)

  const all = topicOf(members.slice(0, 200), members)
  await all.write(1, 60_000)
  expect(all.asking.most).toBeLessThanOrEqual(64)
  all.silent.clear()
  await all.pass(5_000)
  expect(all.heard.size).toBe(200)
})

test.for(['ben', "ben's"])('a delivery that waits for %s makes way for others', async (name) => {
  const { state, silent, heard, open, pass, write } = topicOf(['ben'], [name])
  await write(1, 10_000)
  expect(open.size).toBe(1)
  state.isInTheWay = true
  await pass(2_000)
  expect(open.size).toBe(0)
  silent.clear()
  await pass(10_000)
  expect(heard.get('ben')).toEqual([1])
})

test.for([
  ['the latest message is deleted', { deleted: new Set([2]) }, [1]],
  ['all are deleted', { deleted: new Set([1, 2]) }, undefined],
  ['the member has read them, has muted the topic or is banned', { members: [] }, undefined],
  ['the topic has another owner', { isOwner: false }, undefined],
] as const)('when the account answers again and %s', async ([, change, expected]) => {
  const { state, silent, heard, open, pass, write } = topicOf(['ben'], ['ben'])
  for (const seq of [1, 2]) await write(seq, 5_000)
  Object.assign(state, change)
  silent.clear()
  await pass(5_000)
  expect([heard.get('ben'), open.size]).toEqual([expected, 0])
})

test('a notice that has waited for its account does not follow a later one', async () => {
  const { state, silent, heard, pass, write } = topicOf(['ben'], ['ben', 'eve'])
  await write(1, 7_000)
  state.members = ['ben', 'eve']
  await write(2, 100) // this look waits for Eve while Ben's account answers
  silent.delete('ben')
  await write(3, 100)
  await pass(10_000)
  expect(heard.get('ben')).toEqual([3])
})
