import { Digests } from '../admin/digest.ts'
import { NodeFactsReader } from '../admin/node-facts.ts'
import type { NodeFactsDeps } from '../admin/node-facts.ts'
import type { NodeConfig } from '../config/config.ts'
import { sharedSettings } from '../config/shared-options.ts'
import { liveMembers, roleOf } from '../meta/meta-state.ts'
import type { MessageRouter } from '../peer/message-router.ts'
import type { Store } from '../store/store.ts'
import type { BusyTopics } from './busy-topics.ts'
import { ClusterQuestions } from './cluster-questions.ts'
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
