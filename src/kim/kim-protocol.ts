import type { ClientProtocol } from '../session/client-protocol.ts'
import { KimAccounts } from './accounts.ts'
import { BacklogMemory } from './backlog.ts'
import { KimClient } from './kim-client.ts'
import type { KimTokens } from './tokens.ts'

export interface KimOptions {
  /** As in ClientProtocol; WebSockets only. */
  readonly listen: readonly string[]
  readonly tokens: KimTokens
  /** The largest message of a client, bytes. */
  readonly maxMessageBytes: number
  /** Memory for the messages that wait for all clients, bytes. Missing: any. */
  readonly backlogBytes?: number
}

/** Lets clients of KIM connect (docs/kim.md). */
export function kimProtocol({
  listen,
  tokens,
  maxMessageBytes,
  backlogBytes = Infinity,
}: KimOptions): ClientProtocol {
  const backlogs = new BacklogMemory(backlogBytes)
  let accounts: KimAccounts | null = null
  return {
    name: 'kim',
    listen,
    path: null,
    // A packet that is somewhat too long is answered. Above: closed.
    maxMessageBytes: 2 * maxMessageBytes,
    loginMs: 10_000,
    // Some clients never send anything by themselves. The system finds dead connections.
    idleMs: Infinity,
    translator: (client, services) => {
      accounts ??= new KimAccounts(services)
      return new KimClient(client, {
        ...services,
        accounts,
        backlogs,
        tokens,
        maxPacketBytes: maxMessageBytes,
      })
    },
  }
}
