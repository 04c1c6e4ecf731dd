import { expect, test } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import type { Env } from '../../src/chat/entity.ts'
import { Name } from '../../src/chat/name.ts'
import { claimAlias } from '../../src/edge/claim-alias.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import type { Topics } from '../../src/edge/topics.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { accountOf, beginAccount, holderOf } from '../../src/session/external-ids.ts'
import { restorationsOf } from './restorations-of.ts'
import { carl, dora, team, World } from '../chat/world.ts'

const admin = 'operator root'

/** A user who logs in at another system was deleted, and a backup has the account. */
async function scene() {
  const w = new World()
  const topics: Pick<Topics, 'order'> = { order: async (name, request) => w.ask(name, request) }
  await beginAccount(topics, accountOf(carl, 'shop:42', { public: { fn: 'Carl' } }, w.now), 'k1')
  const rows = [...w.rows.get(carl)!.values()]
  w.ask(carl, { kind: 'close', admin })
  expect(await holderOf(topics, 'shop:42')).toBeNull()
  const restore = () => restorationsOf(topics).account(carl, rows, undefined, admin)
  return { w, topics, restore }
}

test('who comes back from a backup is again who they are for another system', async () => {
  const { w, topics, restore } = await scene()
  expect(await restore()).toMatchObject({ ok: true })
  expect(await holderOf(topics, 'shop:42')).toMatchObject({ uid: carl })
  expect(w.ask(carl, { kind: 'account' })).toMatchObject({ externalId: 'shop:42', state: 'ok' })
  // The account knows it, so the next deletion frees it.
  w.ask(carl, { kind: 'close', admin })
  expect(await holderOf(topics, 'shop:42')).toBeNull()
})

test('the deletion before a restore frees no name, however late the name hears of it', async () => {
  const { w, topics, restore } = await scene()
  await restore()
  w.late.add('nam:shop:42')
  w.ask(carl, { kind: 'close', admin })
  expect(await restore()).toMatchObject({ ok: true })
  w.catchUp()
  expect(await holderOf(topics, 'shop:42')).toMatchObject({ uid: carl })
})

test('an owner of 0.3.0, which names no epoch, frees a name that was restored', () => {
  const name = new Name('nam:shop:42', [])
  const move = { kind: 'login-move', uid: carl, level: 'auth', secret: '', by: '' } as const
  name.ask({ ...move, epoch: 3 }, {} as Env)
  name.fact({ kind: 'name-free', holder: carl })
  expect(name.ask({ kind: 'name-find' }, {} as Env).response).toBeNull()
})

test('nobody comes back while they have a new account', async () => {
  const { w, topics, restore } = await scene()
  await beginAccount(topics, accountOf(dora, 'shop:42', {}, w.now), 'k2')
  expect(await restore()).toMatchObject({ ok: false })
  expect(w.ask(carl, { kind: 'card' })).toMatchObject({ state: 'del' })
  expect(await holderOf(topics, 'shop:42')).toMatchObject({ uid: dora })
})

test('a restore that is refused because the account is there claims none of its old tags', async () => {
  const [w, old] = [new World(), new World()]
  old.account(carl, { tags: ['alias:carl'] })
  w.account(carl)
  const node = restorationsOf({ order: async (name, request) => w.ask(name, request) })
  const rows = [...old.rows.get(carl)!.values()]
  expect(await node.account(carl, rows, undefined, admin)).toMatchObject({ error: 'is-there' })
  expect(w.ask('nam:alias:carl', { kind: 'name-find' })).toBeNull()
})

test('who was erased stays so, and none of their tags is claimed', async () => {
  const w = new World()
  w.account(carl, { tags: ['alias:carl'] })
  const rows = [...w.rows.get(carl)!.values()]
  w.ask(carl, { kind: 'close', admin, forget: true })
  const node = restorationsOf({ order: async (name, request) => w.ask(name, request) })
  expect(await node.account(carl, rows, undefined, admin)).toMatchObject({ error: 'was-erased' })
  expect(w.ask('nam:alias:carl', { kind: 'name-find' })).toBeNull()
  // A node of 0.3.4 does not look first.
  expect(w.ask(carl, { kind: 'restore-account', rows, claimed: [], admin })).toBe('erased')
  expect(w.ask(carl, { kind: 'account' })).toMatchObject({ state: 'del', erased: true })
})

test('the alias of a restore that broke off is kept for the next one, until its user is erased', async () => {
  const w = new World()
  w.account(carl, { tags: ['alias:carl'] })
  const rows = [...w.rows.get(carl)!.values()]
  w.ask(carl, { kind: 'close', admin })
  const ask = async (name: string, request: EntityRequest) => w.ask(name, request)
  const order: Topics['order'] = async (name, request) =>
    request.kind === 'restore-account' ? new Unanswered('queue-full') : ask(name, request)
  await restorationsOf({ order }).account(carl, rows, undefined, admin)
  expect(await claimAlias(ask, 'alias:carl', team, 0)).toBe(false)
  w.ask(carl, { kind: 'close', admin, forget: true })
  expect(await claimAlias(ask, 'alias:carl', team, 0)).toBe(true)
})

/** Carl was deleted, and his restore has broken off before he had his login name again. */
async function halfRestored(tags: string[]) {
  const w = new World()
  const signUp = (uid: UserId) => {
    const [defacs, login] = [{ auth: 0, anon: 0 }, 'carl']
    const account = { uid, level: 'auth', at: w.now, login, defacs, tags } as const
    w.ask('nam:basic:carl', { kind: 'login-create', account, secret: 's', key: uid })
  }
  signUp(carl)
  const rows = [...w.rows.get(carl)!.values()]
  const login = [...w.rows.get('nam:basic:carl')!.values()][0]!.value
  w.ask(carl, { kind: 'close', admin })
  const ask = async (name: string, request: EntityRequest) => w.ask(name, request)
  const order: Topics['order'] = async (name, request) =>
    request.kind === 'login-move' ? new Unanswered('queue-full') : ask(name, request)
  await restorationsOf({ order }).account(carl, rows, login, admin)
  const resume = () => restorationsOf({ order: ask }).resumeAccount(carl, rows, login)
  const carriers = () => w.ask('tag:basic:carl', { kind: 'tag-find', limit: 10 })
  return { w, signUp, resume, carriers }
}

test('who is back without their login name does not carry its tag beside its next holder', async () => {
  const { w, signUp, resume, carriers } = await halfRestored(['basic:carl', 'travel'])
  signUp(dora)
  expect(await resume()).toMatchObject({ error: 'login-used' })
  expect(carriers()).toEqual([dora])
  expect(w.ask(carl, { kind: 'account' })).toMatchObject({ state: 'ok', tags: ['travel'] })
})

test.each([
  [['basic:carl', 'travel'], [carl]],
  [['travel'], []],
])('the tags %j are whole again with the login name', async (tags, found) => {
  const { w, resume, carriers } = await halfRestored(tags)
  expect(await resume()).toMatchObject({ ok: true })
  expect(carriers()).toEqual(found)
  expect(w.ask(carl, { kind: 'account' })).toMatchObject({ login: 'carl', tags })
})
