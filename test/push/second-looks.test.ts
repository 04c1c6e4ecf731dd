import { expect, test } from 'vitest'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { PushReceiver } from '../../src/push/push-receiver.ts'
import { VirtualTime } from '../group/virtual-time.ts'
import { liveHeap } from '../session/heap.ts'

const flood = Array.from({ length: 30 }, (_, n) => n + 2).join(',')

// Eve seems to read, reads nothing, and is gone in the end. `hide`: the row of the message is still there.
test.for([
  ['write 1; write 2', [2]],
  ['write 1; write 2; delete 2', [1]],
  ['write 1; write 2; hide 2', [1]],
  ['write 1; hide 2; write 2', [1]],
  ['write 1,2; delete 2', [1]],
  ['write 1; write 2; write 3; delete 3', [2]],
  ['write 1; write 2; delete 1,2', []],
  [`write 1; write ${flood}; delete ${flood}`, [1]],
  ['write 1; go; write 2; delete 2', [2]],
  ['go; write 1; come; write 2; delete 2', [1]],
] as const)('after "%s" the notices are about %j', async ([steps, expected]) => {
  const time = new VirtualTime()
  const heard: number[] = []
  const gone = new Map<number, string>()
  let isThere = true
  const ask = async (_entity: string, question: EntityRequest): Promise<EntityResponse> => {
    if (question.kind !== 'notice-readers') return { devices: [{ lang: '' }], noticed: [] } as never
    return { readers: gone.has(question.seq) ? [] : [{ uid: 'eve', unread: 1 }] } as never
  }
  const rest = { settleMs: 0, idleMs: 60_000, owns: () => true, hasContent: false, ask }
  const receiver = new PushReceiver({
    metrics: noMetrics,
    ...rest,
    clock: time,
    timers: time,
    logger: silentLogger,
    reads: () => isThere,
    sender: {
      send: async (_user, _device, { seq }) => heard.push(seq) > 0,
      isStuck: () => false,
      close: () => {},
    },
  })
  const write = (seq: number): void => {
    const stored = { from: '', ts: 9, head: null, content: '"hello"' } as StoredMessage
    const message = async () => (gone.get(seq) === 'delete' ? null : stored)
    const event = { kind: 'message', seq, from: '' } as const
    const delivery = { id: `d${seq}`, entity: 'grpOne' as TopicName, at: 9, event, message }
    void receiver.take(delivery, { isWanted: true, failed: (why) => expect.fail(why) })
  }
  for (const step of `${steps}; go`.split('; ')) {
    const [verb = '', seqs] = step.split(' ')
    if (seqs === undefined) isThere = verb === 'come'
    for (const seq of seqs?.split(',').map(Number) ?? []) {
      if (verb === 'write') write(seq)
      else gone.set(seq, verb)
    }
    await time.advance(1_000)
  }
  await time.advance(180_000)
  expect(heard).toEqual(expected)
})

test('a topic that is never quiet keeps few of its messages', async () => {
  const time = new VirtualTime()
  const receiver = new PushReceiver({
    metrics: noMetrics,
    settleMs: 0,
    idleMs: 60_000,
    owns: () => true,
    hasContent: false,
    ask: async () => ({ readers: [{ uid: 'eve', unread: 1 }] }) as never,
    clock: time,
    timers: time,
    logger: silentLogger,
    reads: () => true,
    sender: { send: async () => true, isStuck: () => false, close: () => {} },
  })
  const message = async () => ({ from: '', ts: 9, head: null, content: '"hello"' }) as StoredMessage
  const write = async (seq: number): Promise<WeakRef<object>> => {
    const event = { kind: 'message', seq, from: '' } as const
    const delivery = { id: `d${seq}`, entity: 'grpOne' as TopicName, at: 9, event, message }
    await receiver.take(delivery, { isWanted: true, failed: (why) => expect.fail(why) })
    return new WeakRef(delivery)
  }
  const written: WeakRef<object>[] = []
  for (let seq = 1; seq <= 200; seq++) {
    written.push(await write(seq))
    await time.advance(30_000)
  }
  await new Promise((go) => setImmediate(go)) // a WeakRef holds on until the turn is over
  liveHeap()
  // The receiver keeps 8. But in a shared worker 24 have outlived the collection.
  expect(written.filter((it) => it.deref() !== undefined).length).toBeLessThan(50)
  receiver.close()
})
