import { expect, test } from 'vitest'
import type { Actor, Command, GetWord } from '../../src/chat/command.ts'
import type { Outcome } from '../../src/chat/outcome.ts'
import { anna, ben, carl, dora, people, pub, team } from './world.ts'
import type { World } from './world.ts'

/** Everything that can be done in a group, against everybody who might try it (protocol.md 4.1). */
const setMode = (mode: string, user = ben): Command => ({ kind: 'set', sub: { user, mode } })

function join(w: World, given: string, want = given): void {
  w.run(ben, team, { kind: 'sub', mode: want })
  w.run(anna, team, setMode(given))
}

/** What Ben is in Anna's group. */
const roles = {
  // An owner needs neither A nor S.
  owner(w) {
    join(w, 'JRWP')
    w.ask(team, { kind: 'give-topic', to: ben, admin: 'kim' })
    w.run(ben, team, setMode('JRWPO'))
  },
  admin: (w) => join(w, 'JRWPA'),
  member: (w) => join(w, 'JRWPS'),
  noS: (w) => join(w, 'JRWP'),
  noR: (w) => join(w, 'JWP'),
  noW: (w) => join(w, 'JRP'),
  // An admin, while the owner is suspended.
  frozen(w) {
    join(w, 'JRWPA')
    w.fact(team, { kind: 'user-state', uid: anna, state: 'susp' })
  },
  reader: (w) => w.run(ben, team, { kind: 'sub' }, { asChan: true }),
  visitor() {},
  banned: (w) => join(w, 'RWPASD', 'JRWPASD'),
  blocking: (w) => join(w, 'JRWPASD', 'RWPASD'),
  left(w) {
    join(w, 'JRWPASD')
    w.run(ben, team, { kind: 'leave', unsub: true })
  },
  stranger() {},
} satisfies Record<string, (w: World) => unknown>
type Role = keyof typeof roles

/** Carl is a member, too, and Dora is none. Message 1 is deleted, and message 2 has a reaction. */
function groupWith(role: Role): World {
  const w = people()
  w.shadowed = false
  if (role === 'visitor') {
    w.run(anna, team, { kind: 'sub', open: 'live://1' })
    w.run(anna, team, { kind: 'sub' })
    w.ask(team, { kind: 'give-topic', to: anna, admin: 'kim' })
  } else {
    const desc = { defacs: { auth: 'JRWPS' } }
    w.run(anna, team, { kind: 'sub', create: role === 'reader' ? 'chn' : 'grp', desc })
  }
  w.run(carl, team, { kind: 'sub' })
  for (const text of ['one', 'two']) w.run(anna, team, pub(text))
  w.run(anna, team, { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true })
  w.run(anna, team, {
    kind: 'set',
    tags: ['lunch'],
    aux: { pins: [1] },
    react: { seq: 2, val: '👍' },
  })
  roles[role](w)
  return w
}

/** A note has no answer; 204 is how some refusals look. */
function isDone({ parts: [part], events }: Outcome): boolean {
  if (part === undefined) return events.length > 0
  return part.kind !== 'ctrl' || [200, 202].includes(part.code)
}

function whoMay(command: Command, actor: Partial<Actor>): string {
  const may = (role: Role) =>
    isDone(groupWith(role).run(ben, team, command, { ...actor, asChan: role === 'reader' }))
  return (Object.keys(roles) as Role[]).filter(may).join(' ')
}

const get = (word: GetWord): Command => ({ kind: 'get', query: { what: [word] } })
const remove = (user = carl): Command => ({ kind: 'del', what: 'sub', user, hard: false })
const readers = 'owner admin member noS noW frozen'
const writers = 'owner admin member noS noR'

const table: [what: string, command: Command, who: string][] = [
  ['publish', pub('hi'), `${writers} visitor`],
  ['type', { kind: 'note', what: 'kp', seq: 0 }, writers],
  ['signal', { kind: 'note', what: 'data', seq: 0, payload: {} }, writers],
  ['send a receipt', { kind: 'note', what: 'read', seq: 2 }, readers],
  ['read', get('data'), `${readers} reader visitor`],
  [
    'search by author',
    { kind: 'get', query: { what: ['data'], data: { search: '', from: anna } } },
    `${readers} visitor`,
  ],
  ['see deletions', get('del'), `${readers} reader visitor`],
  ['see reactions', get('react'), `${readers} reader visitor`],
  ['see pins', get('aux'), `owner admin member noS noR noW frozen reader visitor`],
  ['see tags', get('tags'), 'owner'],
  ['react', { kind: 'set', react: { seq: 2, val: '👎' } }, 'owner admin member noS reader'],
  ['hide a message', { kind: 'del', what: 'msg', delseq: [{ low: 2 }], hard: false }, readers],
  ['pin', { kind: 'set', aux: { pins: [2] } }, 'owner admin frozen'],
  ['rename', { kind: 'set', desc: { public: { fn: 'Ours' } } }, 'owner'],
  ['set defaults', { kind: 'set', desc: { defacs: { anon: 'JR' } } }, 'owner'],
  ['set tags', { kind: 'set', tags: ['tea'] }, 'owner'],
  ['invite', { kind: 'set', sub: { user: dora } }, 'owner admin member'],
  ['invite with rights', setMode('JR', dora), 'owner admin'],
  ['ban', setMode('N', carl), 'owner admin'],
  ['give D', setMode('JRWPD', carl), 'owner'],
  ['offer the group', setMode('JRWPO', carl), 'owner'],
  ['remove a member', remove(), 'owner admin frozen'],
  ['remove themselves', remove(ben), ''],
  // Where Ben is the owner, Anna is a member like any other.
  ['remove Anna', remove(anna), 'owner'],
  ['ban Anna, and leave her O', setMode('RWPASDO', anna), 'owner'],
  ['take O from Anna', setMode('JRWPAS', anna), 'owner'],
]

// Programs say that they are attached, and so does an edge that has not heard of a change yet.
test.each(table)('who may %s', (_, command, who) => {
  expect(whoMay(command, { attached: true })).toBe(who)
  expect(whoMay(command, { attached: false })).toBe('')
})

test.each<[field: string, who: string]>([
  ['seq', `${readers} reader visitor`],
  ['defacs', 'owner admin member frozen'],
])('who sees %s in the description', (field, who) => {
  const sees = (role: Role) => {
    const [part] = groupWith(role).run(ben, team, get('desc'), { attached: true }).parts
    return part?.kind === 'meta' && Object.hasOwn(part.value as object, field)
  }
  expect((Object.keys(roles) as Role[]).filter(sees).join(' ')).toBe(who)
})

test.each<[role: Role, sees: boolean]>([
  ['owner', true],
  ['admin', true],
  ['member', true],
  ['noS', false],
])('%s sees the rights of another member: %s', (role, sees) => {
  const ask: Command = { kind: 'get', query: { what: ['sub'], sub: { user: carl } } }
  const { parts } = groupWith(role).run(ben, team, ask)
  expect(JSON.stringify(parts).includes('"given"')).toBe(sees)
})

test.each<[role: Role, asks: string, gets: string]>([
  ['admin', 'JRWPASD', 'JRWPAS'],
  ['noW', 'JRWPASD', 'JRP'],
  ['reader', 'WASD', 'JR'],
])('%s asks for %s and has %s', (role, mode, gets) => {
  const { parts } = groupWith(role).run(ben, team, { kind: 'set', sub: { mode } })
  expect(parts).toMatchObject([{ params: { acs: { mode: gets } } }])
})

test.for<Role>(['reader', 'banned', 'blocking', 'left'])('no group is given to: %s', (role) => {
  expect(groupWith(role).ask(team, { kind: 'give-topic', to: ben, admin: 'kim' })).toBe('no-member')
})
