import { randomUUID } from 'node:crypto'
import { Agent } from 'node:http'
import { setTimeout as pause } from 'node:timers/promises'
import { adminRefusals } from '../../admin/admin-refusals.ts'
import type { NodeStatus } from '../../admin/facts.ts'
import { vitalsSharedMs } from '../../admin/vitals.ts'
import type { VitalsReport } from '../../admin/vitals.ts'
import type { NewCut, PreparedRestore } from '../../backup/backups.ts'
import type { BackupSource } from '../../backup/create.ts'
import type { StoredFile } from '../../backup/manifest.ts'
import { behindLastRow } from '../../backup/node-cuts.ts'
import { PartSize } from '../../backup/part-size.ts'
import type { RestoreTarget } from '../../backup/restore.ts'
import { rowsIn } from '../../backup/row-facts.ts'
import type { FileFacts } from '../../chat/ask.ts'
import type { FileId } from '../../ids/file-id.ts'
import type { GroupId } from '../../ids/group-id.ts'
import type { AdminClient } from './admin-client.ts'
import { AdminRefused, AdminUnanswered, AdminUnclear, refusesToken } from './admin-client.ts'
import { despiteBreaks, isBreak, isCut, maxCutTries, maxTries } from './admin-failures.ts'

/** A part is there within ms, or after an election. ms */
const partTimeoutMs = 40_000
/** More for each byte that is sent, ms: 5 kB/s, because four parts share the line. */
const sendByteMs = 0.2
/** The last part of a file is answered when its keepers have all of it. That may take this much more for each byte, ms: 50 kB/s. */
const keepByteMs = 0.02
/** Longer than any election, ms. */
const patienceMs = 15_000
const retryMs = 200
/** Heartbeats wait behind the entries of a restore for about so long, ms. No messages do: the cluster serves nobody yet. */
const entrySlackMs = 500
/** Between two tries of the files that could not be read, ms. */
const filePauseMs = 3_000
/** Nodes give up a cut that nobody reads for two minutes, and a place may take longer to list or to write. So it is touched this often, ms. */
const touchEveryMs = 20_000
/** So often in a row, for half an hour. Above: a command that hangs must not keep the stores from freeing space. */
const maxTouches = 90

/** The first call is sent twice, without and with the admin token; later ones know that they need it. */
export function partsOf(admin: AdminClient) {
  const agent = new Agent({ keepAlive: true })
  let isClosed = false
  /** Repeats only what the node has refused for a moment, such as during an election. */
  const callOnce = async (
    method: 'GET' | 'POST' | 'DELETE',
    path: string,
    body?: Uint8Array,
    timeoutMs = partTimeoutMs + Math.ceil((body?.length ?? 0) * sendByteMs),
  ) => {
    const until = performance.now() + patienceMs
    for (;;) {
      try {
        const more = body === undefined ? {} : { body }
        return await admin.part(method, path, { agent, timeoutMs, ...more })
      } catch (error) {
        // Whoever has forgotten one connection may have forgotten the idle ones, too, and each would cost a try.
        if (isBreak(error))
          for (const idle of Object.values(agent.freeSockets).flat()) idle?.destroy()
        const isPassing = error instanceof AdminRefused && adminRefusals[error.code].passing
        if (!isPassing || performance.now() > until) throw error
        await pause(retryMs)
      }
    }
  }
  /** The connections that `close` has cut are not made again, and a frozen node does not get its time four times. */
  const mayHelp = async (error: unknown, failed: number): Promise<boolean> =>
    !isClosed && (isCut(error) || (isBreak(error) && failed < maxTries && (await admin.lives())))
  const repeating = <T>(attempt: (before: number) => Promise<T>) =>
    despiteBreaks(attempt, mayHelp, maxCutTries)
  return {
    callOnce,
    repeating,
    /** For a request that does no harm if the node carries it out twice. */
    call: (...request: Parameters<typeof callOnce>) => repeating(() => callOnce(...request)),
    close: () => {
      isClosed = true
      agent.destroy()
    },
  }
}

/** A cut of a running cluster, read through one of its nodes. */
export class ClusterCut implements BackupSource {
  readonly at: number
  readonly heldMs: number
  readonly partitions: number
  /** Why files could not be read, as the node has said it last. */
  readonly fileProblems = new Map<FileId, string>()
  /** The member that may know of damage, but did not answer when `damage` asked last. */
  unheard: string | undefined
  readonly #path: string
  readonly #parts: ReturnType<typeof partsOf>
  readonly #touching: NodeJS.Timeout
  /** Since rows were last read. */
  #touches = 0

  private constructor(cut: NewCut, parts: ReturnType<typeof partsOf>) {
    this.at = cut.at
    this.heldMs = cut.heldMs
    this.partitions = cut.partitions
    this.#path = `/v1/cuts/${cut.id}`
    this.#parts = parts
    this.#touching = setInterval(() => this.#touch(), touchEveryMs).unref()
  }

  static async take(admin: AdminClient): Promise<ClusterCut> {
    const parts = partsOf(admin)
    // By `run` the node knows a repetition. Nodes up to 0.4.1 take a new cut each time, and give up those that nobody reads.
    const { body } = await parts.call('POST', `/v1/cuts?run=${randomUUID()}`)
    return new ClusterCut(body as NewCut, parts)
  }

  async *rows(partition: GroupId): AsyncGenerator<ReturnType<typeof rowsIn>> {
    let after = ''
    for (;;) {
      const path = `${this.#path}/partitions/${partition}${after}`
      const { bytes, next } = await this.#parts.call('GET', path)
      this.#touches = 0
      yield rowsIn(bytes)
      if (next === null) return
      after = `?after=${next}`
    }
  }

  /** Also that of the member from which the others have their rows. While that one does not answer, `before` still holds. */
  async damage(before?: string): Promise<string | undefined> {
    this.unheard = undefined
    const { damage, node, members } = (await this.#parts.call('GET', '/v1/status'))
      .body as NodeStatus
    if (damage !== undefined) return damage
    // Behind an edge the only node may have found it just now, and a shared report would be older.
    if (members.some(({ index, role }) => index === node.index && role === 'edge'))
      await pause(vitalsSharedMs)
    const { nodes } = (await this.#parts.call('GET', '/v1/vitals')).body as VitalsReport
    // A node goes on with damage only while it is alone, so all others with data have joined later.
    const oldest = nodes.find(({ role }) => role !== 'edge')
    if (oldest?.vitals !== null) return oldest?.vitals.damage
    this.unheard = oldest.name
    return before
  }

  async *file(file: FileId, { size }: FileFacts): AsyncGenerator<Buffer> {
    try {
      yield* fetchFile(this.#parts, this.#path, file, 0, size)
    } catch (error) {
      // After a change of the secret no further file would come, and the backup would be saved without them.
      if (!(error instanceof AdminRefused) || refusesToken(error)) throw error
      // Without the words that the backup has ended: it goes on.
      this.fileProblems.set(
        file,
        error.message.replace(adminRefusals['backup-failed'].says(''), ''),
      )
    }
  }

  async goneAfterPause(files: readonly FileId[]): Promise<FileId[]> {
    await pause(filePauseMs)
    const gone: FileId[] = []
    try {
      for (const file of files) {
        const { body } = await this.#parts.call(
          'GET',
          `/v1/restorations/files/${fileText(file)}/gone`,
        )
        if ((body as { value: boolean }).value) gone.push(file)
      }
    } catch (error) {
      // The node cannot say it now, or is of 0.3.4. So the others count as missing, and the command says so.
      if (!(error instanceof AdminRefused || error instanceof AdminUnclear)) throw error
    }
    return gone
  }

  async end(): Promise<void> {
    clearInterval(this.#touching)
    await this.#parts.callOnce('DELETE', this.#path).catch((error: unknown) => {
      // What was read stays good, and the nodes give up the cut by themselves.
      if (!(error instanceof AdminUnanswered || refusesToken(error))) throw error
    })
    this.#parts.close()
  }

  /** Reads the empty page behind the last row. If the cut is lost, the next read of rows says so. */
  #touch(): void {
    if (++this.#touches > maxTouches) return
    const after = Buffer.from(behindLastRow).toString('base64url')
    this.#parts.callOnce('GET', `${this.#path}/partitions/1?after=${after}`).catch(() => undefined)
  }
}

/** An empty cluster that takes a backup, through one of its nodes. */
export class EmptyCluster implements RestoreTarget {
  readonly #parts: ReturnType<typeof partsOf>
  /** By this the nodes tell two restores apart that run at once. */
  readonly #run = randomUUID()
  readonly #entrySize = new PartSize(entrySlackMs)
  readonly #monotonic: () => number
  #path = ''

  constructor(admin: AdminClient, monotonic = () => performance.now()) {
    this.#parts = partsOf(admin)
    this.#monotonic = monotonic
  }

  async prepare(backup: string): Promise<PreparedRestore> {
    this.#path = `/v1/restores/${encodeURIComponent(backup)}`
    return (await this.#parts.call('POST', this.#path)).body as PreparedRestore
  }

  get entryBytes(): number {
    return this.#entrySize.bytes
  }

  async put(partition: GroupId, rows: Uint8Array): Promise<void> {
    const path = `${this.#path}/partitions/${partition}?run=${this.#run}`
    const send = () => this.#parts.call('POST', path, rows)
    await this.#entrySize.time(rows.length, this.#monotonic, send)
  }

  async file(file: StoredFile, parts: AsyncIterable<Buffer>): Promise<void> {
    await sendFile(this.#parts, this.#path, file, parts, false)
  }

  /** People may come in. */
  async finish(): Promise<void> {
    await this.#parts.call('POST', `${this.#path}/finish`)
    this.#parts.close()
  }
}

/** The name of a file in a path. */
export function fileText(file: FileId): string {
  return file.slice(file.indexOf(':') + 1)
}

/** The bytes [first, size) of a file, unverified. Throws AdminRefused where no node can give them. `path`: of the cut. */
export async function* fetchFile(
  from: ReturnType<typeof partsOf>,
  path: string,
  file: FileId,
  first: number,
  size: number,
): AsyncGenerator<Buffer> {
  for (let at = first; at < size;) {
    const { bytes } = await from.call(
      'GET',
      `${path}/files/${fileText(file)}?from=${at}&size=${size}`,
    )
    if (bytes.length === 0) return
    yield bytes
    at += bytes.length
  }
}

/**
 * Gives the bytes of a file to the nodes that keep it. `path`: of the restore. If the node has lost its place in the file after a break,
 * the file begins anew, and `parts` are read again.
 */
export function sendFile(
  to: ReturnType<typeof partsOf>,
  path: string,
  file: StoredFile,
  parts: AsyncIterable<Buffer>,
  isInUse: boolean,
): Promise<void> {
  const whole = `${path}/files/${fileText(file.id)}`
  const end = new URLSearchParams({
    hash: file.hash,
    type: file.type,
    inUse: String(isInUse),
  }).toString()
  const timeoutMs = partTimeoutMs + Math.ceil(file.size * keepByteMs)
  let hasBroken = false
  const post = (query: string, part: Uint8Array, ms?: number, mayBeThere = false) =>
    to.repeating(async (before) => {
      hasBroken ||= before > 0
      await to.callOnce('POST', `${whole}?${query}`, part, ms).catch((error: unknown) => {
        // A node refuses a part that it has already. If it had another reason, it refuses the next one, too.
        if (!(mayBeThere && before > 0 && isFileRefusal(error))) throw error
      })
    })
  const send = async (): Promise<void> => {
    let at = 0
    for await (const part of parts) {
      await post(`at=${at}`, part, undefined, true)
      at += part.length
    }
    await post(`at=${at}&${end}`, new Uint8Array(0), timeoutMs)
  }
  // The node may still work on the request of a broken connection, and that can spoil a later try, too.
  return despiteBreaks(send, (error) => hasBroken && isFileRefusal(error), maxCutTries)
}

function isFileRefusal(error: unknown): boolean {
  return error instanceof AdminRefused && error.code === 'backup-failed'
}
