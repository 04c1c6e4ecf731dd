import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { stockApiKey } from '../../src/config/secrets.ts'
import { dist, program, until } from './cluster.ts'
import { RawClient } from './raw-client.ts'
import { canTrace, Traced } from './traced.ts'

/** Whatever a process has made is synced, with every name on its path, before it tells anybody (P1). */
const top = realpathSync(mkdtempSync(join(tmpdir(), 'flotilla-names-')))
afterAll(() => rmSync(top, { recursive: true }))

const newRoot = (): string => mkdtempSync(join(top, 'root-'))

/** What a loss of power may take without harm. */
const dispensable = [
  /\/log\/lock(\/|$)/, // holds nothing, and is made anew
  /\/reserve$/, // holds nothing
  /\/data\/(\d+\.(log|ldb)|MANIFEST-\d+|LOG)$/, // LevelDB syncs them when it needs them; until then the log has the rows
  /\/(snowflake-ceiling|known-time)$/, // replaced in the background, and the old ones hold until that is done
  /\.draft$/, // has not replaced anything yet
  /\/messages(\/|$)/, // an import sorts them anew at each run
  /\/done\/LOG$/, // LevelDB's diary
]

function atRisk(process: Traced, said: string): string[] {
  return process.unsyncedAt(said).filter((path) => !dispensable.some((it) => it.test(path)))
}

/** Runs `code` with these modules of the build, and returns what is at risk behind it. */
async function afterScript(modules: readonly string[], code: string, root = newRoot()) {
  const urls = modules.map((it) => pathToFileURL(join(dist, 'src', it)).href)
  const script = `
    for (const url of ${JSON.stringify(['node:fs', ...urls])}) Object.assign(globalThis, await import(url))
    ${code}
    console.log('that was all')`
  const ran = await new Traced(root, ['--input-type=module', '-e', script]).end()
  return atRisk(ran, 'that was all')
}

describe.runIf(canTrace)('where strace can run', () => {
  test('the trace shows what was not synced, or too early, or in the wrong folder', async () => {
    const code = `
      const sync = (path) => fsyncSync(openSync(path))
      mkdirSync('a/b', { recursive: true })
      for (const name of ['whole', 'draft', 'gone']) writeFileSync('a/b/' + name, 'x', { flush: true })
      writeFileSync('a/b/content', 'x')
      sync('a/b')
      sync('.')
      renameSync('a/b/draft', 'a/b/renamed')
      linkSync('a/b/whole', 'linked')
      unlinkSync('a/b/gone')`
    expect(await afterScript([], code)).toEqual(['a/b', 'a/b/content', 'a/b/renamed', 'linked'])
  })

  describe('the first run of a node', () => {
    let node: Traced
    let fileUrl: string
    const commands: Record<string, Traced> = {}

    beforeAll(async () => {
      const root = newRoot()
      const [peer, client, admin, api] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`)
      const cluster = { name: 'c', partitions: 1, profile: 'development', secretFile: 'a/b/secret' }
      const nodes = [{ name: 'n1', peer, client, admin, api, data: 'c/d/n1' }]
      writeFileSync(join(root, 'cluster.json'), JSON.stringify({ cluster, nodes }))
      node = new Traced(root, [program, 'serve', '--config', 'cluster.json', '--until-stdin-ends'])
      try {
        await until('a node', async () => (await fetch(`http://${admin}/readyz`)).ok, 90_000)
        const ann = await RawClient.signUp(client!, 'ann')
        await ann.publish(await ann.newGroup(), 'hello')
        fileUrl = await upload(client!, ann.token)
        ann.close()
        const where = ['--admin', admin!, '--secret-file', join(root, cluster.secretFile), '--json']
        const run = (...words: string[]) =>
          new Traced(newRoot(), [program, ...words, ...where]).end()
        commands['backup'] = await run('backup', 'create', 'e/f')
        commands['export'] = await run('users', 'export', ann.uid, '--out', 'ann.gz')
        commands['import'] = await run('import', slackExport(), '--progress', 'g/h', '--api', api!)
      } finally {
        await node.end()
      }
    }, 240_000)

    test('before the first message is acknowledged', () => {
      expect(atRisk(node, '"seq":1')).toEqual([])
    })

    test('before the first upload is', () => {
      expect(atRisk(node, `"url":"${fileUrl}`)).toEqual([])
    })

    test.for([
      ['backup', '"bytes"'],
      ['export', 'ann.gz'],
      ['import', 'logins.csv'],
    ] as const)('before the command for its %s tells the result', ([name, said]) => {
      expect(atRisk(commands[name]!, said)).toEqual([])
    })
  })

  test('a new secret', async () => {
    const words = [program, 'key', 'new', '--secret-file', 'a/b/secret']
    expect(atRisk(await new Traced(newRoot(), words).end(), 'copy it to every node')).toEqual([])
  })

  test('the folder of a local cluster', async () => {
    const code = `await openClusterFolder({ dir: 'a/b', name: 'c', nodes: 1, options: {}, environment: {} })`
    expect(await afterScript(['cli/cluster/cluster-folder.js'], code)).toEqual([])
  })

  test.for([
    ['log', 'store/segmented-log.js', `SegmentedLog.open('a/log', { metrics: noMetrics })`],
    ['store', 'store/level-store.js', `LevelStore.open('a/data', { metrics: noMetrics })`],
  ] as const)('a new %s, whatever else is synced beside it', async ([, module, opening]) => {
    expect(await afterScript([module, 'ports.js'], `await ${opening}`)).toEqual([])
  })

  // As by another write at the same time, or by a process that was killed.
  describe('a folder that somebody else has made and not synced', () => {
    test('for the copy of an upload', async () => {
      const code = `
        const copies = await Copies.open('files', 1)
        writeFileSync('files/coming/1', 'x')
        mkdirSync('files/1')
        await copies.place('files/coming/1', fileIdFromBytes(new Uint8Array(16)))`
      expect(await afterScript(['files/copies.js', 'ids/file-id.js'], code)).toEqual([])
    })

    test('for a chunk of a backup', async () => {
      const code = `
        const storage = openStorage('place')
        await storage.write('chunks/aa/1', Buffer.from('x'))
        mkdirSync('place/chunks/bb')
        await storage.write('chunks/bb/2', Buffer.from('x'))`
      expect(await afterScript(['backup/storage.js'], code)).toEqual([])
    })
  })

  test('damaged files that are set aside', async () => {
    const root = newRoot()
    for (const name of ['data', 'log']) mkdirSync(join(root, name))
    writeFileSync(join(root, 'log/1.seg'), 'x')
    const code = `await setAside('.', 'log', 'damaged-1')`
    expect(await afterScript(['store/damage.js'], code, root)).toEqual([])
  })
})

/** Resolves with the URL of the file. */
async function upload(address: string, token: string): Promise<string> {
  const body = new FormData()
  body.set('file', new Blob(['bytes']), 'a.bin')
  const headers = { 'X-Tinode-APIKey': stockApiKey, 'X-Tinode-Auth': `Token ${token}` }
  const answer = await fetch(`http://${address}/v0/file/u/`, { method: 'POST', body, headers })
  return ((await answer.json()) as { ctrl: { params: { url: string } } }).ctrl.params.url
}

/** With one person, who gets a password. */
function slackExport(): string {
  const folder = newRoot()
  writeFileSync(join(folder, 'users.json'), JSON.stringify([{ id: 'U1', name: 'bertha' }]))
  writeFileSync(join(folder, 'channels.json'), '[]')
  return folder
}
