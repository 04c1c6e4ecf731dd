import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import yargs from 'yargs'
import { refusalOf } from '../../src/admin/admin-refusals.ts'
import { AdminClient, AdminRefused } from '../../src/cli/cluster/admin-client.ts'
import { nodesCommand } from '../../src/cli/commands/nodes.ts'

// While `nodes remove` or `nodes replace` runs for n2, somebody else does something.

vi.mock('node:timers/promises', () => ({ setTimeout: async () => {} }))

const empty = { replicas: 0, leads: 0 }
const member = (index: number, state = 'active') => {
  const place = { index, name: `n${index}`, zone: '', client: '' }
  return { ...place, state, up: true, actual: empty, preferred: empty }
}
let nodes: ReturnType<typeof member>[]
let tokens: { id: string }[]
let requests: number
/** Called before each request is answered. A request takes a second. */
let meanwhile: () => void
let said: string

const has = (name: string): boolean => nodes.some((it) => it.name === name)
const remove = (name: string): void => void (nodes = nodes.filter((it) => it.name !== name))
const run = (verb: string) =>
  yargs(['nodes', verb, 'n2', '--admin', '127.0.0.1:1'])
    .command(nodesCommand)
    .fail(false)
    .parseAsync()

function known(name: string): void {
  if (!has(name)) throw new AdminRefused('no-such-member', refusalOf('no-such-member', name).says)
}

const answers = {
  nodes: () => ({ nodes, moving: 0 }),
  status: () => ({ node: member(1), members: has('n2') ? nodes : [...nodes, member(2, 'gone')] }),
  vitals: () => ({ nodes: [] }),
  ring: () => ({ partitions: [] }),
  tokens: () => tokens,
  newToken: () => (tokens = [{ id: 'one' }])[0],
  setState(name: string, state: string) {
    known(name)
    nodes = nodes.map((it) => (it.name === name ? { ...it, state } : it))
  },
  remove: (name: string) => [known(name), remove(name)],
}

beforeEach(() => {
  nodes = [member(1), member(2)]
  tokens = []
  requests = 0
  said = ''
  vi.spyOn(performance, 'now').mockImplementation(() => requests * 1_000)
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, 'write').mockImplementation((text) => ((said += String(text)), true))
  for (const [name, answer] of Object.entries(answers)) {
    vi.spyOn(AdminClient.prototype, name as 'remove').mockImplementation(async (...words) => {
      if (++requests > 200) throw new Error('it waits for ever')
      meanwhile()
      return (answer as (...words: unknown[]) => never)(...words)
    })
  }
})
afterEach(() => vi.restoreAllMocks())

const isWaiting = (): boolean => said.includes('waiting for the new node')

test.for(['remove', 'replace'])('%s ends well, whenever a second one is first', async (verb) => {
  for (let at = 1; at < 20; at++) {
    nodes = [member(1), member(2)]
    ;[requests, said] = [0, '']
    let left = at
    meanwhile = () => {
      if (verb === 'replace' && !isWaiting()) return
      if (!has('n3')) nodes = [...nodes, member(3)]
      if (--left === 0) remove('n2')
    }
    await expect(run(verb), `before request ${at}`).resolves.toBeDefined()
    expect(nodes.map(({ name }) => name)).toEqual(['n1', 'n3'])
  }
})

test.for([
  ['is still there', 'Run this command again'],
  ['has made room', 'flotilla token new'],
])('replace ends with its token, if the old node %s', async ([old, cure]) => {
  meanwhile = () => {
    if (!isWaiting()) return
    tokens = []
    if (old === 'has made room') remove('n2')
  }
  const message = expect.stringMatching(`join token has ended.*${cure}`)
  await expect(run('replace')).rejects.toMatchObject({ exit: 'refused', message })
})

test.for([
  ['a node has used it', () => [(tokens = []), (nodes = [...nodes, member(3, 'joining')])]],
  ['it is valid', () => {}],
] as const)('replace waits long if %s', async ([, happens]) => {
  meanwhile = () => {
    if (isWaiting() && !has('n3')) happens()
    if (requests === 100) nodes = [member(1), member(2), member(3)]
  }
  await run('replace')
  expect(said).toContain('n2 is removed')
})
