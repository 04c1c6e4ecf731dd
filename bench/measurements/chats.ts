import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { printTable } from '../../src/cli/output.ts'
import { Conversations } from '../load/conversations.ts'
import { rounded } from '../load/latencies.ts'
import { measurement, number, value } from '../measurement.ts'
import { loadOptions, loadsOf, runLoads } from './chat-loads.ts'
import type { LoadUsage } from './chat-loads.ts'

/** Of one load. */
export interface ChatsRow {
  readonly load: string
  readonly messagesPerS: number | null
  /** From the `{pub}` until the writer has the acknowledgement and the reader the message. */
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  /** From the reader's `{note recv}` until the writer has it, median. */
  readonly receiptMs: number | null
  /** Of all nodes together, for a message with its typing and its receipts. */
  readonly serverCpuUs: number | null
  readonly flushesPerS: number | null
  /** Messages that were refused, or never read. */
  readonly failed: number
}

function rowOf(chats: Conversations, usage: LoadUsage): ChatsRow {
  const { load, seconds, serverCpuSeconds, flushesPerS, failed } = usage
  const { deliveries, receipts } = chats.takeTimes()
  return {
    load,
    messagesPerS: rounded(deliveries.count / seconds, 0),
    p50Ms: rounded(deliveries.quantile(0.5), 1),
    p99Ms: rounded(deliveries.quantile(0.99), 1),
    receiptMs: rounded(receipts.quantile(0.5), 1),
    serverCpuUs: rounded((serverCpuSeconds * 1e6) / deliveries.count, 0),
    flushesPerS: rounded(flushesPerS, 0),
    failed,
  }
}

export const chatsCommand = measurement(
  'chats',
  'what messages cost in chats of two, each typed, sent, received and read as in the stock apps',
  (y) =>
    y
      .option('users', number(300, 'who are logged in'))
      .option('contacts', number(10, 'chats that each of them begins'))
      .options(loadOptions(1_024, '30,300,1000')),
  async (target, argv) => {
    const users = value(argv, 'users')
    const contacts = value(argv, 'contacts')
    const loads = loadsOf(argv)
    if (users <= 2 * contacts || loads.chats > users * contacts) {
      const cure =
        'take more --users: over twice --contacts, and a chat for each message of --inflight and of --rates'
      throw new CommandFailed('usage', cure)
    }
    const chats = await Conversations.begin(target.urls, users, contacts)
    const rows = await runLoads(target, chats, loads, (usage) => rowOf(chats, usage))
    chats.close()
    const titles = [
      'messages/s',
      'p50 ms',
      'p99 ms',
      'receipt ms',
      'server µs/message',
      'flushes/s',
      'failed',
    ]
    return {
      result: { rows },
      clean: rows.every(({ failed }) => failed === 0),
      show: () => printTable(['', ...titles], rows.map(Object.values)),
    }
  },
)
