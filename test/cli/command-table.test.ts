import type { Argv, CommandModule, Options } from 'yargs'
import { expect, test } from 'vitest'
import { optionNames } from '../../src/config/options.ts'
import type { OptionName } from '../../src/config/options.ts'
import { commandLine } from '../../src/cli/command-line.ts'
import { commands } from '../../src/cli/program.ts'

interface Leaf {
  readonly line: string
  readonly options: ReadonlyMap<string, Options>
}

/** The commands that do something, with the names of their options, as their builders declare them. */
function leavesOf(module: CommandModule, before = ''): Leaf[] {
  const below: CommandModule[] = []
  const options = new Map<string, Options>()
  const declared: unknown = new Proxy(
    {},
    {
      get: (_, method) => (first: CommandModule & string, row: Options) => {
        if (method === 'command') below.push(first)
        if (method === 'option' || method === 'positional') options.set(first, row)
        if (method === 'options')
          for (const [name, one] of Object.entries(first))
            options.set(name, one as unknown as Options)
        return declared
      },
    },
  )
  if (typeof module.builder === 'function') void module.builder(declared as Argv)
  const [name = ''] = [module.command ?? []].flat()
  const line = `${before}${name.replace(/ .*/, '')}`
  const isOnlyRoof = below.length > 0 && !options.has('json')
  return [
    ...(isOnlyRoof ? [] : [{ line, options }]),
    ...below.flatMap((one) => leavesOf(one, `${line} `)),
  ]
}

/** A conversation, the log of a server, and a page for people. */
const notForScripts = ['chat', 'config reference', 'serve']

const leaves = commands.flatMap((one) => leavesOf(one))

test('a number that is none, or out of its range, is refused before anybody is asked', () => {
  const numbers = leaves.flatMap(({ line, options }) =>
    [...options].flatMap(([name, row]) =>
      // Options of nodes are checked with the cluster file.
      row.type === 'number' && !optionNames.includes(name as OptionName)
        ? [{ line, name, row }]
        : [],
    ),
  )
  expect(numbers.length).toBeGreaterThan(10)
  for (const { line, name, row } of numbers) {
    const say = (said: unknown) => (): unknown => row.coerce?.(said)
    for (const said of [Number.NaN, 0, 1.5, [1, 2]]) {
      expect(say(said), `${line} ${name} ${String(said)}`).toThrow(/takes a whole number from/)
    }
  }
})

test('whatever a script may want to know, a command prints as JSON', () => {
  expect(leaves.map(({ line }) => line)).toContain('users reset-password')
  const without = leaves.filter(({ options }) => !options.has('json'))
  expect(without.map(({ line }) => line).toSorted()).toEqual(notForScripts)
})

test.for([
  ['users suspend help', 'help'],
  ['users suspend help --help', 'usage'],
  ['users suspend anna -h', 'usage'],
  ['users help', 'usage'],
  ['help', 'usage'],
] as const)('%s is about: %s', async ([line, about]) => {
  let got: unknown
  const suspend: CommandModule = {
    command: 'suspend <who>',
    handler: ({ who }) => void (got = who),
  }
  const users: CommandModule = {
    command: 'users <command>',
    builder: (y) => y.command(suspend),
    handler() {},
  }
  const words = line.split(' ')
  await commandLine(words, [users]).parseAsync(words, {}, (_error, _argv, output) => {
    if (output.includes('Show help')) got = 'usage'
  })
  expect(got).toBe(about)
})
