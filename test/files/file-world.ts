import { randomUUID } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import type { Entity, Env } from '../../src/chat/entity.ts'
import type { Fact } from '../../src/chat/fact.ts'
import { openEntity } from '../../src/chat/open.ts'
import type { Write } from '../../src/chat/outcome.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import { Copies } from '../../src/files/copies.ts'
import { Files } from '../../src/files/files.ts'
import type { S3Settings } from '../../src/files/bucket.ts'
import type { FileLimits } from '../../src/files/upload.ts'
import { parseFileUrl } from '../../src/ids/file-id.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import type { NodeIndex } from '../../src/ids/node-index.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { realSystem } from '../../src/node/system.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import type { Person } from '../../src/session/check-secret.ts'
import type { FormFields } from '../../src/session/http-who.ts'
import { HttpRoutes } from '../../src/session/http-route.ts'
import { refusal } from '../../src/session/refusal.ts'
import type { Refusal } from '../../src/session/refusal.ts'
import { MemoryStore } from '../../src/store/memory-store.ts'
import type { PeerMessage } from '../../src/wire/peer-frames.ts'
import { limits as chatLimits } from '../chat/world.ts'

export const anna = userIdFromHalves(0, 11)
const partitions = 4
const { clock, timers } = realSystem((error) => {
  throw error
})

export const fileLimits: FileLimits = {
  maxFileBytes: 3_000_000,
  userQuotaBytes: 0,
  clusterQuotaBytes: 0,
  graceMs: 3_600_000,
  takesStrangers: true,
}

interface TestNode {
  readonly copies: Copies
  files: Files
  readonly server: Server
  readonly folder: string
  isUp: boolean
  /** While it is down, it does not even refuse streams, as a machine without power. */
  isSilent?: boolean
  /** What its links have measured. */
  rttMs?: number
}

/**
 * Several nodes' files in one process: their disks and their HTTP are real, their links are calls. Manifests
 * are real entities in one place, which every node reaches unless `isCutOff`.
 */
export class FileWorld {
  readonly nodes = new Map<NodeIndex, TestNode>()
  /** Where the table places every partition. */
  keepers: readonly NodeIndex[] = []
  isCutOff = false
  /** Names of nodes that look for files elsewhere. */
  otherKeepers: readonly string[] = []
  /** Of all nodes. */
  readonly space = { isFull: false }
  /** What all nodes have warned of. */
  readonly warnings: object[] = []
  /** The latest values, by node and name: `1 files_missing`. */
  readonly gauges = new Map<string, number>()
  /** Who has sent a message to whom: `4>1`. */
  readonly posted = new Set<string>()
  /** What all nodes have sent at the rate of the background, bytes. */
  pacedBytes = 0
  /** What clients of HTTP were charged. */
  paidMs = 0
  /** Ahead of the clock, ms. */
  later = 0
  /** Waits of ten minutes and more end at once. */
  isHurried = false
  readonly #entities = new Map<string, Entity>()
  readonly #rows = new MemoryStore()
  readonly #root = mkdtempSync(join(tmpdir(), 'flotilla-files-'))
  readonly #clusterId = randomUUID()
  readonly #limits: FileLimits
  readonly #s3: S3Settings | null

  private constructor(limits: Partial<FileLimits>, s3: S3Settings | null) {
    this.#s3 = s3
    this.#limits = { ...fileLimits, ...limits }
  }

  static async of(
    count: number,
    limits: Partial<FileLimits> = {},
    s3: S3Settings | null = null,
  ): Promise<FileWorld> {
    const world = new FileWorld(limits, s3)
    for (let node = 1; node <= count; node++) await world.add(node)
    world.keepers = [...world.nodes.keys()]
    return world
  }

  async add(node: NodeIndex): Promise<void> {
    const folder = join(this.#root, `n${node}`)
    const copies = await Copies.open(folder, partitions)
    const files = this.#filesOf(node, copies)
    const server = createServer((request, response) => {
      const url = new URL(request.url ?? '/', 'http://localhost')
      const route = new HttpRoutes(files.routes).find(url.pathname)
      const hasKey = (form?: FormFields): boolean =>
        (request.headers['x-tinode-apikey'] ?? form?.get('apikey')) === 'key'
      const who = (form?: FormFields): Promise<Person | Refusal | null> => {
        const said = request.headers['x-tinode-auth'] ?? form?.get('secret')
        if (said === 'Token void') return Promise.resolve(refusal('auth-failed'))
        const person: Person = { uid: anna, level: 'auth', login: 'anna', serial: 1 }
        return Promise.resolve(said === undefined ? null : person)
      }
      const call = { request, response, path: url.pathname, query: url.searchParams, who, hasKey }
      void route?.handle({
        ...call,
        address: String(request.headers['x-address']),
        pays: (ms) => void (this.paidMs += ms),
      })
    })
    await new Promise<void>((go) => server.listen(0, '127.0.0.1', go))
    this.nodes.set(node, { copies, files, server, folder, isUp: true })
  }

  url(node: NodeIndex, path: string): string {
    const { port } = this.nodes.get(node)!.server.address() as AddressInfo
    return `http://127.0.0.1:${port}${path}`
  }

  /** The nodes that have a whole copy. */
  async holders(url: string): Promise<NodeIndex[]> {
    const found: NodeIndex[] = []
    for (const [node, { copies }] of this.nodes) {
      const reader = await copies.reader(parseFileUrl(url)!)
      if (reader !== null) found.push(node)
      await reader?.close()
    }
    return found
  }

  pathOf(node: NodeIndex, url: string): string {
    const file = parseFileUrl(url)!
    const { folder } = this.nodes.get(node)!
    return join(folder, String(partitionOf(file, partitions)), file.slice(4))
  }

  /** What is left of uploads that did not end. */
  unfinished(): string[] {
    return [...this.nodes.values()].flatMap(({ folder }) => readdirSync(join(folder, 'coming')))
  }

  async ask(entity: string, ask: EntityRequest): Promise<EntityResponse> {
    return this.#tell(entity, (it, env) => it.ask(ask, env))
  }

  async fact(entity: string, fact: Fact): Promise<void> {
    await this.#tell(entity, (it, env) => it.fact(fact, env))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { files, server } of this.nodes.values()) {
      files.close()
      server.closeAllConnections()
      await new Promise((go) => server.close(go))
    }
    rmSync(this.#root, { recursive: true, force: true })
  }

  #filesOf(self: NodeIndex, copies: Copies): Files {
    const others = (): NodeIndex[] =>
      [...this.nodes].filter(([node, { isUp }]) => isUp && node !== self).map(([node]) => node)
    return new Files({
      self,
      copies,
      s3: this.#s3,
      otherKeepers: () => this.otherKeepers,
      clusterId: this.#clusterId,
      incarnations: () => [this.#clusterId],
      partitions,
      rows: this.#rows,
      space: this.space,
      limits: this.#limits,
      held: () => (this.keepers.includes(self) ? [1, 2, 3, 4] : []),
      applied: () => undefined,
      opened: () => 1,
      votersOf: () => undefined,
      committed: () => 0,
      isAnyAway: () => [...this.nodes.values()].some(({ isUp }) => !isUp),
      ownedInTerm: () => (this.keepers[0] === self ? 1 : undefined),
      keepersOf: () => this.keepers,
      reachable: others,
      rttMs: (node) => this.nodes.get(node)?.rttMs,
      ask: (entity, ask) => (this.isCutOff ? Promise.resolve(undefined) : this.ask(entity, ask)),
      order: (entity, ask) =>
        this.isCutOff ? Promise.resolve(new Unanswered('no-owner')) : this.ask(entity, ask),
      isAnswering: async () => true,
      bulk: { openBulk: (to, header) => new Stream(this.nodes.get(to), header) },
      pace: { take: async (bytes) => void (this.pacedBytes += bytes) },
      bootId: 1,
      post: (to, message) => this.#post(self, to, message),
      pauses: { roundMs: 20, soonMs: 20, partitionMs: 1 },
      clock: { ...clock, now: () => clock.now() + this.later },
      timers: {
        after: (ms, task) => timers.after(this.isHurried && ms >= 600_000 ? 10 : ms, task),
        every: (ms, task) => timers.every(ms, task),
        soon: (task) => timers.soon(task),
      },
      logger: { ...silentLogger, warn: (fields) => void this.warnings.push(fields) },
      metrics: {
        ...noMetrics,
        gauge: (name) => ({ set: (value) => void this.gauges.set(`${self} ${name}`, value) }),
      },
    })
  }

  #post(from: NodeIndex, to: NodeIndex, message: PeerMessage): boolean {
    const node = this.nodes.get(to)
    if (node?.isUp !== true) return false
    this.posted.add(`${from}>${to}`)
    setImmediate(() => node.files.receive(from, message))
    return true
  }

  async #tell(
    name: string,
    rule: (entity: Entity, env: Env) => ReturnType<Entity['fact']>,
  ): Promise<EntityResponse> {
    let entity = this.#entities.get(name)
    if (entity === undefined) this.#entities.set(name, (entity = openEntity(name, [])))
    const now = clock.now() + this.later
    const env: Env = {
      now,
      writingTime: now,
      limits: chatLimits,
      online: () => false,
      active: () => false,
      sessions: () => 0,
      isHere: () => false,
    }
    const { response, outbox } = rule(entity, env)
    await this.#save(name, entity.takeWrites())
    for (const { to, fact } of outbox) await this.fact(to, fact)
    return response
  }

  #save(name: string, writes: readonly Write[]): Promise<void> {
    const prefix = groupPrefix(partitionOf(name, partitions))
    return this.#rows.write(
      writes.map(({ table, key, value }) => {
        return { key: Buffer.concat([prefix, rowKey(entityKey(name), table, key)]), value }
      }),
    )
  }
}

/** A bulk stream without a network: each chunk waits until the one before was taken. */
class Stream {
  #queue: (Uint8Array | null)[] = []
  #isCut = false
  #wake: () => void = () => undefined
  #taken: () => void = () => undefined
  readonly #done: Promise<void>
  readonly #node: TestNode | undefined

  constructor(node: TestNode | undefined, header: unknown) {
    this.#node = node
    this.#done =
      node?.isUp === true
        ? node.files.receiveBulk(header, this.#chunks())
        : new Promise((_, reject) => node?.isSilent === true || reject(new Error('it is down')))
    this.#done.catch(() => undefined)
  }

  async write(chunk: Uint8Array): Promise<void> {
    const taken = new Promise<void>((go) => (this.#taken = go))
    this.#queue.push(Buffer.from(chunk))
    this.#wake()
    await Promise.race([taken, this.#done])
  }

  async end(): Promise<void> {
    this.#queue.push(null)
    this.#wake()
    await this.#done
  }

  abort(): void {
    this.#isCut = true
    this.#wake()
  }

  async *#chunks(): AsyncGenerator<Uint8Array> {
    for (;;) {
      if (this.#queue.length === 0 && !this.#isCut) {
        await new Promise<void>((go) => (this.#wake = go))
      }
      if (this.#isCut || this.#node?.isUp !== true) throw new Error('the stream broke')
      const chunk = this.#queue.shift() ?? null
      this.#taken()
      if (chunk === null) return
      yield chunk
    }
  }
}
