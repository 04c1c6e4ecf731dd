import { mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { program } from '../../src/cli/program.ts'
import { adminWords, api, withOwnNode } from '../import/import-node.ts'

withOwnNode()

test.for([
  ['--file', ['profile', '--seconds', '1']],
  ['--out', ['users', 'export', 'shop:7']],
] as const)('a folder that cannot be written is named with %s', async ([flag, words]) => {
  await api.post('/v1/users', { externalId: 'shop:7' })
  const ended = program([...words, flag, '/nowhere/at/all', ...adminWords()]).parseAsync()
  await expect(ended).rejects.toThrow(new RegExp(`cannot write into /nowhere/at .*${flag} FILE`))
})

test('a profile does not take the place of a link such as /dev/stdout', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-result-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const link = join(dir, 'stdout')
  symlinkSync('elsewhere', link)
  const ended = program(['profile', '--seconds', '1', '--file', link, ...adminWords()]).parseAsync()
  await expect(ended).rejects.toThrow('is no plain file')
  expect(readdirSync(dir)).toEqual(['stdout'])
})
