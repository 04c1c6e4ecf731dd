import { performance } from 'node:perf_hooks'
import type { NodeIndex } from '../ids/node-index.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import { dataMembers, liveMembers } from '../meta/meta-state.ts'
import type { ClusterMember } from '../meta/meta-state.ts'
import type { MessageRouter } from '../peer/message-router.ts'
import type { Peers } from '../peer/peers.ts'
import type { Clock, Random, Timers } from '../ports.ts'
import { bestAddresses } from '../session/best-addresses.ts'
import type { ClientPlace, Wanted } from '../session/best-addresses.ts'
import type { HttpCall, HttpRoute } from '../session/http-route.ts'
import { NodeLoads } from '../session/node-loads.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import { isEdgeNameOf } from './edge-name.ts'

/** What is known of the nodes is put together at most so often, ms. */
const lastsMs = 250
/** Clients that ask while no node takes any come again after so long, s. */
const againS = 2

export interface ClientPlacesDeps {
  readonly self: NodeIndex
  readonly meta: Pick<MetaGroup, 'state'>
  readonly peers: Pick<Peers, 'post'>
  readonly router: MessageRouter
  readonly timers: Timers
  readonly clock: Clock
  readonly random: Random
  others(): readonly NodeIndex[]
  /** As in NodeLoadsDeps. */
  taken(): number
  ready(): boolean
}

/** Says to which nodes clients should connect, by what the members tell each other. */
export class ClientPlaces {
  readonly #deps: ClientPlacesDeps
  readonly #loads: NodeLoads
  #known: readonly ClientPlace[] = []
  #knownUntil = -Infinity

  constructor(deps: ClientPlacesDeps) {
    this.#deps = deps
    this.#loads = new NodeLoads({
      ...deps,
      taken: () => deps.taken(),
      ready: () => deps.ready(),
      busy: loopUse(),
      tell: (load, to) => {
        for (const node of to === undefined ? deps.others() : [to]) {
          deps.peers.post(node, [peerKinds.load, load])
        }
      },
    })
    deps.router.register([peerKinds.load], (from, m) => {
      this.#loads.heard(from, m[1])
      this.#knownUntil = -Infinity
    })
  }

  /** The best one first; none while no node takes clients. */
  best(wanted: Wanted = {}): readonly string[] {
    const now = this.#deps.clock.monotonic()
    if (now >= this.#knownUntil) {
      this.#known = this.#places()
      this.#knownUntil = now + lastsMs
    }
    return bestAddresses(this.#known, wanted, this.#deps.random)
  }

  get route(): HttpRoute {
    return {
      path: '/route',
      methods: ['GET'],
      needsKey: false,
      handle: (call) => this.#answer(call),
    }
  }

  up(node: NodeIndex): void {
    this.#loads.up(node)
  }

  down(node: NodeIndex): void {
    this.#loads.down(node)
    this.#knownUntil = -Infinity
  }

  /** This node takes no more clients. */
  leave(): void {
    this.#loads.leave()
    this.#knownUntil = -Infinity
  }

  close(): void {
    this.#loads.close()
  }

  #answer({ query, response }: HttpCall): void {
    const addresses = this.best({ zone: query.get('zone') ?? undefined })
    response.writeHead(addresses.length === 0 ? 503 : 200, {
      'content-type': 'application/json',
      // Whoever asks gets an order of its own.
      'cache-control': 'no-store',
      ...(addresses.length === 0 && { 'retry-after': String(againS) }),
    })
    response.end(JSON.stringify({ addresses }))
  }

  #places(): readonly ClientPlace[] {
    const { meta, self } = this.#deps
    const state = meta.state()
    if (state === null) return []
    // Edges beside a node that holds data restart with it, so nobody needs to prefer them.
    const withData = new Set(dataMembers(state).map(({ clientAddress }) => clientAddress))
    const members = liveMembers(state)
    const inactive = members.filter((member) => member.state !== 'active')
    return members.flatMap((member) => {
      const { index, clientAddress: address, zone } = member
      const load = index === self ? this.#loads.own : this.#loads.of(index)
      if (load === undefined || address === '' || member.state !== 'active') return []
      if (inactive.some((node) => isBeside(member, node))) return []
      return [{ address, zone, isEdge: !withData.has(address), load }]
    })
  }
}

function isBeside(edge: ClusterMember, node: ClusterMember): boolean {
  return edge.clientAddress === node.clientAddress && isEdgeNameOf(node.name, edge.name)
}

/** The part of the time since the last call for which the event loop of this process was busy. */
function loopUse(): () => number {
  let seen = performance.eventLoopUtilization()
  return () => {
    const now = performance.eventLoopUtilization()
    const { utilization } = performance.eventLoopUtilization(now, seen)
    seen = now
    return utilization
  }
}
