import { expect, onTestFinished, test } from 'vitest'
import { J, P, R } from '../../src/chat/access-mode.ts'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import type { EventDelivery } from '../../src/partition/receiver.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { PushReceiver } from '../../src/push/push-receiver.ts'
import { virtualWay } from './virtual-way.ts'

const edit = '{"replace":":1"}'

/** `grpLarge` has so many readers, other topics have `ann`. Their service takes 320 notices a second; `down` refuses all, and others hang. */
function channel(count: number, serverOf = (_reader: number) => 'service') {
  const { time, seen, sender, errand } = virtualWay((id) => ({
    isTaken: !id.startsWith('down'),
    ms: /^(service|down)/.test(id) ? 50 : 1e9,
  }))
  /** Accounts that do not answer. */
  const silent = new Set<string>()
  const readers = Array.from({ length: count }, (_, n) => ({ uid: `${n}`, unread: 1 }))
  const ask = async (entity: string, question: EntityRequest): Promise<EntityResponse> => {
    if (question.kind === 'row')
      return { acs: { want: J | R | P, given: J | R | P }, seq: 1, read: 0 } as never
    if (question.kind === 'notice-readers') {
      if (deleted.has(question.seq) || leaving.has(question.seq)) return { readers: [] } as never
      const uid = question.only ?? 'ann'
      const isAll = entity === 'grpLarge' && question.only === undefined
      return { readers: isAll ? readers : [{ uid, unread: 1 }] } as never
    }
    if (silent.has(entity)) return undefined as never
    const id = `${entity === 'ann' ? 'service' : serverOf(Number(entity))}/${entity}`
    return { devices: [{ id, lang: '' }], noticed: [] } as never
  }
  const noticed = new Set<number>()
  const system = { clock: time, timers: time, logger: silentLogger, metrics: noMetrics }
  const rest = { hasContent: false, settleMs: 0, idleMs: 60_000, reads: () => false }
  const receiver = new PushReceiver({
    ...system,
    ...rest,
    sender,
    ask,
    owns: () => true,
    onNotice: (_topic, _uid, _device, { seq }) => noticed.add(seq),
  })
  onTestFinished(() => receiver.close())
  /** Deliveries that have not ended, and messages that were deleted, by seq. */
  const [open, deleted] = [new Set<number>(), new Set<number>()]
  /** Messages of whose deletion the topic knows, and the store not yet. */
  const leaving = new Set<number>()
  let last = 0
  const publish = (entity = 'grpLarge', head: string | null = null): void => {
    const seq = ++last
    const message = async () => (deleted.has(seq) ? null : { from: '', head, content: '"hello"' })
    const delivery = { entity, event: { kind: 'message', seq }, message }
    open.add(seq)
    void receiver.take(delivery as unknown as EventDelivery, errand).then(() => open.delete(seq))
  }
  return { time, seen, publish, open, deleted, leaving, noticed, silent }
}

test('P10: the notice of another chat does not wait for those of a large channel', async () => {
  const { time, seen, publish } = channel(2_000)
  publish()
  await time.advance(100)
  publish('grpOther')
  await time.advance(200)
  expect(seen.taken.includes('service/ann')).toBe(true)
})

test('all readers hear of a channel that writes faster than its notices leave', async () => {
  const { time, seen, publish } = channel(640)
  for (let n = 0; n < 5; n++) {
    publish()
    await time.advance(500)
  }
  expect(new Set(seen.taken).size).toBe(640)
})

test('readers whose servers hang do not stop the others', async () => {
  const { time, seen, publish } = channel(200, (n) => (n < 64 ? `${n}` : 'service'))
  publish()
  await time.advance(3_000)
  expect(seen.taken).toHaveLength(200 - 64)
})

test.each(['down', 'hanging'])('a service that is %s does not slow down another', async (bad) => {
  const { time, seen, publish } = channel(2_000, (n) => (n % 10 === 0 ? 'service' : bad))
  for (const round of [1, 2]) {
    publish()
    await time.advance(3_000)
    expect(seen.taken).toHaveLength(round * 200)
  }
})

test('readers whose accounts are silent do not slow down the others', async () => {
  const { time, seen, publish, silent } = channel(1_000)
  for (let n = 0; n < 1_000; n += 2) silent.add(`${n}`)
  publish()
  await time.advance(3_000)
  expect(seen.taken).toHaveLength(500)
})

test('P10: a member of another chat whose account is back does not wait for a large channel', async () => {
  const { time, seen, publish, silent } = channel(2_000)
  silent.add('0').add('ann')
  publish()
  publish('grpOther')
  await time.advance(100)
  silent.delete('0')
  await time.advance(1_000)
  silent.delete('ann')
  await time.advance(1_000)
  expect(seen.taken.includes('service/ann')).toBe(true)
})

test('all readers whose accounts are back hear of a channel that goes on writing', async () => {
  const { time, seen, publish, silent } = channel(640)
  for (let n = 0; n < 320; n++) silent.add(`${n}`)
  for (let n = 0; n < 30; n++) {
    publish()
    await time.advance(200)
    silent.clear()
  }
  expect(new Set(seen.taken).size).toBe(640)
})

test('P10: messages that come all at once during a round keep few deliveries open', async () => {
  const { time, publish, open } = channel(320)
  publish()
  await time.advance(1)
  for (let n = 0; n < 255; n++) publish()
  await time.advance(1)
  expect(open.size).toBeLessThan(32)
})

test.each([
  ['messages', () => null, 298],
  ['edits', (n: number) => (n % 100 === 0 ? null : edit), 202],
])(
  'P10: %s that wait for the readers of an earlier one keep few deliveries open',
  async (_, headOf, latest) => {
    const { time, publish, open, deleted, noticed } = channel(320)
    publish()
    for (let n = 0; n < 300; n++) {
      await time.advance(1)
      publish('grpLarge', headOf(n))
    }
    expect(open.size).toBeLessThan(32)
    for (const seq of [299, 300, 301]) deleted.add(seq)
    await time.advance(3_000)
    expect([[...noticed], open.size]).toEqual([[1, latest], 0])
  },
)

test('a message that has waited is not forgotten when many behind it are deleted', async () => {
  const { time, publish, deleted, noticed } = channel(320)
  for (let n = 0; n < 40; n++) {
    publish()
    await time.advance(1)
  }
  for (let seq = 3; seq <= 40; seq++) deleted.add(seq)
  await time.advance(3_000)
  expect([...noticed]).toEqual([1, 2])
})

test('a message is not forgotten when the one that came with it is just being deleted', async () => {
  const { time, publish, leaving, noticed } = channel(1)
  for (const head of [null, null, edit, null]) publish('grpOther', head)
  leaving.add(4)
  await time.advance(100)
  expect([...noticed]).toEqual([2])
})
