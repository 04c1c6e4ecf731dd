import { ConfigRefused } from './cluster-file.ts'
import { readIfThere } from './durable-file.ts'

/**
 * Reads a JSON object that a node has written. Undefined if there is no such file. Throws ConfigRefused with
 * `cure` if it is damaged.
 */
export function readStoredJson<T extends object>(path: string, cure: string): T | undefined {
  const text = readIfThere(path)
  if (text === undefined) return undefined
  try {
    const value: unknown = JSON.parse(text)
    if (typeof value === 'object' && value !== null) return value as T
  } catch {
    // The message of the parser quotes the text, which may be secret.
  }
  throw damagedFile(path, cure)
}

export function damagedFile(path: string, cure: string): ConfigRefused {
  return new ConfigRefused(path, [{ at: 'the file', says: 'it is damaged', cure }])
}
