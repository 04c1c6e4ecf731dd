// Runs tests on other versions of Node: `npm run test:runtimes`, or `npm run test:runtimes -- 26.4.0 test/store`.
// The npm package `node` brings the program of each; it is installed in a temporary folder.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const words = process.argv.slice(2)
const versions = words.filter((word) => /^[\d.]+$/.test(word))
const paths = words.filter((word) => !/^[\d.]+$/.test(word))
/** What touches native code, the disk and sockets, and whole clusters. */
const usual = [
  'test/store',
  'test/tcp',
  'test/peer',
  'test/e2e/chat',
  'test/e2e/failover',
  'test/e2e/power',
]

const folder = mkdtempSync(join(tmpdir(), 'flotilla-runtimes-'))
const failed = []
try {
  for (const version of versions.length === 0 ? ['26.0.0', 'latest'] : versions) {
    const prefix = join(folder, version)
    execFileSync('npm', [
      'install',
      '--prefix',
      prefix,
      '--no-audit',
      '--no-fund',
      `node@${version}`,
    ])
    const node = join(prefix, 'node_modules/node/bin/node')
    console.log(`\n${execFileSync(node, ['--version'], { encoding: 'utf8' })}`)
    const tests = ['node_modules/vitest/vitest.mjs', 'run', ...(paths.length === 0 ? usual : paths)]
    if (spawnSync(node, tests, { stdio: 'inherit' }).status !== 0) failed.push(version)
  }
} finally {
  rmSync(folder, { recursive: true, force: true })
}
if (failed.length > 0) {
  console.error(`failed on Node ${failed.join(', ')}`)
  process.exitCode = 1
}
