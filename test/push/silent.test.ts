import { expect, onTestFinished, test, vi } from 'vitest'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { PrintedPush } from '../../src/push/other-ways.ts'
import { group, Scene } from '../conformance/topic.ts'
import { Phones } from './phones.ts'

/** Ann and Ben are in a group and in a chat. Ben is away, and has a phone of each kind. */
async function people(settings = {}) {
  const { world, clients } = await Scene.make({ nodes: 2, owner: 1, place: () => 2 }, 2)
  const [ann, ben] = [clients[0]!, clients[1]!]
  const chat = p2pName(ann.uid, ben.uid)
  for (const client of clients) await client.sub(chat)
  const phones = new Phones(world, settings)
  const [iphone, android] = [ben.beside('iphone'), ben.beside('android')]
  await phones.register(iphone, 'iphone', 'ios')
  await phones.register(android, 'android', 'android')
  ben.gone()
  const laptop = ben.beside('laptop')
  /** The partitions of this world keep no deliveries, so this brings that of the message. */
  const write = async (topic: TopicName, seq: number): Promise<void> => {
    ann.publish(topic, 'hello')
    await world.settle(50)
    const message = async () =>
      ({ from: ann.uid, ts: 9, head: null, content: '""' }) as StoredMessage
    const event = { kind: 'message', seq, from: ann.uid } as const
    const delivery = { id: `d${seq}`, entity: topic, at: 9, event, message }
    void phones.receivers[0]!.take(delivery, { isWanted: true, failed() {} })
    await world.settle()
  }
  const read = async (topic: TopicName, seq: number): Promise<void> => {
    await laptop.sub(topic)
    laptop.send(topic, { kind: 'note', what: 'read', seq })
    await world.settle()
  }
  const silent = () => phones.got.filter(({ data }) => data.silent === 'true')
  return { world, ann, chat, phones, iphone, android, laptop, write, read, silent }
}

test('who has read the message of a notice gets a lower badge on iOS, once', async () => {
  const { ann, chat, write, read, silent } = await people()
  await write(group, 1)
  await write(chat, 1)
  await write(chat, 2)
  await read(chat, 1)
  expect(silent()).toEqual([])
  await read(chat, 2)
  const lowered = {
    token: 'iphone',
    data: { what: 'read', topic: ann.uid, seq: '2', silent: 'true' },
    apns: { headers: expect.anything(), payload: { aps: { badge: 1, 'content-available': 1 } } },
  }
  expect(silent()).toEqual([lowered])
  await write(chat, 3) // he is there, and gets no notice
  await read(chat, 3)
  await read(group, 1)
  expect(silent().map(({ apns }) => apns.payload.aps.badge)).toEqual([1, 0])
})

test('a badge that Firebase did not take does not come later, when it may be wrong', async () => {
  const { world, phones, write, read, silent } = await people()
  await write(group, 1)
  phones.isDown = true
  await read(group, 1)
  phones.isDown = false
  await world.settle(3_000)
  expect(silent()).toEqual([])
})

test('other ways than Firebase get nothing silent', async () => {
  const printed = vi.spyOn(PrintedPush.prototype, 'send').mockResolvedValue({ kind: 'sent' })
  onTestFinished(() => printed.mockRestore())
  const { write, read } = await people({ fcm: undefined, stdout: true })
  await write(group, 1)
  await read(group, 1)
  expect(printed.mock.calls.map(([, , notice]) => notice.title)).toEqual(['Team', 'Team'])
})

/** Ann calls Ben; `before` happens first. `note` is about that call. */
async function calling(before: (it: Awaited<ReturnType<typeof people>>) => unknown = () => {}) {
  const it = await people()
  await before(it)
  const head = '{"webrtc":"started"}'
  const call = { producer: '', n: 0, hash: 1, head, content: '""', noecho: true }
  const { seq } = (await it.ann.ask(it.chat, { kind: 'pub', ...call })).params
  const note = async (who: 'ann' | 'android' | 'iphone' | 'laptop', event: string) => {
    it[who].send(it.chat, { kind: 'note', what: 'call', seq, event })
    await it.world.settle()
  }
  return { ...it, note }
}

test.for([
  ['ann', 'hang-up', 'missed'],
  ['laptop', 'hang-up', 'missed'],
  ['laptop', 'accept', 'accepted'],
] as const)(
  'an Android phone that rings is told once when %s sends %s',
  async ([who, event, webrtc]) => {
    const { ann, note, silent } = await calling()
    for (const each of ['android', 'iphone', 'laptop'] as const) await note(each, 'ringing')
    await note(who, event)
    await note('ann', 'hang-up')
    const data = { what: 'msg', topic: ann.uid, seq: '1', replace: ':1', webrtc, silent: 'true' }
    expect(silent()).toEqual([
      { token: 'android', data, android: { priority: 'high', ttl: '10s' } },
    ])
  },
)

test('and when nobody answers in time', async () => {
  const { world, note, silent } = await calling()
  await note('android', 'ringing')
  await world.settle(30_000)
  expect(silent()).toMatchObject([{ data: { webrtc: 'missed' } }])
})

// The app would end the call that it has.
test.for([
  ['it has accepted the call', 'android', 'android', 'accept'],
  ['it may be the one that accepts, by a new session', 'android', 'laptop', 'accept'],
  ['it is busy, and does not ring', 'laptop', 'ann', 'hang-up'],
] as const)('a phone is not told if %s', async ([, ringing, who, event]) => {
  const { note, silent } = await calling()
  await note(ringing, 'ringing')
  await note(who, event)
  await note('ann', 'hang-up')
  expect(silent()).toEqual([])
})

test('the end of a call does not replace the notice of a message that still waits', async () => {
  const { world, phones, note } = await calling((it) => {
    it.phones.isDown = true
    return it.write(it.chat, 1)
  })
  await note('android', 'ringing')
  await note('ann', 'hang-up')
  phones.isDown = false
  await world.settle(10_000)
  const shown = phones.got.filter(({ data }) => data.silent === undefined)
  expect(shown.map(({ token }) => token)).toContain('android')
})
