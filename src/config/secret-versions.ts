import { createHash, randomBytes } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { isDiskFailure } from '../errors.ts'
import type { Cancel } from '../ports.ts'
import { ConfigRefused } from './cluster-file.ts'
import { readIfThere, writeDurably } from './durable-file.ts'
import { accessKeys, isReadableByOthers } from './secrets.ts'
import type { AccessKeys } from './secrets.ts'
import { damagedFile } from './stored-json.ts'

/** The file in a data folder with all secrets, from the first change of the secret on. */
export const secretsFile = 'secrets.json'

const secretBytes = 32
/**
 * Secrets that nodes remember. An old one stays although it opens nothing: if one node forgot that,
 * another would remind it of the secret alone.
 */
const maxVersions = 16
/** Digits of the hash that names a secret. admin/join-seal.ts counts on 16. */
const idDigits = 16

/** One secret of the cluster. The newest counts for everything, older ones as far as they say. */
export interface SecretVersion {
  /** From 1, which is the secret that the cluster was founded with. Numbers may be left out. */
  readonly version: number
  readonly secret: Uint8Array
  /** Nodes do not accept it from each other any more. */
  readonly isEnded: boolean
  /**
   * The login tokens that it has signed are accepted until then, ms since 1970. Null: nobody has
   * said so.
   */
  readonly loginsUntilMs: number | null
}

/** Every report of a node names its secrets, and so does every look at who lacks one. */
const ids = new WeakMap<Uint8Array, string>()

/** Says which secret it is, and shows nothing of it. */
export function secretId({ secret }: SecretVersion): string {
  let id = ids.get(secret)
  if (id === undefined) {
    id = createHash('sha256').update(secret).digest('hex').slice(0, idDigits)
    ids.set(secret, id)
  }
  return id
}

/**
 * Everything that two nodes know, newest first. The order of merging does not matter, so all nodes
 * come to the same.
 */
export function mergeSecrets(
  ours: readonly SecretVersion[],
  theirs: readonly SecretVersion[],
): SecretVersion[] {
  const merged = new Map<string, SecretVersion>()
  for (const one of [...ours, ...theirs]) {
    const id = secretId(one)
    const other = merged.get(id) ?? one
    const untils = [one.loginsUntilMs, other.loginsUntilMs].filter((it) => it !== null)
    const loginsUntilMs = untils.length === 0 ? null : Math.min(...untils)
    merged.set(id, { ...one, isEnded: one.isEnded || other.isEnded, loginsUntilMs })
  }
  const sorted = [...merged].toSorted(
    ([idA, a], [idB, b]) => b.version - a.version || (idA < idB ? 1 : -1),
  )
  return sorted.slice(0, maxVersions).map(([, one]) => one)
}

/** What a joining node gets, and what the file holds. `first`: the secret of the foundation. */
export interface SecretBundle {
  readonly first: Uint8Array
  readonly versions: readonly SecretVersion[]
}

/** The first secret alone stands for itself, as it did before secrets could be changed. */
export function readBundle(bytes: Uint8Array): SecretBundle {
  const text = Buffer.from(bytes).toString()
  if (!text.startsWith(bundleStart)) return { first: bytes, versions: [firstVersion(bytes)] }
  const { first, secrets } = JSON.parse(text) as { first: string; secrets: StoredVersion[] }
  const versions = secrets.map(({ secret, ...rest }) => ({ ...rest, secret: decode(secret) }))
  return { first: decode(first), versions }
}

export function writeBundle({ first, versions }: SecretBundle): Uint8Array {
  const [newest] = versions
  if (newest?.version === 1) return first
  const secrets = versions.map(({ secret, ...rest }) => ({ ...rest, secret: encode(secret) }))
  return Buffer.from(`${JSON.stringify({ format: 1, first: encode(first), secrets })}\n`)
}

type StoredVersion = Omit<SecretVersion, 'secret'> & { readonly secret: string }

const bundleStart = '{"format":1,"first":'
const encode = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64url')
const decode = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'base64url'))

function firstVersion(secret: Uint8Array): SecretVersion {
  return { version: 1, secret, isEnded: false, loginsUntilMs: null }
}

/** As readBundle, for the content of the file at `path`. Throws ConfigRefused. */
function versionsIn(bytes: Uint8Array, path: string): readonly SecretVersion[] {
  try {
    const { versions } = readBundle(bytes)
    // A flipped bit in a number would let an old secret overrule the newest, at the next merge and on all nodes.
    const [newest] = mergeSecrets(versions, [])
    if (newest !== undefined && newest.secret === versions[0]?.secret) return versions
  } catch {
    // The message of the parser quotes the text, which is secret.
  }
  throw damagedFile(path, copyCure)
}

/** Undefined if the secret was never changed, as far as the data folder knows. Throws ConfigRefused. */
function storedVersions(data: string): readonly SecretVersion[] | undefined {
  const path = join(data, secretsFile)
  const text = readIfThere(path)
  if (text === undefined) return undefined
  // Anything else would be taken for a first secret, even an empty file.
  if (!text.startsWith(bundleStart)) throw damagedFile(path, copyCure)
  return versionsIn(Buffer.from(text), path)
}

/** Of the newest secret that a data folder knows. Throws ConfigRefused. */
export function secretVersionIn(data: string): number {
  return storedVersions(data)?.[0]?.version ?? 1
}

/**
 * People copy this file by hand, and after a change it has the only secret that counts. What its group may do is not looked
 * at: Kubernetes may have let that write all files of a volume. Throws ConfigRefused.
 */
export function refuseOpenSecrets(data: string): void {
  const path = join(data, secretsFile)
  if (!existsSync(path) || !isReadableByOthers(statSync(path).mode & ~0o070)) return
  const cure = `chmod 600 ${path}, and let it belong to the user of the node`
  const says = 'others on this machine may read or change it'
  throw new ConfigRefused(path, [{ at: 'the secret', says, cure }])
}

/**
 * For a node that has joined. After a change of the secret no handshake proves the first one, and the id of the cluster
 * does so only for founders. With a wrong one it would refuse all API keys, and pass it on to those who join. Throws ConfigRefused.
 */
export function refuseOtherFirst(first: Uint8Array, data: string): void {
  const path = join(data, secretsFile)
  const text = readIfThere(path)
  if (text === undefined || text.startsWith(`${bundleStart}"${encode(first)}"`)) return
  const says =
    'it names another first secret than the file "secret" beside it has, so one of them is damaged'
  const cure = `${copyCure}. If that does not help, copy the secret that the cluster was founded with to "secret"`
  throw new ConfigRefused(path, [{ at: 'the secret', says, cure }])
}

const copyCure = `copy ${secretsFile} from the data folder of another node, as it is`

/** Of those that are known, newest first. */
function notEnded(versions: readonly SecretVersion[]): SecretVersion[] {
  return versions.filter((it, at) => at === 0 || !it.isEnded)
}

/**
 * The secrets that may count now, newest first: a node may have died before it told anybody of the newest. `bytes`: the
 * first secret, or a file with all of them. `folders`: data folders that may be on this machine, and may know of newer ones.
 */
export function currentSecrets(bytes: Uint8Array, folders: readonly string[]): Uint8Array[] {
  const known = folders.flatMap((folder) => storedVersions(folder) ?? [])
  const all = mergeSecrets(versionsIn(bytes, 'the file with the secret'), known)
  return notEnded(all).map(({ secret }) => secret)
}

/**
 * The secrets of the cluster as this node knows them. They change while it runs, and every change is
 * on disk before it counts.
 */
export class ClusterSecrets {
  readonly #first: Uint8Array
  readonly #path: string
  readonly #clusterName: string
  readonly #fatal: (error: Error) => void
  readonly #keys = new Map<string, AccessKeys>()
  readonly #endListeners = new Set<() => void>()
  readonly #newListeners = new Set<(loginsUntilMs: number) => void>()
  #versions: readonly SecretVersion[]

  /** `first`: the secret that the cluster was founded with. `data`: the data folder. `fatal` ends the node. */
  constructor(first: Uint8Array, data: string, clusterName: string, fatal: (error: Error) => void) {
    this.#first = first
    this.#path = join(data, secretsFile)
    this.#clusterName = clusterName
    this.#fatal = fatal
    this.#versions = storedVersions(data) ?? [firstVersion(first)]
    refuseOpenSecrets(data)
  }

  get newest(): SecretVersion {
    return this.#versions[0] as SecretVersion
  }

  /** Newest first. */
  get versions(): readonly SecretVersion[] {
    return this.#versions
  }

  /** Those that nodes accept from each other, newest first. */
  get accepted(): readonly SecretVersion[] {
    return notEnded(this.#versions)
  }

  /** Nodes prove with one of these that they belong to the cluster. */
  peerKeys(): Uint8Array[] {
    return this.accepted.map((it) => this.#keysOf(it).peerKey)
  }

  /** The first signs login tokens, and the others are accepted as well. */
  tokenKeys(nowMs: number): Uint8Array[] {
    return this.#versions
      .filter((it) => it === this.newest || (it.loginsUntilMs ?? 0) > nowMs)
      .map((it) => this.#keysOf(it).tokenKey)
  }

  /** Of the newest secret alone. */
  get adminToken(): string {
    return this.#keysOf(this.newest).adminToken
  }

  /** For a node that joins, and for one that lacks the newest secret. */
  bundle(): Uint8Array {
    return writeBundle({ first: this.#first, versions: this.#versions })
  }

  /** Takes what another node knows. Returns true if there is a new secret. */
  take(bundle: Uint8Array): boolean {
    const before = secretId(this.newest)
    this.#save(mergeSecrets(this.#versions, readBundle(bundle).versions))
    return secretId(this.newest) !== before
  }

  /** Adds what this node knows to another data folder, whose node must not run. Throws ConfigRefused. */
  shareWith(data: string): void {
    new ClusterSecrets(this.#first, data, this.#clusterName, this.#fatal).take(this.bundle())
  }

  /**
   * Makes a new secret. Login tokens that older ones have signed are accepted for `keepLoginsMs` at most. `unheard`: members
   * that may have made one of which nobody knows. A version is left out for each, so that theirs does not overrule this one.
   */
  rotate(nowMs: number, keepLoginsMs: number, unheard = 0): void {
    const secret = new Uint8Array(randomBytes(secretBytes))
    const next = { ...firstVersion(secret), version: this.newest.version + unheard + 1 }
    // `nowMs` is still to come at a node whose clock is behind.
    const untilMs = keepLoginsMs === 0 ? 0 : nowMs + keepLoginsMs
    const older = this.#versions.map((it) => {
      return { ...it, loginsUntilMs: Math.min(it.loginsUntilMs ?? untilMs, untilMs) }
    })
    this.#save(mergeSecrets([next], older))
  }

  /** From now on nodes accept the newest secret only. */
  endOlder(): void {
    this.#save(this.#versions.map((it) => (it === this.newest ? it : { ...it, isEnded: true })))
  }

  /** Calls `listener` whenever nodes have stopped accepting a secret from each other. */
  onEnd(listener: () => void): Cancel {
    this.#endListeners.add(listener)
    return () => void this.#endListeners.delete(listener)
  }

  /** Calls `listener` whenever another secret counts. `loginsUntilMs`: of the one that counted here before. */
  onNew(listener: (loginsUntilMs: number) => void): Cancel {
    this.#newListeners.add(listener)
    return () => void this.#newListeners.delete(listener)
  }

  #keysOf(version: SecretVersion): AccessKeys {
    const id = secretId(version)
    let keys = this.#keys.get(id)
    if (keys === undefined) {
      keys = accessKeys(version.secret, this.#clusterName)
      this.#keys.set(id, keys)
    }
    return keys
  }

  #save(versions: readonly SecretVersion[]): void {
    const text = writeBundle({ first: this.#first, versions })
    if (Buffer.compare(text, this.bundle()) === 0) return
    try {
      writeDurably(this.#path, text)
    } catch (cause) {
      // The file may hold the new secrets already, while this node would go on with the old ones.
      if (isDiskFailure(cause))
        this.#fatal(new Error('the disk has failed to save the secrets', { cause }))
      throw cause
    }
    const before = this.accepted.map(secretId)
    const former = secretId(this.newest)
    this.#versions = versions
    if (secretId(this.newest) !== former) {
      const loginsUntilMs = versions.find((it) => secretId(it) === former)?.loginsUntilMs ?? 0
      for (const listener of this.#newListeners) listener(loginsUntilMs)
    }
    const accepted = this.accepted.map(secretId)
    if (before.every((id) => accepted.includes(id))) return
    for (const listener of this.#endListeners) listener()
  }
}
