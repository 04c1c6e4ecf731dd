import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { CouldNotRun } from '../../jepsen-lite/could-not-run.ts'
import { readAttachFile } from '../../jepsen-lite/world/attach-file.ts'

const folder = mkdtempSync(join(tmpdir(), 'jepsen-lite-'))
afterAll(() => rmSync(folder, { recursive: true }))

test.for([
  ['{', /JSON/],
  ['{}', /no `nodes`/],
  ['{"nodes":[{"name":"a","client":"127.0.0.1:1"}]}', /nodes\[0\] has no text `admin`/],
  ['{"nodes":[{"name":"a","client":"here","admin":"127.0.0.1:1"}]}', /"here" is not host:port/],
  [
    JSON.stringify({ nodes: ['a', 'a'].map((name) => ({ name, client: 'h:1', admin: 'h:2' })) }),
    /two nodes a/,
  ],
] as const)('a file that makes no sense: %s', ([text, says]) => {
  const path = join(folder, 'cluster.json')
  writeFileSync(path, text)
  expect(() => readAttachFile(path)).toThrow(says)
  expect(() => readAttachFile(path)).toThrow(CouldNotRun)
})
