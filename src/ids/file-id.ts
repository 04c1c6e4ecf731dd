import { assert } from '../assert.ts'
import { canonicalEnd, isBase64url, wordAt, wordsToText } from './base64url.ts'
import { readWord, writeWord } from './user-id.ts'

/**
 * A file in its one canonical spelling: `fil:` and 22 characters of base64url, which stand for 16
 * random bytes. The file's manifest has the same name, so the id decides its partition.
 */
export type FileId = string & { readonly __brand: 'FileId' }

export const fileIdBytes = 16
const prefix = 'fil:'
const idLength = 22

/** Where clients fetch files (protocol.md 10.3). */
export const filePath = '/v0/file/s/'

/** Makes an id from 16 bytes; fewer break IDS-12. */
export function fileIdFromBytes(bytes: Uint8Array, at = 0): FileId {
  assert(bytes.length >= at + fileIdBytes, 'IDS-12', { length: bytes.length, at })
  const word = (i: number): number => readWord(bytes, at + 4 * i)
  return wordsToText(prefix, [word(0), word(1), word(2), word(3)]) as FileId
}

export function fileBytes(file: FileId): Uint8Array {
  const bytes = new Uint8Array(fileIdBytes)
  for (let i = 0; i < 4; i++) writeWord(bytes, 4 * i, wordAt(file, prefix.length, 32 * i))
  return bytes
}

export function isFileId(name: string): name is FileId {
  return name.startsWith(prefix)
}

/**
 * Reads the file that a client names, by its path or by the last part of the path. Anything behind
 * the id is ignored, such as `.jpeg`. Null for absolute URLs and anything else that is no file of
 * this cluster.
 */
export function parseFileUrl(url: string): FileId | null {
  const name = url.startsWith(filePath) ? url.slice(filePath.length) : url
  const id = name.slice(0, idLength)
  if (id.length < idLength || !isBase64url(id, 0, idLength)) return null
  const next = name.charCodeAt(idLength)
  const goesOn = next <= 127 && isBase64url(name, idLength, idLength + 1)
  return goesOn || canonicalEnd(id, 4) !== id ? null : ((prefix + id) as FileId)
}

/**
 * Reads the file that an operator names: by its id, its path, or any URL that has the path. Null also if a browser would fetch
 * something else, as for `ONE.png/../OTHER.png`: whoever wrote that could have an innocent file deleted in place of their own.
 */
export function parseFileName(name: string): FileId | null {
  const url = isFileId(name) ? name.slice(prefix.length) : name
  const named = filesInText(url, 1)[0] ?? parseFileUrl(url)
  const path = URL.parse(url, `http://node${filePath}`)?.pathname ?? ''
  // A proxy may decode the path and merge its slashes, as nginx does below a path. No address of ours needs either.
  if (/%|\/\//.test(path)) return null
  return named === filesInText(path, 1)[0] ? named : null
}

/** `extension`: without a dot, may be empty. */
export function fileUrl(file: FileId, extension: string): string {
  return filePath + file.slice(prefix.length) + (extension === '' ? '' : `.${extension}`)
}

/** The first `most` files whose paths stand anywhere in a text, each once. */
export function filesInText(text: string, most: number): FileId[] {
  const files = new Set<FileId>()
  let at = text.indexOf(filePath)
  while (at >= 0 && files.size < most) {
    const end = at + filePath.length
    const file = parseFileUrl(text.slice(end, end + idLength + 1))
    if (file !== null) files.add(file)
    at = text.indexOf(filePath, end)
  }
  return [...files]
}

/** Files that one request may list. Above: malformed. */
export const maxAttachments = 32
