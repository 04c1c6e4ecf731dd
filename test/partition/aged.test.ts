import { expect, test } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { AgedStore } from './aged-store.ts'
import { publish, topic, uid, withGroup } from './world.ts'

test.for([
  ['at once', 0],
  ['after an hour', 3_600_000],
] as const)('who opens a topic %s steps over none of its trimmed messages', async ([, laterMs]) => {
  const store = new AgedStore()
  const it = await withGroup(null, { store, keepMessages: 20 })
  for (let n = 1; n <= 1_500; n++) {
    it.ask('old', publish(n))
    if (n % 50 > 0) continue
    await it.run()
    await it.commit()
  }
  it.partition.follow(2, 9)
  it.time.advance(laterMs)
  await it.lead(3)
  store.steps = 0
  it.ask('new', publish(1_501))
  await it.run()
  await it.commit()
  expect([it.sent.at(-1), store.steps]).toEqual(['new 202', 0])
})

test('to send a scheduled message, an owner steps over only the one that it has sent last', async () => {
  const store = new AgedStore()
  const it = await withGroup(null, { store })
  const steps: number[] = []
  for (let n = 1; n <= 30; n++) {
    const message = { at: it.time.now() + 700, head: null, content: '"later"' }
    const idempotencyKey = { key: String(n).padStart(16, '0'), request: n }
    const ask: EntityRequest = { kind: 'schedule', uid, ...message, idempotencyKey }
    store.steps = 0
    it.partition.ask(topic, ask, { released: () => {}, refused: () => {} })
    for (let look = 0; look < 4; look++) {
      await it.run()
      await it.commit()
      it.time.advance(500)
    }
    steps.push(store.steps)
  }
  expect(it.counted.get('scheduled_sent_total')).toBe(30)
  expect(steps.at(-1)).toBe(1)
})
