import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { patched } from '../../jepsen-lite/planted/patch.ts'
import type { Patch } from '../../jepsen-lite/planted/patch.ts'
import { root } from '../tidy-scan.ts'

describe('a patch', () => {
  const file = 'src/store/a.ts'
  const source = "import { b } from './b.ts'\n\nwrite(\n  1,\n  2,\n)\nsync()\n"
  const patch = (find: string, replace: string): Patch => ({ plants: 'K99', file, find, replace })

  test('replaces what it finds, however that is wrapped, and imports what it calls', () => {
    const among = [patch('sync()', "if (!planted('K20')) $&"), patch('write( 1, 2, )', 'write(3)')]
    expect(patched(file, source, among)).toBe(
      "import { planted } from '../../jepsen-lite/planted/fault-points.ts'; import { b } from './b.ts'\n\n" +
        "write(3)\nif (!planted('K20')) sync()\n",
    )
    expect(patched('src/store/b.ts', source, among)).toBe(source)
  })

  test.for([
    ['is not there', [patch('flush()', '')], /src\/store\/a\.ts .*K99.*0 times:\s+flush\(\)/s],
    ['is there twice', [patch('(', '')], /2 times/],
    ['was changed by another', [patch('write( 1', ''), patch('1, 2', '')], /overlaps/],
  ] as const)('is refused by name when its text %s', ([, among, says]) => {
    expect(() => patched(file, source, among)).toThrow(says)
  })
})

// Needs `npm run build`.
test('the source compiles with all patches, and a server of it is armed by its environment', () => {
  const run = (program: string, ...args: string[]) =>
    spawnSync(process.execPath, [join(root, program), ...args], {
      encoding: 'utf8',
      env: { ...process.env, FLOTILLA_FAULTS: 'plant:K99' },
    })
  expect(run('dist/jepsen-lite/planted/main.js')).toMatchObject({ stderr: '', status: 0 })
  const config = join(root, 'cluster-config/one-node.json')
  const server = run('dist-faulty/src/cli/main.js', 'serve', '--config', config)
  expect(server.stderr).toMatch(/"plant:K99" is unknown; there are K2, K10/)
  expect(server.status).not.toBe(0)
}, 120_000)

test('a selftest that ends with its reader has not passed', async () => {
  const store = mkdtempSync(join(tmpdir(), 'jepsen-lite-'))
  onTestFinished(() => rmSync(store, { recursive: true, maxRetries: 3 }))
  const main = join(root, 'dist/jepsen-lite/main.js')
  const harness = spawn(process.execPath, [main, 'selftest', '--only', 'K2', '--store', store])
  harness.stdout.destroy()
  let said = ''
  harness.stderr.on('data', (bytes: Buffer) => (said += String(bytes)))
  expect(await once(harness, 'close')).toEqual([3, null])
  expect(said).toContain('nobody reads')
}, 120_000)
