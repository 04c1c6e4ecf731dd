import { expect } from 'vitest'
import type { FileFacts, FoundFile } from '../../src/chat/ask.ts'
import { loginKey } from '../../src/session/accounts.ts'
import { fileIdFromBytes, fileUrl } from '../../src/ids/file-id.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { realSystem } from '../../src/node/system.ts'
import { silentLogger } from '../../src/ports.ts'
import type { ClientProtocol, ConnectionProtocol } from '../../src/session/client-protocol.ts'
import { ClientServer } from '../../src/session/client-server.ts'
import { defaultSessionOptions } from '../../src/session/session-options.ts'
import type { SessionOptions } from '../../src/session/session-options.ts'
import { FlotillaClient } from '../../src/client/client.ts'
import type { ClientOptions } from '../../src/client/client.ts'
import { World } from '../topic/world.ts'
import type { WorldNode } from '../topic/world.ts'
import { countingMetrics, stockKey, stockSalt, testCost, tokenKey } from './edge-fixture.ts'

/**
 * A world of the topic floor with real sockets in front of it: real hubs and partitions, client
 * addresses that listen, and a clock that follows the real one.
 */
export class LiveWorld {
  readonly world: World
  readonly counts = new Map<string, number>()
  readonly edges: ClientServer[] = []
  readonly addresses: string[] = []
  readonly #clients: FlotillaClient[] = []
  #pump: NodeJS.Timeout | null = null
  #minted = 1n

  private constructor(nodes: number) {
    this.world = new World(nodes, undefined, undefined, Date.now())
  }

  /** `protocols`: made anew for each node. */
  static async open(
    nodes: number,
    options: Partial<SessionOptions> = {},
    protocols: () => readonly (ClientProtocol | ConnectionProtocol)[] = () => [],
  ): Promise<LiveWorld> {
    const live = new LiveWorld(nodes)
    await live.world.start(1)
    live.#follow()
    for (const node of live.world.nodes) {
      const edge = live.#edge(node, options, protocols())
      const { port } = await edge.listen('127.0.0.1', 0)
      live.edges.push(edge)
      live.addresses.push(`127.0.0.1:${port}`)
    }
    return live
  }

  /** A client with an account of its own. */
  async client(login: string, options: Partial<ClientOptions> = {}): Promise<FlotillaClient> {
    const client = await this.#connect(options)
    const made = await client.createAccount({ login, password: 'secret12' })
    if (made.kind === 'ok') return client
    const { kind, text } = await client.login(login, 'secret12')
    if (kind !== 'ok') throw new Error(`${login}: ${made.text}, ${text}`)
    return client
  }

  /** As `client`, for an account of the level root. */
  async root(login: string): Promise<FlotillaClient> {
    const { hub } = this.world.node(1)
    const first = await this.client(login)
    const uid = first.user as UserId
    first.close()
    await hub.order(uid, { kind: 'set-level', level: 'root', admin: 'test' })
    const named = () => hub.ask(loginKey(login), { kind: 'login-find' })
    await expect.poll(named, { timeout: 5_000 }).toMatchObject({ level: 'root' })
    const client = await this.#connect({})
    expect(await client.login(login, 'secret12')).toMatchObject({ params: { authlvl: 'root' } })
    return client
  }

  async #connect(options: Partial<ClientOptions>): Promise<FlotillaClient> {
    const client = new FlotillaClient({
      addresses: this.addresses,
      apiKey: stockKey,
      backoff: { minMs: 5, maxMs: 50 },
      ...options,
    })
    this.#clients.push(client)
    await client.connect()
    return client
  }

  /** A file without bytes. `isReleased`: messages have kept it, and all of them are gone. */
  async file(): Promise<{ url: string; isReleased: () => Promise<boolean> }> {
    const { hub } = this.world.node(1)
    const id = fileIdFromBytes(new Uint8Array(16).fill(Number(this.#minted++)))
    await hub.order(id, { kind: 'file-begin', uid: '' })
    await hub.order(id, { kind: 'file-commit', file: { size: 0 } as FileFacts })
    const isReleased = async (): Promise<boolean> =>
      ((await hub.ask(id, { kind: 'file-find' })) as FoundFile).isDeleted === true
    return { url: fileUrl(id, 'jpeg'), isReleased }
  }

  async close(): Promise<void> {
    for (const client of this.#clients) client.close()
    for (const edge of this.edges) await edge.close()
    for (const node of this.world.nodes) node.hub.close()
    if (this.#pump !== null) clearInterval(this.#pump)
  }

  /** The world's time goes on with the real one. */
  #follow(): void {
    let last = performance.now()
    this.#pump = setInterval(() => {
      const now = performance.now()
      for (let i = 0; i < 10; i++) this.world.time.advance(0)
      this.world.time.advance(now - last)
      last = now
    }, 1)
  }

  #edge(
    node: WorldNode,
    options: Partial<SessionOptions>,
    protocols: readonly (ClientProtocol | ConnectionProtocol)[],
  ): ClientServer {
    const { clock, timers } = realSystem((error) => {
      throw error
    })
    // Sessions and the hub tell each other deadlines.
    const monotonic = (): number => this.world.time.monotonic()
    return new ClientServer({
      topics: node.hub,
      options: { ...defaultSessionOptions, passwordCostLog2: testCost.costLog2, ...options },
      apiKeySalt: stockSalt,
      tokenKeys: () => [tokenKey],
      mint: {
        user: () => userIdFromBigInt(1_000n + this.#minted++),
        group: () => grpTopic(77, Number(this.#minted++)),
        session: () => `s${this.#minted++}`,
      },
      timers,
      clock: { ...clock, monotonic },
      logger: silentLogger,
      metrics: countingMetrics(this.counts),
      protocols,
      ready: () => true,
    })
  }
}
