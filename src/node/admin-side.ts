import { Digests } from '../admin/digest.ts'
import { NodeAdministration } from '../admin/node-administration.ts'
import { NodeFactsReader } from '../admin/node-facts.ts'
import type { NodeFactsDeps } from '../admin/node-facts.ts'
import type { NodeConfig } from '../config/config.ts'
import { sharedSettings } from '../config/shared-options.ts'
import { liveMembers, roleOf } from '../meta/meta-state.ts'
import type { MessageRouter } from '../peer/message-router.ts'
import { NodePurges } from '../placement/node-purges.ts'
import type { NodePurgesDeps } from '../placement/node-purges.ts'
import type { Store } from '../store/store.ts'
import type { BusyTopics } from './busy-topics.ts'
import { ClusterQuestions } from './cluster-questions.ts'
import type { ClusterSide } from './cluster-side.ts'
import type { Opened } from './opened.ts'
import { chatLimits } from './room-options.ts'
import type { TopicLayer } from './topic-layer.ts'
import type { TopicTrace } from './topic-trace.ts'
import type { NodeDeps } from './running-node.ts'

/** Builds what answers questions of operators about this node and its cluster. */
export function nodeFactsOf(
  deps: Omit<
    NodeFactsDeps,
    | 'clock'
    | 'timers'
    | 'metrics'
    | 'version'
    | 'settings'
    | 'startedAt'
    | 'digest'
    | 'vitals'
    | 'trace'
    | 'peerCertificateEnds'
    | 'peerCertificateFault'
    | 'clientCertificateFault'
  > & {
    readonly node: NodeDeps
    readonly config: NodeConfig
    readonly store: Store
    readonly router: MessageRouter
    readonly trace: TopicTrace
    readonly busy: BusyTopics
  },
): [facts: NodeFactsReader, questions: ClusterQuestions] {
  const { node, config, identity, meta, peers, groups, store } = deps
  const { clock, timers, version, metrics } = node
  const digests = new Digests({ groups, store, timers })
  const questions: ClusterQuestions = new ClusterQuestions({
    self: identity.index,
    bootId: identity.bootId,
    version,
    admin: config.self.admin,
    ready: () => facts.ready(),
    sessions: () => deps.clients().sessions,
    topics: () => deps.topics(),
    store,
    members: () => {
      const state = meta.state()
      if (state === null) return [{ ...identity, role: 'data', state: 'joining' }]
      return liveMembers(state).map((member) => ({ ...member, role: roleOf(member) }))
    },
    post: (to, m) => peers.post(to, m),
    clock,
    timers,
    metrics,
    trace: deps.trace,
    busy: deps.busy,
  })
  const facts: NodeFactsReader = new NodeFactsReader({
    ...deps,
    peerCertificateEnds: () => node.certificates.peerEnds(),
    peerCertificateFault: () => node.certificates.peerFault(),
    clientCertificateFault: () => node.certificates.clientFault(),
    clock,
    timers,
    metrics,
    version,
    // As the node has read its files at its start: a later edit does not count yet.
    settings: sharedSettings(config.options, node.keys.clusterKey),
    startedAt: clock.monotonic(),
    digest: (group) => digests.report(group),
    vitals: () => questions.vitals(),
    trace: (topic) => questions.trace(topic),
  })
  deps.router.register(ClusterQuestions.kinds, (from, m) => questions.receive(from, m))
  return [facts, questions]
}

type Parts = Opened & { readonly node: NodeDeps; readonly config: NodeConfig }

/** Builds what changes the cluster for operators. */
export function administrationOf(
  parts: Parts & { readonly cluster: ClusterSide },
): NodeAdministration {
  const { meta, config, identity, node, cluster } = parts
  return new NodeAdministration({
    meta,
    config,
    clusterId: identity.clusterId,
    secrets: node.secrets,
    missing: () => cluster.secrets.missing(),
    reports: () => cluster.placement.reports(),
    clock: node.clock,
  })
}

export function purgesOf(
  parts: Parts & Pick<NodePurgesDeps, 'groups' | 'replicas'> & { readonly topics: TopicLayer },
): NodePurges {
  const { node, config, identity, meta, topics } = parts
  return new NodePurges({
    ...node,
    ...parts,
    data: config.self.data,
    bootId: identity.bootId,
    hub: topics.hub,
    limits: chatLimits(config, node.shares.entityBytes),
    nameOf: (index) => {
      const state = meta.state()
      const member = state && liveMembers(state).find((it) => it.index === index)
      return member?.name ?? `node ${index}`
    },
  })
}
