import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { isAnyAway, otherKeepers } from '../../src/node/file-side.ts'
import { startNode } from '../../src/node/start-node.ts'

test('a node does not start where its files are not', { timeout: 60_000 }, async () => {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-keeper-'))
  const bucket = join(data, 's3.json')
  const settings = { endpoint: 'http://127.0.0.1:9/b', accessKeyId: 'a', secretAccessKey: 'b' }
  writeFileSync(bucket, JSON.stringify(settings))
  const inBucket = { data, options: { 'file-s3': bucket } }

  await (await startNode(inBucket)).close()
  const node = await startNode({ data }) // nothing was stored yet, so people may still decide
  const body = new FormData()
  body.append('topic', 'newacc')
  body.append('file', new Blob(['a face']), 'a.txt')
  const headers = { 'x-tinode-apikey': node.apiKey }
  const stored = await fetch(`http://${node.client}/v0/file/u/`, { method: 'POST', headers, body })
  expect(stored.status).toBe(200)
  await node.close()

  await expect(startNode(inBucket)).rejects.toThrow(
    /files of this cluster are on its nodes.*without file-s3/s,
  )
  await (await startNode({ data })).close()
  rmSync(data, { recursive: true })
})

test.for([
  ['', 'n1'],
  ['s3.json', 'n2'],
])('with file-s3 "%s" %s differs; edges and older nodes never do', ([path, name]) => {
  const edges = [true, false].map((hasBucket) => ({ hasBucket, role: 'edge' }))
  const reports = [{ hasBucket: true }, { hasBucket: false }, {}, ...edges]
  const members = reports.map((_, i) => ({ index: i + 1, name: `n${i + 1}` }))
  const deps = {
    config: { options: { 'file-s3': path } },
    meta: { state: () => ({ members }) },
    placement: { reports: () => new Map(reports.map((it, i) => [i + 1, it])) },
  }
  expect(otherKeepers(deps as never)).toEqual([name])
  reports.push({ hasBucket: path !== '' })
  expect(otherKeepers(deps as never)).toEqual([])
})

test.for([
  [{ state: 'active' }, true],
  [{ state: 'draining' }, true],
  [{ state: 'joining' }, false],
  [{ state: 'removed' }, false],
  [{ state: 'active', role: 'edge' }, false],
] as const)('a member %o that is down may have copies: %s', ([down, isAway]) => {
  const members = [
    { index: 1, state: 'active' },
    { index: 2, ...down },
  ]
  const peers = { isUp: (node: number) => node === 1 }
  expect(isAnyAway({ meta: { state: () => ({ members }) }, peers } as never)).toBe(isAway)
})
