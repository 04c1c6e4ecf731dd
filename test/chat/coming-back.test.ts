import { expect, test } from 'vitest'
import type { Command, SubCommand } from '../../src/chat/command.ts'
import { tables } from '../../src/chat/tables.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { anna, ben, chat, codes, people, pub, team } from './world.ts'
import type { World } from './world.ts'

/** What holds when somebody was banned, was removed, or has blocked somebody, and then leaves and comes back. */
const sub = (more: Partial<SubCommand> = {}): SubCommand => ({ kind: 'sub', ...more })
const group = (more: Partial<SubCommand> = {}): World => {
  const w = people()
  w.run(anna, team, sub({ create: 'grp', ...more }))
  return w
}
const enter = (w: World, uid: UserId, name: string): unknown => codes(w.run(uid, name, sub()))[0]

test('leaving and coming back does not lift a ban', () => {
  const w = group()
  enter(w, ben, team)
  w.run(anna, team, { kind: 'set', sub: { user: ben, mode: 'RW' } })
  expect(enter(w, ben, team)).toBe(403)
  w.run(ben, team, { kind: 'leave', unsub: true })
  expect(enter(w, ben, team)).toBe(403)
})

test.each<[string, string | undefined, Command, unknown]>([
  ['removed', undefined, { kind: 'del', what: 'sub', user: ben, hard: false }, 'JRWPS'],
  ['removed', 'RWPS', { kind: 'del', what: 'sub', user: ben, hard: false }, 403],
  ['gone', undefined, { kind: 'leave', unsub: true }, 'JRWPS'],
  ['gone', 'RWPS', { kind: 'leave', unsub: true }, 403],
])('an admin who is %s comes back as a newcomer, where defaults are %s', (how, auth, go, back) => {
  const w = group(auth === undefined ? {} : { desc: { defacs: { auth } } })
  w.run(anna, team, { kind: 'set', sub: { user: ben, mode: 'JRWPAS' } })
  w.run(ben, team, sub({ mode: 'JRWPAS' }))
  expect(codes(w.run(how === 'removed' ? anna : ben, team, go))).toEqual([200])
  const [part] = w.run(ben, team, sub({ mode: 'JRWPAS' })).parts
  expect(part).toMatchObject(back === 403 ? { code: 403 } : { params: { acs: { mode: back } } })
})

test.each([
  ['blocked it', { mode: 'N' }, 200],
  ['banned the other', { user: anna, mode: 'N' }, 403],
])('who %s hears nothing more, in whatever order the two leave', (_, how, code) => {
  for (const leaving of [[ben], [ben, anna], [anna, ben]]) {
    const w = people()
    enter(w, anna, chat)
    enter(w, ben, chat)
    w.run(ben, chat, { kind: 'set', sub: how })
    for (const uid of leaving) w.run(uid, chat, { kind: 'leave', unsub: true })
    expect(enter(w, anna, chat)).toBe(code)
    expect(w.ask(ben, { kind: 'list' })).toEqual([])
    // Who has blocked somebody may always come back.
    expect(enter(w, ben, chat)).toBe(200)
  }
})

test('of a deleted account nothing stays in a chat that both had left', () => {
  const w = people()
  enter(w, anna, chat)
  enter(w, ben, chat)
  w.run(ben, chat, { kind: 'set', sub: { mode: 'N' } })
  for (const uid of [ben, anna]) w.run(uid, chat, { kind: 'leave', unsub: true })
  const members = () => [...w.rows.get(chat)!.values()].filter((row) => row.table === tables.member)
  expect(members()).toHaveLength(1)
  w.run(ben, ben, { kind: 'del', what: 'user', hard: true })
  expect(members()).toEqual([])
})

test.each([
  ['has deleted a chat has it again', undefined, [chat]],
  ['has blocked the other is left alone', { mode: 'N' }, []],
])('who %s when the other goes on writing', (_, how, list) => {
  const w = people()
  enter(w, anna, chat)
  enter(w, ben, chat)
  w.run(anna, chat, pub('one'))
  if (how !== undefined) w.run(ben, chat, { kind: 'set', sub: how })
  w.run(ben, chat, { kind: 'leave', unsub: true })
  expect(w.ask(ben, { kind: 'list' })).toEqual([])
  expect(codes(w.run(anna, chat, pub('two')))).toEqual([202])
  expect(w.ask(ben, { kind: 'list' })).toEqual(list)
})

test('a message that is only sent again brings nobody back', () => {
  const w = people()
  enter(w, anna, chat)
  enter(w, ben, chat)
  const one = pub('one')
  w.run(anna, chat, one)
  w.run(ben, chat, { kind: 'leave', unsub: true })
  expect(codes(w.run(anna, chat, one))).toEqual([202])
  expect(w.ask(ben, { kind: 'list' })).toEqual([])
})

test('who is blocked without a chat does not hear of it, even if it is done twice', () => {
  const w = people()
  for (let i = 0; i < 2; i++) expect(codes(w.run(anna, chat, sub({ mode: 'N' })))).toEqual([200])
  expect(w.ask(ben, { kind: 'list' })).toEqual([])
  expect(enter(w, anna, chat)).toBe(200)
  expect(w.ask(ben, { kind: 'list' })).toEqual([chat])
})
