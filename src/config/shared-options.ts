import { createHmac } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { optionNames, optionRow } from './options.ts'
import type { OptionName, Options } from './options.ts'

const sharedOptions = optionNames.filter((name) => optionRow(name).isShared === true)

/**
 * What a node has for these, as text, but for defaults. Paths may differ, so a file is told by a fingerprint of its bytes. That takes
 * `clusterKey`: nobody else can test guesses at a secret with it. Throws if a file cannot be read.
 */
export function sharedSettings(
  options: Options,
  clusterKey: Uint8Array,
): Readonly<Record<string, string>> {
  const textOf = (name: OptionName): string => {
    const value = String(options[name])
    if (optionRow(name).type !== 'path') return value
    if (name === 'backup-folder') return 'set'
    const hash = createHmac('sha256', clusterKey).update(`${name}\n`).update(readFileSync(value))
    return `a file with the fingerprint ${hash.digest('hex').slice(0, 8)}`
  }
  const changed = sharedOptions.filter(
    (name) => String(options[name]) !== String(optionRow(name).default),
  )
  return Object.fromEntries(changed.map((name) => [name, textOf(name)]))
}
