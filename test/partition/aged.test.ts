import { expect, test } from 'vitest'
import { AgedStore } from './aged-store.ts'
import { publish, withGroup } from './world.ts'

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
