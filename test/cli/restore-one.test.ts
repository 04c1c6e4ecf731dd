import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { AdminRefused } from '../../src/cli/cluster/admin-client.ts'
import { restoreCommand } from '../../src/cli/commands/backup-restore.ts'
import { ben } from '../chat/world.ts'

// What `backup restore --user` says, and how it ends. The restore itself is made up.

let user: () => Promise<object>
let said: string

vi.mock('../../src/backup/single.ts', () => ({
  SingleRestore: class {
    user = user
  },
}))
vi.mock('../../src/cli/commands/backup-place.ts', async (original) => ({
  ...(await original<object>()),
  openRepository: () => ({ named: async () => ({ id: 'one', missingFiles: [] }) }),
  nodeOf: async () => ({}),
  tellOrigin: async () => {},
}))

const restore = () => restoreCommand.handler({ user: 'anna', id: 'one', json: false } as never)
const none = { messages: 0, topics: [], joined: [], restricted: [], keptOut: [], missing: [] }
const away = { anew: [], left: [], withDeleted: [], tooLarge: [] }
const nothing = { ...none, ...away, wrongFiles: [], damagedFiles: [] }
const restored = (erasedMeanwhile: string[]) => async () => ({ ...nothing, erasedMeanwhile })

beforeEach(() => {
  said = ''
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => Boolean((said += String(text))))
})

afterEach(() => vi.restoreAllMocks())

test('a restore fails if an author was erased meanwhile, and says what to repeat', async () => {
  user = restored([])
  await restore()
  user = restored([ben])
  await expect(restore()).rejects.toMatchObject({ exit: 'failed' })
  expect(said).toContain(`flotilla users erase ${ben} --yes`)
})

test('a restore that is refused for long says that the deletion may be under way', async () => {
  user = () => Promise.reject(new AdminRefused('queue-full', 'too many changes are under way'))
  await expect(restore()).rejects.toMatchObject({ exit: 'refused' })
  expect(said).toContain('may not have heard of the deletion')
})

test('a restore fails if a group of the user is too large, and names it', async () => {
  user = async () => ({ ...nothing, erasedMeanwhile: [], tooLarge: ['grpLarge'] })
  await expect(restore()).rejects.toMatchObject({ exit: 'failed' })
  expect(said).toMatch(/too large.*grpLarge/)
})
