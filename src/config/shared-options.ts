import { optionNames, optionRow } from './options.ts'
import type { Options } from './options.ts'

const sharedOptions = optionNames.filter((name) => optionRow(name).isShared === true)

/** What a node has for these, as text, but for defaults. Paths may differ: there it is only `set`. */
export function sharedSettings(options: Options): Readonly<Record<string, string>> {
  const changed = sharedOptions.filter(
    (name) => String(options[name]) !== String(optionRow(name).default),
  )
  return Object.fromEntries(
    changed.map((name) => [name, optionRow(name).type === 'path' ? 'set' : String(options[name])]),
  )
}
