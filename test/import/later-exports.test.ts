import { expect, test } from 'vitest'
import { api, bring, enters, people, reads, report, say } from './import-node.ts'
import type { ExportFiles } from './old-exports.ts'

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
