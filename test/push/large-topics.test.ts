import { expect, onTestFinished, test } from 'vitest'
import { J, P, R } from '../../src/chat/access-mode.ts'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import type { EventDelivery } from '../../src/partition/receiver.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { PushReceiver } from '../../src/push/push-receiver.ts'
import { virtualWay } from './virtual-way.ts'

const edit = '{"replace":":1"}'

/** `grpLarge` has so many readers, other topics have `ann`. Their service takes 320 notices a second; that of the first `hanging` none. */
function channel(count: number, hanging = 0) {
  const { time, seen, sender, errand } = virtualWay((id) => ({
    isTaken: true,
    ms: id.startsWith('service') ? 50 : 1e9,
  }))
  const readers = Array.from({ length: count }, (_, n) => ({ uid: `${n}`, unread: 1 }))
  const ask = async (entity: string, question: EntityRequest): Promise<EntityResponse> => {
    if (question.kind === 'row')
      return { acs: { want: J | R | P, given: J | R | P }, seq: 1, read: 0 } as never
    if (question.kind === 'notice-readers') {
      const uid = question.only ?? 'ann'
      const isAll = entity === 'grpLarge' && question.only === undefined
      return { readers: isAll ? readers : [{ uid, unread: 1 }] } as never
    }
    const id = `${Number(entity) < hanging ? entity : 'service'}/${entity}`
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
  let last = 0
  const publish = (entity = 'grpLarge', head: string | null = null): void => {
    const seq = ++last
    const message = async () => (deleted.has(seq) ? null : { from: '', head, content: '"hello"' })
    const delivery = { entity, event: { kind: 'message', seq }, message }
    open.add(seq)
    void receiver.take(delivery as unknown as EventDelivery, errand).then(() => open.delete(seq))
  }
  return { time, seen, publish, open, deleted, noticed }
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
  const { time, seen, publish } = channel(200, 64)
  publish()
  await time.advance(3_000)
  expect(seen.taken).toHaveLength(200 - 64)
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
