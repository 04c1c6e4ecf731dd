import { Backups } from '../backup/backups.ts'
import type { CutRequest } from '../backup/cut-messages.ts'
import { NodeCuts } from '../backup/node-cuts.ts'
import type { ScheduleFacts } from '../backup/schedule.ts'
import { BackupPace } from '../backup/pace.ts'
import { Restorer } from '../backup/restorer.ts'
import type { NodeConfig } from '../config/config.ts'
import type { Identity } from '../config/identity.ts'
import { asError } from '../errors.ts'
import type { Files } from '../files/files.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import { dataMembers } from '../meta/meta-state.ts'
import { Partition } from '../partition/partition.ts'
import type { MessageRouter } from '../peer/message-router.ts'
import type { Peers } from '../peer/peers.ts'
import { PeerRequests } from '../peer/requests.ts'
import type { Replicas } from '../placement/replicas.ts'
import type { Store } from '../store/store.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import { ownBackups } from './own-backups.ts'
import type { NodeDeps } from './running-node.ts'
import type { TopicLayer } from './topic-layer.ts'

export interface BackupSideDeps {
  readonly config: NodeConfig
  readonly identity: Identity
  readonly node: NodeDeps
  readonly partitions: number
  readonly store: Store
  readonly meta: MetaGroup
  readonly replicas: Replicas
  readonly topics: TopicLayer
  readonly files: Files
  readonly peers: Peers
  readonly router: MessageRouter
  /** The other members. */
  others(): NodeIndex[]
}

export interface BackupSide {
  readonly backups: Backups
  readonly restorer: Pick<Restorer, 'unfinished'>
  /** How the backups go that the cluster takes by itself. Null: it takes none. */
  scheduled(): ScheduleFacts | null
  down(node: NodeIndex): void
  close(): void
}

/** What backups and restores need of this node, and how it asks the others. */
export function backupSideOf(deps: BackupSideDeps): BackupSide {
  const { identity, node, store, meta, topics, peers, router } = deps
  const { index: self, bootId } = identity
  const { timers, clock, metrics } = node
  const logger = node.logger.child({ room: 'backup' })
  const cuts = new NodeCuts({
    store,
    space: node.space,
    gate: topics.gate,
    owned: () => topics.owner.led,
    pace: new BackupPace(clock, timers),
    timers,
    logger,
  })
  const kinds = { request: peerKinds.cutRequest, response: peerKinds.cutResponse }
  const requests = new PeerRequests({
    post: (to, message) => peers.post(to, message),
    bootId,
    serve: (_from, body, reply) => {
      backups.serve(body as CutRequest).then(reply, (error: unknown) => {
        reply({ failed: asError(error).message })
      })
    },
    timers,
    clock,
    metrics,
    kinds,
  })
  router.register(Object.values(kinds), (from, message) => void requests.receive(from, message))
  const restorer = restorerOf(deps)
  const backups: Backups = new Backups({
    partitions: deps.partitions,
    cuts,
    restorer,
    files: deps.files.stored,
    // Edges hold nothing of a cut.
    members: () => {
      const state = meta.state()
      const holders = state === null ? [] : dataMembers(state).map(({ index }) => index)
      return holders.filter((index) => index === self || peers.isUp(index))
    },
    nameOf: (index) => meta.state()?.members.find((it) => it.index === index)?.name ?? `#${index}`,
    ask: (to, request, timeoutMs) =>
      new Promise((resolve) => {
        requests.ask(to, request, timeoutMs, (answer, end) =>
          resolve(end === 'answer' ? answer : undefined),
        )
      }),
    clock,
    logger,
  })
  const own = ownBackups(deps.config, node, meta)
  return {
    backups,
    restorer,
    scheduled: () => own?.schedule.facts() ?? null,
    down: (other) => requests.down(other),
    close: () => {
      own?.close()
      requests.close()
      cuts.close()
    },
  }
}

function restorerOf({ node, store, replicas }: BackupSideDeps): Restorer {
  const find = (id: GroupId) => {
    const group = replicas.get(id)
    return group?.machine instanceof Partition ? { partition: group.machine, group } : undefined
  }
  return new Restorer({
    store,
    held: () => replicas.held.flatMap((id) => find(id) ?? []),
    find,
    full: () => node.space.reason,
    marks: replicas.marks,
    timers: node.timers,
  })
}
