import { expect, test } from 'vitest'
import type { Command, UserCard } from '../../src/chat/command.ts'
import type { Fact } from '../../src/chat/fact.ts'
import type { OutboxMessage } from '../../src/chat/outcome.ts'
import { newUserDefaults } from '../../src/chat/rights.ts'
import { grpTopic, p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { frameLimits } from '../../src/wire/peer-frames.ts'
import { actor, publish, topic, uid, withGroup } from './world.ts'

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

function card(of: UserId): UserCard {
  const times = { created: 0, updated: 0 }
  return { uid: of, state: 'ok', ...times, defacs: newUserDefaults, serial: 0, level: 'auth' }
}

test.each(['accept', 'hang-up'])(
  'nor do calls that get a short %s in one turn: each stores its invitation again',
  async (event) => {
    const it = await withGroup()
    const head = '{"webrtc":"started"}'
    const invitation = { ...publish(1), head, content: JSON.stringify(long) } as Command
    const called = Array.from({ length: 8 }, (_, at) => userIdFromHalves(1, at))
    for (const other of called) {
      const facts = { [uid]: card(uid), [other]: card(other) }
      it.ask('begin', { kind: 'sub', facts }, p2pName(uid, other))
      it.ask('call', invitation, p2pName(uid, other))
    }
    await it.run()
    await it.commit()
    const before = it.log.length
    const note: Command = { kind: 'note', what: 'call', event, seq: 1 }
    const sink = { released() {}, refused: (why: string) => expect.fail(why) }
    for (const other of called)
      it.partition.command(p2pName(uid, other), { ...actor, uid: other, sid: 's2' }, note, sink)
    await it.run()
    const sizes = it.log.slice(before).map(({ data }) => data.length)
    expect(sizes.reduce((sum, size) => sum + size)).toBeGreaterThan(called.length * 3 * long.length)
    expect(Math.max(...sizes)).toBeLessThan(3 * limits.maxBatchBytes)
  },
)

test('an entry that turns out larger than a link carries is not proposed, and the partition goes on', async () => {
  const it = await withGroup()
  const other = userIdFromHalves(1, 1)
  const facts = { [uid]: card(uid), [other]: card(other) }
  it.ask('begin', { kind: 'sub', facts }, p2pName(uid, other))
  await it.run()
  await it.commit()
  const before = it.log.length
  // It counts once. But the row of the call has it, too, with each backslash doubled.
  const content = `"${'\\'.repeat(11 * 1024 * 1024)}"`
  const invitation = { ...publish(1), head: '{"webrtc":"started"}', content } as Command
  it.ask('huge', invitation, p2pName(uid, other))
  await it.run()
  expect(it.log.length).toBe(before)
  expect(it.errors).toHaveLength(1)
  it.time.advance(100)
  await it.run()
  it.ask('small', publish(1))
  await it.run()
  await it.commit()
  expect(it.sent).toEqual(['begin 200', 'huge not-owner', 'small 202'])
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
