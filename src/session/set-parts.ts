import { descColumns } from '../chat/columns.ts'
import type { Credential, SetDesc } from '../chat/command.ts'
import { maxAttachments, parseFileUrl } from '../ids/file-id.ts'
import type { FileId } from '../ids/file-id.ts'
import type { Extra } from './dispatch.ts'
import { malformed } from './refusal.ts'
import type { CredBody, DescBody } from './schema.ts'

/**
 * Turn the bodies of `set`, `sub` and `acc` into what the rules expect. Null and undefined both
 * mean "not there".
 */
export function descOf(body: DescBody): SetDesc {
  const { defacs } = body
  return {
    ...(defacs
      ? { defacs: { ...optional('auth', defacs.auth), ...optional('anon', defacs.anon) } }
      : {}),
    ...Object.assign({}, ...descColumns.map((name) => optional(name, body[name]))),
  }
}

export function credentialOf(body: CredBody): Credential {
  return { meth: body.meth ?? '', ...optional('val', body.val), ...optional('resp', body.resp) }
}

export function givenTags(tags: readonly (string | null | undefined)[]): string[] {
  return tags.filter((tag) => tag !== null && tag !== undefined)
}

/**
 * The files of this cluster in `extra.attachments`, each once (protocol.md 10.5), as a field of a command.
 * Null if there are too many.
 */
export function attachmentsOf(extra: Extra): { readonly files?: readonly FileId[] } | null {
  const urls = extra?.attachments ?? []
  if (urls.length === 0) return {}
  const found = urls.map((url) => parseFileUrl(url ?? ''))
  const files = [...new Set(found.filter((file) => file !== null))]
  if (files.length > maxAttachments) return null
  return files.length === 0 ? {} : { files }
}

export const tooManyFiles = malformed(`extra.attachments lists at most ${maxAttachments} files`)

/** Returns `{key: value}`, or an empty object if there is no value. */
export function optional<K extends string, V>(
  key: K,
  value: V | null | undefined,
): { [P in K]?: NonNullable<V> } {
  return value === undefined || value === null
    ? {}
    : ({ [key]: value } as unknown as { [P in K]?: NonNullable<V> })
}
