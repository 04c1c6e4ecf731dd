import { setTimeout as pause } from 'node:timers/promises'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { printTable, say } from '../../src/cli/output.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { Conversations } from '../load/conversations.ts'
import { rounded } from '../load/latencies.ts'
import { payload } from '../load/payload.ts'
import { SteadyPublisher } from '../load/steady-publisher.ts'
import { measurement, number, timing, value, valuesOf } from '../measurement.ts'
import { sampleMachine, usageBetween } from '../peers/machine-usage.ts'
import { publishLoad } from '../peers/publish-load.ts'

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

/** `run` resolves with the number of messages that failed. */
async function measure(
  target: BenchTarget,
  chats: Conversations,
  load: string,
  run: () => Promise<number>,
): Promise<ChatsRow> {
  say(`  ${load}`)
  const before = sampleMachine(target.pids())
  const failed = await run()
  const { seconds, serverCpuSeconds, flushesPerS } = usageBetween(
    before,
    sampleMachine(target.pids()),
  )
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
      .option('inflight', number(1_024, 'messages under way while they write as fast as they can'))
      .option('rates', {
        type: 'string',
        default: '30,300,1000',
        requiresArg: true,
        describe: 'messages a second of all users together afterwards, several by comma',
      })
      .option('warmup', number(15, 'seconds before the first load'))
      .option('seconds', number(10, 'length of each load'))
      .option('size', timing.size),
  async (target, argv) => {
    const users = value(argv, 'users')
    const contacts = value(argv, 'contacts')
    const inflight = value(argv, 'inflight')
    const rates = valuesOf(argv, 'rates')
    const [warmup, seconds] = [value(argv, 'warmup'), value(argv, 'seconds')]
    const size = value(argv, 'size')
    // A chat has one message under way, which takes some tenths of a second with its notes.
    if (users <= 2 * contacts || Math.max(inflight, ...rates) > users * contacts) {
      const cure =
        'take more --users: over twice --contacts, and a chat for each message of --inflight and of --rates'
      throw new CommandFailed('usage', cure)
    }
    const chats = await Conversations.begin(target.urls, users, contacts)
    const atMost = (forSeconds: number) => async () => {
      const load = { inflight, seconds: forSeconds, size, mostPublishes: Infinity }
      return (await publishLoad(target, [chats], load)).errors
    }
    const steadily = (perSecond: number) => async () => {
      const writer = new SteadyPublisher(() => chats.publish(payload(0, size)), perSecond)
      await pause(seconds * 1_000)
      await writer.stop()
      return writer.failed
    }
    const rows = [await measure(target, chats, 'warm-up', atMost(warmup))]
    rows.push(await measure(target, chats, `${inflight} in flight`, atMost(seconds)))
    for (const rate of rates)
      rows.push(await measure(target, chats, `${rate} a second`, steadily(rate)))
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
