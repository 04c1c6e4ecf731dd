import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import type { Entity, EntityResult, Row } from '../../src/chat/entity.ts'
import { openEntity, openInSteps, rowsPerStep } from '../../src/chat/open.ts'
import { RowWriter } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { maxGroups, UserRecord } from '../../src/chat/user-record.ts'
import { maxCardTopics, maxStateTopics } from '../../src/chat/user-set.ts'
import { topicKey } from '../../src/ids/topic-key.ts'
import { grpTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { anna, ben, codes, people, team } from './world.ts'

const w = people()
const rename: Command = { kind: 'set', desc: { public: { fn: 'Bot' } } }

const listed = new RowWriter().varint(1).varint(0).done()
const listRow = (it: TopicName): Row => ({ table: tables.list, key: topicKey(it), value: listed })

/** Anna with so many chats, and last of all one group; and in how many steps she was opened. */
function bot(chats: number): { user: Entity; steps: number } {
  const topics = Array.from({ length: chats }, (_, n) => p2pName(anna, userIdFromHalves(9, n)))
  const list = [...topics, team].map(listRow)
  const opening = openInSteps(anna, [...w.rows.get(anna)!.values(), ...list])
  for (let steps = 0; ; steps++) {
    const step = opening.next()
    if (step.done === true) return { user: step.value, steps }
  }
}

test('a user with very many topics is opened in steps; a new card goes to a bounded number, groups first', () => {
  const { user, steps } = bot(maxCardTopics + 9)
  expect(steps).toBe(maxCardTopics / rowsPerStep + 1)
  expect(user.ask({ kind: 'list' }, w.env(anna)).response).toHaveLength(maxCardTopics + 10)
  const { outbox } = user.evaluate(w.actor(anna, anna), rename, w.env(anna))
  expect([outbox.length, outbox[0]?.to]).toEqual([maxCardTopics, team])
})

test('while the outbox is long, only what would add much to it is refused, and changes nothing', () => {
  const env = { ...w.env(anna), isOutboxLong: true }
  const answer = (user: Entity, command: Command) =>
    codes(user.evaluate(w.actor(anna, anna), command, env))
  const { user } = bot(100)
  expect(answer(user, rename)).toEqual([503])
  expect(user.takeWrites()).toEqual([])
  expect(answer(user, { kind: 'set', desc: { private: { note: 'x' } } })).toEqual([200])
  expect(answer(bot(3).user, rename)).toEqual([200])
})

test('a suspension, and a deletion that overtakes its rest, reach any number of topics in steps', () => {
  const { user } = bot(maxStateTopics + 9)
  const env = w.env(anna)
  const step = ({ outbox }: EntityResult) => {
    const news = outbox.filter(({ to }) => /^(p2p|grp)/.test(to))
    const states = new Set(news.map(({ fact }) => 'state' in fact && fact.state))
    const rest = outbox.find(({ to }) => to === anna)?.fact
    return { told: [news.length, ...states], rest }
  }
  const suspended = step(user.ask({ kind: 'set-state', state: 'susp', admin: 'operator' }, env))
  expect(suspended.told).toEqual([maxStateTopics, 'susp'])
  expect(step(user.fact(suspended.rest!, env))).toEqual({ told: [10, 'susp'], rest: undefined })

  const deleted = step(user.ask({ kind: 'close', admin: 'operator' }, env))
  expect(deleted.told).toEqual([maxStateTopics, 'del'])
  // Only the account says what holds, and not the fact.
  expect(step(user.fact(suspended.rest!, env))).toEqual({ told: [10, 'del'], rest: undefined })
  expect(step(user.fact(deleted.rest!, env))).toEqual({ told: [0], rest: undefined })
  expect(user.ask({ kind: 'list' }, env).response).toEqual([])
})

test('an account that is restored between two steps keeps the topics that have not heard of its deletion', () => {
  const world = people()
  const saved = [...world.rows.get(ben)!.values()]
  world.ask(ben, { kind: 'close', admin: 'operator' })
  const user = openEntity(ben, [...world.rows.get(ben)!.values(), listRow(team)])
  const restore = { kind: 'restore-account', rows: saved, claimed: [], admin: 'operator' } as const
  expect(user.ask(restore, world.env(ben)).response).toBe('ok')
  // The user is still a member there, so nothing would put the topic into the list again.
  expect(user.ask({ kind: 'list' }, world.env(ben)).response).toEqual([team])
  expect(user.takeWrites().filter(({ table }) => table === tables.list)).toEqual([])
})

test('chats of two, which strangers may begin, do not count as groups', () => {
  const { user } = bot(maxGroups)
  expect(user.ask({ kind: 'card' }, w.env(anna)).response).not.toHaveProperty('hasMostGroups')
})

test('the groups of a user are counted once, and only while they are in the list', () => {
  const [other, chat] = [grpTopic(9, 1), p2pName(anna, ben)]
  const record = new UserRecord([team, chat].map(listRow))
  const counts = [false, false, true, true, false].map((gone) => {
    record.setListed(other, gone, 2)
    return record.groups
  })
  expect(counts).toEqual([2, 2, 1, 1, 2])
  record.rememberLeft(grpTopic(9, 2), 3)
  record.forgetTopics([team, chat, grpTopic(9, 2)])
  const next = new UserRecord([])
  next.takeOverList(record)
  expect(next.groups).toBe(1)
})
