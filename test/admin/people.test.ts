import Fastify from 'fastify'
import { expect, onTestFinished, test } from 'vitest'
import { adminCall } from '../../src/admin/admin-call.ts'
import { peopleRoutes } from '../../src/admin/people-routes.ts'
import { People } from '../../src/admin/people.ts'
import type { PeopleDeps } from '../../src/admin/people.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { harmlessJson } from '../../src/cli/harmless.ts'
import type { Calls } from '../../src/edge/calls.ts'
import { Inspection } from '../../src/edge/inspection.ts'
import { fndTopic, meTopic } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { anna, ben, own, people as fourPeople, team } from '../chat/world.ts'
import { near } from '../topic/near.ts'

test('a tag that anybody may set names no user', async () => {
  const eve = userIdFromBigInt(1_000n)
  // Eve has every tag, and no unique name.
  const unique = ['email:eve@example.com', 'tel:+4930123456', 'alias:evie', 'basic:eve']
  const answers: Record<string, unknown> = {
    'tag-find': [eve],
    account: { tags: ['shop:42', ...unique] },
    'set-level': true,
  }
  const order = async (_entity: string, { kind }: EntityRequest) => answers[kind] ?? null
  const people = new People({ topics: { order }, deliveries: {} } as unknown as PeopleDeps)
  const promote = (who: string) => people.setLevel(who, 'root', { admin: 'operator' })
  expect(await promote('shop:42')).toMatchObject({ ok: false, error: 'no-such-user' })
  for (const who of unique) expect(await promote(who), who).toMatchObject({ ok: true })
})

test('an anonymous account keeps its level, and so its only token', async () => {
  const w = fourPeople()
  const uid = userIdFromBigInt(1_000n)
  const account = { uid, level: 'anon', at: w.now, defacs: { auth: 0, anon: 0 }, tags: [] } as const
  w.ask(uid, { kind: 'account-create', account })
  const order = async (name: string, request: EntityRequest) => w.ask(name, request)
  const operator = new People({ topics: { order }, deliveries: {} } as unknown as PeopleDeps)
  for (const level of ['root', 'auth'] as const) {
    const answer = await operator.setLevel(uid, level, { admin: 'operator' })
    expect(answer).toMatchObject({ error: 'is-anonymous' })
  }
  expect(w.ask(uid, { kind: 'card' })).toMatchObject({ level: 'anon', serial: 1 })
})

test('an address names who has proved it last, also while its tag still has the one before', async () => {
  const w = fourPeople()
  const tag = 'email:a@b.com'
  // Anna has given it up. The name has heard of that, and the tag has not.
  for (const target of [anna, ben].map(meTopic))
    w.fact(`tag:${tag}`, { kind: 'tag', target, gone: false })
  w.ask(`nam:${tag}`, { kind: 'name-claim', holder: ben, epoch: 0 })
  const order = async (name: string, request: EntityRequest) => w.ask(name, request)
  const operator = new People({ topics: { order }, deliveries: {} } as unknown as PeopleDeps)
  expect(await operator.account(tag)).toMatchObject({ value: { uid: ben } })
  // Nor has the tag heard of Ben.
  w.fact(`tag:${tag}`, { kind: 'tag', target: meTopic(ben), gone: true })
  expect(await operator.account(tag)).toMatchObject({ error: 'no-such-user' })
})

test('an address that a login service has given to two accounts names neither', async () => {
  const w = fourPeople()
  const tags = ['email:a@b.com']
  const uids = [1_000n, 1_001n].map(userIdFromBigInt)
  for (const uid of uids) {
    const account = { uid, level: 'auth', at: w.now, defacs: { auth: 0, anon: 0 }, tags } as const
    w.ask(uid, { kind: 'account-create', account })
  }
  const order = async (name: string, request: EntityRequest) => w.ask(name, request)
  const operator = new People({ topics: { order }, deliveries: {} } as unknown as PeopleDeps)
  const refused = await operator.deleteUser(tags[0]!, true, { admin: 'operator' })
  for (const uid of uids) expect(refused).toMatchObject({ says: expect.stringContaining(uid) })
  // The tag has not heard that the first one is gone.
  await operator.deleteUser(uids[0]!, false, { admin: 'operator' })
  w.fact(`tag:${tags[0]}`, { kind: 'tag', target: meTopic(uids[0]!), gone: false })
  expect(await operator.account(tags[0]!)).toMatchObject({ value: { uid: uids[1] } })
})

test.for([
  [null, { ok: true, value: { messages: [], next: null } }],
  ['internal', { error: 'internal', says: expect.stringContaining('has failed on sys') }],
  ['queue-full', { error: 'queue-full' }],
  ['no-owner', { error: 'no-owner' }],
] as const)(
  'a page of messages is one question, which says why it fails: %s',
  async ([why, answer]) => {
    const begin: Calls['begin'] = (_partition, caller) => {
      if (why === null) caller.answered([topicKinds.page, 1, []], true, false, 0)
      else caller.failed(why)
    }
    // There is nobody to take any other question.
    const deps = {
      inspection: new Inspection(1, { begin } as Calls, near),
      topics: {},
      deliveries: {},
    }
    const people = new People(deps as unknown as PeopleDeps)
    expect(await people.messages('sys', { since: 1 }, 'operator')).toMatchObject(answer)
  },
)

test('an owner of 0.3.8 is not taken to have no files, or to have deleted one', async () => {
  const begin: Calls['begin'] = (_partition, caller) =>
    void caller.answered([topicKinds.listed, 1, [], ''], true, false, 0)
  const inspection = new Inspection(1, { begin } as Calls, near)
  const deps = { inspection, topics: { order: async () => null }, deliveries: {} }
  const { files } = new People(deps as unknown as PeopleDeps)
  const refusal = { error: 'files-unanswered' }
  expect(await files.list(anna, '')).toMatchObject(refusal)
  expect(await files.delete(`fil:${'A'.repeat(22)}`, 'operator')).toMatchObject(refusal)
})

test('long numbers keep their digits from the store to what a command prints', async () => {
  const content = '{"order":12345678901234567891,"far":1e400}'
  const inspection = { messages: async () => [[1, anna, 0, null, content]] }
  const people = new People({ inspection, deliveries: {} } as unknown as PeopleDeps)
  const app = Fastify()
  onTestFinished(() => app.close())
  peopleRoutes(app, { people: () => people, refuse: () => null })
  const { host } = new URL(await app.listen({ host: '127.0.0.1', port: 0 }))
  const call = { method: 'GET', path: '/v1/topics/sys/messages', timeoutMs: 5_000 } as const
  const { bytes, body } = await adminCall(host, call)
  expect(Buffer.from(bytes).toString()).toContain(content)
  expect(harmlessJson(body)).toContain(content)
})

test('an export gets contacts, badges and devices, but not their tokens', async () => {
  const w = fourPeople()
  w.run(anna, fndTopic(anna), { kind: 'sub' })
  w.run(anna, fndTopic(anna), { kind: 'set', desc: { private: 'tel:+4930123456' } })
  w.run(ben, own(anna), { kind: 'set', desc: { trusted: { staff: true } } }, { level: 'root' })
  const phone = { platform: 'ios', lang: 'de', at: w.now }
  w.ask(anna, { kind: 'device-add', device: { ...phone, id: 'token', sid: 's' } })
  const order = async (name: string, request: EntityRequest) => w.ask(name, request)
  const deps = { topics: { order }, clock: { now: () => w.now }, deliveries: {} }
  const operator = new People(deps as unknown as PeopleDeps)
  const value = expect.objectContaining({ trusted: { staff: true }, devices: [phone] })
  expect(await operator.account(anna)).toEqual({ ok: true, value })
  const contacts = await operator.privateNotes.read(anna, 'fnd', 'operator')
  expect(contacts).toMatchObject({ value: { private: 'tel:+4930123456' } })
})

test('a repeated request for an administrator waits for the account of the first', async () => {
  const w = fourPeople()
  const ids = [1_000n, 1_001n, 1_002n].map(userIdFromBigInt)
  const [first] = ids
  const order = async (name: string, request: EntityRequest) => w.ask(name, request)
  const making = { newUser: () => ids.shift(), hash: async (password: string) => password }
  const deps = { topics: { order }, clock: { now: () => w.now }, deliveries: {}, ...making }
  const operator = new People(deps as unknown as PeopleDeps)
  const create = () => operator.createAdministrator('kim', { admin: 'operator', key: 'k' })
  w.late.add(first!)
  await create()
  expect(await create()).toMatchObject({ error: 'no-answer' })
  w.catchUp()
  expect(await create()).toMatchObject({ value: { uid: first, login: 'kim' } })
})

test.for(['users', 'push'] as const)('the key of a bot cannot have the scope %s', async (scope) => {
  const w = fourPeople()
  const order = async (name: string, request: EntityRequest) => w.ask(name, request)
  const deps = { topics: { order }, clock: { now: () => w.now }, deliveries: {} }
  const { apps } = new People(deps as unknown as PeopleDeps)
  const create = (as: string) => apps.create({ note: '', scopes: [scope], as, perSecond: 1 }, 'kim')
  expect(await create('')).toMatchObject({ ok: true })
  expect(await create(anna)).toMatchObject({ error: 'bad-request' })
})

test('a deletion whose time cannot be read deletes no topic', async () => {
  const w = fourPeople()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  const order = async (name: string, request: EntityRequest) => w.ask(name, request)
  const people = new People({ topics: { order }, deliveries: {} } as unknown as PeopleDeps)
  const app = Fastify()
  onTestFinished(() => app.close())
  peopleRoutes(app, { people: () => people, refuse: () => null })
  const codes: number[] = []
  for (const created of ['2027-01-02', w.now - 1, w.now]) {
    const url = `/v1/topics/${team}?created=${created}`
    codes.push((await app.inject({ method: 'DELETE', url })).statusCode)
  }
  expect(codes).toEqual([400, 404, 200])
})
