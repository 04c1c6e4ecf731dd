import {
  copyFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openRepository } from '../../src/cli/commands/backup-place.ts'
import { program } from '../../src/cli/program.ts'
import { blockBytes } from '../../src/files/copy-format.ts'
import { startNode } from '../../src/node/start-node.ts'
import { realClock } from '../../src/node/system.ts'

// From the command line to a node in this process.

async function begin() {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-lost-'))
  const start = () => startNode({ data, options: { 'log-level': 'error' } })
  let node = await start()
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await node.close()
    rmSync(data, { recursive: true })
  })
  const authorization = `Bearer ${await node.newAppKey()}`
  const post = async (path: string, body: string, type = 'application/json') => {
    const headers = { authorization, 'content-type': type }
    const answer = await fetch(`http://${node.api}/v1${path}`, { method: 'POST', headers, body })
    return (await answer.json()) as { url: string; token: string }
  }
  await post('/users', '{"externalId":"shop:1"}')
  const { token } = await post('/users/shop:1/tokens', '{}')
  const copyOf = (url: string): string => {
    const copies = readdirSync(join(data, 'files'), { recursive: true, withFileTypes: true })
    const copy = copies.find((it) => it.isFile() && url.includes(it.name))!
    return join(copy.parentPath, copy.name)
  }
  const printed = vi.spyOn(process.stdout, 'write').mockImplementation(() => true)
  return {
    place: join(data, 'backups'),
    upload: async (text: string) => (await post('/users/shop:1/files', text, 'text/plain')).url,
    /** The content, or the status if there is none. */
    download: async (url: string) => {
      const headers = { 'x-tinode-apikey': node.apiKey, 'x-tinode-auth': `Token ${token}` }
      const answer = await fetch(`http://${node.client}${url}`, { headers })
      const text = await answer.text()
      return answer.ok ? text : answer.status
    },
    /** `between` gets the folder of the store. */
    restart: async (between: (store: string) => void) => {
      await node.close()
      between(join(data, 'data'))
      node = await start()
    },
    copyOf,
    lose: (url: string) => rmSync(copyOf(url)),
    flotilla: async (...words: string[]): Promise<unknown> => {
      const where = ['--admin', node.admin, '--secret-file', join(data, 'secret')]
      await program([...words, ...where, '--json']).parseAsync()
      return JSON.parse(String(printed.mock.lastCall![0]))
    },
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

test('the only node pushes out no backup once it has found its store damaged, until somebody ends that', async () => {
  const { place, restart, flotilla } = await begin()
  const create = () => flotilla('backup', 'create', place, '--keep', '1')
  const ids = () => openRepository(place, undefined).ids()
  await create()
  const [sound] = await ids()
  const before = new Map<string, Buffer>()
  await restart((store) => {
    for (const name of readdirSync(store).filter((it) => it.endsWith('.ldb'))) {
      const [path, bytes] = [join(store, name), readFileSync(join(store, name))]
      before.set(path, bytes)
      // Before the footer stands the checksum of the last block, which LevelDB does not look at.
      writeFileSync(path, bytes.with(-49, bytes.at(-49)! ^ 1))
    }
  })
  await expect(create()).rejects.toThrow(/is saved, but.*checksum.*No backup is removed/)

  // No table shows it any more, as after a merge.
  await restart(() => before.forEach((bytes, path) => writeFileSync(path, bytes)))
  await expect(create()).rejects.toThrow('No backup is removed')
  expect(await ids()).toEqual([sound, expect.anything(), expect.anything()])

  await restart((store) => rmSync(join(store, 'SUSPECT')))
  await create()
  expect(await ids()).toHaveLength(1)
})
