import { People } from '../admin/people.ts'
import type { NodeConfig } from '../config/config.ts'
import type { Files } from '../files/files.ts'
import type { UserId } from '../ids/user-id.ts'
import { hashPassword } from '../session/password.ts'
import { defaultSessionOptions } from '../session/session-options.ts'
import type { DeliverySide } from './delivery-side.ts'
import type { NodeDeps } from './running-node.ts'
import type { TopicLayer } from './topic-layer.ts'

export interface PeopleSideDeps {
  readonly config: NodeConfig
  readonly node: NodeDeps
  readonly topics: TopicLayer
  readonly deliveries: DeliverySide
  readonly files: Pick<Files, 'commits'>
  readonly partitions: number
  readonly newUser: () => UserId
}

/** Administration of users and topics, over the same topics that sessions use. */
export function peopleOf(deps: PeopleSideDeps): People {
  const { config, node, topics, partitions, newUser } = deps
  const { hub, owner } = topics
  const cost = { costLog2: defaultSessionOptions.passwordCostLog2, blockSize: 8, parallel: 1 }
  const hash = (password: string): Promise<string> => hashPassword(password, cost)
  const isConfigured = deps.deliveries.options.receivers.length > 0
  const deliveries = {
    node: config.self.name,
    isConfigured,
    partitions,
    owned: () => (isConfigured ? owner.led.flatMap((partition) => partition.deliveries ?? []) : []),
  }
  const { clock } = node
  const { inspection } = hub
  const { commits } = deps.files
  return new People({ topics: hub, inspection, commits, newUser, hash, clock, deliveries })
}
