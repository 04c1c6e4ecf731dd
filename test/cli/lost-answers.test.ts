import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { openAdminHttp } from '../../src/admin/admin-http.ts'
import type { AdminHttp } from '../../src/admin/admin-http.ts'
import type { Administration } from '../../src/admin/administration.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import { People } from '../../src/admin/people.ts'
import type { PeopleDeps } from '../../src/admin/people.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import type { Invitation } from '../../src/chat/invitations.ts'
import { newUserDefaults } from '../../src/chat/rights.ts'
import { AdminRefused } from '../../src/cli/cluster/admin-client.ts'
import { findCluster } from '../../src/cli/cluster/find-cluster.ts'
import { revokeToken } from '../../src/cli/commands/token.ts'
import { program } from '../../src/cli/program.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import type { MetaCommand } from '../../src/meta/command.ts'
import { fakeFacts } from '../admin/fake-facts.ts'
import { administrationOf, FakeMeta } from '../admin/fake-meta.ts'
import { anna, ben, carl, chat, pub, team } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { annasWorld, passwordIn } from '../session/login-scene.ts'

// From the command through the admin address to the rules.

const secret = new Uint8Array(32).fill(7)
let w: World
let meta: FakeMeta
let people: People
let administration: Administration
let node: AdminHttp
let out: string
/** The next request of this kind is carried out, and its answer is lost. */
let loses: string
/** What others do before the request is repeated. */
let meanwhile: () => void
/** The messages that are read from this number on. */
let page: (low: number) => unknown[]

function isLost(kind: string): boolean {
  if (kind !== loses) return false
  loses = ''
  meanwhile()
  return true
}

async function order(name: string, request: EntityRequest): Promise<unknown> {
  const answer = w.ask(name, request)
  return isLost(request.kind) ? new Unanswered('no-owner') : answer
}

async function submit(command: MetaCommand) {
  const outcome = await meta.submit(command)
  return isLost(command.kind) ? ({ ok: false, failed: 'no-answer' } as const) : outcome
}

const where = () => ({ admin: node.address, 'admin-token': 't' })

async function run(...words: string[]): Promise<any> {
  out = ''
  await program([...words, '--admin', node.address, '--admin-token', 't', '--json']).parseAsync()
  return JSON.parse(out)
}

beforeEach(async () => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => Boolean((out += String(text))))
  w = await annasWorld()
  meta = new FakeMeta()
  loses = ''
  meanwhile = () => {}
  people = new People({
    topics: { order },
    inspection: { messages: async (_: string, low: number) => page(low) },
    clock: { now: () => w.now },
    hash: async (password: string) => password,
    deliveries: {},
  } as unknown as PeopleDeps)
  administration = administrationOf(meta, secret, { meta: { state: () => meta.state(), submit } })
  node = await openAdminHttp({
    listen: '127.0.0.1:0',
    token: () => 't',
    clusterName: 'c',
    facts: () => fakeFacts({ readiness: { ready: true, reasons: [] }, drains: 0 }),
    administration: () => administration,
    people: () => people,
    backups: () => undefined,
    metrics: new MetricRegistry({}),
  })
})

afterEach(async () => {
  await node.close()
  vi.restoreAllMocks()
})

const make = (what: string): Promise<{ id: string }> =>
  what === 'token' ? findCluster(where())[0]!.admin.newToken(3_600_000) : run(what, 'new')

async function listed(what: string): Promise<string[]> {
  const [all] = Object.values<{ id: string }[]>(await run(what, 'list'))
  return all!.map(({ id }) => id)
}

test.for([
  ['app', 'app-key-revoke'],
  ['invite', 'invitation-revoke'],
  ['token', 'revoke-token'],
] as const)('%s revoke succeeds, although an answer is lost', async ([what, kind]) => {
  const { id } = await make(what)
  loses = kind
  expect(await run(what, 'revoke', id)).toMatchObject({ revoked: id })
  expect(await listed(what)).toEqual([])
  await expect(run(what, 'revoke', id)).rejects.toMatchObject({ exit: 'refused' })
})

test('an invitation that is revoked by its code tells who came by it, although an answer is lost', async () => {
  const { id, code } = await run('invite', 'new')
  const [{ hash }] = w.ask('inv:all', { kind: 'invitation-list' }) as unknown as [Invitation]
  w.ask('inv:all', { kind: 'invitation-use', hash, uid: anna })
  loses = 'invitation-revoke'
  expect(await run('invite', 'revoke', `${code}@invite`)).toMatchObject({ id, usedBy: [anna] })
})

test.for([
  ['', undefined],
  ['invitation-revoke', true],
] as const)(
  'invite revoke says if its list may lack somebody: %j is lost',
  async ([kind, more]) => {
    const { id } = await run('invite', 'new')
    loses = kind
    expect((await run('invite', 'revoke', id)).mayBeMore).toBe(more)
  },
)

test('a node says so, too, if the invitation has ended behind its look at the list', async () => {
  const { id } = await run('invite', 'new')
  const both = await Promise.all([1, 2].map(() => people.invitations.revoke(id, 'operator')))
  expect(both.map((it) => it.ok && it.value.mayBeMore)).toEqual([undefined, true])
})

test('a node that has not heard of a token is no proof that it is revoked', async () => {
  const { id } = await make('token')
  const [knows] = findCluster(where())
  const behind = Object.assign(knows!.admin.at(node.address), {
    tokens: async () => [],
    revokeToken: () => Promise.reject(new AdminRefused('token-unknown', 'unknown')),
  })
  const revoked = revokeToken([{ name: null, admin: behind }, knows!], id)
  await expect(revoked).rejects.toMatchObject({ exit: 'refused' })
})

function passNameToCarl(): void {
  w.ask(anna, { kind: 'close', admin: 'another' })
  const fields = { uid: carl, login: 'anna', at: w.now, tags: [] }
  const account = { ...fields, level: 'auth', defacs: { auth: 0, anon: 0 } } as const
  w.ask('nam:basic:anna', { kind: 'login-create', account, secret: 'his own', key: carl })
}

test('a repeated reset of a password spares the next user of the name', async () => {
  loses = 'login-change'
  meanwhile = passNameToCarl
  await expect(run('users', 'reset-password', 'anna')).rejects.toMatchObject({ exit: 'refused' })
  expect(passwordIn(w, 'anna')).toBe('his own')
})

test('a repeated app new makes no key for the next user of the name', async () => {
  loses = 'app-key-create'
  meanwhile = passNameToCarl
  expect(await run('app', 'new', '--as', 'anna')).toMatchObject({ as: anna })
})

test('a repeated topic give does not undo a later one', async () => {
  w.account(ben)
  w.run(ben, team, { kind: 'sub', create: 'grp' })
  w.run(anna, team, { kind: 'sub' })
  vi.spyOn(Date, 'now').mockReturnValue(w.now)
  loses = 'give-topic'
  meanwhile = () => w.ask(team, { kind: 'give-topic', to: ben, admin: 'another' })
  expect(await run('topic', 'give', team, 'anna')).toMatchObject({ changed: true })
  expect(await run('topic', 'show', team)).toMatchObject({ owner: ben })
})

function beginChat(): void {
  w.now++
  w.run(anna, chat, { kind: 'sub' })
  w.run(anna, chat, pub('hello'))
}

test('a repeated topic delete spares the chat that the two have begun since', async () => {
  w.account(ben, { defacs: newUserDefaults })
  beginChat()
  loses = 'close-topic'
  meanwhile = beginChat
  expect(await run('topic', 'delete', chat, '--yes')).toEqual({ deleted: chat })
  expect(await run('topic', 'show', chat)).toMatchObject({ created: w.now })
})

test('remove-message succeeds if the message is gone already', async () => {
  w.account(ben, { defacs: newUserDefaults })
  beginChat()
  loses = 'erase'
  expect(await run('topic', 'remove-message', chat, '1')).toMatchObject({ removed: 1 })
})

test('remove-all-of succeeds if the topic is deleted meanwhile', async () => {
  w.account(ben, { defacs: newUserDefaults })
  beginChat()
  page = (low) => {
    w.ask(chat, { kind: 'close-topic', admin: 'another' })
    return low === 1 ? [[1, anna, 0, null, '"hello"']] : []
  }
  expect(await run('topic', 'remove-all-of', chat, 'anna')).toMatchObject({ removed: 0 })
})
