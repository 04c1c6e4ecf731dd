import { setTimeout as pause } from 'node:timers/promises'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { say } from '../../src/cli/output.ts'
import { ownCluster } from '../cluster/bench-target.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { liveHeapBytes } from '../cluster/node-metrics.ts'
import type { BenchSession } from '../load/bench-session.ts'
import { BenchUsers } from '../load/bench-users.ts'
import { Conversations } from '../load/conversations.ts'
import { rounded } from '../load/latencies.ts'
import { someAtOnce } from '../load/some-at-once.ts'
import { measurement, number, showRow, value } from '../measurement.ts'
import { listOf } from './crowd.ts'

/** Heap of all nodes together, kB. It includes the sessions, and the code that V8 has compiled meanwhile. */
export interface OnlineResult {
  /** For each chat in which both have written, and which both have open. */
  readonly openChatKb: number | null
  /** For each such chat that is only in the lists of its users. */
  readonly listedChatKb: number | null
  /** For each user who has only the list. */
  readonly userKb: number | null
}

const outstandingMessages = 256
const outstandingLists = 8
/** New owners wait for reports, and hold timers meanwhile. They give up after so long, ms. */
const settleMs = 14_000

async function benchOnline(
  target: BenchTarget,
  { users, contacts }: { users: number; contacts: number },
): Promise<OnlineResult> {
  const cluster = ownCluster(target)
  const chats = users * contacts
  const growthBy = async (work: () => Promise<unknown>): Promise<number> => {
    const before = await liveHeapBytes(target)
    await work()
    await pause(settleMs)
    return ((await liveHeapBytes(target)) - before) / 1_000
  }
  const accounts = BenchUsers.anonymous(target.urls, users)
  let talk: Conversations | undefined
  const openKb = await growthBy(async () => {
    const begun = (talk = await Conversations.begin(target.urls, users, contacts, accounts))
    say('  both write in each')
    await someAtOnce(Math.min(outstandingMessages, chats), 2 * chats, () => begun.publish('hello'))
  })
  talk?.close()
  say('  all nodes are stopped and started')
  await cluster.restartAll()
  say('  the users come back, and get their lists')
  const sessions: BenchSession[] = []
  const listedKb = await growthBy(() =>
    someAtOnce(outstandingLists, users, async (user) => {
      sessions[user] = await accounts.connect(user, user)
      await listOf(sessions[user], 2 * contacts)
    }),
  )
  for (const session of sessions) session.destroy()
  return {
    openChatKb: rounded(openKb / chats),
    listedChatKb: rounded(listedKb / chats),
    userKb: rounded(listedKb / users, 0),
  }
}

export const onlineCommand = measurement(
  'online',
  'how much heap the chats of users take who are online; on a cluster of its own',
  (y) =>
    y
      .option('users', number(1_000, 'who are online'))
      .option('contacts', number(20, 'chats that each of them begins; each has twice as many')),
  async (target, argv) => {
    const [users, contacts] = [value(argv, 'users'), value(argv, 'contacts')]
    if (users <= 2 * contacts)
      throw new CommandFailed('usage', 'take more --users: over twice --contacts')
    const result = await benchOnline(target, { users, contacts })
    return { result, clean: true, show: () => showRow(result) }
  },
)
