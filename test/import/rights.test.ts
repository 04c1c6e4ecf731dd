import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ApiRefused } from '../../src/import/api-calls.ts'
import { ImportProgress } from '../../src/import/import-progress.ts'
import {
  api,
  bring,
  enters,
  folder,
  inApp,
  people,
  reads,
  report,
  say,
  withOwnNode,
} from './import-node.ts'
import { mattermostLines } from './old-exports.ts'
import type { ExportFiles } from './old-exports.ts'

withOwnNode()

test('only members get into a private channel, and not who had left it', async () => {
  const here = await bring('private', {
    'users.json': people('A1', 'A2', 'A3', 'A4'),
    'channels.json': [{ id: 'C1', name: 'lunch', members: ['A1'] }],
    'groups.json': [{ id: 'G1', name: 'wages', members: ['A1', 'A2'] }],
    'wages/2021-01-01.json': [{ user: 'A3', text: 'bye', ts: '1609500000.0' }],
  })
  expect({
    open: await enters(here['A4'], here['C1']),
    member: await enters(here['A2'], here['G1']),
    former: await enters(here['A3'], here['G1']),
    stranger: await enters(here['A4'], here['G1']),
  }).toEqual({ open: true, member: true, former: false, stranger: false })
})

test('a private channel whose members are all gone is given to no outsider', async () => {
  const here = await bring('orphans', {
    'users.json': [...people('B1', 'B2'), { id: 'B3', name: 'B3', deleted: true }],
    'groups.json': [
      { id: 'G2', name: 'old', creator: 'B2', members: ['B3'] },
      { id: 'G3', name: 'empty', members: [] },
    ],
    'empty/2021-01-01.json': [{ user: 'B3', text: 'secret', ts: '1609500000.0' }],
  })
  expect((await api.get(`/v1/groups/${here['G2']}`)).body.members).toEqual([here['B3']])
  const empty = (await api.get(`/v1/groups/${here['G3']}`)).body
  expect(empty).toMatchObject({ members: [here['(nobody)']], last: 1 })
})

test('who has left a channel between two exports is no member any more, also its owner', async () => {
  const withMembers = (...members: string[]): ExportFiles => ({
    'users.json': people('D1', 'D2', 'D3'),
    'groups.json': [{ id: 'G4', name: 'board', creator: 'D1', members }],
  })
  await bring('leavers', withMembers('D1', 'D2', 'D3'))
  const here = await bring('leavers', withMembers('D3'))
  const group = (await api.get(`/v1/groups/${here['G4']}`)).body
  expect(group).toMatchObject({ owner: here['D3'], members: [here['D3']] })
})

test('a channel whose owner has left goes to nobody who has blocked it here', async () => {
  const withMembers = (...members: string[]): ExportFiles => ({
    'users.json': people('P1', 'P2', 'P3'),
    'groups.json': [{ id: 'G8', name: 'heirs', creator: 'P1', members }],
  })
  const here = await bring('heirs', withMembers('P1', 'P2', 'P3'))
  await inApp(here['P2'], (client) => client.set(here['G8']!, { sub: { mode: 'N' } }))
  await bring('heirs', withMembers('P2', 'P3'))
  expect((await api.get(`/v1/groups/${here['G8']}`)).body.owner).toBe(here['P3'])
})

test('people whose login names become the same here do not share an account', async () => {
  const { user } = (await api.post('/v1/users', { login: 'eve', password: 'correct horse' })).body
  const users = ['eve', 'jo-li', 'jo_li', 'jo_li2'].map((name, i) => ({ id: `E${i}`, name }))
  const files = { 'users.json': users, 'channels.json': [] }
  const here = await bring('alike', files, { sameLogins: true })
  expect(here['E0']).toBe(user)
  expect(new Set(Object.values(here)).size).toBe(4)
})

test('names that cannot be login names here stop no import', async () => {
  const users = ['x', 'я', 'α', 'grp_of_friends'].map((name, i) => ({ id: `odd${i}`, name }))
  await bring('odd', { 'users.json': users, 'channels.json': [] })
  expect(report.people).toBe(users.length)
})

test('an external id that is the same for everybody is refused', async () => {
  const files = { 'users.json': people('F1', 'F2'), 'channels.json': [] }
  await expect(bring('typo', files, { externalId: 'corp:{mail}' })).rejects.toThrow('same account')
})

test('namesakes do not get one external id, unless they have the same address', async () => {
  const exported = (...addresses: (string | undefined)[]): ExportFiles => ({
    'users.json': addresses.map((email, i) => ({ id: `NS${i}`, name: 'sam', profile: { email } })),
    'channels.json': [],
  })
  const options = { externalId: 'corp:{login}' }
  for (const files of [exported('lee@a.org', 'fox@a.org'), exported(undefined, undefined)])
    await expect(bring('sams', files, options)).rejects.toThrow(/NS0 and NS1 .* corp:sam/)
  expect((await api.get('/v1/users/corp:sam')).status).toBe(404)
  const here = await bring('sams', exported('lee@a.org', 'Lee@a.org'), options)
  expect(here['NS1']).toBe(here['NS0'])
})

test('accounts and groups that were suspended or deleted here stop no later run', async () => {
  const users = people('H1', 'H2', 'H3', 'H4')
  const channels = [
    { id: 'C5', name: 'kept', members: ['H1'] },
    { id: 'C6', name: 'deleted', members: ['H1'] },
  ]
  const trial = await bring('refused', { 'users.json': users, 'channels.json': channels })
  await api.post(`/v1/users/${trial['H2']}/suspend`, {})
  await api.call('DELETE', `/v1/users/${trial['H3']}`)
  await api.call('DELETE', `/v1/groups/${trial['C6']}`)
  const members = ['H2', 'H3', 'H1', 'H4']
  const reactions = [{ name: 'tada', users: ['H3', 'H4'] }]
  const files = {
    'users.json': users,
    'channels.json': [...channels, { id: 'C7', name: 'new' }].map((it) => ({ ...it, members })),
    'kept/2021-01-01.json': [say(1, 'H2'), say(2, 'H3'), say(3, 'H1', { reactions })],
  }
  const here = await bring('refused', files)
  expect(report).toMatchObject({ chats: 2, messages: 1, reactions: 1 })
  const told = [...report.leftOut].filter(([why]) => why.startsWith('members'))
  expect(told.map(([, times]) => times)).toEqual([2, 2])
  await api.post(`/v1/users/${here['H2']}/resume`, {})
  await bring('refused', files)
  expect((await api.get(`/v1/groups/${here['C7']}`)).body.members).toContain(here['H2'])
})

test('somebody who is in too many topics is left out, and the others come', async () => {
  const users = people('I1', 'I2')
  const { I2: full } = await bring('full', { 'users.json': users, 'channels.json': [] })
  const files = {
    'users.json': users,
    'channels.json': [{ id: 'C8', name: 'full', members: ['I1'] }],
    'full/2021-01-01.json': [say(1, 'I2'), say(2, 'I1')],
  }
  await bring('full', files, {}, (calls) => ({
    async call(method, path, body) {
      if (method !== 'PUT' || !path.endsWith(`/${full}`)) return calls.call(method, path, body)
      throw new ApiRefused({ status: 422, error: 'policy', detail: 'too many' })
    },
  }))
  expect(report).toMatchObject({ messages: 1, leftOut: new Map([['messages: too many', 1]]) })
})

test('who was deactivated between two exports is suspended, after their last message', async () => {
  const exported = (deleted: boolean, ...day: object[]): ExportFiles => ({
    'users.json': [{ id: 'J1', name: 'J1', deleted }, ...people('J2')],
    'groups.json': [{ id: 'G5', name: 'team', creator: 'J1', members: ['J1', 'J2'] }],
    'team/2021-01-01.json': day,
  })
  await bring('deactivated', exported(false))
  const here = await bring('deactivated', exported(true, say(1, 'J1')))
  const state = async () => (await api.get(`/v1/users/${here['J1']}`)).body.state
  expect(await state()).toBe('susp')
  const group = (await api.get(`/v1/groups/${here['G5']}`)).body
  expect(group).toMatchObject({ owner: here['J2'], last: 1 })
  await bring('deactivated', exported(false))
  expect(await state()).toBe('ok')
})

test('a channel that became private between two exports is not found or joined any more', async () => {
  const users = people('K1', 'K2', 'K3')
  const channels = [{ id: 'C9', name: 'plans', members: ['K1'] }]
  const here = await bring('closing', { 'users.json': users, 'channels.json': channels })
  expect(await enters(here['K2'], here['C9'])).toBe(true)
  await bring('closing', { 'users.json': users, 'groups.json': channels })
  const group = (await api.get(`/v1/groups/${here['C9']}`)).body
  expect(group).toMatchObject({ tags: [], members: [here['K1']] })
  expect(await enters(here['K2'], here['C9'])).toBe(false)
  expect(await enters(here['K3'], here['C9'])).toBe(false)
})

test('a private channel that version 0.2.0 left open is closed, and keeps who was invited', async () => {
  const users = people('L1', 'L2', 'L3')
  const here = await bring('old', { 'users.json': users, 'channels.json': [] })
  const made = await api.post('/v1/groups', { owner: here['L1'], members: [here['L2']] })
  const { topic } = made.body
  const progress = new ImportProgress(join(folder, 'old'))
  await progress.knowChat('G6', { topic })
  await progress.knowMembers('G6', ['L1'])
  await progress.close()
  const groups = [{ id: 'G6', name: 'old', members: ['L1'] }]
  await bring('old', { 'users.json': users, 'groups.json': groups })
  expect(await enters(here['L2'], topic)).toBe(true)
  expect(await enters(here['L3'], topic)).toBe(false)
})

test('who had left a private channel cannot read it as a guest, but does when they are back', async () => {
  const reactions = [{ name: 'tada', users: ['M2'] }]
  const withMembers = (...members: string[]): ExportFiles => ({
    'users.json': people('M1', 'M2'),
    'groups.json': [{ id: 'G7', name: 'secret', members }],
    'secret/2021-01-01.json': [say(1, 'M2'), say(2, 'M1', { reactions })],
  })
  let guest = ''
  const interrupted = bring('guests', withMembers('M1'), {}, (calls) => ({
    async call(method, path, body) {
      if (method !== 'DELETE') return calls.call(method, path, body)
      guest = path
      throw new Error('killed')
    },
  }))
  await expect(interrupted).rejects.toThrow('killed')
  const [topic, , user] = guest.split('/').slice(-3)
  expect(await reads(user, topic)).toBe(false)
  const { messages } = (await api.get(`/v1/topics/${topic}/messages`)).body
  expect(messages).toMatchObject([{ from: user }, { react: [{ users: [user] }] }])
  await bring('guests', withMembers('M1', 'M2'))
  expect(await reads(user, topic)).toBe(true)
})

test.for(['N', 'JRPS'])('no import gives back what an admin took by giving %s', async (rights) => {
  const [owner = '', guest = '', member = ''] = [1, 2, 3].map((n) => `N${n}${rights}`)
  const exported = (members: string[], ...day: object[]): ExportFiles => ({
    'users.json': people(owner, guest, member),
    'channels.json': [{ id: `C${rights}`, name: 'bans', creator: owner, members }],
    'bans/2021-01-01.json': day,
  })
  const here = await bring(`bans-${rights}`, exported([owner, guest, member]))
  const path = `/v1/groups/${here[`C${rights}`]}`
  for (const id of [guest, member]) {
    await api.call('PUT', `${path}/members/${here[id]}`, { rights })
  }
  await bring(`bans-${rights}`, exported([owner]))
  await bring(`bans-${rights}`, exported([owner, member], say(1, guest), say(2, owner)))
  expect(report.messages).toBe(1)
  expect([...report.leftOut.values()]).toEqual([1, 1])
  const { members, restricted } = (await api.get(path)).body
  expect(members).toEqual([here[owner]])
  expect(new Set(restricted)).toEqual(new Set([here[guest], here[member]]))
})

test('an answer quotes no message that is gone here, nor one of a deleted account', async () => {
  const authors = ['O1', 'O2', 'O1']
  const roots = authors.map((id, n) => say(n, id, { thread_ts: `160950000${n}.0`, reply_count: 1 }))
  const answers = authors.map((_, n) => say(10 + n, 'O1', { thread_ts: `160950000${n}.0` }))
  const exported = (...day: object[]): ExportFiles => ({
    'users.json': people('O1', 'O2'),
    'channels.json': [{ id: 'C10', name: 'quotes', members: ['O1', 'O2'] }],
    'quotes/2021-01-01.json': day,
  })
  const here = await bring('quotes', exported(...roots))
  const path = `/v1/topics/${here['C10']}/messages`
  await api.call('DELETE', `${path}/1`)
  await api.call('DELETE', `/v1/users/${here['O2']}`)
  await bring('quotes', exported(...roots, ...answers))
  const { messages } = (await api.get(`${path}?after=3`)).body
  expect(messages).toMatchObject([
    { content: 'at 10' },
    { content: 'at 11' },
    { content: { txt: expect.stringContaining('at 2') } },
  ])
})

test('a channel of Mattermost belongs to who had most to say there, and keeps its admins', async () => {
  const user = (username: string, roles: string, inTeam: string, channels: object): object => {
    const joined = Object.entries(channels).map(([name, roles]) => ({ name, roles }))
    return { user: { username, roles, teams: [{ name: 't', roles: inTeam, channels: joined }] } }
  }
  const admin = 'channel_user channel_admin'
  const here = await bring(
    'roles',
    mattermostLines(
      ...['a', 'b', 'c', 'd', 'e'].map((name) => ({ channel: { team: 't', name, type: 'P' } })),
      { channel: { team: 't', name: 'empty', type: 'O' } },
      user('guest', 'system_guest', 'team_guest', { a: '', b: '', c: '', d: '', e: '' }),
      user('member', 'system_user', 'team_user', { a: '', b: '', c: '', d: '' }),
      user('lead', 'system_user', 'team_user team_admin', { a: '', b: '' }),
      user('chief', 'system_user system_admin', 'team_user', { a: '', c: '' }),
      user('first', 'system_user', 'team_user', { a: admin }),
      user('second', 'system_user', 'team_user', { a: admin }),
    ),
  )
  const ownerOf = async (name: string) => {
    const { owner } = (await api.get(`/v1/groups/${here[`t:${name}`]}`)).body
    return Object.keys(here).find((id) => here[id] === owner)
  }
  const owners = await Promise.all(['a', 'b', 'c', 'd', 'e', 'empty'].map(ownerOf))
  expect(owners).toEqual(['first', 'lead', 'chief', 'member', 'guest', 'chief'])
  await api.call('PUT', `/v1/groups/${here['t:a']}/writers`, { who: 'admins' })
  const writes = async (id: string) => {
    const message = { from: here[id], content: 'now' }
    return (await api.post(`/v1/topics/${here['t:a']}/messages`, message)).status < 300
  }
  expect([await writes('second'), await writes('member')]).toEqual([true, false])
})

test('a guest of Slack owns no channel that somebody else can', async () => {
  const here = await bring('slack-roles', {
    'users.json': [
      { id: 'Q1', name: 'Q1', is_restricted: true },
      { id: 'Q2', name: 'Q2' },
      { id: 'Q3', name: 'Q3', is_admin: true },
    ],
    'channels.json': [{ id: 'C11', name: 'left', creator: 'Q1', members: [] }],
    'groups.json': [{ id: 'G11', name: 'agency', members: ['Q1', 'Q2'] }],
  })
  expect((await api.get(`/v1/groups/${here['C11']}`)).body.owner).toBe(here['Q3'])
  expect((await api.get(`/v1/groups/${here['G11']}`)).body.owner).toBe(here['Q2'])
})

test('what a webhook wrote into a chat of two is from the one whose webhook it is', async () => {
  const post = { channel_members: ['abe', 'zoe'], user: 'zoe', message: 'built', create_at: 1_000 }
  const here = await bring(
    'webhook',
    mattermostLines(
      { user: { username: 'abe' } },
      { user: { username: 'zoe' } },
      { direct_post: { ...post, props: { override_username: 'CI' } } },
    ),
  )
  const { body } = await api.get(`/v1/topics/${here['zoe']}/messages?as=${here['abe']}`)
  expect(body.messages).toMatchObject([{ from: here['zoe'], content: { txt: 'CI built' } }])
})

test('an open channel gets the tags that its name allows, and one without any is told', async () => {
  const channels = ['_ops', '🎉party', 'x'].map((name) => ({ id: name, name, members: ['T1'] }))
  const here = await bring('tags', { 'users.json': people('T1'), 'channels.json': channels })
  const groups = await Promise.all(channels.map(({ id }) => api.get(`/v1/groups/${here[id]}`)))
  expect(groups.map(({ body }) => body.tags)).toEqual([['ops'], ['party'], []])
  expect([...report.leftOut.keys()]).toEqual([expect.stringContaining('"x" makes none')])
})
