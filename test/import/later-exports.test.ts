import { expect, test } from 'vitest'
import { api, bring, people, report, say } from './import-node.ts'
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
