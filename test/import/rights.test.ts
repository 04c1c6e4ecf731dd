import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { FlotillaClient } from '../../src/client/client.ts'
import { ApiCalls } from '../../src/import/api-calls.ts'
import { ImportProgress } from '../../src/import/import-progress.ts'
import { Importer } from '../../src/import/importer.ts'
import type { ImportOptions } from '../../src/import/importer.ts'
import { readArchive } from '../../src/import/read-archive.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'
import { writeFolder } from './old-exports.ts'
import type { ExportFiles } from './old-exports.ts'

let node: EmbeddedNode
let api: ApiClient
let key: string
let count = 0
const folder = mkdtempSync(join(tmpdir(), 'import-rights-'))

beforeAll(async () => {
  node = await startNode()
  key = await node.newAppKey()
  api = new ApiClient(node.api, key)
}, 60_000)

afterAll(async () => {
  await node?.close()
  rmSync(folder, { recursive: true, force: true })
})

/** Returns what the people and groups of the archive are called here, by their ids there. */
async function bring(name: string, files: ExportFiles, options: Partial<ImportOptions> = {}) {
  const archive = await readArchive(writeFolder(join(folder, String(count++)), files), folder)
  const progress = new ImportProgress(join(folder, name))
  await progress.open()
  const calls = new ApiCalls({ addresses: [node.api], key })
  try {
    const settings = { sameLogins: false, withFiles: true, ...options }
    await new Importer({ archive, calls, progress, options: settings, shown: () => {} }).run()
    const here: Record<string, string | undefined> = {}
    for (const [id, { uid }] of await progress.people()) here[id] = uid
    for (const { id } of archive.chats) here[id] = (await progress.chat(id)).topic
    return here
  } finally {
    calls.close()
    await progress.close()
    await archive.close()
  }
}

const people = (...ids: string[]): object[] => ids.map((id) => ({ id, name: id }))

/** Whether the user gets into the group. */
async function enters(user: string | undefined, topic = ''): Promise<boolean> {
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  try {
    await client.connect()
    await client.loginToken((await api.post(`/v1/users/${user}/tokens`, {})).body.token)
    return (await client.subscribe(topic)).subscription !== null
  } finally {
    client.close()
  }
}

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

test('people whose login names become the same here do not share an account', async () => {
  const { user } = (await api.post('/v1/users', { login: 'eve', password: 'correct horse' })).body
  const users = ['eve', 'jo-li', 'jo_li', 'jo_li2'].map((name, i) => ({ id: `E${i}`, name }))
  const files = { 'users.json': users, 'channels.json': [] }
  const here = await bring('alike', files, { sameLogins: true })
  expect(here['E0']).toBe(user)
  expect(new Set(Object.values(here)).size).toBe(4)
})

test('an external id that is the same for everybody is refused', async () => {
  const files = { 'users.json': people('F1', 'F2'), 'channels.json': [] }
  await expect(bring('typo', files, { externalId: 'corp:{mail}' })).rejects.toThrow('same account')
})
