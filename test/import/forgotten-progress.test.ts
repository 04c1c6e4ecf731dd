import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { program } from '../../src/cli/program.ts'
import { ImportedPeople } from '../../src/import/imported-people.ts'
import { Importer } from '../../src/import/importer.ts'
import { adminWords, api, apiWords, folder, people, say, withOwnNode } from './import-node.ts'
import { writeFolder } from './old-exports.ts'

withOwnNode()
afterEach(() => void vi.restoreAllMocks())

/** Runs the command with an export whose channel has messages of these times. */
async function run(name: string, times: readonly number[], ...more: string[]): Promise<void> {
  const archive = writeFolder(join(folder, name), {
    'users.json': people('ann'),
    'channels.json': [{ id: 'C1', name: 'lunch', members: ['ann'] }],
    'lunch/2021-01-01.json': times.map((it) => say(it, 'ann')),
  })
  await program(['import', archive, ...adminWords(), ...apiWords(), ...more]).parseAsync()
}

/** How many messages each group has. */
async function sizes(): Promise<number[]> {
  const { groups } = (await api.get('/v1/groups')).body
  return groups.map(({ last }: { last: number }) => last).toSorted()
}

test('a later export is refused without the progress of the earlier one, unless that is meant', async () => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  await run('may', [1, 2])
  await run('may', [1, 2])
  await expect(run('june', [2, 3])).rejects.toThrow(/"lunch".* --progress/)
  expect(await sizes()).toEqual([2])
  expect((await api.get('/v1/users')).body.users).toHaveLength(1)
  await run('june', [2, 3], '--progress', join(folder, 'may.import'))
  expect(await sizes()).toEqual([3])
  await run('another-team', [0])
  await run('june', [2, 3], '--progress', join(folder, 'anew'))
  expect(await sizes()).toEqual([1, 2, 3])
})

test('an import is refused while one with another folder is under way, and has made no group yet', async () => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  const before = await sizes()
  let second: unknown
  const running = vi.spyOn(Importer.prototype, 'run')
  running.mockImplementationOnce(async function (this: Importer) {
    second = await run('there', [11, 12, 13, 14]).catch((error: unknown) => error)
    return this.run()
  })
  await run('here', [11, 12, 13, 14])
  expect(await sizes()).toEqual([...before, 4])
  const message = expect.stringMatching(/another import is under way.*flotilla app revoke \S+/)
  expect(second).toMatchObject({ exit: 'refused', message })
  await run('afterwards', [21]) // neither has left its key
})

test('beside an interrupted import, the first advice brings nobody twice', async () => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  const countUsers = async (): Promise<number> => (await api.get('/v1/users')).body.users.length
  const before = await countUsers()
  const bringing = vi.spyOn(ImportedPeople.prototype, 'bring')
  bringing.mockImplementationOnce(async function (this: ImportedPeople, person) {
    await this.bring(person)
    throw new Error('the network has failed')
  })
  await expect(run('first', [31])).rejects.toThrow('has failed')
  await expect(run('copy', [31])).rejects.toThrow(/--progress with its folder.*second account/)
  await run('copy', [31], '--progress', join(folder, 'first.import'))
  expect(await countUsers()).toBe(before + 1)
})
