import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Copies } from '../../src/files/copies.ts'
import type { FileId } from '../../src/ids/file-id.ts'

vi.mock('node:fs/promises', { spy: true })

test('the names of very many copies are read over several turns of the event loop', async () => {
  const root = mkdtempSync(join(tmpdir(), 'flotilla-many-copies-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  mkdirSync(join(root, '1'))
  const copies = await Copies.open(root, 1)
  const names = Array.from({ length: 100_000 }, () => randomBytes(16).toString('base64url'))
  vi.mocked(readdir).mockResolvedValueOnce([...names, 'no copy'] as never)
  let turns = 0
  let next = setImmediate(function count() {
    turns++
    next = setImmediate(count)
  })
  const found = await copies.of(1)
  clearImmediate(next)
  expect([found.size, found.has(`fil:${names.at(-1)}` as FileId)]).toEqual([names.length, true])
  expect(turns).toBeGreaterThan(20)
})
