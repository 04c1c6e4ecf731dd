import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createHmac,
  hkdfSync,
  randomBytes,
} from 'node:crypto'
import { promisify } from 'node:util'
import { gunzip, gzip } from 'node:zlib'
import { refuseNewer } from '../errors.ts'
import { keyForms } from './key-forms.ts'

/** Of everything that a backup writes. Higher: a newer version wrote it. */
export const backupFormat = 1
/** Of a key file. Below: refused, because it could be guessed. */
export const minKeyBytes = 32

const magic = Buffer.from('FLBK')
const headBytes = magic.length + 2
const nonceBytes = 12
const tagBytes = 16
const cipher = 'aes-256-gcm'
/** Rows are short texts: higher levels take twice the time and save a twentieth. */
const compressionLevel = 3

const zip = promisify<Uint8Array, { level: number }, Buffer>(gzip)
const unzip = promisify<Uint8Array, Buffer>(gunzip)

/** A backup cannot be used as it is. `message` says what to do. */
export class BackupUnusable extends Error {
  override readonly name = 'BackupUnusable'
}

/** The place has refused or has not answered. What it holds may well be whole. */
export class PlaceFailed extends BackupUnusable {}

/**
 * Packs and unpacks the parts of a backup: `FLBK · format · sealed or not · gzip`. A sealed part has nonce and tag of
 * AES-256-GCM before its content. The checksums of gzip or the tag find every flipped bit and every cut.
 */
export class Seal {
  readonly #secret: Uint8Array | null
  readonly #keys: { readonly content: Uint8Array; readonly names: Uint8Array } | null

  /** `secret`: what the key file holds; null: nothing is encrypted. */
  constructor(secret: Uint8Array | null) {
    const key = (purpose: string) =>
      new Uint8Array(hkdfSync('sha256', secret ?? '', '', `flotilla backup ${purpose}`, 32))
    this.#secret = secret
    this.#keys = secret === null ? null : { content: key('content'), names: key('names') }
  }

  /** The same content has the same name, which tells nothing about it without the key. */
  nameOf(content: Uint8Array): string {
    const hash = this.#keys === null ? createHash('sha256') : createHmac('sha256', this.#keys.names)
    return hash.update(content).digest('hex')
  }

  async pack(content: Uint8Array): Promise<Buffer> {
    const zipped = await zip(content, { level: compressionLevel })
    const head = Buffer.concat([magic, Buffer.of(backupFormat, this.#keys === null ? 0 : 1)])
    if (this.#keys === null) return Buffer.concat([head, zipped])
    const nonce = randomBytes(nonceBytes)
    const sealing = createCipheriv(cipher, this.#keys.content, nonce).setAAD(head)
    const sealed = Buffer.concat([sealing.update(zipped), sealing.final()])
    return Buffer.concat([head, nonce, sealing.getAuthTag(), sealed])
  }

  /** Throws BackupUnusable, or NewerFormat. `path`: for the message. */
  async unpack(packed: Buffer, path: string): Promise<Buffer> {
    if (packed.length < headBytes || !packed.subarray(0, magic.length).equals(magic)) {
      throw damaged(path)
    }
    refuseNewer(`the backup (${path})`, packed[magic.length], backupFormat)
    const isSealed = packed[magic.length + 1] === 1
    const body = packed.subarray(headBytes)
    if (isSealed && this.#keys === null) {
      throw new BackupUnusable('this backup is encrypted. Name its key with --key-file')
    }
    if (!isSealed && this.#keys !== null) {
      throw new BackupUnusable(
        `${path} is not encrypted. Read it without --key-file, and give encrypted backups a place of their own`,
      )
    }
    try {
      return await unzip(isSealed ? this.#open(packed.subarray(0, headBytes), body) : body)
    } catch {
      throw isSealed ? this.#whyClosed(packed, path) : damaged(path)
    }
  }

  /** A form of the key that fits is named, not used: a place would then get backups under two keys. */
  #whyClosed(packed: Buffer, path: string): BackupUnusable {
    const fitting = keyForms(this.#secret!).find(({ bytes }) => new Seal(bytes).#opens(packed))
    return new BackupUnusable(
      fitting === undefined
        ? `${path} is damaged, or encrypted with another key: check --key-file. Each of its bytes counts. A new key needs a new place`
        : `${path} is encrypted with a key that differs from this key file only in what you cannot see, such as a line end. Make the right file from it: ${fitting.command}`,
    )
  }

  #opens(packed: Buffer): boolean {
    try {
      this.#open(packed.subarray(0, headBytes), packed.subarray(headBytes))
      return true
    } catch {
      return false
    }
  }

  #open(head: Buffer, body: Buffer): Buffer {
    const nonce = body.subarray(0, nonceBytes)
    const tag = body.subarray(nonceBytes, nonceBytes + tagBytes)
    const opening = createDecipheriv(cipher, this.#keys?.content ?? '', nonce)
    opening.setAAD(head).setAuthTag(tag)
    return Buffer.concat([opening.update(body.subarray(nonceBytes + tagBytes)), opening.final()])
  }
}

export function damaged(path: string): BackupUnusable {
  return new BackupUnusable(
    `${path} is damaged or cut short. Copy it again from where it came, or remove it and use another backup: flotilla backup list`,
  )
}
