import { expect, test } from 'vitest'
import type { AccountFacts } from '../../src/chat/admin-views.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { auditName } from '../../src/chat/audit.ts'
import { codeHeldMs } from '../../src/chat/proved-addresses.ts'
import { isRefusal } from '../../src/session/refusal.ts'
import { anna, carl } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { addRoot, annasWorld, cardIn, nodeOf, passwordIn } from './login-scene.ts'

type Node = ReturnType<typeof nodeOf>

/** Work on a node of its own, whose requests arrive only when the test lets them. */
function stepwise<T>(w: World, work: (node: Node) => Promise<T>) {
  let go: (() => void) | null = null
  let halt = (): void => {}
  let halted = new Promise<void>((resolve) => (halt = resolve))
  const node = nodeOf(w, () => new Promise<void>((resolve) => ((go = resolve), halt())))
  const result = work(node).finally(() => halt())
  /** Lets so many requests arrive. False: there were fewer. */
  async function steps(count: number): Promise<boolean> {
    await halted
    for (let n = 0; n < count; n++) {
      const next = go
      if (next === null) return false
      go = null
      halted = new Promise<void>((resolve) => (halt = resolve))
      next()
      await halted
    }
    return true
  }
  return { node, steps, end: () => steps(Infinity).then(() => result) }
}

const thefts: Record<string, (thief: Node) => Promise<unknown>> = {
  'sets a password': (thief) => thief.change(':of the thief'),
  'takes another name': (thief) => thief.change('other:of the thief'),
  'proves an address': (thief) => thief.prove('123456'),
  async 'logs in with the old password, and sets one'(thief) {
    const who = await thief.logIn('anna:first')
    if (isRefusal(who)) return
    thief.session.serial = who.serial
    await thief.change(':of the thief')
  },
}

/** The thief gets `a` requests through, the reset `b`, the thief `c`; then the reset ends, and then the thief. Null: there are fewer. */
async function race(
  way: keyof Node['resets'],
  theft: string,
  isLate: boolean,
  [a, b, c]: readonly [number, number, number],
): Promise<string[] | null> {
  const w = await annasWorld('anna', false)
  if (way === 'root') addRoot(w)
  await nodeOf(w).codes.begin(
    anna,
    { meth: 'email', val: 'thief@b.com' },
    { lang: '', address: '' },
  )
  if (isLate) w.late.add(anna)
  const thief = stepwise(w, thefts[theft]!)
  const reset = stepwise<unknown>(w, ({ resets }) => resets[way]())
  if (!((await thief.steps(a)) && (await reset.steps(b)) && (await thief.steps(c)))) return null
  const password = await reset.end()
  // The thief may be first: use up the code, or give up the name that the reset has just read.
  if (typeof password !== 'string') return a + c > 1 ? [] : ['the reset has failed']
  const names = () => (w.ask(anna, { kind: 'account' }) as AccountFacts).tags.join()
  const answered = names()
  await thief.end()
  const hasToken = thief.node.tokens.includes(cardIn(w).serial)
  w.catchUp()
  return [
    ...(hasToken ? ['the thief has a token'] : []),
    ...(names() === answered ? [] : ['name or addresses have changed']),
    ...(passwordIn(w, cardIn(w).login ?? '') === password ? [] : ['the password is another one']),
  ]
}

/** All ways end with the same steps. */
const cases = [
  ['code', 'sets a password'] as const,
  ['root', 'sets a password'] as const,
  ...Object.keys(thefts).map((theft) => ['administrator', theft] as const),
]

test.each(cases)('a reset by %s holds against a thief who %s, in any order', async (way, theft) => {
  const faults = new Map<string, string>()
  for (const isLate of [false, true]) {
    const runs = async (...order: [number, number, number]): Promise<boolean> => {
      const found = await race(way, theft, isLate, order)
      for (const fault of found ?? []) faults.set(fault, `${order.join()}, late: ${isLate}`)
      return found !== null
    }
    for (let a = 0; await runs(a, 0, 0); a++)
      for (let b = 1; await runs(a, b, 1); b++) for (let c = 2; await runs(a, b, c);) c++
  }
  expect(Object.fromEntries(faults)).toEqual({})
})

test('of two resets that take turns, one holds and the other is refused', async () => {
  for (let lead = 1; lead < 4; lead++) {
    const w = await annasWorld()
    const byCode = stepwise(w, ({ resets }) => resets.code())
    const byAdmin = stepwise(w, ({ resets }) => resets.administrator())
    await byAdmin.steps(1) // this only reads
    await byCode.steps(lead)
    while ((await byCode.steps(1)) && (await byAdmin.steps(1)));
    const answers = [await byCode.end(), await byAdmin.end()]
    expect(answers.filter((it) => typeof it === 'string')).toEqual([passwordIn(w, 'anna')])
    expect(answers).toContainEqual(
      expect.objectContaining({ error: expect.stringMatching(/^(denied|reset-meanwhile)$/) }),
    )
  }
})

test('a reset is in doubt if somebody sets another password each time', async () => {
  const w = await annasWorld()
  const theft = { kind: 'login-change', uid: anna, secret: 'of the thief', by: 's' } as const
  const { resets } = nodeOf(w, ({ kind }) => kind === 'revoke' && w.ask('nam:basic:anna', theft))
  expect(await resets.administrator()).toMatchObject({ error: 'no-answer' })
})

test('of two who use one code at once, one sets the password and the other is refused', async () => {
  const w = await annasWorld()
  const answers = await Promise.all(
    ['phone', 'laptop'].map((sid) => nodeOf(w).resets.code(`of the ${sid}`, sid)),
  )
  expect(answers).toMatchObject(['of the phone', { error: 'auth-failed' }])
  expect(passwordIn(w, 'anna')).toBe('of the phone')
})

test.each([
  ['phone', 0],
  ['laptop', codeHeldMs],
])('a code whose reset was lost still works: on the %s, after %i ms', async (sid, ms) => {
  const w = await annasWorld()
  const { resets } = nodeOf(w, ({ kind }) => kind === 'login-change' && 'lost')
  expect(await resets.code('lost on the way', 'phone')).toMatchObject({ error: 'no-owner' })
  w.now += ms
  expect(await nodeOf(w).resets.code('hers again', sid)).toBe('hers again')
})

test('a password that root sets stands in the audit log', async () => {
  const w = await annasWorld()
  addRoot(w)
  expect(await nodeOf(w).resets.root()).toBe('from root')
  const log = w.ask(auditName(w.now), { kind: 'audit-list', skip: 0, below: 0, limit: 9 })
  expect(log).toMatchObject([{ by: carl, what: 'set password', whom: anna }])
})

test.each([
  ['whose login was revoked', carl, { kind: 'revoke', by: '' }, 'denied'],
  ['for an administrator', anna, { kind: 'set-level', level: 'root', admin: 'op' }, 'denied'],
  ['for a deleted user', anna, { kind: 'close', admin: 'op' }, 'user-not-found'],
] as const)('root %s sets no password', async (_, whom, order, error) => {
  const w = await annasWorld()
  addRoot(w)
  w.ask(whom, order)
  expect(await nodeOf(w).resets.root()).toMatchObject({ error })
  expect(passwordIn(w, 'anna')).not.toBe('from root')
})

test.each([
  ['this version', 0],
  ['0.3.30', 1],
])('a reset ends all logins at an owner of %s, and reads %i cards', async (_, reads) => {
  const w = await annasWorld()
  let cards = 0
  const { resets } = nodeOf(w, (request) => {
    if (request.kind === 'card') cards++
    if (reads > 0) Reflect.deleteProperty(request, 'endsReset')
  })
  expect(await resets.code()).toBe('hers again')
  expect(cards).toBe(reads)
  expect(w.ask('nam:basic:anna', { kind: 'login-find' })).toMatchObject({ epoch: cardIn(w).serial })
})

test('a code ends with its reset, also while the account has not heard of the password', async () => {
  const w = await annasWorld()
  w.late.add(anna)
  expect(await nodeOf(w).resets.code('hers again')).toBe('hers again')
  w.now += codeHeldMs
  const again = await nodeOf(w).resets.code('of the thief', 'laptop')
  expect(again).toMatchObject({ error: 'auth-failed' })
})

test.each(['code', 'root', 'administrator'] as const)(
  'a reset by %s that is held up does not undo a later one',
  async (way) => {
    const w = await annasWorld()
    addRoot(w)
    const held: EntityRequest[] = []
    const { resets } = nodeOf(w, (it) => it.kind === 'login-change' && held.push(it) && 'lost')
    expect(await resets[way]()).toHaveProperty('error')
    expect(await nodeOf(w).resets.code('the later one')).toBe('the later one')
    w.ask('nam:basic:anna', held[0]!)
    expect(passwordIn(w, 'anna')).toBe('the later one')
  },
)

test.each(['code', 'root', 'administrator'] as const)(
  'a reset by %s works for an account that a rescue has set back behind its name',
  async (way) => {
    const w = await annasWorld()
    addRoot(w)
    w.ask('nam:basic:anna', { kind: 'login-change', uid: anna, secret: 'first', by: '', epoch: 9 })
    expect(await nodeOf(w).resets[way]()).toBe(passwordIn(w, 'anna'))
    expect(await nodeOf(w).logIn(`anna:${passwordIn(w, 'anna')}`)).toMatchObject({ uid: anna })
  },
)

test('of an account that is behind its name, the audit log tells of no new name', async () => {
  const w = await annasWorld()
  w.ask('nam:basic:anna', { kind: 'login-change', uid: anna, secret: 'first', by: '', epoch: 9 })
  await nodeOf(w).resets.administrator()
  const log = w.ask(auditName(w.now), { kind: 'audit-list', skip: 0, below: 0, limit: 9 })
  expect(log).toMatchObject([{ what: 'set password', whom: anna }])
  expect(JSON.stringify(log)).not.toContain('login name')
})

test('a right code is not called wrong if an account that is behind its name does not answer', async () => {
  const w = await annasWorld()
  w.ask('nam:basic:anna', { kind: 'login-change', uid: anna, secret: 'first', by: '', epoch: 9 })
  const { resets } = nodeOf(w, ({ kind }) => kind === 'card' && 'lost')
  expect(await resets.code()).toMatchObject({ error: 'no-owner' })
  expect(await nodeOf(w).resets.code()).toBe('hers again')
})

test.each([
  ['sets a password', (w: World) => nodeOf(w).change(':of her own')],
  ['logs out everywhere', (w: World) => w.ask(anna, { kind: 'revoke', by: 'phone' })],
])('no reset is refused because the user %s meanwhile', async (_, act) => {
  for (const way of ['code', 'root', 'administrator'] as const) {
    const w = await annasWorld()
    addRoot(w)
    let changes = 0
    const { resets } = nodeOf(w, ({ kind }) => kind === 'login-change' && changes++ === 0 && act(w))
    expect(await resets[way]()).toBe(passwordIn(w, 'anna'))
  }
})

test('an operator who is overtaken by another reset sets the password all the same', async () => {
  const w = await annasWorld()
  let changes = 0
  const overtake = () => changes++ === 0 && nodeOf(w).resets.code()
  const { resets } = nodeOf(w, ({ kind }) => kind === 'login-change' && overtake())
  expect(await resets.administrator()).toBe(passwordIn(w, 'anna'))
})

test('root who is overtaken by another reset hears that, and the later password holds', async () => {
  const w = await annasWorld()
  addRoot(w)
  const { resets } = nodeOf(w, ({ kind }) => kind === 'login-change' && nodeOf(w).resets.code())
  expect(JSON.stringify(await resets.root())).toMatch(/denied.*at the same time; repeat this/)
  expect(passwordIn(w, 'anna')).toBe('hers again')
})

test.each([
  ['alone', 1],
  ['overtaken', 2],
])('an operator who is %s asks the account %i times before the logins end', async (how, times) => {
  const w = await annasWorld()
  const asked: string[] = []
  const { resets } = nodeOf(w, ({ kind }) => {
    asked.push(kind)
    return how === 'overtaken' && asked.at(-1) === 'login-change' && !asked.includes('revoke')
      ? nodeOf(w).resets.code()
      : null
  })
  expect(await resets.administrator()).toBe(passwordIn(w, 'anna'))
  const before = asked.slice(0, asked.indexOf(how === 'alone' ? 'revoke' : 'login-move'))
  expect(before.filter((it) => it === 'card' || it === 'account')).toHaveLength(times)
})
