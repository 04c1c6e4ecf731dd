import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'

const lifecycle = new URL('../../src/node/lifecycle.ts', import.meta.url)

test('a file that nobody has closed is logged, and the node goes on', () => {
  const program = `
    import { open } from 'node:fs/promises'
    import { setImmediate } from 'node:timers/promises'
    import { Lifecycle } from '${lifecycle.href}'
    let isLogged = false
    new Lifecycle(process, { error: (_fields, says) => ((isLogged = true), console.log(says)) })
    await open(process.execPath).then(() => {})
    while (!isLogged) await setImmediate(gc())`
  const flags = ['--expose-gc', '--input-type=module', '--eval', program]
  const { status, stdout } = spawnSync(process.execPath, flags, {
    encoding: 'utf8',
    timeout: 30_000,
  })
  expect([status, stdout]).toEqual([0, expect.stringContaining('a file was left open')])
})
