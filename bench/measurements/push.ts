import { randomBytes } from 'node:crypto'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { printTable, say } from '../../src/cli/output.ts'
import { ownCluster } from '../cluster/bench-target.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { within } from '../deadline.ts'
import { Refused } from '../load/bench-session.ts'
import type { BenchSession } from '../load/bench-session.ts'
import { BenchUsers } from '../load/bench-users.ts'
import { Latencies, rounded } from '../load/latencies.ts'
import { NoticeSink } from '../load/notice-sink.ts'
import { someAtOnce } from '../load/some-at-once.ts'
import { measurement, number, value } from '../measurement.ts'
import { loadOptions, loadsOf, runLoads } from './chat-loads.ts'
import type { LoadUsage } from './chat-loads.ts'

/** Of one load. */
export interface PushRow {
  readonly load: string
  readonly noticesPerS: number | null
  /** From the `{pub}` until the push service has the notice. */
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  /** Of all nodes together, for a message with its notice. */
  readonly serverCpuUs: number | null
  /** Messages that were refused, or whose notice was wrong or never came. */
  readonly failed: number
}

const outstandingRequests = 64
/** A notice that has not come after so long has failed, ms. New owners send none in their first seconds. */
const noticeWithinMs = 15_000

/** `topic`, `readersTopic`: what the two call it. */
type Chat = readonly [writer: BenchSession, topic: string, reader: string, readersTopic: string]

/** A chat of two, or a group of the two with a picture of so many bytes. */
async function chatOf(writer: BenchSession, reader: BenchSession, picture: number): Promise<Chat> {
  if (picture === 0) {
    await writer.attach(reader.user)
    return [writer, reader.user, reader.user, writer.user]
  }
  const photo = { type: 'jpeg', data: randomBytes(picture).toString('base64').slice(0, picture) }
  const topic = await writer.newTopic(JSON.stringify({ public: { fn: 'Group', photo } }))
  await reader.attach(topic)
  return [writer, topic, reader.user, topic]
}

/** Chats in which one writes, and the other has a device and never reads. */
class UnreadChats {
  readonly #sink: NoticeSink
  readonly #writers: readonly BenchSession[]
  /** Those in which no message is under way. */
  readonly #quiet: Chat[]
  #latencies = new Latencies()

  private constructor(sink: NoticeSink, writers: readonly BenchSession[], chats: Chat[]) {
    this.#sink = sink
    this.#writers = writers
    this.#quiet = chats
  }

  /** Each of `count` readers has a chat with `contacts` of as many writers. */
  static async begin(
    target: BenchTarget,
    sink: NoticeSink,
    count: number,
    contacts: number,
    picture: number,
  ) {
    const writers: BenchSession[] = []
    const readers: BenchSession[] = []
    say(`  ${2 * count} users sign up`)
    await new BenchUsers(target.urls, 2 * count).connectMany(2 * count, async (session, i) => {
      if (i < count) return void writers.push(session)
      await session.ask((id) => `{"hi":{"id":"${id}","dev":"device ${i}"}}`)
      readers.push(session)
    })
    const chats: Chat[] = []
    await someAtOnce(outstandingRequests, count * contacts, async (n) => {
      const writer = writers[(n + Math.floor(n / count)) % count]!
      chats[n] = await chatOf(writer, readers[n % count]!, picture)
    })
    for (const reader of readers) reader.close()
    return new UnreadChats(sink, writers, chats)
  }

  /** One message in the next chat, until its notice has come. A chat in which that fails is not used again. */
  async publish(body: string): Promise<void> {
    const chat = this.#quiet.shift()
    if (chat === undefined) throw new Refused('all-chats-busy')
    const [writer, topic, reader, readersTopic] = chat
    const began = performance.now()
    const both = Promise.all([this.#sink.next(reader, readersTopic), writer.publish(topic, body)])
    const [notice, seq] = await within(noticeWithinMs, 'the notice of a message', both)
    if (notice.seq !== seq || notice.badge < seq) throw new Refused('other-notice')
    this.#latencies.add(performance.now() - began)
    this.#quiet.push(chat)
  }

  /** Of the messages since the last call. */
  takeTimes(): Latencies {
    const taken = this.#latencies
    this.#latencies = new Latencies()
    return taken
  }

  close(): void {
    for (const session of this.#writers) session.destroy()
  }
}

function rowOf(
  chats: UnreadChats,
  { load, seconds, serverCpuSeconds, failed }: LoadUsage,
): PushRow {
  const latencies = chats.takeTimes()
  return {
    load,
    noticesPerS: rounded(latencies.count / seconds, 0),
    p50Ms: rounded(latencies.quantile(0.5), 1),
    p99Ms: rounded(latencies.quantile(0.99), 1),
    serverCpuUs: rounded((serverCpuSeconds * 1e6) / latencies.count, 0),
    failed,
  }
}

const sink = new NoticeSink()

export const pushCommand = measurement(
  'push',
  'what a message costs whose reader is away and gets a notice; on a cluster of its own',
  (y) =>
    y
      .option('users', number(100, 'who are away; as many others write to them'))
      .option('contacts', number(6, 'unread chats of each, which count for the badge'))
      .option('picture', number(0, 'above 0 the chats are groups with a picture of so many bytes'))
      .options(loadOptions(256, '30,200')),
  async (target, argv) => {
    ownCluster(target)
    const [users, contacts] = [value(argv, 'users'), value(argv, 'contacts')]
    const loads = loadsOf(argv)
    if (users < contacts || loads.chats > users * contacts) {
      const cure =
        'take more --users: at least --contacts, and a chat for each message of --inflight and of --rates'
      throw new CommandFailed('usage', cure)
    }
    const chats = await UnreadChats.begin(target, sink, users, contacts, value(argv, 'picture'))
    const rows = await runLoads(target, chats, loads, (usage) => rowOf(chats, usage))
    chats.close()
    const titles = ['notices/s', 'p50 ms', 'p99 ms', 'server µs/message', 'failed']
    return {
      result: { rows },
      clean: rows.every(({ failed }) => failed === 0),
      show: () => printTable(['', ...titles], rows.map(Object.values)),
    }
  },
  async () => ({ options: { push: await sink.listen() } }),
)
