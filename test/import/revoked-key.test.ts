import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { program } from '../../src/cli/program.ts'
import { ImportProgress } from '../../src/import/import-progress.ts'
import { adminWords, apiWords, folder, people, say, withOwnNode } from './import-node.ts'
import { writeFolder } from './old-exports.ts'

withOwnNode()
afterEach(() => void vi.restoreAllMocks())

/** Runs the command with an export of one channel. Returns what it has said. */
async function run(name: string): Promise<string> {
  const said: unknown[] = []
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => said.push(text) > 0)
  const archive = writeFolder(join(folder, name), {
    'users.json': people(name),
    'channels.json': [{ id: 'C1', name, members: [name] }],
    [`${name}/2021-01-01.json`]: [1, 2, 3].map((it) => say(it, name)),
  })
  const own = ['--progress', join(folder, `${name}.import`)]
  await program(['import', archive, ...adminWords(), ...apiWords(), ...own]).parseAsync()
  return said.join('')
}

test('an import that goes on without its key says what may be there twice', async () => {
  const noting = vi.spyOn(ImportProgress.prototype, 'knowMessage')
  noting.mockImplementationOnce(async function (this: ImportProgress) {
    await program(['app', 'revoke', (await this.app())!.id, ...adminWords()]).parseAsync()
    throw new Error('the power has failed')
  })
  await expect(run('ben')).rejects.toThrow('has failed')
  expect(await run('ben')).toMatch(/key of the interrupted run.*twice/)
  expect(await run('ben')).not.toMatch(/twice/)
})
