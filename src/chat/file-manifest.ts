import { unreachable } from '../assert.ts'
import type { FileId } from '../ids/file-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { isRequestOf } from './entity-requests.ts'
import type { EntityRequest, EntityResponse, FileFacts } from './ask.ts'
import { audited } from './audit.ts'
import type { Entity, EntityResult, Env, Row } from './entity.ts'
import type { Fact } from './fact.ts'
import type { FileRequest } from './file-request.ts'
import type { Outcome, OutboxItem, Write } from './outcome.ts'
import { draft, replies, respond } from './replies.ts'
import { fromJsonRow, jsonRow } from './row-bytes.ts'
import { tables } from './tables.ts'

/**
 * An upload that is not committed after this time is given up, ms. Storing a file on its nodes
 * takes seconds.
 */
export const maxComingMs = 3_600_000

/** What is stored about a file. */
export interface Manifest {
  /** Missing while the file is being uploaded, and once it is taken down. */
  readonly file?: FileFacts
  readonly uid: UserId | ''
  /** How many messages and descriptions name it. */
  readonly named: number
  /** How many public descriptions do. */
  readonly shown: number
  /**
   * Since the first of them came, none was made by somebody who {@link mayShow} it. So readers need a login all the same. It outlasts
   * the last of them, which a restore may bring back.
   */
  readonly needsLogin?: true
  /** All that named it has gone once. So it was deleted, and readers do not get it, unless something {@link bringsBack}. */
  readonly isDeleted?: true
  /**
   * An administrator has deleted it. This much stays for ever, so that no restore brings it back. Owners up to 0.3.8 take it
   * for an upload that never ended.
   */
  readonly isTakenDown?: true
  /** When it was registered or committed, or when the last message or description that named it went, ms. Later, while a restore holds it. */
  readonly since: number
}

/**
 * A file (`fil:…`): decides whether the file exists, and for how long. It goes through its states
 * in one direction: none, uploading, there, gone. Ids are random, so an id never comes back.
 */
export class FileManifest implements Entity {
  readonly name: FileId
  #manifest: Manifest | null = null
  #dirty = false

  constructor(name: FileId, rows: readonly Row[]) {
    this.name = name
    const row = rows[0]
    if (row !== undefined) this.#manifest = decodeManifest(row.value)
  }

  evaluate(): Outcome {
    return draft(replies.topicNotFound)
  }

  ask(ask: EntityRequest, env: Env): EntityResult {
    if (!isRequestOf('file', ask)) return respond(null)
    const manifest = this.#manifest
    // After a downgrade, a restore may have completed it.
    const isDeletedAgain = ask.kind === 'file-delete' && manifest?.file !== undefined
    if (manifest?.isTakenDown === true && !isDeletedAgain)
      return respond(answerOfTakenDown(ask, manifest))
    switch (ask.kind) {
      case 'file-begin': {
        // The same request again is a retry.
        const { uid, holdMs, needsLogin } = ask
        const since = env.now + (holdMs ?? 0)
        if (manifest === null)
          this.#set({ uid, named: 0, shown: 0, since, ...(needsLogin && { needsLogin }) })
        else if (holdMs !== undefined) this.#set({ ...manifest, since })
        return respond('ok')
      }
      case 'file-commit':
        return this.#commit(ask.file, env.now)
      case 'file-find':
        return respond(manifest === null ? null : this.#found(manifest))
      case 'file-give-up':
        if (manifest !== null && manifest.file === undefined) this.#set(null)
        return respond(true)
      case 'file-delete':
        return this.#takeDown(ask.admin, env)
      case 'file-sweep':
        return this.#sweep(env.now, ask.graceMs)
      default:
        return unreachable(ask)
    }
  }

  /** A message that names a missing file has a dead link. It is not counted. */
  fact(fact: Fact, env: Env): EntityResult {
    const manifest = this.#manifest
    if (fact.kind !== 'file-named' || manifest === null || manifest.isTakenDown === true)
      return respond(null)
    const named = Math.max(0, manifest.named + fact.by)
    const { isDeleted, ...counted } = { ...withShown(manifest, fact), named }
    if (isDeleted === true && !bringsBack(fact, manifest)) this.#set({ ...counted, isDeleted })
    else if (named === 0) this.#set({ ...counted, isDeleted: true, since: env.now })
    else this.#set(fact.by < 0 ? { ...counted, since: env.now } : counted)
    return respond(null)
  }

  takeWrites(): readonly Write[] {
    if (!this.#dirty) return []
    this.#dirty = false
    const value = this.#manifest === null ? null : jsonRow(this.#manifest)
    return [{ table: tables.self, key: new Uint8Array(0), value }]
  }

  weight(): number {
    return 600
  }

  #found(manifest: Manifest): EntityResponse {
    const { file, isDeleted } = manifest
    if (file === undefined) return 'coming'
    return { file, shown: isFilePublic(manifest), ...(isDeleted === true ? { isDeleted } : {}) }
  }

  /** The grace time begins now: the uploader is told so, and storing may have taken minutes. */
  #commit(file: FileFacts, now: number): EntityResult {
    const manifest = this.#manifest
    if (manifest === null) return respond('gone')
    if (manifest.file !== undefined) return respond('ok')
    this.#set({ ...manifest, file, since: Math.max(manifest.since, now) })
    return respond('ok', usage(manifest.uid, 1, file.size))
  }

  /** Returns true if the file was removed. */
  #sweep(now: number, graceMs: number): EntityResult {
    const manifest = this.#manifest
    if (manifest === null || !isFileDue(manifest, now, graceMs)) return respond(false)
    this.#set(null)
    const { file, uid } = manifest
    return respond(true, file === undefined ? [] : usage(uid, -1, -file.size))
  }

  #takeDown(admin: string, env: Env): EntityResult {
    if (this.#manifest === null) return respond(false)
    const { file, uid } = this.#manifest
    this.#set({ uid, named: 0, shown: 0, since: env.now, isTakenDown: true })
    const uploaded = `uploaded ${uid === '' ? 'at a sign-up' : `by ${uid}`}`
    const detail = file?.hash === '' ? 'its manifest could not be parsed' : uploaded
    const entry = audited(env, admin, 'delete file', this.name, detail)
    const freed = file === undefined ? [] : usage(uid, -1, -file.size)
    return respond({ uid, changed: true }, [...freed, entry])
  }

  #set(manifest: Manifest | null): void {
    this.#manifest = manifest
    this.#dirty = true
  }
}

/** Stands for a manifest that cannot be parsed, only to be taken down. Nobody knows its uploader and size, so their quota stays. */
export function unknownManifest(): Manifest {
  return { file: { size: 0, type: '', hash: '', at: 0 }, uid: '', named: 0, shown: 0, since: 0 }
}

/** Nothing changes such a manifest. Whoever looks for the file is told that there is none, so its copies go. */
function answerOfTakenDown({ kind }: FileRequest, { uid }: Manifest): EntityResponse {
  if (kind === 'file-delete') return { uid, changed: false }
  return kind === 'file-begin' || kind === 'file-commit' ? 'gone' : null
}

type Naming = Extract<Fact, { kind: 'file-named' }>

/** True if people without a login get the file. */
export function isFilePublic({ shown, needsLogin }: Manifest): boolean {
  return shown > 0 && needsLogin !== true
}

/** Counts a public description that comes or goes. */
function withShown(manifest: Manifest, fact: Naming): Manifest {
  if (!fact.shown) return manifest
  const shown = Math.max(0, manifest.shown + fact.by)
  if (fact.by < 0 || isFilePublic(manifest)) return { ...manifest, shown }
  const { needsLogin: _, ...rest } = manifest
  return mayShow(fact, manifest) ? { ...rest, shown } : { ...rest, shown, needsLogin: true }
}

/**
 * Its uploader and an administrator make a file public. The picture of a sign-up is made for that, and has no uploader. A restore
 * does not know who had shown it, and leaves it as it was last.
 */
function mayShow({ at, uid, byAdmin }: Naming, manifest: Manifest): boolean {
  if (at === undefined) return manifest.needsLogin !== true
  return uid === manifest.uid || byAdmin === true || manifest.uid === ''
}

/**
 * A deleted file is there again for its uploader, for a restore, and if it was named before it went: facts of different
 * topics overtake each other. It is not enough to know its address.
 */
function bringsBack({ by, at = 0, uid }: Naming, manifest: Manifest): boolean {
  return by > 0 && (uid === manifest.uid || at <= manifest.since)
}

/** True if nothing names it, or only dead links do. */
export function isFileUnused({ named, isDeleted }: Manifest): boolean {
  return named === 0 || isDeleted === true
}

/** True if for too long it has been deleted, or nothing has named it, or it was never committed. */
export function isFileDue(manifest: Manifest, now: number, graceMs: number): boolean {
  const { file, since } = manifest
  return isFileUnused(manifest) && now - since > (file === undefined ? maxComingMs : graceMs)
}

export function decodeManifest(row: Uint8Array): Manifest {
  return fromJsonRow(row) as Manifest
}

/** Tells the entities that count the files of the uploader and of the cluster. */
function usage(uid: UserId | '', files: number, bytes: number): OutboxItem[] {
  const fact: Fact = { kind: 'file-usage', files, bytes }
  const whole = { to: usageOfAll, fact }
  return uid === '' ? [whole] : [whole, { to: usageOf(uid), fact }]
}

/** The names of the entities that count files and their bytes: for one user, and for all. */
export const usageOfAll = 'use:all'
export function usageOf(uid: UserId): string {
  return `use:${uid}`
}
