import type { Options as YargsOptions } from 'yargs'
import type { Overrides } from '../config/config.ts'
import { optionNames, optionRow } from '../config/options.ts'

/**
 * All options of the table as flags. Their values stay text, because the table checks the values of
 * all sources. `hidden`: the help does not list them.
 */
export function optionFlags({ hidden = false } = {}): Record<string, YargsOptions> {
  return Object.fromEntries(
    optionNames.map((name) => {
      const row = optionRow(name)
      const auto = row.type === 'number' && row.orAuto ? ' or auto' : ''
      const unit = row.type === 'number' ? ` (${row.unit}, ${row.min}..${row.max}${auto})` : ''
      const choices = row.type === 'choice' ? ` (${row.choices.join(', ')})` : ''
      const list = row.type === 'list' ? ` (separated by commas, such as ${row.example})` : ''
      return [
        name,
        {
          type: row.type === 'boolean' ? 'boolean' : 'string',
          describe: `${row.says}${unit}${choices}${list} [${String(row.default)}]`,
          hidden,
          group: 'Options of the node (docs/config.md):',
          ...(row.type === 'boolean' ? {} : { requiresArg: true }),
        } satisfies YargsOptions,
      ]
    }),
  )
}

/** What the environment and the command line say about options. */
export function overridesOf(argv: Readonly<Record<string, unknown>>): Overrides {
  const flags = optionNames.flatMap((name) => {
    const value = argv[name]
    return typeof value === 'string' || typeof value === 'boolean' ? [[name, value] as const] : []
  })
  return { environment: process.env, flags: Object.fromEntries(flags) }
}
