import { expect, test, vi } from 'vitest'
import type { AdminCall } from '../../src/admin/admin-call.ts'
import { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { commandLine } from '../../src/cli/command-line.ts'
import { adminCommand } from '../../src/cli/commands/admin.ts'
import { appCommand } from '../../src/cli/commands/app.ts'
import { fileCommand } from '../../src/cli/commands/file.ts'
import { inviteCommand } from '../../src/cli/commands/invite.ts'
import { topicCommand } from '../../src/cli/commands/topic.ts'
import { usersCommand } from '../../src/cli/commands/users.ts'
import { playDrawn } from '../topic/drawn-links.ts'
import type { Tell } from '../topic/drawn-links.ts'
import { DrawnCommands } from './drawn-commands.ts'
import { DrawnErasures } from './drawn-erasures.ts'
import { Terminal } from './drawn-terminal.ts'

// The commands are the real ones. Their network, their time and their output are those of the story.

let terminal: Terminal
let printed: unknown

vi.mock('../../src/admin/admin-call.ts', async (original) => ({
  ...(await original<object>()),
  adminCall: (address: string, call: AdminCall) => terminal.call(address, call),
}))
vi.mock('../../src/cli/cluster/find-cluster.ts', async (original) => ({
  ...(await original<object>()),
  findCluster: () =>
    ['1', '2', '3'].map((name) => ({
      name,
      admin: new AdminClient(name, undefined, () => ['token']),
    })),
}))
vi.mock('../../src/cli/output.ts', async (original) => ({
  ...(await original<object>()),
  printJson: (value: unknown) => (printed = value),
  printJsonPages: async (name: string, pages: AsyncIterable<unknown[]>) =>
    (printed = { [name]: (await Array.fromAsync(pages)).flat() }),
  ProgressLine: class {
    progress() {}
    end() {}
  },
}))
vi.mock('node:timers/promises', () => ({ setTimeout: (ms: number) => terminal.pause(ms) }))

async function run(words: string[]): Promise<unknown> {
  const all = [adminCommand, appCommand, fileCommand, inviteCommand, topicCommand, usersCommand]
  await commandLine([...words, '--json'], all).parseAsync()
  return printed
}

function telling(Story: typeof DrawnCommands | typeof DrawnErasures): Tell {
  return ({ world, clients }, dice) => {
    for (const client of clients) client.gone()
    vi.stubGlobal('performance', { now: () => world.time.monotonic() })
    vi.setSystemTime(world.time.now())
    terminal = new Terminal(world, dice, run)
    return new Story(world, dice, terminal).prepare()
  }
}

/** As in test/topic/drawn.test.ts. */
const [first = 2, last = 2] = process.env['CHAOS_SEEDS']?.split('-').map(Number) ?? []

test.for([
  [
    'a command that repeats its request acts once, on one object, and says what the audit log says',
    DrawnCommands,
  ],
  ['an erasure leaves nothing of its user, and takes nothing of others', DrawnErasures],
] as const)('%s', { timeout: 600_000 }, async ([, story]) => {
  for (let seed = first; seed <= last; seed++) {
    const faults = { isSkewed: seed % 2 === 0, isMortal: seed % 4 >= 2 }
    expect(await playDrawn(telling(story), seed, faults), `seed ${seed}`).toEqual([])
  }
})

test.for([
  [`file delete ${'A'.repeat(22)} --yes`, { uid: '', changed: false }, { changed: true }],
  [
    'topic delete grpAbcDefGhiJk --unfinished --yes',
    { messages: 0, isDone: true },
    { mayBeMore: true },
  ],
] as const)('after a lost answer it does not say that nothing was to do: %s', async (row) => {
  const [line, body, said] = row
  let changes = 0
  const call = async ({ method, adminToken }: AdminCall) => {
    if (method === 'GET') return { code: 200, body: { alive: true } }
    if (!adminToken) return { code: 401, realm: 'cluster', body: { error: 'not-allowed' } }
    return changes++ === 0 ? { code: 504, body: { error: 'no-answer' } } : { code: 200, body }
  }
  terminal = { call: (_: string, it: AdminCall) => call(it), pause: async () => {} } as never
  expect(await run(line.split(' '))).toMatchObject(said)
})
