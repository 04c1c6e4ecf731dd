import { readFileSync } from 'node:fs'
import { Ajv } from 'ajv'
import type { ErrorObject, KeywordDefinition } from 'ajv'
import { EditedFileRefused, parseEditedJson, editedTextIn } from './edited-file.ts'
import { misfit } from '../session/schema.ts'

/** For schemas: where requests go, and headers that they have. With others no request could be sent. */
export const httpUrl = { type: 'string', isHttpUrl: true } as const
export const httpHeaders = {
  type: 'object',
  additionalProperties: false,
  patternProperties: {
    "^[\\w!#$%&'*+.^`|~-]+$": {
      type: 'string',
      pattern: '^[\\t\\x20-\\x7e\\x80-\\xff]*$',
      description: 'one line of Latin-1, without a line break at its end',
    },
  },
} as const

const isHttpUrl: KeywordDefinition = {
  keyword: 'isHttpUrl',
  type: 'string',
  schema: false,
  validate: (text: string) => /^https?:\/\//.test(text) && URL.canParse(text),
  error: { message: 'must be a URL such as https://example.org:8443/path' },
}

/** Reads a JSON file that an option names. Throws an Error that names the file and says what is wrong with it. */
export function readSettingsFile(path: string, schema: object): unknown {
  const settings = readJsonFile(path)
  const ajv = new Ajv({ allErrors: true, verbose: true, keywords: [isHttpUrl] })
  if (ajv.validate(schema, settings)) return settings
  throw new Error(`${path}: ${misfit('the file', telling(ajv.errors ?? []))}`)
}

/** Where a value may be of several types, only what is wrong with the one that it has. */
function telling(errors: readonly ErrorObject[]): ErrorObject[] {
  const faults = errors.filter(({ keyword }) => keyword !== 'anyOf')
  const isMore = ({ instancePath }: ErrorObject): boolean =>
    faults.some((other) => other.instancePath === instancePath && other.keyword !== 'type')
  return faults.filter((fault) => fault.keyword !== 'type' || !isMore(fault))
}

/** Throws an Error that names the file. */
export function readJsonFile(path: string): unknown {
  return jsonInFile(path, readFileSync(path))
}

/** As readJsonFile, for a file that is read already. */
export function jsonInFile(path: string, bytes: Uint8Array): unknown {
  try {
    return parseEditedJson(editedTextIn(bytes))
  } catch (cause) {
    if (!(cause instanceof EditedFileRefused)) throw cause
    throw new Error(`${path}, ${cause.message}`, { cause })
  }
}
