import type { FileId } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { fileManifests } from '../partition/file-rows.ts'
import type { BulkPort } from '../peer/bulk-port.ts'
import type { BootId } from '../peer/identity.ts'
import type { Clock, Logger, Metrics, Timers } from '../ports.ts'
import type { HttpCall, HttpRoute } from '../session/http-route.ts'
import type { ClientFiles } from '../session/sent-file.ts'
import type { Store } from '../store/store.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import { smallReadBytes } from './cluster-reads.ts'
import { ClusterStore } from './cluster-store.ts'
import type { ClusterStoreDeps } from './cluster-store.ts'
import type { Copies } from './copies.ts'
import type { CopyDamaged } from './copy-format.ts'
import { CopyLinks } from './copy-links.ts'
import type { CopyLinkDeps } from './copy-links.ts'
import { CopyScrub } from './copy-scrub.ts'
import { Downloads } from './download.ts'
import { FileChecks } from './file-checks.ts'
import type { FileChecksDeps } from './file-checks.ts'
import { FileCommits } from './file-commits.ts'
import { FileRounds } from './file-rounds.ts'
import type { PostponedSweep, RoundPauses } from './file-rounds.ts'
import type { FileStore } from './file-store.ts'
import { S3Store } from './s3-store.ts'
import type { S3Settings } from './bucket.ts'
import { StoredFiles } from './stored-files.ts'
import { SweepGuard } from './sweep-guard.ts'
import type { SweepGuardDeps } from './sweep-guard.ts'
import { Uploads } from './upload.ts'
import type { UploadDeps } from './upload.ts'

export interface FilesDeps
  extends
    FileChecksDeps,
    Pick<SweepGuardDeps, 'isAnswering'>,
    Pick<ClusterStoreDeps, 'reachable' | 'rttMs' | 'isAnyAway' | 'ask'>,
    Pick<CopyLinkDeps, 'pace'>,
    Pick<UploadDeps, 'order' | 'limits' | 'otherKeepers'> {
  readonly copies: Copies
  /** The bucket that keeps the files; null: the nodes do. */
  readonly s3: S3Settings | null
  readonly clusterId: string
  /** As for {@link S3Store}. */
  incarnations(): readonly string[]
  readonly rows: Store
  /** While it is full, no new bytes are taken. */
  readonly space: { readonly isFull: boolean }
  /** Partitions whose rows this node has. */
  held(): readonly GroupId[]
  /** The term in which this node owns the partition. Undefined: it does not. */
  ownedInTerm(partition: GroupId): number | undefined
  /** Pauses of the rounds over all partitions. Tests may have shorter ones. */
  readonly pauses?: RoundPauses
  readonly bulk: BulkPort
  readonly bootId: BootId
  post(to: NodeIndex, message: PeerMessage): boolean
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: Metrics
}

/**
 * The files of clients on one node: two HTTP routes, the copies on its disk, and what other nodes
 * ask about them.
 */
export class Files implements ClientFiles {
  /** The kinds of messages that `receive` takes. */
  static readonly kinds: readonly number[] = [peerKinds.fileQuestion, peerKinds.fileAnswer]
  readonly routes: readonly HttpRoute[]
  /** For backups. */
  readonly stored: StoredFiles
  /** For uploads, and for files that a restore brings back into the running cluster. */
  readonly commits: FileCommits
  /** Takes files of clients, and of programs. */
  readonly uploads: Uploads
  readonly downloads: Downloads
  readonly #links: CopyLinks
  readonly #store: FileStore
  readonly #checks: FileChecks
  readonly #rounds: FileRounds
  readonly #scrub: CopyScrub
  readonly #deps: FilesDeps

  constructor(deps: FilesDeps) {
    const { copies } = deps
    this.#deps = deps
    const manifests = (partition: GroupId) => fileManifests(partition, deps.rows)
    const onDamaged = (file: FileId, damage: CopyDamaged): void => {
      if (this.#store instanceof ClusterStore) this.#store.replace(file, damage)
    }
    this.#links = new CopyLinks({ ...deps, onDamaged })
    this.#scrub = new CopyScrub({ ...deps, manifests, onDamaged })
    const place = { partitionOf: (file: FileId) => partitionOf(file, deps.partitions) }
    this.#checks = new FileChecks(deps)
    const dueChecks = () => this.#checks.open.filter((it) => this.#checks.due(it) !== null)
    this.#store =
      deps.s3 === null
        ? new ClusterStore({ ...deps, ...place, links: this.#links, dueChecks, manifests })
        : new S3Store({ ...deps, ...place, settings: deps.s3 })
    this.commits = new FileCommits({ ...deps, store: this.#store })
    this.stored = new StoredFiles(copies, this.#store, this.commits, deps.space)
    this.uploads = new Uploads({ ...deps, store: this.#store, commits: this.commits })
    this.downloads = new Downloads({ ...deps, store: this.#store })
    this.#rounds = new FileRounds({
      ...deps,
      checks: this.#checks,
      guard: new SweepGuard(deps),
      store: this.#store,
      partitions: () => new Set([...deps.held(), ...copies.partitions]),
      isBehind: () => this.#store.isBehind,
      manifests: (partition) => fileManifests(partition, deps.rows, true),
      graceMs: deps.limits.graceMs,
    })
    this.routes = [
      route('/v0/file/u/', ['POST', 'PUT'], (call) => this.uploads.take(call)),
      {
        ...route('/v0/file/s/', ['GET', 'HEAD'], (call) => this.downloads.serve(call)),
        downloadBytes: smallReadBytes,
      },
    ]
  }

  /** Partitions that have moved away, while copies of their files are still here. */
  get left(): readonly GroupId[] {
    return this.#store.left
  }

  /** Partitions of this node in which it lacks copies that others may have, or has not checked that yet. */
  get lacking(): readonly GroupId[] {
    if (!(this.#store instanceof ClusterStore)) return []
    return [...new Set([...this.#checks.open, ...this.#store.lacking])]
  }

  /** What keeps files from being stored; empty: nothing that is known. */
  get problem(): string {
    const others = this.#deps.otherKeepers().join(', ')
    const problems = [
      this.#deps.space.isFull && 'the disk is full (docs/operating/full-disk.md)',
      others !== '' &&
        `it takes no uploads, because it differs from ${others} in whether file-s3 is set. Give all nodes the same; one that has joined has its options in membership.json (docs/operating/files.md)`,
      this.#store.problem,
    ]
    return problems.filter(Boolean).join('; ')
  }

  /** For operators. */
  get status(): { readonly fileProblem: string; readonly postponedSweep: PostponedSweep | null } {
    return { fileProblem: this.problem, postponedSweep: this.#rounds.postponed }
  }

  start(): void {
    this.#rounds.start()
    this.#scrub.start()
  }

  close(): void {
    this.#rounds.close()
    this.#scrub.close()
    this.#links.close()
  }

  receive(from: NodeIndex, message: PeerMessage): void {
    this.#links.receive(from, message)
  }

  /** True if a bulk stream with this header is for `receiveBulk`. */
  static takes(header: unknown): boolean {
    return Array.isArray(header) && ['copy', 'early', 'part'].includes(header[0])
  }

  receiveBulk(header: unknown, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    return this.#links.receiveBulk(header, chunks)
  }

  down(node: NodeIndex): void {
    this.#links.down(node)
  }
}

/**
 * Handlers check the API key, because it may be in the form of an upload, and avatars need none.
 */
function route(
  path: string,
  methods: readonly string[],
  handle: (call: HttpCall) => Promise<void>,
): HttpRoute {
  return { path, methods, needsKey: false, holdsFile: true, handle }
}
