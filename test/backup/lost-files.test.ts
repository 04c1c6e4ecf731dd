import {
  copyFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { VitalsReport } from '../../src/admin/vitals.ts'
import type { BackupManifest } from '../../src/backup/manifest.ts'
import { Repository } from '../../src/backup/repository.ts'
import { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { openRepository } from '../../src/cli/commands/backup-place.ts'
import { program } from '../../src/cli/program.ts'
import { blockBytes } from '../../src/files/copy-format.ts'
import { FileCommits } from '../../src/files/file-commits.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import { startNode } from '../../src/node/start-node.ts'
import { realClock } from '../../src/node/system.ts'
import { counterValue, inboxKey } from '../../src/partition/rows.ts'
import { noMetrics } from '../../src/ports.ts'
import { LevelStore } from '../../src/store/level-store.ts'

// From the command line to a node in this process.

async function beginEmpty() {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-lost-'))
  const start = () => startNode({ data, options: { 'log-level': 'error' } })
  let node = await start()
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await node.close()
    rmSync(data, { recursive: true })
  })
  const printed = vi.spyOn(process.stdout, 'write').mockImplementation(() => true)
  /** For commands that ask no node. */
  const offline = async (...words: string[]): Promise<unknown> => {
    await program([...words, '--json']).parseAsync()
    return JSON.parse(String(printed.mock.lastCall![0]))
  }
  return {
    data,
    node: () => node,
    /** `between` gets the folder of the store. */
    restart: async <T>(between: (store: string) => T) => {
      await node.close()
      const result = await between(join(data, 'data'))
      node = await start()
      return result
    },
    offline,
    flotilla: (...words: string[]) =>
      offline(...words, '--admin', node.admin, '--secret-file', join(data, 'secret')),
  }
}

/** With one user. */
async function begin() {
  const { data, node, ...commands } = await beginEmpty()
  const authorization = `Bearer ${await node().newAppKey()}`
  const post = async (path: string, body: string, type = 'application/json') => {
    const headers = { authorization, 'content-type': type }
    const answer = await fetch(`http://${node().api}/v1${path}`, { method: 'POST', headers, body })
    return (await answer.json()) as { url: string; token: string }
  }
  await post('/users', '{"externalId":"shop:1"}')
  const { token } = await post('/users/shop:1/tokens', '{}')
  const copyOf = (url: string): string => {
    const copies = readdirSync(join(data, 'files'), { recursive: true, withFileTypes: true })
    const copy = copies.find((it) => it.isFile() && url.includes(it.name))!
    return join(copy.parentPath, copy.name)
  }
  return {
    ...commands,
    place: join(data, 'backups'),
    upload: async (text: string) => (await post('/users/shop:1/files', text, 'text/plain')).url,
    /** The content, or the status if there is none. */
    download: async (url: string) => {
      const headers = { 'x-tinode-apikey': node().apiKey, 'x-tinode-auth': `Token ${token}` }
      const answer = await fetch(`http://${node().client}${url}`, { headers })
      const text = await answer.text()
      return answer.ok ? text : answer.status
    },
    copyOf,
    lose: (url: string) => rmSync(copyOf(url)),
  }
}

test('a backup gives back the files that the cluster has lost, and no others', async () => {
  const { place, upload, download, lose, flotilla } = await begin()
  const [kept, lost, deleted] = [await upload('kept'), await upload('lost'), await upload('gone')]
  await flotilla('backup', 'create', place)
  lose(lost)
  lose(deleted)
  await flotilla('file', 'delete', deleted, '--yes')
  expect(await download(lost)).toBe(503)

  expect(await flotilla('backup', 'restore', place, '--files')).toMatchObject({ files: 1 })
  expect(await Promise.all([kept, lost, deleted].map(download))).toEqual(['kept', 'lost', 404])
  expect(await flotilla('backup', 'restore', place, '--files')).toMatchObject({ files: 0 })
})

test('a lost file does not count as back until the voters of its partition have it', async () => {
  const { place, upload, lose, flotilla } = await begin()
  const url = await upload('lost')
  await flotilla('backup', 'create', place)
  lose(url)
  vi.spyOn(FileCommits.prototype, 'recommit').mockResolvedValue(false)

  await expect(flotilla('backup', 'restore', place, '--files')).rejects.toThrow('too few nodes')
})

test('a backup mends copies that are there, but damaged before their end or of another file', async () => {
  const { place, upload, download, copyOf, flotilla } = await begin()
  const long = 'x'.repeat(blockBytes + 1)
  const [rotten, mixedUp, sound] = [await upload(long), await upload('one'), await upload('two')]
  await flotilla('backup', 'create', place)
  writeFileSync(copyOf(rotten), 'y', { flag: 'r+' })
  copyFileSync(copyOf(sound), copyOf(mixedUp))
  expect(await Promise.all([rotten, mixedUp].map(download))).toEqual([503, 503])

  expect(await flotilla('backup', 'restore', place, '--files')).toMatchObject({ files: 2 })
  expect(await Promise.all([rotten, mixedUp, sound].map(download))).toEqual([long, 'one', 'two'])
})

test('a file that is damaged in the backup holds up no other, and the command fails', async () => {
  const { place, upload, download, lose, flotilla } = await begin()
  const urls = [await upload('one'), await upload('two')]
  await flotilla('backup', 'create', place)
  urls.forEach(lose)
  const { files } = await openRepository(place, undefined).named('latest', realClock)
  const chunk = files[0]!.chunks[0]!
  rmSync(join(place, 'chunks', chunk.slice(0, 2), chunk))

  await expect(flotilla('backup', 'restore', place, '--files')).rejects.toThrow(files[0]!.id)
  expect((await Promise.all(urls.map(download))).filter((it) => it === 503)).toHaveLength(1)
})

test('the command fails while the cluster misses a file that the backup lacks, too', async () => {
  const { place, upload, copyOf, lose, flotilla } = await begin()
  const [lost, found, deleted] = [await upload('lost'), await upload('found'), await upload('gone')]
  const [path, bytes] = [copyOf(found), readFileSync(copyOf(found))]
  for (const url of [lost, found, deleted]) lose(url)
  await expect(flotilla('backup', 'create', place)).rejects.toThrow('lacks 3 files')
  writeFileSync(path, bytes)
  await flotilla('file', 'delete', deleted, '--yes')

  const restore = () => flotilla('backup', 'restore', place, '--files')
  await expect(restore()).rejects.toThrow(/still lost.*\n {2}fil:\S+: the backup lacks it, too$/)
  await flotilla('file', 'delete', lost, '--yes')
  expect(await restore()).toMatchObject({ files: 0, faults: [] })
})

/** Returns what puts the old bytes back. Then no table shows the damage, as after a merge. */
function damageTables(store: string): () => void {
  const paths = readdirSync(store).flatMap((it) => (it.endsWith('.ldb') ? join(store, it) : []))
  const before = new Map(paths.map((path) => [path, readFileSync(path)]))
  // Before the footer stands the checksum of the last block, which LevelDB does not look at.
  before.forEach((bytes, path) => writeFileSync(path, bytes.with(-49, bytes.at(-49)! ^ 1)))
  return () => before.forEach((bytes, path) => writeFileSync(path, bytes))
}

test('the only node pushes out no backup once it has found its store damaged, until somebody ends that', async () => {
  const { place, restart, flotilla } = await begin()
  const create = () => flotilla('backup', 'create', place, '--keep', '1')
  const ids = () => openRepository(place, undefined).ids()
  await create()
  const [sound] = await ids()
  const hideDamage = await restart(damageTables)
  await expect(create()).rejects.toThrow(/is saved, but.*checksum.*No backup is removed/)

  await restart(hideDamage)
  await expect(create()).rejects.toThrow('No backup is removed')
  expect(await ids()).toEqual([sound, expect.anything(), expect.anything()])

  const said = vi.spyOn(process.stderr, 'write').mockImplementation(() => true)
  const full = Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' })
  const save = vi.spyOn(Repository.prototype, 'save').mockRejectedValue(full)
  await expect(create()).rejects.toThrow('no room left')
  expect(said.mock.calls.join()).toContain('may be the only sound')
  expect(await ids()).toHaveLength(3)
  save.mockRestore()

  await restart((store) => rmSync(join(store, 'SUSPECT')))
  await create()
  expect(await ids()).toHaveLength(1)
})

/** The node passes for one that has joined later: it knows of no damage. Its true vitals are those of the first, unless that `isDown`. */
function asLaterNode(first: { isDown: boolean }): void {
  const part = Reflect.get(AdminClient.prototype, 'part')
  vi.spyOn(AdminClient.prototype, 'part').mockImplementation(async function (
    this: AdminClient,
    ...call
  ) {
    const reply = await part.apply(this, call)
    if (call[1] === '/v1/status') return { ...reply, body: { ...reply.body!, damage: undefined } }
    if (call[1] !== '/v1/vitals') return reply
    const [own] = (reply.body as VitalsReport).nodes
    const nodes = [
      { name: 'e0', role: 'edge', vitals: null },
      { ...own, vitals: first.isDown ? null : own!.vitals },
      { name: 'n2', role: 'data', vitals: null },
    ]
    return { ...reply, body: { nodes } }
  })
}

/** The place is full when the next backup is saved. */
function fillPlace(): void {
  const full = Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' })
  vi.spyOn(Repository.prototype, 'save').mockRejectedValueOnce(full)
}

test('a backup through another node hears of the damage, and remembers it while the damaged one is down', async () => {
  const { place, restart, flotilla } = await begin()
  const create = () => flotilla('backup', 'create', place, '--keep', '1')
  const first = { isDown: false }
  asLaterNode(first)
  await create()
  await restart(damageTables)
  await expect(create()).rejects.toThrow(/is saved, but.*checksum/)
  first.isDown = true
  vi.spyOn(process.stderr, 'write').mockImplementation(() => true)
  fillPlace()
  await expect(create()).rejects.toThrow(/is saved, but.*checksum/)
  expect(await openRepository(place, undefined).ids()).toHaveLength(3)
})

test('while the oldest node with data is down, backups are removed only from a full place', async () => {
  const { place, flotilla } = await begin()
  const create = () => flotilla('backup', 'create', place, '--keep', '1')
  const said = vi.spyOn(process.stderr, 'write').mockImplementation(() => true)
  const first = { isDown: true }
  asLaterNode(first)
  await create()
  expect(await create()).toMatchObject({ removed: [] })
  expect(said.mock.calls.join()).toContain('n1 does not answer')
  fillPlace()
  expect(await create()).toMatchObject({ removed: { length: 1 } })
  first.isDown = false
  expect(await create()).toMatchObject({ removed: { length: 2 } })
})

test('a backup of a damaged store says so, and is restored only by its id', async () => {
  const { place, restart, flotilla, offline } = await begin()
  await flotilla('backup', 'create', place)
  const hideDamage = await restart(damageTables)
  await expect(flotilla('backup', 'create', place)).rejects.toThrow('is saved, but')
  await restart((store) => {
    hideDamage()
    return offline('backup', 'rescue', place, '--data', dirname(store))
  })
  const { backups } = (await offline('backup', 'list', place)) as { backups: BackupManifest[] }
  const marked = expect.stringContaining('checksum')
  expect(backups.map((it) => it.damage)).toEqual([undefined, marked, marked])
  await expect(offline('backup', 'verify', place)).rejects.toThrow('may have wrong rows')
  const said = vi.spyOn(process.stderr, 'write').mockImplementation(() => true)
  await offline('backup', 'export', place)
  await expect(offline('backup', 'show', place, 'grpAAAAAAAAAAE')).rejects.toThrow('has no')
  expect(said.mock.calls.join().match(/may have wrong rows/g)).toHaveLength(2)

  const restore = (...words: string[]) => flotilla('backup', 'restore', place, ...words)
  await expect(restore()).rejects.toThrow('Name the backup')
  await expect(restore('--user', 'ann')).rejects.toThrow('Name the backup')
  await expect(restore(backups[1]!.id)).rejects.toThrow('not empty')
  expect(await restore('--files')).toMatchObject({ faults: [] })
})

test('a backup of a cluster that has once lost something is restored by its id', async () => {
  const { place, restart, upload, flotilla, offline } = await begin()
  await upload('a file')
  await restart(async (folder) => {
    const store = await LevelStore.open(folder, { onFatal: () => {}, metrics: noMetrics })
    // Partition 1 has taken messages that partition 2 has forgotten.
    const key = Buffer.concat([groupPrefix(1), inboxKey(2)])
    await store.write([{ key, value: counterValue(9) }])
    await store.close()
  })
  const { id } = (await flotilla('backup', 'create', place)) as BackupManifest
  const empty = await beginEmpty()
  const restore = (...words: string[]) => empty.flotilla('backup', 'restore', place, ...words)
  await expect(restore()).rejects.toThrow(/does not fit together.*name its id/)
  await expect(restore(id)).rejects.toThrow('The restore has finished')
  expect(await empty.flotilla('users', 'show', 'shop:1')).toMatchObject({ state: 'ok' })

  // That stays so, and must hide no new damage.
  await expect(offline('backup', 'verify', place)).rejects.toThrow('does not fit together')
  const { files } = await openRepository(place, undefined).named(id, realClock)
  const chunk = files[0]!.chunks[0]!
  rmSync(join(place, 'chunks', chunk.slice(0, 2), chunk))
  await expect(offline('backup', 'verify', place)).rejects.toThrow(files[0]!.id)
})

test('a backup that is saved does not fail because the node is slow to tell its status', async () => {
  const { place, flotilla } = await begin()
  const status = Reflect.get(AdminClient.prototype, 'status')
  vi.spyOn(AdminClient.prototype, 'status').mockImplementation(function (this: AdminClient) {
    const isSaved = existsSync(join(place, 'backups'))
    return isSaved ? Promise.reject(new Error('no answer within 2 s')) : status.call(this)
  })
  expect(await flotilla('backup', 'create', place, '--keep', '1')).toMatchObject({ removed: [] })
})

test.for([
  ['verify', 'rows'],
  ['verify', 'a file'],
  ['export', 'rows'],
] as const)('%s calls it no damage if an erasure takes %s away under it', async ([verb, what]) => {
  const { place, upload, flotilla, offline } = await begin()
  await upload('a file')
  await flotilla('backup', 'create', place)
  await flotilla('users', 'erase', 'shop:1', '--yes')
  const { files, partitions } = await openRepository(place, undefined).named('latest', realClock)
  const chunk = what === 'rows' ? partitions.flat()[0] : files[0]!.chunks[0]
  onceBefore(chunk!, () => flotilla('backup', 'erase', place))

  await expect(offline('backup', verb, place)).rejects.toThrow(/taken out of.*Start again$/)
  expect(await offline('backup', 'verify', place)).toMatchObject({ files: 0, faults: [] })
})

test('nor if --keep removes the backup', async () => {
  const { place, upload, flotilla, offline } = await begin()
  const url = await upload('a file')
  await flotilla('backup', 'create', place)
  await flotilla('file', 'delete', url, '--yes')
  const { files } = await openRepository(place, undefined).named('latest', realClock)
  onceBefore(files[0]!.chunks[0]!, () => flotilla('backup', 'create', place, '--keep', '1'))

  await expect(offline('backup', 'verify', place)).rejects.toThrow('was removed while it was read')
})

/** Holds the next reader of this chunk up until `happens` is done. */
function onceBefore(chunk: string, happens: () => Promise<unknown>): void {
  const get = Reflect.get(Repository.prototype, 'get')
  const held = vi.spyOn(Repository.prototype, 'get')
  held.mockImplementation(async function (this: Repository, name) {
    if (name === chunk) {
      held.mockRestore()
      await happens()
    }
    return get.call(this, name)
  })
}
