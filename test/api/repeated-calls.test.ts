import { expect, test } from 'vitest'
import type { Problem } from '../../src/api/problem.ts'
import { auditName } from '../../src/chat/audit.ts'
import type { AuditEntry } from '../../src/chat/audit.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import { Scene } from '../conformance/topic.ts'
import { pass } from '../topic/drawn-links.ts'
import { Apis } from '../topic/drawn-programs.ts'
import { whenDone } from '../topic/operator.ts'

/** No answer is kept under its key, so a repetition does what an attempt does that comes late. */
async function shop() {
  const { world } = await Scene.make({ nodes: 3, owner: 1, place: () => 1 }, 1)
  const { hub } = world.node(1)
  const order = hub.order.bind(hub)
  hub.order = async (...it) =>
    it[1].kind === 'key-end' ? new Unanswered('no-owner') : order(...it)
  const apis = new Apis(world)
  const call = (line: string, body = {}, key?: string) =>
    whenDone(world, apis.call(1, line, body, key))
  const make = async (externalId: string) => (await call('POST /v1/users', { externalId })).user
  const [ann, ben] = [await make('shop:ann'), await make('shop:ben')]
  /** → what repeats the call. */
  const first = async (line: string, body = {}) => {
    const answer = await call(line, body, line)
    return { ...answer, repeat: () => call(line, body, line) }
  }
  return { world, hub, call, make, first, ann, ben }
}

test('a deletion that is repeated spares the next user of that name', async () => {
  const { call, make, first } = await shop()
  const { repeat } = await first('DELETE /v1/users/shop:ann')
  const user = await make('shop:ann')
  await repeat()
  expect(await call('GET /v1/users/shop:ann')).toMatchObject({ user, state: 'ok' })
})

test('the repeated creation of a group does not bring back who was removed', async () => {
  const { call, first, ann, ben } = await shop()
  const { topic, repeat } = await first('POST /v1/groups', { owner: ann, members: [ben] })
  await call(`DELETE /v1/groups/${topic}/members/${ben}`)
  expect(await repeat()).toEqual({ topic })
  expect((await call(`GET /v1/groups/${topic}`)).members).toEqual([ann])
})

test('a group is given once', async () => {
  const { call, first, ann, ben } = await shop()
  const { topic } = await call('POST /v1/groups', { owner: ann, members: [ben] })
  const { repeat } = await first(`PUT /v1/groups/${topic}/owner/${ben}`)
  await call(`PUT /v1/groups/${topic}/owner/${ann}`)
  expect(await repeat()).toEqual({ changed: true })
  expect((await call(`GET /v1/groups/${topic}`)).owner).toBe(ann)
})

test('a card is changed once', async () => {
  const { call, first, ann } = await shop()
  const { repeat } = await first(`PATCH /v1/users/${ann}`, { public: { fn: 'old' } })
  await call(`PATCH /v1/users/${ann}`, { public: { fn: 'new' } })
  expect(await repeat()).toEqual({ changed: true })
  expect((await call(`GET /v1/users/${ann}`)).public).toEqual({ fn: 'new' })
})

test('a new user is there with the answer, also while facts between partitions are late', async () => {
  const { hub, call, make } = await shop()
  hub.carry = () => {}
  for (const name of ['shop:1', 'shop:2']) {
    const user = await make(name)
    expect(await call(`POST /v1/users/${name}/tokens`)).toMatchObject({ user })
  }
})

test('a repeated change stands once in the audit log', async () => {
  const { world, hub, call, first, ann } = await shop()
  const { topic } = await call('POST /v1/groups', { owner: ann })
  for (const path of [`users/${ann}`, `groups/${topic}`])
    await (await first(`PATCH /v1/${path}`, { public: { fn: 'new' } })).repeat()
  await pass(world, 1_000)
  const month = auditName(world.node(1).clock.now())
  const entries = await whenDone(world, hub.order(month, { kind: 'audit-list', skip: 0, limit: 9 }))
  const changes = (entries as AuditEntry[]).filter(({ what }) => what === 'set')
  expect(changes.map(({ whom }) => whom).sort()).toEqual([topic, ann])
})

test.for([{ externalId: 'shop:cat' }, { login: 'cathy', password: 'long enough' }])(
  'the repeated creation of a user who was deleted leaves the name free: %j',
  async (body) => {
    const { world, call, first } = await shop()
    const { user, repeat } = await first('POST /v1/users', body)
    await call(`DELETE /v1/users/${user}`)
    await pass(world, 1_000)
    expect(await repeat()).toEqual({ user })
    await pass(world, 1_000)
    expect((await call(`GET /v1/users/${user}`)).state).toBe('del')
    expect((await call('POST /v1/users', body)).user).not.toBe(user)
  },
)

test('no repeated call meets the next user of the name in its path', async () => {
  const { world, call, make, first, ben } = await shop()
  const { topic } = await call('POST /v1/groups', { owner: ben })
  const calls = [
    await first(`PUT /v1/groups/${topic}/members/shop:ann`, { rights: 'JRW' }),
    await first(`DELETE /v1/groups/${topic}/members/shop:ann`),
    await first('PATCH /v1/users/shop:ann', { public: { fn: 'the first' } }),
    await first('POST /v1/users/shop:ann/suspend'),
  ]
  await call('DELETE /v1/users/shop:ann')
  await pass(world, 1_000)
  await make('shop:ann')
  for (const { repeat } of calls)
    await repeat().catch((error: Problem) => expect(error.status).toBe(404))
  const { state, topics, public: shown } = await call('GET /v1/users/shop:ann')
  expect([state, topics, shown]).toEqual(['ok', [], undefined])
})

test('a name that nobody had is looked up again only if the call has failed', async () => {
  const { call, make, first } = await shop()
  const { repeat } = await first('DELETE /v1/users/shop:cat')
  const suspend = () => call('POST /v1/users/shop:cat/suspend', {}, 'key')
  await expect(suspend()).rejects.toMatchObject({ status: 404 })
  await make('shop:cat')
  expect([await repeat(), await suspend()]).toEqual([{ changed: false }, { changed: true }])
})

test('tags are set once', async () => {
  const { call, first, ann } = await shop()
  const { topic } = await call('POST /v1/groups', { owner: ann })
  const body = { tags: ['old', 'alias:lunch'], public: { fn: 'both' } }
  const { repeat } = await first(`PATCH /v1/groups/${topic}`, body)
  await call(`PATCH /v1/groups/${topic}`, { tags: ['new'] })
  expect(await repeat()).toEqual({ changed: true })
  expect(await call(`GET /v1/groups/${topic}`)).toMatchObject({ ...body, tags: ['new'] })
})

test.for([
  ['POST /v1/groups', { owner: 'shop:ben', members: ['shop:ann'] }],
  ['POST /v1/groups', { owner: 'shop:ann' }],
  ['POST /v1/push', { users: ['shop:ann'], payload: 1 }],
  ['DELETE /v1/topics/shop:ann/messages/1?as=shop:ben', {}],
  ['DELETE /v1/topics/shop:ben/messages/1?as=shop:ann', {}],
] as const)('a repetition is refused if a name has passed on: %s %j', async ([line, body]) => {
  const { world, call, make, first, ben } = await shop()
  const write = (from: string) => call(`POST /v1/topics/${ben}/messages`, { from, content: 'hi' })
  await write('shop:ann')
  const { repeat } = await first(line, body)
  await repeat()
  await call('DELETE /v1/users/shop:ann')
  await pass(world, 1_000)
  await write(await make('shop:ann'))
  await expect(repeat()).rejects.toMatchObject({ error: 'user-not-found' })
})

test('the deletion of a scheduled message stands once in the audit log', async () => {
  const { world, hub, call, first, ann } = await shop()
  const { topic } = await call('POST /v1/groups', { owner: ann })
  const now = world.node(1).clock.now()
  const message = { from: ann, content: 'later', sendAt: new Date(now + 60_000).toISOString() }
  const { scheduled } = await first(`POST /v1/topics/${topic}/messages`, message)
  const removal = await first(`DELETE /v1/users/${ann}/scheduled/${topic}/${scheduled}`)
  expect(removal).toMatchObject({ deleted: true })
  await removal.repeat()
  await pass(world, 1_000)
  const list = { kind: 'audit-list', skip: 0, limit: 9 } as const
  const entries = (await whenDone(world, hub.order(auditName(now), list))) as AuditEntry[]
  expect(entries.filter(({ what }) => what === 'delete scheduled')).toMatchObject([
    { whom: topic, detail: `as ${ann}` },
  ])
})

test('a repeated deletion says what the first one has said', async () => {
  const { world, call, first, ann } = await shop()
  const { topic } = await call('POST /v1/groups', { owner: ann })
  const messages = `/v1/topics/${topic}/messages`
  const sendAt = new Date(world.node(1).clock.now() + 60_000).toISOString()
  const { seq } = await call(`POST ${messages}`, { from: ann, content: 'now' })
  const { scheduled } = await call(`POST ${messages}`, { from: ann, content: 'later', sendAt })
  const waiting = `/v1/users/${ann}/scheduled/${topic}/${scheduled}`
  const said = []
  for (const path of [`${messages}/${seq}`, waiting, `/v1/groups/${topic}`]) {
    const { deleted, repeat } = await first(`DELETE ${path}`)
    const another = async () => (await call(`DELETE ${path}`, {}, `other ${path}`)).deleted
    said.push([deleted, (await repeat()).deleted, await another(), await another()])
  }
  expect(said).toEqual(Array.from({ length: 3 }, () => [true, true, false, false]))
})

test.for([undefined, 'JRW', 'JRWPASDO', 'N'])(
  'a repeated change of a member tells the rights: %s',
  async (rights) => {
    const { call, first, ann, ben } = await shop()
    const { topic } = await call('POST /v1/groups', { owner: ann })
    const { repeat, ...answer } = await first(`PUT /v1/groups/${topic}/members/${ben}`, { rights })
    expect(answer).toHaveProperty('rights')
    expect(await repeat()).toEqual(answer)
  },
)

test('a message that is deleted is not fetched for that', async () => {
  const { world, call, ann } = await shop()
  const { topic } = await call('POST /v1/groups', { owner: ann })
  const [messages, content] = [`/v1/topics/${topic}/messages`, 'x'.repeat(50_000)]
  const { seq } = await call(`POST ${messages}`, { from: ann, content })
  await world.settle()
  world.waiting.set('1 2', 0)
  const deletion = new Apis(world).call(2, `DELETE ${messages}/${seq}`, {})
  expect(await whenDone(world, deletion)).toEqual({ deleted: true })
  expect(world.waiting.get('1 2')).toBeLessThan(content.length)
  for (const path of [`${messages}/${seq + 1}`, '/v1/topics/grpAAAAAAAAAAE/messages/1'])
    expect(await call(`DELETE ${path}`, {}, path)).toEqual({ deleted: false })
})
