import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { exitCodes } from '../../src/cli/exit-codes.ts'
import { packageFolder } from '../../src/node/version.ts'

/** Runs the built program as `"$@"` of a script. Nobody reads the script's stdout. */
async function endOf(script: string, words: readonly string[]) {
  const cwd = mkdtempSync(join(tmpdir(), 'flotilla-output-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const program = [process.execPath, join(packageFolder(), 'dist/src/cli/flotilla.cjs')]
  const child = spawn('sh', ['-c', script, 'sh', ...program, ...words], { cwd })
  child.stdout.destroy()
  const [stderr] = await Promise.all([text(child.stderr), once(child, 'exit')])
  return { code: child.exitCode, stderr }
}

test.for([
  ['"$@" > /dev/full', 'ENOSPC'],
  ['ulimit -f 1; "$@" > only-the-beginning-fits', 'EFBIG'],
] as const)(
  'output that cannot be written is a failure, told in one line: %s',
  async ([to, why]) => {
    expect(await endOf(to, ['config', 'reference'])).toEqual({
      code: exitCodes.failed.code,
      stderr: expect.stringMatching(`^flotilla: the output is not complete: ${why}.*\n$`),
    })
  },
)

test.for([
  ['app list', exitCodes.ok.code],
  ['app list --json', exitCodes.failed.code],
  ['app new', exitCodes.failed.code],
] as const)('%s, whose reader is gone, ends with %i', async ([line, code]) => {
  const app = { id: 'a', key: 'secret', scopes: [], createdAt: 0, note: '' }
  await using node = createServer(({ method, url }, to) =>
    to
      .setHeader('content-type', 'application/json')
      .end(JSON.stringify(url === '/healthz' ? { alive: true } : method === 'GET' ? [app] : app)),
  )
  await once(node.listen(0, '127.0.0.1'), 'listening')
  const where = ['--admin', `127.0.0.1:${(node.address() as AddressInfo).port}`]
  const ended = await endOf('FLOTILLA_ADMIN_TOKEN=t "$@"', [...line.split(' '), ...where])
  expect(ended.code).toBe(code)
  expect(ended.stderr).toMatch(code === 0 ? /^$/ : /the output is not complete: .*EPIPE/)
})
