import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { limits, sliceMs } from '../../src/limits.ts'
import { actor, publish, topic, withGroup } from './world.ts'

const getDesc: Command = { kind: 'get', query: { what: ['desc'] } }
const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `g${i}`)

/** A group in which three requests for the description use up a slice. */
async function slow() {
  const it = await withGroup()
  it.state.descMs = sliceMs / 3
  const before = it.counted.get('partition_evaluations_total')!
  const evaluated = (): number => it.counted.get('partition_evaluations_total')! - before
  const finish = async (): Promise<void> => {
    for (let n = 0; n < 10; n++) {
      it.time.advance(1)
      await it.run()
      await it.commit()
      for (const confirm of it.reads.splice(0)) confirm(it.log.length)
    }
  }
  return { ...it, evaluated, finish }
}

test('of many long evaluations a slice is done in one go, and the others follow in their order', async () => {
  const it = await slow()
  for (const name of names(10)) it.ask(name, getDesc)
  it.ask('pub', publish(1))
  expect(it.evaluated()).toBe(3)
  it.time.advance(1)
  expect(it.evaluated()).toBe(6)
  await it.finish()
  expect(it.sent).toEqual([...names(10).map((name) => `${name} meta`), 'pub 202'])
})

test('so it is with those that have waited for the rows of their topic, as at a new owner', async () => {
  const it = await slow()
  await it.lead(2)
  for (const name of names(10)) it.ask(name, getDesc)
  for (let n = 0; n < 40; n++) await Promise.resolve() // the rows are read, and no timer fires
  expect(it.evaluated()).toBe(3)
  await it.finish()
  expect(it.sent).toHaveLength(10)
})

test('another topic does not wait for all of them', async () => {
  const it = await slow()
  const other = grpTopic(5, 7)
  it.ask('make', { kind: 'sub', create: 'grp' }, other)
  await it.finish()
  for (const name of names(12)) it.ask(name, getDesc)
  it.ask('pub', publish(1), other)
  await it.finish()
  expect(it.sent.indexOf('pub 202')).toBe(it.sent.indexOf('g5 meta') + 1)
})

test('an owner that is asked for twice what it can do answers all in time, and half of them with success', async () => {
  const it = await slow()
  const topics = Array.from({ length: 300 }, (_, n) => grpTopic(6, n + 1))
  for (const name of topics) it.ask('make', { kind: 'sub', create: 'grp' }, name)
  await it.finish()
  it.state.descMs = sliceMs
  const answers: { readonly isDone: boolean; readonly ms: number }[] = []
  const slices = 400
  for (let n = 0; n < 2 * slices; n++) {
    const asked = it.time.now()
    const note = (isDone: boolean) => () => void answers.push({ isDone, ms: it.time.now() - asked })
    const sink = { released: note(true), refused: note(false) }
    it.partition.command(topics[n % topics.length]!, actor, getDesc, sink)
    if (n % 2 === 0) continue
    it.time.advance(0)
    for (const confirm of it.reads.splice(0)) confirm(it.log.length)
    it.time.advance(1)
  }
  expect(answers.filter(({ ms }) => ms > limits.requestDeadlineMs).length).toBe(0)
  expect(answers.filter(({ isDone }) => isDone).length).toBeGreaterThan(0.95 * slices)
})

test('what waits is certainly not done if the term ends, or if it has waited too long', async () => {
  const it = await slow()
  for (const name of names(3)) it.ask(name, getDesc)
  it.ask('late', publish(1))
  it.time.advance(limits.requestDeadlineMs - 500, true) // too late for a commit and an answer
  expect(it.sent.splice(0)).toEqual(['late queue-full'])

  for (const name of names(3)) it.ask(name, getDesc)
  it.ask('lost', publish(1))
  it.partition.follow(2, 2)
  expect(it.sent).toContain('lost not-owner')
  const all = [...it.sent]
  await it.finish()
  expect(it.sent).toEqual(all)
  expect(it.evaluated()).toBe(6)
})

test.each([
  ['follow', false, ['4', '5', '6']],
  ['are refused if the term ends', true, ['term-changed', 'term-changed', 'term-changed']],
])(
  'of many long answers of one batch a slice leaves in one go, and the others %s',
  async (_, isLost, rest) => {
    const it = await slow()
    const sent: string[] = []
    for (let n = 1; n <= 6; n++) {
      it.partition.command(topic, actor, publish(n), {
        released() {
          it.time.work(sliceMs / 3)
          sent.push(String(n))
        },
        refused: (why) => void sent.push(why),
      })
    }
    await it.run()
    it.partition.committed(it.log.slice(-1))
    expect(sent.splice(0)).toEqual(['1', '2', '3'])
    if (isLost) it.partition.follow(2, 2)
    await it.finish()
    expect(sent).toEqual(rest)
  },
)

test('the question on which a lease of logins depends does not wait for its turn', async () => {
  const it = await slow()
  const ask = () => it.partition.ask(actor.uid, { kind: 'serial' }, { released() {}, refused() {} })
  it.partition.ask(actor.uid, { kind: 'card' }, { released() {}, refused() {} }) // opens the account
  await it.finish()
  for (const name of names(10)) it.ask(name, getDesc)
  const before = it.evaluated()
  ask()
  expect(it.evaluated()).toBe(before + 1)
})
