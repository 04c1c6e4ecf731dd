import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import type { Fact } from '../../src/chat/fact.ts'
import type { OutboxMessage } from '../../src/chat/outcome.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { frameLimits } from '../../src/wire/peer-frames.ts'
import { publish, topic, uid, withGroup } from './world.ts'

/** Three bytes a character as UTF-8, and so long that a value just passes. */
const long = '中'.repeat(170 * 1024)

function describe(text: { [key: string]: string }): Command {
  return { kind: 'set', desc: { public: text, private: text }, aux: text }
}

test('large descriptions that are touched in one turn do not share an entry that no frame holds', async () => {
  const it = await withGroup()
  const groups = [topic, ...Array.from({ length: 8 }, (_, at) => grpTopic(5, 7 + at))]
  for (const name of groups.slice(1)) it.ask('make', { kind: 'sub', create: 'grp' }, name)
  await it.run()
  await it.commit()
  for (const name of groups) it.ask('describe', describe({ long }), name)
  await it.run()
  await it.commit()
  it.sent.length = 0
  const before = it.log.length
  it.ask('small', publish(1))
  for (const name of groups) it.ask(name, describe({ x: 'x' }), name)
  await it.run()
  const sizes = it.log.slice(before).map(({ data }) => data.length)
  expect(sizes.length).toBeGreaterThanOrEqual(groups.length)
  expect(Math.max(...sizes)).toBeGreaterThan(1024 * 1024)
  expect(Math.max(...sizes)).toBeLessThan(frameLimits.maxFrameBytes)
  await it.commit()
  expect(it.sent).toEqual(['small 202', ...groups.map((name) => `${name} 200`)])
})

test('what no entry could hold is refused before it is proposed, and those around it go on', async () => {
  const it = await withGroup()
  const before = it.log.length
  it.ask('huge', { ...publish(1), content: `"${'x'.repeat(31 * 1024 * 1024)}"` } as Command)
  await it.run()
  expect(it.sent).toEqual(['huge 413'])
  expect(it.log).toHaveLength(before)
  it.ask('small', publish(1))
  await it.run()
  await it.commit()
  expect(it.sent).toEqual(['huge 413', 'small 202'])
})

test('a fact that breaks its rule is refused once, then taken without effect, and those behind it go on', async () => {
  const it = await withGroup()
  const broken = { kind: 'user-state', uid, get state(): never { throw new Error('a bug') } } // oxfmt-ignore
  const fine: Fact = { kind: 'card-changed', uid }
  const messages: OutboxMessage[] = [
    { counter: 1, item: { to: topic, fact: broken as unknown as Fact } },
    { counter: 2, item: { to: topic, fact: fine } },
  ]
  const answers: (number | null)[] = []
  const deliver = async (): Promise<void> => {
    it.partition.receiveOutbox(7, messages, (upTo) => answers.push(upTo), () => {}) // oxfmt-ignore
    await it.run()
    await it.commit()
  }
  await deliver()
  expect(answers).toEqual([null])
  await deliver()
  expect(answers).toEqual([null, 2])
})
