import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll } from 'vitest'
import { FlotillaClient } from '../../src/client/client.ts'
import { ApiCalls } from '../../src/import/api-calls.ts'
import { ImportProgress } from '../../src/import/import-progress.ts'
import { earlierPeople } from '../../src/import/imported-people.ts'
import { Importer } from '../../src/import/importer.ts'
import type { ImportOptions, ImportReport } from '../../src/import/importer.ts'
import { readArchive } from '../../src/import/read-archive.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'
import { writeFolder } from './old-exports.ts'
import type { ExportFiles } from './old-exports.ts'

let node: EmbeddedNode
export let api: ApiClient
let key: string
let count = 0
/** Of the latest import. */
export let report: ImportReport
/** Of a group. */
export const maxMembers = 12
export let folder: string

/** Gives the test file that calls it a node of its own to import into. */
export function withOwnNode(more = {}): void {
  folder = mkdtempSync(join(tmpdir(), 'import-rights-'))
  beforeAll(async () => {
    const options = { 'max-subscriber-count': maxMembers, ...more }
    node = await startNode({ data: join(folder, 'node'), options })
    key = await node.newAppKey()
    api = new ApiClient(node.api, key)
  }, 60_000)
  afterAll(async () => {
    await node?.close()
    rmSync(folder, { recursive: true, force: true })
  })
}

/** Returns what the people and groups of the archive are called here, by their ids there. */
export async function bring(
  name: string,
  files: ExportFiles,
  options: Partial<ImportOptions> = {},
  meddle = (calls: ApiCalls): Pick<ApiCalls, 'call'> => calls,
) {
  const progress = new ImportProgress(join(folder, name))
  await progress.open()
  const path = writeFolder(join(folder, String(count++)), files)
  const archive = await readArchive(path, folder, await earlierPeople(progress, options.externalId))
  const calls = new ApiCalls({ addresses: [node.api], key })
  try {
    const settings = { sameLogins: false, withFiles: true, ...options }
    const deps = { archive, calls: meddle(calls), progress, options: settings, shown: () => {} }
    report = await new Importer(deps).run()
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

/** The command has a key of its own for each import. */
export async function changeKey(): Promise<void> {
  key = await node.newAppKey()
}

/** What tells a command where the node is. */
export const adminWords = (): string[] => [
  '--admin',
  node.admin,
  '--secret-file',
  join(folder, 'node', 'secret'),
]

export const apiWords = (): string[] => ['--api', node.api]

export const people = (...ids: string[]): object[] => ids.map((id) => ({ id, name: id }))

/** Lets the user do something in an app. */
export async function inApp<T>(
  user: string | undefined,
  act: (client: FlotillaClient) => Promise<T>,
): Promise<T> {
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  try {
    await client.connect()
    await client.loginToken((await api.post(`/v1/users/${user}/tokens`, {})).body.token)
    return await act(client)
  } finally {
    client.close()
  }
}

/** What a download gives: the text, or the status of a refusal. Without a user: to somebody who has not logged in. */
export async function fetched(url: string, user?: string): Promise<string | number> {
  const headers: Record<string, string> = { 'x-tinode-apikey': node.apiKey }
  if (user !== undefined)
    headers['x-tinode-auth'] =
      `Token ${(await api.post(`/v1/users/${user}/tokens`, {})).body.token}`
  const answer = await fetch(`http://${node.client}${url}`, { headers })
  const text = await answer.text()
  return answer.ok ? text : answer.status
}

/** Whether the user gets into the group. */
export function enters(user: string | undefined, topic = ''): Promise<boolean> {
  return inApp(user, async (client) => (await client.subscribe(topic)).subscription !== null)
}

export const say = (ts: number, user: string, more = {}): object => {
  return { user, text: `at ${ts}`, ts: `${1_609_500_000 + ts}.0`, ...more }
}

export async function reads(user: string | undefined, topic: string | undefined): Promise<boolean> {
  const { body } = await api.get(`/v1/topics/${topic}/messages?as=${user}`)
  return body.messages?.length > 0
}
