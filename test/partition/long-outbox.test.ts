import { expect, test } from 'vitest'
import type { Fact } from '../../src/chat/fact.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { longOutbox } from '../../src/partition/outbox.ts'
import { uid, withGroup } from './world.ts'

test('new names of a user with many topics fill the outbox only so far, and a new owner finds it so', async () => {
  const it = await withGroup()
  const topics = 256
  const account = { uid, level: 'auth', at: 1, defacs: { auth: 0, anon: 0 }, tags: [] } as const
  const listed = (n: number): Fact => ({ kind: 'list', topic: grpTopic(9, n), gone: false, at: 1 })
  const facts: Fact[] = [
    { kind: 'account', account },
    ...Array.from({ length: topics }, (_, n) => listed(n)),
  ]
  const messages = facts.map((fact, n) => ({ counter: n + 1, item: { to: uid, fact } }))
  it.partition.receiveOutbox(
    2,
    messages,
    () => {},
    () => {},
  )
  await it.run()
  await it.commit()
  const rename = async (n: number): Promise<void> => {
    it.ask('name', { kind: 'set', desc: { public: { fn: `Bot ${n}` } } }, uid)
    await it.run()
    await it.commit()
  }
  const taken = (): number => it.sent.filter((answer) => answer === 'name 200').length
  for (let n = 0; n < 70; n++) await rename(n)
  expect(taken()).toBe(longOutbox / topics)

  it.partition.lead(9)
  for (let n = 0; n < 5; n++) await it.run()
  it.sent.length = 0
  await rename(70)
  for (const confirm of it.reads) confirm(it.log.length)
  expect(it.sent).toEqual(['name 503'])
})
