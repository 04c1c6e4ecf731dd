import { expect, onTestFinished, test } from 'vitest'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import type { EventDelivery } from '../../src/partition/receiver.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { PushReceiver } from '../../src/push/push-receiver.ts'
import { maxReadersAsked, readerPlaceMs } from '../../src/push/reader-turns.ts'
import { VirtualTime } from '../group/virtual-time.ts'

/** Twenty groups of 32 members have a message at the same moment. Accounts answer after `answerMs`. */
function burst(answerMs: number) {
  const time = new VirtualTime()
  const seen = { asking: 0, most: 0, sent: 0 }
  const readers = Array.from({ length: 32 }, (_, n) => ({ uid: `usr${n}`, unread: 1 }))
  const ask = async (entity: string, { kind }: EntityRequest): Promise<EntityResponse> => {
    if (entity === 'p2pOne') return { readers: readers.slice(0, 1) } as never
    if (kind !== 'notice') return { readers } as never
    seen.most = Math.max(seen.most, ++seen.asking)
    await new Promise<void>((resolve) => time.after(answerMs, resolve))
    seen.asking--
    return { devices: [{ id: 'phone', lang: '' }], noticed: [] } as never
  }
  const sender = { send: async () => ++seen.sent > 0, isStuck: () => false, close() {} }
  const system = { clock: time, timers: time, logger: silentLogger, metrics: noMetrics }
  const rest = { hasContent: false, settleMs: 0, idleMs: 60_000, reads: () => false }
  const receiver = new PushReceiver({ ...system, ...rest, owns: () => true, sender, ask })
  onTestFinished(() => receiver.close())
  const message = async () => ({ from: '', ts: 9, head: null, content: '"hello"' })
  for (let n = 0; n < 20; n++) {
    const delivery = { entity: `grp${n}`, event: { kind: 'message', seq: 1 }, message }
    void receiver.take(delivery as unknown as EventDelivery, { isWanted: true, failed() {} })
  }
  const call = (): void => {
    const head = '{"webrtc":"started"}'
    const invitation = async () => ({ ...(await message()), head })
    const delivery = { entity: 'p2pOne', event: { kind: 'message', seq: 1 }, message: invitation }
    void receiver.take(delivery as unknown as EventDelivery, { isWanted: true, failed() {} })
  }
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 50) {
      await new Promise((resolve) => setImmediate(resolve))
      await time.advance(50)
    }
  }
  return { seen, pass, call }
}

test('a burst of messages does not ask about all its readers at once', async () => {
  const { seen, pass } = burst(50)
  await pass(1_000)
  expect(seen).toEqual({ asking: 0, most: maxReadersAsked, sent: 640 })
})

test('accounts that do not answer keep no place for long', async () => {
  const { seen, pass } = burst(4_000)
  await pass(1.5 * readerPlaceMs)
  expect(seen.asking).toBe(2 * maxReadersAsked)
})

test('a call does not wait for a place', async () => {
  const { seen, pass, call } = burst(4_000)
  await pass(50)
  call()
  await pass(50)
  expect(seen.asking).toBe(maxReadersAsked + 1)
})
