import { join } from 'node:path'
import type { Administration } from '../admin/administration.ts'
import type { ApiServer } from '../api/api-server.ts'
import { splitAddress } from '../config/address.ts'
import type { NodeConfig } from '../config/config.ts'
import { edgeCount } from '../config/machine-limits.ts'
import type { Identity } from '../config/identity.ts'
import type { Files } from '../files/files.ts'
import { goimProtocol } from '../goim/goim-protocol.ts'
import { grpcProtocol } from '../grpc/grpc-protocol.ts'
import { kimProtocol } from '../kim/kim-protocol.ts'
import { readKimTokens } from '../kim/tokens.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import { liveMembers } from '../meta/meta-state.ts'
import type { MessageRouter } from '../peer/message-router.ts'
import type { Peers } from '../peer/peers.ts'
import type { Cancel } from '../ports.ts'
import type { ClientProtocol, ConnectionProtocol } from '../session/client-protocol.ts'
import { Providers } from '../providers/providers.ts'
import { readProviderSettings } from '../providers/settings.ts'
import { ClientServer } from '../session/client-server.ts'
import type { CodeSender } from '../session/codes.ts'
import type { HttpRoute } from '../session/http-route.ts'
import { LiveSessions } from '../session/live-sessions.ts'
import { CodePost } from '../validators/code-post.ts'
import { readCodeSettings } from '../validators/settings.ts'
import { webAppRoutes } from '../web/web-app.ts'
import type { WaysIn } from '../web/web-app.ts'
import { apiServerOf } from './api-side.ts'
import { ClientPlaces } from './client-places.ts'
import type { DeliverySide } from './delivery-side.ts'
import { EdgeProcesses } from './edge-processes.ts'
import type { Mint } from './mint.ts'
import { SessionsOfAll } from './sessions-of-all.ts'
import { PeerPollRelay } from './poll-relay.ts'
import { sessionOptions } from './room-options.ts'
import type { NodeDeps } from './running-node.ts'
import { watchForStranded } from './stranded-clients.ts'
import type { TopicLayer } from './topic-layer.ts'
import { packageFolder } from './version.ts'

export interface ClientSideDeps {
  readonly config: NodeConfig
  readonly node: NodeDeps
  readonly meta: MetaGroup
  readonly topics: TopicLayer
  readonly deliveries: DeliverySide
  readonly mint: Mint
  readonly files: Files
  readonly identity: Identity
  readonly peers: Peers
  readonly router: MessageRouter
  /** The other members. */
  others(): readonly NodeIndex[]
  readonly administration: Administration
  /** While false, new clients are sent to other nodes. */
  ready(): boolean
  /** While false for long, all clients are. */
  reachesMajority(): boolean
}

/** How often an edge looks whether it can serve clients, ms. */
const lookMs = 50

/** Everything that a node offers to clients, and to programs of the operator if that is configured. */
export class ClientSide {
  /** The cluster has removed this node. */
  isRemoved = false
  readonly #config: NodeConfig
  readonly #places: ClientPlaces
  readonly #deps: ClientSideDeps
  readonly #edges: EdgeProcesses
  readonly #polls: PeerPollRelay
  readonly #clients: ClientServer
  readonly #sessions: SessionsOfAll
  readonly #api: ApiServer | null
  readonly #stranded: Cancel
  readonly #newSecrets: Cancel

  constructor(deps: ClientSideDeps) {
    this.#config = deps.config
    this.#deps = deps
    const count = edgeCount(deps.config.options.edges)
    this.#edges = new EdgeProcesses({ ...deps.node, ...deps, count })
    this.#places = new ClientPlaces({
      ...deps,
      ...deps.node,
      self: deps.identity.index,
      taken: () => this.#clients.taken,
      // The edges beside this node say how full they are.
      ready: () => count === 0 && takesClients(deps),
    })
    const { index: self, bootId } = deps.identity
    this.#polls = new PeerPollRelay({
      ...deps,
      self,
      bootId,
      serve: (request) => this.#clients.poll(request),
      underWay: (sid, passed) => this.#clients.pollUnderWay(sid, passed),
    })
    this.#clients = clientServerOf(deps, this.#places, this.#polls)
    this.#sessions = sessionsOf(deps, this.#clients)
    this.#api =
      deps.config.self.api === undefined ? null : apiServerOf(deps, this.#sessions, this.#places)
    this.#stranded = watchForStranded({ ...deps, ...deps.node, clients: this.#clients })
    this.#newSecrets = deps.node.secrets.onNew((untilMs) => this.#clients.secretChanged(untilMs))
  }

  get sessions(): number {
    return this.#clients.sessions
  }

  /** Why clients cannot connect, although the node is well. Null: they can. */
  get complaint(): string | null {
    return this.#edges.complaint
  }

  async listen(): Promise<void> {
    const { api } = this.#config.self
    this.#edges.start()
    if (this.#deps.node.beside !== undefined) this.#takeClientsWhenReady()
    else if (this.#edges.count === 0) await this.#takeClients()
    if (api === undefined) return
    const { host, port } = splitAddress(api)
    await this.#api?.listen(host, port)
  }

  /** New clients are sent to other nodes. */
  leave(): void {
    this.#edges.leave()
    this.#places.leave()
  }

  /** Sends all sessions away, and the last notices, over `windowMs`. Meanwhile files and calls of the API that are under way have `transfersMs` to end. */
  async drain(windowMs: number, transfersMs: number): Promise<void> {
    await Promise.all([
      this.#edges.stop({ isRemoved: this.isRemoved, transfersMs }),
      this.#clients.drain(windowMs, transfersMs),
      this.#api?.drain(transfersMs),
      this.#deps.deliveries.drain(windowMs),
    ])
  }

  up(node: NodeIndex): void {
    this.#places.up(node)
  }

  /** The link to a node is gone. */
  down(node: NodeIndex): void {
    this.#places.down(node)
    this.#sessions.down(node)
    this.#polls.down(node)
  }

  async close(): Promise<void> {
    this.#stranded()
    this.#newSecrets()
    await this.#edges.close()
    await this.#api?.close()
    this.#places.close()
    this.#sessions.close()
    await this.#clients.close()
    this.#polls.close()
  }

  async #takeClients(): Promise<void> {
    const { client, listen } = this.#config.self
    const { host, port } = splitAddress(listen?.client ?? client)
    await this.#clients.listen(host, port)
  }

  /** Others take clients at the same address. Until this edge can serve them, they go there. */
  #takeClientsWhenReady(): void {
    const { node } = this.#deps
    const look = node.timers.every(lookMs, () => {
      if (!this.#deps.ready()) return
      look()
      this.#takeClients().catch((error: unknown) => node.fatal(error))
    })
  }
}

function sessionsOf(deps: ClientSideDeps, clients: ClientServer): SessionsOfAll {
  const { clock, timers, metrics } = deps.node
  const { bootId } = deps.identity
  const { hub } = deps.topics
  const sessions = new SessionsOfAll({
    own: new LiveSessions({ hub, table: clients.table, timers, now: () => clock.monotonic() }),
    others: () => deps.others(),
    waitingBytes: (node) => deps.peers.waitingBytes(node),
    post: (to, message) => deps.peers.post(to, message),
    bootId,
    timers,
    clock,
    metrics,
  })
  deps.router.register(SessionsOfAll.kinds, (from, m) => sessions.receive(from, m))
  return sessions
}

/** Sessions, and the HTTP routes that rooms register. */
function clientServerOf(
  deps: ClientSideDeps,
  places: ClientPlaces,
  polls: PeerPollRelay,
): ClientServer {
  const { clock, timers, logger, metrics, keys, secrets } = deps.node
  const providers = providersOf(deps)
  const sender = codeSenderOf(deps)
  const options = sessionOptions(deps.config, deps.node)
  const { signUp, requiredCredentials } = options
  const needsAddress = requiredCredentials.length > 0
  const page = { signIn: providers?.signIn, signUp, codesBy: sender?.methods[0], needsAddress }
  const clients: ClientServer = new ClientServer({
    topics: deps.deliveries.topics,
    options,
    apiKeySalt: keys.apiKeySalt,
    tokenKeys: (nowMs) => secrets.tokenKeys(nowMs),
    mint: deps.mint,
    certificate: deps.node.certificates.client,
    sender,
    providers,
    timers,
    clock,
    logger: logger.child({ room: 'session' }),
    metrics,
    routes: [
      ...deps.files.routes,
      ...deps.deliveries.routes,
      places.route,
      ...pageRoutes(deps, places, page),
      ...(providers?.routes((proved) => clients.admit(proved)) ?? []),
    ],
    polls,
    protocols: protocolsOf(deps),
    limits: deps.node.beside?.limits,
    ready: () => takesClients(deps),
  })
  return clients
}

/** A node whose heap is full stays ready: it still serves its sessions and its partitions. */
function takesClients(deps: ClientSideDeps): boolean {
  return deps.ready() && deps.topics.heapRoom.takesClients
}

/** Those that are told where to listen. The others cost nothing. */
function protocolsOf({
  config: { options },
  node,
  files,
}: ClientSideDeps): (ClientProtocol | ConnectionProtocol)[] {
  const { 'max-message-size': maxMessageBytes, 'goim-trust-mids': trustsMids } = options
  const { 'grpc-listen': grpc, 'goim-listen': goim, 'kim-listen': kim } = options
  const definition = join(packageFolder(), 'src/grpc/model.proto')
  return [
    ...(grpc.length === 0
      ? []
      : [grpcProtocol({ listen: grpc, definition, maxMessageBytes, files })]),
    ...(goim.length === 0 ? [] : [goimProtocol({ listen: goim, trustsMids })]),
    ...(kim.length === 0
      ? []
      : [
          kimProtocol({
            listen: kim,
            tokens: readKimTokens(options['kim-tokens']),
            maxMessageBytes,
            backlogBytes: node.shares.sendQueueBytes,
          }),
        ]),
  ]
}

/** Undefined: users have no addresses here. */
function codeSenderOf({ config, node }: ClientSideDeps): CodeSender | undefined {
  const { 'code-delivery': path, 'debug-code': debugCode } = config.options
  // Everybody knows the code.
  if (debugCode !== 0) return { methods: ['email', 'tel'], send() {} }
  if (path === '') return undefined
  const logger = node.logger.child({ room: 'validators' })
  return new CodePost(readCodeSettings(path), { ...node, logger })
}

/** Undefined: only this cluster says who somebody is. */
function providersOf({ config, node }: ClientSideDeps): Providers | undefined {
  const path = config.options['login-providers']
  if (path === '') return undefined
  const logger = node.logger.child({ room: 'providers' })
  return new Providers(readProviderSettings(path), { ...node, logger })
}

function pageRoutes(
  { config, node, meta, deliveries }: ClientSideDeps,
  places: ClientPlaces,
  ways: WaysIn,
): HttpRoute[] {
  if (!config.options['web-app']) return []
  return webAppRoutes({
    folder: join(packageFolder(), 'dist/web'),
    apiKey: node.keys.apiKey,
    ...(deliveries.webPushKey === null ? {} : { pushKey: deliveries.webPushKey }),
    address: config.self.client,
    ways,
    addresses: () => {
      const state = meta.state()
      return state === null ? [] : liveMembers(state).map((member) => member.clientAddress)
    },
    // People stay where they came to, unless another node should serve them.
    best: () => places.best({ home: config.self.client }),
  })
}
