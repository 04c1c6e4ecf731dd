import { Files } from '../files/files.ts'
import type { GroupHost } from '../group/group-host.ts'
import type { MessageRouter } from '../peer/message-router.ts'
import type { MetaLink } from '../placement/meta-link.ts'
import { decodeNodeHeartbeat } from '../wire/node-heartbeat.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import type { TopicMessage } from '../wire/topic-messages.ts'
import type { ClusterSide } from './cluster-side.ts'
import { RaftLinks } from './raft-links.ts'
import { TopicLayer } from './topic-layer.ts'

/** Registers who takes which messages of other nodes. */
export function registerMessages(
  router: MessageRouter,
  to: {
    readonly topics: TopicLayer
    readonly groups: GroupHost
    readonly cluster: ClusterSide
    readonly metaLink: MetaLink
    readonly files: Files
  },
): void {
  const { report, orders, announce, draining, request, response, secrets, nodeHeartbeat } =
    peerKinds
  router.register(TopicLayer.kinds, (from, m) =>
    to.topics.receive(from, m as unknown as TopicMessage),
  )
  router.register(RaftLinks.kinds, (from, m) => {
    for (const { group, message } of RaftLinks.read(m)) to.groups.receive(group, message, from)
  })
  router.register([nodeHeartbeat], (from, m) => {
    const heartbeat = decodeNodeHeartbeat(m)
    if (heartbeat !== null) to.groups.receiveNodeHeartbeat(from, heartbeat)
  })
  router.register(Files.kinds, (from, m) => to.files.receive(from, m))
  router.register([draining], (from, m) =>
    to.cluster.handover.drains(from, m[1] as number | undefined),
  )
  router.register([report, orders], (from, m) => to.cluster.placement.receive(from, m))
  router.register([announce], (from, m) => to.cluster.announcer.receive(from, m))
  router.register([secrets], (from, m) => to.cluster.secrets.receive(from, m))
  router.register([request, response], (from, m) => to.metaLink.receive(from, m))
}
