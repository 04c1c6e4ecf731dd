import { execFileSync, spawn } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { successivePorts } from '../jepsen-lite/world/free-ports.ts'
import { until } from './e2e/cluster.ts'
import { root } from './tidy-scan.ts'

/** Nothing of the repository is above it, so no module can come from there. */
const folder = mkdtempSync(join(tmpdir(), 'flotilla-release-'))
afterAll(() => rm(folder, { recursive: true }), 60_000)

test('the archive of a release runs where it is unpacked, and needs nothing but Node', async () => {
  const words = [join(root, 'build/release.mjs'), folder]
  const archive = execFileSync(process.execPath, words, { encoding: 'utf8' }).trim()
  execFileSync('sha256sum', ['--check', `${basename(archive)}.sha256`], { cwd: folder })
  execFileSync('tar', ['-xzf', archive], { cwd: folder })
  const program = join(folder, basename(archive, '.tar.gz'), 'bin/flotilla')
  const env = { PATH: `${dirname(process.execPath)}:/usr/bin:/bin`, HOME: folder }
  const ran = execFileSync(program, ['--version'], { env, encoding: 'utf8' })
  expect(basename(archive)).toBe(`flotilla-${ran.trim()}.tar.gz`)

  const port = await successivePorts(4)
  const up = ['up', '--nodes', '1', '--dir', join(folder, 'cluster'), '--base-port', String(port)]
  const cluster = spawn(program, up, { env, cwd: folder, stdio: ['ignore', 'pipe', 'pipe'] })
  let said = ''
  for (const out of [cluster.stdout, cluster.stderr]) {
    out.on('data', (text: Buffer) => (said += String(text)))
  }
  try {
    const page = await until(
      'the chat page',
      async () => {
        if (cluster.exitCode !== null) throw new Error(said)
        return (await fetch(`http://127.0.0.1:${port}/`)).text()
      },
      60_000,
    )
    expect(page).toContain('<title>')
  } finally {
    const gone = new Promise((end) => cluster.once('exit', end))
    cluster.kill('SIGTERM')
    await gone
  }
}, 240_000)
