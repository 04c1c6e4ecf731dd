import { Accounts } from '../api/accounts.ts'
import { ApiServer } from '../api/api-server.ts'
import type { ClusterSessions } from '../api/cluster-sessions.ts'
import { splitAddress } from '../config/address.ts'
import { pushApi } from '../goim/push-api.ts'
import { maxApiLists } from '../api/scheduled-operations.ts'
import { ScheduledLists } from '../edge/scheduled.ts'
import { MemoryShare } from '../limits.ts'
import { hashPassword } from '../session/password.ts'
import { TokenMint } from '../session/token.ts'
import type { ClientPlaces } from './client-places.ts'
import type { ClientSideDeps } from './client-side.ts'
import { sessionOptions } from './room-options.ts'

/** Room of a body for what stands around a message, bytes. */
const envelopeBytes = 4 * 1024

/** The server's API over the same topics that sessions use. */
export function apiServerOf(
  deps: ClientSideDeps,
  sessions: ClusterSessions,
  places: ClientPlaces,
): ApiServer {
  const { 'goim-listen': listen } = deps.config.options
  const hosts = (): string[] => places.best().map((address) => splitAddress(address).host)
  const { clock, timers, logger, metrics, secrets, version, certificates } = deps.node
  const options = sessionOptions(deps.config, deps.node)
  const { hub } = deps.topics
  const cost = { costLog2: options.passwordCostLog2, blockSize: 8, parallel: 1 }
  const held = metrics.gauge(
    'api_answer_bytes',
    'Messages in answers of the API that are under way',
  )
  return new ApiServer({
    api: {
      hub,
      topics: deps.deliveries.topics,
      accounts: new Accounts(hub),
      sessions,
      answerMemory: new MemoryShare(deps.node.shares.sendQueueBytes, held),
      scheduledLists: new ScheduledLists(maxApiLists, timers),
      mint: deps.mint,
      tokens: new TokenMint((nowMs) => secrets.tokenKeys(nowMs)),
      clock,
      // A program may make thousands of accounts in a row.
      hash: (password) => hashPassword(password, cost, 'low'),
      minLoginLength: options.minLoginLength,
      minPasswordLength: options.minPasswordLength,
      maxTagCount: options.maxTagCount,
      tokenLifetimeS: options.tokenLifetimeS,
      takeFile: (user, file) => deps.files.uploads.takeFor(user, file),
    },
    version,
    maxBodyBytes: options.maxMessageBytes + envelopeBytes,
    maxConnections: deps.node.shares.apiConnections,
    stallMs: options.stallMs,
    certificate: certificates.client,
    trustedProxies: options.trustedProxies,
    debts: hub.debts,
    clock,
    timers,
    logger: logger.child({ room: 'api' }),
    metrics,
    ready: () => deps.ready(),
    families: listen.length === 0 ? [] : [pushApi({ listen, hosts })],
  })
}
