import { randomBytes } from 'node:crypto'
import { linkSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { diskUseMib } from '../../bench/cluster/disk-use.ts'

test('a table counts once, although a running node has a hard link to it', () => {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-disk-use-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  writeFileSync(join(dir, 'table'), randomBytes(1024 * 1024))
  linkSync(join(dir, 'table'), join(dir, 'link'))
  expect(diskUseMib(dir)).toBeLessThan(1.5)
})
