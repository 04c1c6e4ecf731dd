import fastify from 'fastify'
import { expect, onTestFinished, test } from 'vitest'
import { restorationRoutes } from '../../src/admin/restoration-routes.ts'
import { damaged } from '../../src/backup/seal.ts'
import { SingleRestore } from '../../src/backup/single.ts'
import { modeText } from '../../src/chat/access-mode.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import { decodeManifest } from '../../src/chat/file-manifest.ts'
import { Members } from '../../src/chat/members.ts'
import { loginNameOf } from '../../src/chat/name.ts'
import { tables } from '../../src/chat/tables.ts'
import { TopicState } from '../../src/chat/topic-state.ts'
import { AdminRefused } from '../../src/cli/cluster/admin-client.ts'
import { ClusterInUse } from '../../src/cli/cluster/running-cluster.ts'
import { fileIdFromBytes, fileUrl } from '../../src/ids/file-id.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { encodeEffects } from '../../src/partition/effect.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { restorationsOf } from '../admin/restorations-of.ts'
import { anna, ben, carl, chat, codes, people, pub, team } from '../chat/world.ts'
import type { World } from '../chat/world.ts'

// From the client of the command line through the routes of a node to the rules.

const admin = 'operator root'
const login = loginNameOf('ben')
const otherChat = p2pName(ben, carl)
const file = fileIdFromBytes(new Uint8Array(16).fill(1))
const facts = { size: 1, type: 'a/b', hash: 'ff', at: 1 }

/** Is called before each request, and may throw. */
type Before = (path: string) => void

function routesOf(w: World) {
  const app = fastify()
  onTestFinished(() => app.close())
  app.addContentTypeParser('*', { parseAs: 'buffer' }, (_, body, done) => done(null, body))
  const restorations = restorationsOf({ order: async (name, request) => w.ask(name, request) })
  restorationRoutes(app, { people: () => ({ restorations }) as never, refuse: () => null })
  app.post('/v1/restores/*', async () => ({}))
  app.get<{ Params: { topic: string } }>('/v1/topics/:topic', async ({ params }, reply) => {
    const value = w.ask(params.topic, { kind: 'topic' })
    return value ?? reply.code(404).send({ error: 'no-such-topic' })
  })
  app.get<{ Params: { user: string } }>('/v1/users/:user', async ({ params }, reply) => {
    const value = w.ask(params.user, { kind: 'account' })
    return value ?? reply.code(404).send({ error: 'no-such-user' })
  })
  return app
}

function manifestOf(w: World) {
  const [row] = w.rows.get(file)!.values()
  return decodeManifest(row!.value)
}

/** Takes a backup now. */
function backUp(
  w: World,
  uploader = anna,
  isChecked = true,
  chunks: string[] = [],
): (before?: Before) => SingleRestore {
  const rows = [ben, team, chat, otherChat].flatMap((name) =>
    [...w.rows.get(name)!.values()]
      .sort((a, b) => a.table - b.table || Buffer.compare(a.key, b.key))
      .map(({ table, key, value }) => ({ key: rowKey(entityKey(name), table, key), value })),
  )
  for (const { table, key, value } of w.rows.get(login)!.values())
    rows.push({ key: rowKey(entityKey(login), table, key), value })
  const get = async (name: string) =>
    name === 'chunk' ? encodeEffects(rows) : Promise.reject(damaged(name))
  const from = { get, ids: async () => ['one'] } as never
  const { needsLogin } = manifestOf(w)
  const files = [{ id: file, ...facts, chunks, uid: uploader, needsLogin }]
  const manifest = {
    id: 'one',
    at: w.now,
    partitions: [['chunk']],
    files,
    areFilesChecked: isChecked,
  } as never
  w.now += 1_000
  const app = routesOf(w)
  return (before) => {
    async function part(method: 'GET' | 'POST', url: string, { body }: { body?: Uint8Array }) {
      before?.(url)
      const headers = { 'content-type': 'application/octet-stream' }
      const more = body === undefined ? {} : { headers, payload: Buffer.from(body) }
      const reply = await app.inject({ method, url, ...more })
      if (reply.statusCode === 200) return { body: reply.json() }
      throw new AdminRefused(reply.json().error, reply.json().error)
    }
    const to = new ClusterInUse({ part } as never, manifest)
    return new SingleRestore(manifest, from, to, { progress() {} } as never)
  }
}

const rename = (w: World, name: string): unknown =>
  w.ask(loginNameOf(name), { kind: 'login-move', uid: ben, level: 'auth', secret: name, by: '' })
const messagesIn = (w: World, topic: TopicName): number =>
  [...w.rows.get(topic)!.values()].filter(({ table }) => table === tables.messages).length
const listOfBen = (w: World): Set<unknown> => new Set(w.ask(ben, { kind: 'list' }) as TopicName[])

/** Ben is in Anna's team, and has two chats. */
function scene() {
  const w = people()
  w.shadowed = false
  rename(w, 'ben')
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.ask(file, { kind: 'file-begin', uid: anna })
  w.ask(file, { kind: 'file-commit', file: facts })
  w.run(anna, team, pub('x', { files: [file] }))
  for (const topic of [team, chat, otherChat]) w.run(ben, topic, { kind: 'sub' })
  for (const topic of [chat, otherChat]) w.run(ben, topic, pub('x'))
  return { w, restore: backUp(w) }
}

function withoutBen() {
  const made = scene()
  made.w.ask(ben, { kind: 'close', admin })
  return made
}

/** Lets so many requests through. */
function breakAfter(requests: number): Before {
  let count = 0
  return () => {
    if (count++ >= requests) throw new Error('broken off')
  }
}

test('the uploader of a file reaches its owner', async () => {
  const { w, restore } = scene()
  w.ask(team, { kind: 'close-topic', admin })
  w.now += 10_000
  expect(w.ask(file, { kind: 'file-sweep', graceMs: 1 })).toBe(true)
  expect(await restore().topic(team)).toMatchObject({ files: 1 })
  expect(manifestOf(w)).toMatchObject({ uid: anna, file: { size: 1 } })
})

test.for([
  ['its uploader', anna, true],
  ['somebody else', ben, false],
] as const)('a removed picture that %s had shown is public as before', async ([, who, shown]) => {
  const { w } = scene()
  w.ask(team, { kind: 'give-topic', to: who, admin })
  w.run(who, team, { kind: 'set', desc: { public: { photo: { ref: fileUrl(file, 'png') } } } })
  const restore = backUp(w)
  w.ask(team, { kind: 'close-topic', admin })
  w.now += 10_000
  expect(w.ask(file, { kind: 'file-sweep', graceMs: 1 })).toBe(true)
  expect(await restore().topic(team)).toMatchObject({ files: 1 })
  expect(w.ask(file, { kind: 'file-find' })).toMatchObject({ shown })
})

test('a topic comes back without a file that an administrator has deleted', async () => {
  const { w, restore } = scene()
  w.ask(file, { kind: 'file-delete', admin })
  w.ask(team, { kind: 'close-topic', admin })
  expect(await restore().topic(team)).toMatchObject({ topics: [team], files: 0 })
  expect(w.ask(file, { kind: 'file-find' })).toBeNull()
})

test.for(['does not have its hash', 'is damaged'])(
  'a topic comes back without a file that %s',
  async (why) => {
    const { w } = scene()
    const restore = why === 'is damaged' ? backUp(w, anna, true, ['bad']) : backUp(w, anna, false)
    w.ask(team, { kind: 'close-topic', admin })
    w.now += 10_000
    w.ask(file, { kind: 'file-sweep', graceMs: 1 })
    const left =
      why === 'is damaged'
        ? { damagedFiles: [expect.stringContaining(file)] }
        : { wrongFiles: [file] }
    expect(await restore().topic(team)).toMatchObject({ messages: 1, files: 0, ...left })
  },
)

test('the life of a topic reaches its owner', async () => {
  const { w, restore } = scene()
  const remove = () => w.ask(chat, { kind: 'close-topic', admin })
  remove()
  const single = restore((path) => {
    if (!path.includes(`${chat}?`)) return
    w.run(anna, chat, { kind: 'sub' })
    remove()
  })
  await expect(single.topic(chat)).rejects.toThrow('made-anew')
})

test('a restore of a user says which groups they are in again', async () => {
  expect(await withoutBen().restore().user('ben')).toMatchObject({ joined: [team] })
})

test.for([3, 4, 5, 6, 7, 8, 9, 10])(
  'a restore of a user that is broken off after %i requests can be finished',
  async (requests) => {
    const { w, restore } = withoutBen()
    await expect(restore(breakAfter(requests)).user('ben')).rejects.toThrow('broken off')
    await expect(restore().user('ben')).rejects.toThrow('is-there')
    expect(await restore().user('ben', true)).toMatchObject({ missing: [], anew: [], left: [] })
    expect(listOfBen(w)).toEqual(new Set([team, chat, otherChat]))
    expect([messagesIn(w, chat), messagesIn(w, otherChat)]).toEqual([1, 1])
  },
)

test('an account that came back without its login name gets it', async () => {
  const { w, restore } = scene()
  const rows = [...w.rows.get(ben)!.values()]
  w.ask(ben, { kind: 'close', admin })
  w.ask(ben, { kind: 'restore-account', rows, claimed: [], admin })
  await restore().user('ben', true)
  expect(w.ask(login, { kind: 'login-find' })).toMatchObject({ uid: ben, secret: 'ben' })
})

test('to finish a restore undoes nothing that the user has done since', async () => {
  const { w, restore } = withoutBen()
  await restore().user('ben')
  rename(w, 'benjamin')
  w.run(ben, team, { kind: 'leave', unsub: true })
  w.ask(chat, { kind: 'close-topic', admin })
  expect(new Set((await restore().user('ben', true))?.left)).toEqual(new Set([team, chat]))
  expect(listOfBen(w)).toEqual(new Set([otherChat]))
  expect(w.ask(ben, { kind: 'account' })).toMatchObject({ login: 'benjamin' })
  w.ask(ben, { kind: 'close', admin })
  await expect(restore().user('ben', true)).rejects.toThrow('no-such-user')
})

test.for([`/v1/topics/${chat}`, `${chat}/messages`, `${chat}?`])(
  'a chat that the peer opens before %s is named, and the rest comes back',
  async (step) => {
    const { w, restore } = withoutBen()
    const single = restore((path) => {
      if (path.includes(step)) w.run(anna, chat, { kind: 'sub' })
    })
    const result = { topics: [otherChat], joined: [team], anew: [chat], missing: [] }
    expect(await single.user('ben')).toMatchObject(result)
  },
)

test.for([false, true])(
  'nothing is sent of a user who was erased since (resumed: %s)',
  async (isResumed) => {
    const { w, restore } = scene()
    w.ask(ben, { kind: 'close', admin, forget: true })
    const single = restore((path) => expect(path).not.toContain('/v1/restor'))
    await expect(single.user('ben', isResumed)).rejects.toThrow('was erased')
  },
)

test.for([true, false])(
  'a topic comes back without what an erased user wrote (erased: %s)',
  async (forget) => {
    const { w } = scene()
    w.run(ben, team, pub('a word of Ben', { files: [file] }))
    w.run(anna, team, pub('x'))
    const restore = backUp(w, ben)
    w.ask(team, { kind: 'close-topic', admin })
    w.ask(ben, { kind: 'close', admin, ...(forget && { forget }) })
    w.now += 10_000
    expect(w.ask(file, { kind: 'file-sweep', graceMs: 1 })).toBe(true)
    expect(await restore().topic(team)).toMatchObject(
      forget ? { messages: 2, files: 0 } : { messages: 3, files: 1 },
    )
    const rows = [...w.rows.get(team)!.values()]
    expect(rows.some(({ value }) => Buffer.from(value).includes('a word of Ben'))).toBe(!forget)
    const state = new TopicState(
      team,
      rows.filter(({ table }) => table < tables.messages),
    )
    expect(state.hiddenFrom('', 1, 4)).toEqual(forget ? [[2, 3]] : [])
  },
)

const give = (w: World, mode: string): unknown =>
  w.run(anna, team, { kind: 'set', sub: { user: ben, mode } })
const removeBen = (w: World): unknown =>
  w.run(anna, team, { kind: 'del', what: 'sub', user: ben, hard: false })

test.for<[string, (w: World) => unknown, rights: string | null]>([
  ['removed', removeBen, null],
  ['banned', (w) => give(w, 'N'), null],
  ['silenced and removed', (w) => [give(w, 'JRPS'), removeBen(w)], null],
  ['silenced', (w) => give(w, 'JRPS'), 'JRPS'],
  ['banned and let in to read', (w) => [give(w, 'N'), give(w, 'JR')], 'JR'],
])('who was %s since the backup stays so when the account is back', async ([, since, rights]) => {
  const { w, restore } = scene()
  w.run(ben, team, { kind: 'note', what: 'read', seq: 1 } as never)
  w.run(ben, team, { kind: 'set', desc: { private: { note: 'mine' } } })
  since(w)
  w.ask(ben, { kind: 'close', admin })
  const rows = [...w.rows.get(team)!.values()].filter(({ table }) => table === tables.member)
  expect(Members.open(rows).get(ben)).toMatchObject({ read: 0, marked: 0, ownBytes: 0 })
  w.open(team)
  expect(await restore().user('ben')).toMatchObject(
    rights === null ? { joined: [], keptOut: [team] } : { joined: [team], restricted: [team] },
  )
  const row = w.ask(team, { kind: 'row', uid: ben }) as MeRow | null
  expect(row && modeText(row.acs.given)).toBe(rights)
})

test('an account that is suspended in the backup comes back so', async () => {
  const { w } = scene()
  w.ask(ben, { kind: 'set-state', state: 'susp', admin })
  const restore = backUp(w)
  w.ask(ben, { kind: 'close', admin })
  const restored = await restore().user('ben')
  expect(w.ask(ben, { kind: 'account' })).toMatchObject({ state: 'susp', login: 'ben' })
  expect(restored).toMatchObject({ isSuspended: true })
  expect(codes(w.run(anna, chat, pub('x'), { attached: true }))).toEqual([403])
})

const factsOfTeam = (w: World): unknown => w.ask(team, { kind: 'topic' })

test.for([false, true])(
  'a group whose owner is gone comes back with another (erased: %s)',
  async (forget) => {
    const { w } = scene()
    w.now += 1_000
    w.run(carl, team, { kind: 'sub' })
    w.run(carl, team, pub('x'))
    const restore = backUp(w)
    for (const user of [ben, anna]) w.ask(user, { kind: 'close', admin, ...(forget && { forget }) })
    const restored = await restore().topic(team)
    expect(factsOfTeam(w)).toMatchObject({ owner: carl, members: [carl] })
    expect(restored).toMatchObject({ heir: carl })
    expect(messagesIn(w, team)).toBe(forget ? 1 : 2)
  },
)

test.for([
  ['JRWPS', ben],
  ['JRWPAS', carl],
] as const)(
  'an admin gets it first, then who came first (the last has %s)',
  async ([mode, heir]) => {
    const { w } = scene()
    w.run(carl, team, { kind: 'sub' })
    w.run(anna, team, { kind: 'set', sub: { user: carl, mode } })
    const restore = backUp(w)
    w.ask(team, { kind: 'close-topic', admin })
    w.ask(anna, { kind: 'close', admin })
    expect(await restore().topic(team)).toMatchObject({ heir })
    expect(factsOfTeam(w)).toMatchObject({ owner: heir })
    await expect(restore().topic(team)).rejects.toThrow('is-there')
  },
)

test.for([team, chat])('nothing is sent of %s if it would go again at once', async (topic) => {
  const { w, restore } = scene()
  for (const user of [ben, anna]) w.ask(user, { kind: 'close', admin })
  const single = restore((path) => expect(path).not.toContain('/v1/restor'))
  await expect(single.topic(topic)).rejects.toThrow(/--user/)
})

test('a chat with somebody who is still deleted does not count as restored', async () => {
  const { w, restore } = withoutBen()
  w.ask(anna, { kind: 'close', admin })
  const result = { topics: [otherChat], withDeleted: [chat], missing: [team], messages: 1 }
  expect(await restore().user('ben')).toMatchObject(result)
})

test('a login name is found in a backup whatever its case', async () => {
  expect(await withoutBen().restore().user('Ben')).toMatchObject({ joined: [team] })
})
