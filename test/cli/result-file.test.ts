import { expect, test } from 'vitest'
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
