import { expect, test } from 'vitest'
import type { Actor, Command } from '../../src/chat/command.ts'
import { sysTopic } from '../../src/ids/topic-name.ts'
import { anna, ben, chat, codes, people, pub, saved, team } from './world.ts'
import type { World } from './world.ts'

/** Rights that do not fit the table of who-may.test.ts: outside groups, or after something has happened. */
const sub: Command = { kind: 'sub' }
const root = { level: 'root' } as const
const wants = (mode: string): Command => ({ kind: 'set', sub: { mode } })
const gives = (user: typeof anna, mode: string): Command => ({ kind: 'set', sub: { user, mode } })
const suspend = (w: World, uid: typeof anna) =>
  w.ask(uid, { kind: 'set-state', state: 'susp', admin: 'kim' })

/** Anna and Ben are in her group and in their chat. She has opened her notes, and reads reports. */
function world(): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, sub)
  for (const uid of [anna, ben]) w.run(uid, chat, sub)
  w.run(anna, saved, sub)
  w.ask(anna, { kind: 'set-level', level: 'root', admin: 'kim' })
  w.run(anna, sysTopic, sub, root)
  w.run(ben, sysTopic, pub('spam'))
  return w
}

test.each<[what: string, topic: string, command: Command, actor: Partial<Actor>, code: number]>([
  [
    'remove the other one from a chat',
    chat,
    { kind: 'del', what: 'sub', user: ben, hard: false },
    {},
    403,
  ],
  ['invite to saved messages', saved, gives(ben, 'JR'), {}, 403],
  ['block saved messages', saved, wants('RWDO'), {}, 403],
  ['give them up', saved, wants('JRWD'), {}, 403],
  ['describe them', saved, { kind: 'set', desc: { public: { fn: 'Notes' } } }, {}, 403],
  ['react to a report', sysTopic, { kind: 'set', react: { seq: 1, val: '👍' } }, root, 405],
  [
    'delete an address without being on me',
    anna,
    { kind: 'del', what: 'cred', cred: { meth: 'email', val: 'a@example.com' }, hard: false },
    {},
    403,
  ],
])('nobody may %s', (_, topic, command, actor, code) => {
  expect(codes(world().run(anna, topic, command, actor))).toEqual([code])
})

test('a chat that begins with a suspended user takes no message', () => {
  const w = people()
  suspend(w, ben)
  w.late.add(ben) // their account would tell the chat, too
  expect(codes(w.run(anna, chat, sub))).toEqual([200])
  expect(codes(w.run(anna, chat, pub('hi')))).toEqual([403])
})

test.for([team, chat])('a repeated {sub} lifts no block that came after it: %s', (topic) => {
  const w = world()
  w.run(ben, topic, wants('N'))
  expect(codes(w.run(ben, topic, { kind: 'sub', again: true }))).toEqual([504])
})

test.for(['offer', 'answer', 'ice-candidate', 'hang-up'])(
  'during a call only its two sessions send %s',
  (event) => {
    const w = world()
    w.run(anna, chat, pub('', { head: '{"webrtc":"started"}' }))
    const note = { kind: 'note', what: 'call', seq: 1, payload: {} } as const
    w.run(ben, chat, { ...note, event: 'accept' })
    const isHeard = (actor: Partial<Actor>) =>
      w.run(ben, chat, { ...note, event }, actor).events.length > 0
    expect([isHeard({ sid: 'tablet', attached: true }), isHeard({})]).toEqual([false, true])
  },
)

test('no other session of the caller ends a call that rings', () => {
  const w = world()
  w.run(anna, chat, pub('', { head: '{"webrtc":"started"}' }))
  const hangUp = { kind: 'note', what: 'call', seq: 1, event: 'hang-up' } as const
  expect(w.run(anna, chat, hangUp, { sid: 'tablet' }).events).toEqual([])
})

test('an admin who has blocked the group does not inherit it', () => {
  const w = world()
  w.run(anna, team, gives(ben, 'JRWPA'))
  w.run(ben, team, wants('N'))
  w.ask(anna, { kind: 'close', admin: 'kim' })
  expect(w.ask(team, { kind: 'topic' })).toBeNull()
})
