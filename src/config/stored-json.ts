import { isNoSpace, isOutOfDescriptors } from '../errors.ts'
import { ConfigRefused } from './cluster-file.ts'
import { readIfThere, writeDurably } from './durable-file.ts'

/**
 * Reads a JSON object that a node has written. Undefined if there is no such file. Throws ConfigRefused with
 * `cure` if it is damaged.
 */
export function readStoredJson<T extends object>(path: string, cure: string): T | undefined {
  const text = readIfThere(path)
  if (text === undefined) return undefined
  const value = parsed(text)
  if (typeof value === 'object' && value !== null) return value as T
  throw damagedFile(path, cure)
}

/** Reads a JSON list that a node can write anew. Undefined if there is no such file, or it is damaged. */
export function readStoredList<T>(path: string, isItem: (it: unknown) => it is T): T[] | undefined {
  const list = parsed(readIfThere(path) ?? '')
  return Array.isArray(list) && list.every(isItem) ? list : undefined
}

/** Writes a JSON file that a node can do without for now. False: there is no space on the disk, or no free descriptor. */
export function storeJsonIfSpace(path: string, value: unknown): boolean {
  try {
    writeDurably(path, `${JSON.stringify(value)}\n`)
    return true
  } catch (error) {
    if (!isNoSpace(error) && !isOutOfDescriptors(error)) throw error
    return false
  }
}

export function damagedFile(path: string, cure: string): ConfigRefused {
  return new ConfigRefused(path, [{ at: 'the file', says: 'it is damaged', cure }])
}

/** Undefined if it is no JSON. The parser's error is dropped: it quotes the text, which may be secret. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
