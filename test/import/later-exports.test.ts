import { createRequire } from 'node:module'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { program } from '../../src/cli/program.ts'
import type { ApiCalls } from '../../src/import/api-calls.ts'
import {
  adminWords,
  api,
  bring,
  changeKey,
  enters,
  folder,
  people,
  reads,
  report,
  say,
  withOwnNode,
} from './import-node.ts'
import type { ExportFiles } from './old-exports.ts'

withOwnNode()

const groupOf = async (topic: string | undefined) => (await api.get(`/v1/groups/${topic}`)).body

/** The status of the answer to a new message. */
async function writes(from: string | undefined, topic: string | undefined): Promise<number> {
  return (await api.post(`/v1/topics/${topic}/messages`, { from, content: 'now' })).status
}

test('an archived channel takes what was written since, and opens if it is unarchived', async () => {
  const exported = (isArchived: boolean, ...day: object[]): ExportFiles => ({
    'users.json': people('A1', 'A2'),
    'channels.json': [{ id: 'C1', name: 'fair', members: ['A1', 'A2'], is_archived: isArchived }],
    'fair/2021-01-01.json': day,
  })
  await bring('archived', exported(true))
  const here = await bring('archived', exported(true, say(1, 'A2'), say(2, 'A1')))
  expect(report).toMatchObject({ messages: 2, leftOut: new Map() })
  expect(await writes(here['A2'], here['C1'])).toBe(403)
  await bring('archived', exported(false))
  expect(await writes(here['A2'], here['C1'])).toBeLessThan(300)
  await api.call('PUT', `/v1/groups/${here['C1']}/writers`, { who: 'admins' })
  await bring('archived', exported(false))
  expect(await writes(here['A2'], here['C1'])).toBe(403)
})

test('a group that nobody could look after goes to a member, once it has one', async () => {
  const withMembers = (...members: string[]): ExportFiles => ({
    'users.json': people('B1'),
    'groups.json': [{ id: 'G1', name: 'attic', members }],
  })
  await bring('revived', withMembers())
  const here = await bring('revived', withMembers('B1'))
  expect(await groupOf(here['G1'])).toMatchObject({ owner: here['B1'], members: [here['B1']] })
})

test('a channel that becomes private keeps no outsider, also without tags', async () => {
  const users = people('D1', 'D2', 'D3')
  const channels = [{ id: 'C2', name: 'x', members: ['D1'] }]
  const here = await bring('short', { 'users.json': users, 'channels.json': channels })
  expect(await enters(here['D2'], here['C2'])).toBe(true)
  await bring('short', { 'users.json': users, 'groups.json': channels })
  expect((await groupOf(here['C2'])).members).toEqual([here['D1']])
})

test('who joins a channel while it is made private does not stay', async () => {
  const users = people('E1', 'E2')
  const channels = [{ id: 'C3', name: 'plans', members: ['E1'] }]
  const here = await bring('late', { 'users.json': users, 'channels.json': channels })
  await bring('late', { 'users.json': users, 'groups.json': channels }, {}, (calls) => ({
    async call(method, path, body) {
      if (method === 'PATCH') expect(await enters(here['E2'], here['C3'])).toBe(true)
      return calls.call(method, path, body)
    },
  }))
  expect((await groupOf(here['C3'])).members).toEqual([here['E1']])
})

test('who becomes active between two exports gets a login, their groups and their chats', async () => {
  const exported = (deleted: boolean): ExportFiles => ({
    'users.json': [{ id: 'F1', name: 'fred', deleted }, ...people('F2')],
    'groups.json': [{ id: 'G2', name: 'own', members: ['F1'] }],
    'dms.json': [{ id: 'D1', members: ['F1', 'F2'] }],
    'own/2021-01-01.json': [say(1, 'F1')],
    'D1/2021-01-01.json': [say(2, 'F2')],
  })
  await bring('back', exported(true))
  const here = await bring('back', exported(false))
  const fred = here['F1']
  expect((await api.get(`/v1/users/${fred}`)).body.login).toBe('fred')
  expect(await groupOf(here['G2'])).toMatchObject({ owner: fred, members: [fred], last: 1 })
  expect(await reads(fred, here['F2'])).toBe(true)
  await bring('back', exported(false))
  expect(report).toMatchObject({ people: 0, messages: 0 })
})

test('who becomes active gets their external id', async () => {
  const exported = (deleted: boolean): ExportFiles => ({
    'users.json': [{ id: 'H1', name: 'hana', deleted }],
    'channels.json': [],
  })
  await bring('external', exported(true), { externalId: 'corp:{login}' })
  const here = await bring('external', exported(false), { externalId: 'corp:{login}' })
  expect((await api.get('/v1/users/corp:hana')).body.user).toBe(here['H1'])
})

test('who takes over a login name does not get the account of the one who had it', async () => {
  const exported = (...names: string[]): ExportFiles => ({
    'users.json': names.map((name, i) => ({ id: `I${i}`, name })),
    'channels.json': [],
  })
  await bring('heir', exported('ida'), { sameLogins: true })
  const here = await bring('heir', exported('ida.old', 'ida'), { sameLogins: true })
  expect(here['I1']).not.toBe(here['I0'])
})

/** `users`: their addresses by their names. The first two are in a private channel, and have a chat. */
function mattermost(users: Record<string, string>, ...more: object[]): ExportFiles {
  const [first, second] = Object.keys(users)
  const teams = [{ name: 't', channels: [{ name: 'c' }] }]
  const replies = [{ user: first, message: 'two', create_at: 2_000 }]
  const post = { user: first, message: 'one', create_at: 1_000 }
  const lines = [
    { channel: { team: 't', name: 'c', type: 'P' } },
    ...Object.entries(users).map(([username, name], i) => ({
      user: { username, email: `${name}@example.org`, teams: i < 2 ? teams : [] },
    })),
    { post: { ...post, team: 't', channel: 'c', replies } },
    { direct_post: { ...post, channel_members: [first, second] } },
    ...more,
  ]
  return { 'import.jsonl': lines.map((line) => JSON.stringify(line)).join('\n') }
}

test('a user of Mattermost with another name or another address is the same person', async () => {
  const trial = await bring('renamed', mattermost({ jo: 'jo', kim: 'kim' }))
  const post = { team: 't', channel: 'c', user: 'kim', message: '@zoe', create_at: 3_000 }
  const here = await bring('renamed', mattermost({ zoe: 'jo', kim: 'kim.new' }, { post }))
  expect(report).toMatchObject({ people: 0, messages: 1, leftOut: new Map() })
  expect(here).toEqual(trial)
  const { messages } = (await api.get(`/v1/topics/${here['t:c']}/messages`)).body
  expect(messages[2].content.ent).toEqual([{ tp: 'MN', data: { val: here['jo'] } }])
  await bring('renamed', mattermost({ zoe: 'jo', kim: 'kim.new', jo: 'another' }))
  expect(report).toMatchObject({ people: 1, messages: 0 })
})

test('an account that two users of Mattermost might own goes to neither', async () => {
  const trial = await bring('reused', mattermost({ lea: 'lea', max: 'max' }))
  const later = mattermost({ lea: 'another', max: 'max', 'lea.old': 'lea' })
  await bring('reused', later)
  expect(report.people).toBe(2)
  expect((await groupOf(trial['t:c'])).members).not.toContain(trial['lea'])
  expect((await api.get(`/v1/users/${trial['lea']}`)).body.state).toBe('susp')
  await bring('reused', later)
  expect(report).toMatchObject({ people: 0, messages: 0 })
})

test('a new channel of Mattermost with the name of an old one gets a group of its own', async () => {
  const exported = (member: string, ...times: number[]): ExportFiles => {
    const teams = [{ name: 't', channels: [{ name: 'c' }] }]
    const post = { team: 't', channel: 'c', user: member, message: 'secret' }
    const lines = [
      { channel: { team: 't', name: 'c', type: 'P' } },
      ...['xia', 'yan'].map((username) => ({
        user: { username, teams: username === member ? teams : [] },
      })),
      ...times.map((at) => ({ post: { ...post, create_at: at } })),
    ]
    return { 'import.jsonl': lines.map((line) => JSON.stringify(line)).join('\n') }
  }
  const trial = await bring('namesake', exported('xia', 1_000))
  for (const [times, messages] of [
    [[], 0],
    [[2_000], 1],
    [[2_000, 3_000], 1],
  ] as const) {
    await bring('namesake', exported('yan', ...times))
    expect(report).toMatchObject({ messages, leftOut: new Map() })
    expect(await groupOf(trial['t:c'])).toMatchObject({ members: [trial['xia']], last: 1 })
  }
})

test('the progress of one system takes no export of another', async () => {
  const users = ['nora', 'olga'].map((name, i) => ({ id: `N${i}`, name }))
  const here = await bring('systems', { 'users.json': users, 'channels.json': [] })
  const other = bring('systems', mattermost({ nora: 'another', paul: 'paul' }))
  await expect(other).rejects.toThrow('of an export of slack')
  expect((await api.get(`/v1/users/${here['N1']}`)).body.state).toBe('ok')
})

test('namesakes who have left two servers of Mattermost do not share an account', async () => {
  const server = (name: string, left = 1) =>
    mattermost({ [name]: name, uwe: `uwe.${name}` }, { user: { username: 'uwe', delete_at: left } })
  const north = await bring('north', server('vera'))
  await changeKey()
  const south = await bring('south', server('wim'))
  expect(south['uwe']).not.toBe(north['uwe'])
  expect((await api.get('/v1/users/mattermost2:uwe')).body.user).toBe(south['uwe'])
  await changeKey()
  expect((await bring('west', server('xena'), { sameLogins: true }))['uwe']).toBe(north['uwe'])
  await changeKey()
  const back = await bring('south', mattermost({ wim: 'wim', uwe: 'uwe.wim' }))
  expect((await api.get(`/v1/users/${back['uwe']}`)).body.login).toBe('uwe')
})

test('an export of Mattermost that lacks most people is refused, and a few are told', async () => {
  const first = { admin: 'admin', rita: 'rita', sam: 'sam' }
  const post = { team: 't', channel: 'c', user: 'admin', message: 'built' }
  const hooks = ['a', 'b', 'c'].map((name, i) => ({
    post: { ...post, create_at: 3_000 + i, props: { override_username: name } },
  }))
  const here = await bring('servers', mattermost(first, ...hooks))
  const other = bring('servers', mattermost({ admin: 'another', tom: 'tom' }))
  await expect(other).rejects.toThrow('2 of its 3 people')
  expect((await api.get(`/v1/users/${here['rita']}`)).body.state).toBe('ok')
  await bring('servers', mattermost({ admin: 'admin', rita: 'rita' }, ...hooks))
  expect([...report.leftOut]).toEqual([[expect.stringContaining('count as deactivated'), 1]])
})

test('where people log in by their address, only that says whose an account is', async () => {
  const options = { externalId: 'corp:{email}' }
  const trial = await bring(
    'addresses',
    mattermost({ uma: 'uma', vic: 'vic', wes: 'wes' }),
    options,
  )
  const later = mattermost({ 'uma.old': 'uma', vic: 'vic', uma: 'second', wes: 'third' })
  await bring('addresses', later, options)
  const { body } = await api.get(`/v1/topics/${trial['vic']}/messages?as=${trial['uma']}`)
  expect(body.messages).toHaveLength(1)
  expect((await api.get('/v1/users/corp:third@example.org')).status).toBe(200)
})

/** The run ends when the cluster has carried out such a call, and before its answer comes. */
const endingAt =
  (last: RegExp) =>
  (calls: ApiCalls): Pick<ApiCalls, 'call'> => ({
    async call(method, path, body) {
      const answer = await calls.call<never>(method, path, body)
      if (last.test(`${method} ${path}`)) throw new Error('killed')
      return answer
    },
  })

test('members follow the latest export, also if the run before ended among them', async () => {
  const withMembers = (...members: string[]): ExportFiles => ({
    'users.json': people('P1', 'P2', 'P3'),
    'groups.json': [{ id: 'G3', name: 'half', members }],
  })
  const adding = bring('half', withMembers('P1', 'P2', 'P3'), {}, endingAt(/^PUT .*members/))
  await expect(adding).rejects.toThrow('killed')
  const here = await bring('half', withMembers('P3'))
  expect(await groupOf(here['G3'])).toMatchObject({ owner: here['P3'], members: [here['P3']] })
  await bring('half', withMembers('P2', 'P3'))
  await expect(bring('half', withMembers('P3'), {}, endingAt(/^DELETE/))).rejects.toThrow('killed')
  await bring('half', withMembers('P2', 'P3'))
  expect((await groupOf(here['G3'])).members).toContain(here['P2'])
})

test('a suspension follows the latest export, also if an answer was lost', async () => {
  const exported = (deleted: boolean): ExportFiles => ({
    'users.json': [{ id: 'Q1', name: 'quinn', deleted }],
    'channels.json': [],
  })
  const { Q1: user } = await bring('lost', exported(false))
  const stateAfter = async (deleted: boolean): Promise<string> => {
    await bring('lost', exported(deleted))
    return (await api.get(`/v1/users/${user}`)).body.state
  }
  await expect(bring('lost', exported(true), {}, endingAt(/suspend$/))).rejects.toThrow('killed')
  expect([await stateAfter(false), await stateAfter(true)]).toEqual(['ok', 'susp'])
  await expect(bring('lost', exported(false), {}, endingAt(/resume$/))).rejects.toThrow('killed')
  expect([await stateAfter(true), await stateAfter(false)]).toEqual(['susp', 'ok'])
  await api.post(`/v1/users/${user}/suspend`, {})
  expect([await stateAfter(true), await stateAfter(false)]).toEqual(['susp', 'susp'])
  await api.call('DELETE', `/v1/users/${user}`)
  expect(await stateAfter(true)).toBe('del')
})

test('a progress that is ahead of a restored cluster is refused', async () => {
  const exported = (...day: object[]): ExportFiles => ({
    'users.json': people('R1', 'R2'),
    'channels.json': [{ id: 'C1', name: 'rolled', members: ['R1'] }],
    'rolled/2021-01-01.json': day,
  })
  const place = join(folder, 'backups')
  const flotilla = (...words: string[]) => program([...words, ...adminWords()]).parseAsync()
  const here = await bring('rolled', exported(say(1, 'R1')))
  await flotilla('backup', 'create', place)
  const later = exported(say(1, 'R1'), say(2, 'R1'))
  await bring('rolled', later)
  const hasNoR2 = (calls: ApiCalls): Pick<ApiCalls, 'call'> => ({
    call: (method, path, body) =>
      calls.call(method, path.replace(here['R2']!, 'usrAAAAAAAAAAE'), body),
  })
  await expect(bring('rolled', later, {}, hasNoR2)).rejects.toThrow('lacks the account of "R2"')
  await api.call('DELETE', `/v1/groups/${here['C1']}`)
  await flotilla('backup', 'restore', place, '--topic', here['C1']!)
  await expect(bring('rolled', later)).rejects.toThrow('lacks the latest messages of "rolled"')
})

test('an erasure leaves the quote in an imported answer, like one that an app has written', async () => {
  const { Drafty } = createRequire(import.meta.url)('tinode-sdk')
  const thread = { thread_ts: '1609500001.0' }
  const here = await bring('erased', {
    'users.json': people('Q1', 'Q2'),
    'channels.json': [{ id: 'C1', name: 'erased', members: ['Q2', 'Q1'] }],
    'erased/2021-01-01.json': [say(1, 'Q1', { ...thread, reply_count: 1 }), say(2, 'Q2', thread)],
  })
  const path = `/v1/topics/${here['C1']}/messages`
  const content = Drafty.quote('Q1', here['Q1'], Drafty.init('at 1'))
  await api.post(path, { from: here['Q2'], content, head: { reply: ':1' } })
  await program(['users', 'erase', here['Q1']!, '--yes', ...adminWords()]).parseAsync()
  const quote = {
    txt: expect.stringMatching(/^Q1\sat 1/),
    fmt: expect.arrayContaining([expect.objectContaining({ tp: 'QQ' })]),
    ent: [{ tp: 'MN', data: { val: here['Q1'] } }],
  }
  expect((await api.get(path)).body.messages).toMatchObject([
    { seq: 2, content: quote },
    { seq: 3, content: quote },
  ])
})
