import { setTimeout as pause } from 'node:timers/promises'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { say } from '../../src/cli/output.ts'
import { ownCluster } from '../cluster/bench-target.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { eventually } from '../deadline.ts'
import type { BenchSession } from '../load/bench-session.ts'
import { BenchUsers } from '../load/bench-users.ts'
import { someAtOnce } from '../load/some-at-once.ts'
import { measurement, number, value } from '../measurement.ts'
import { failOverAtScale, showFailovers } from './scale-failover.ts'
import type { ScaleFailover, Talker } from './scale-failover.ts'

const outstandingChats = 48
const outstandingLogins = 16
/** A busy cluster may refuse a step of the preparation for so long, ms. */
const giveUpMs = 60_000
const againMs = 500
/** Users who write while the node is lost. */
const talkerCount = 60
/** After the logins, ms: their news are still under way, and new owners still look through their topics. */
const settleMs = 20_000
const sayEvery = 20_000

const insist = <T>(what: string, attempt: () => Promise<T>): Promise<T> =>
  eventually(giveUpMs, what, attempt, undefined, againMs)

/** Each user begins a chat with the next `contacts`, and leaves it in the lists of both. */
async function beginChats(accounts: BenchUsers, users: number, contacts: number): Promise<void> {
  const sessions: BenchSession[] = []
  say(`  ${users} users sign up, and begin ${users * contacts} chats`)
  await accounts.connectMany(users, (session, i) => void (sessions[i] = session))
  await someAtOnce(outstandingChats, users * contacts, async (n) => {
    const session = sessions[n % users]!
    const { user } = sessions[(n + 1 + Math.floor(n / users)) % users]!
    await insist('a chat cannot be begun', async () => {
      await session.attach(user)
      await session.ask((id) => `{"leave":{"id":"${id}","topic":"${user}"}}`)
    })
    if ((n + 1) % sayEvery === 0) say(`    ${n + 1}`)
  })
  for (const session of sessions) session.destroy()
}

/** All users come online, and the last node dies with its share of them. They stay away. */
async function oneOutage(
  target: BenchTarget,
  accounts: BenchUsers,
  users: number,
): Promise<ScaleFailover> {
  await ownCluster(target).restartAll()
  const sessions: BenchSession[] = []
  await someAtOnce(outstandingLogins, users, (user) =>
    insist('a user cannot come online', async () => {
      sessions[user]?.destroy()
      sessions[user] = await accounts.connect(user, user)
      await sessions[user].attach('me')
    }),
  )
  const nodes = target.urls.length
  const talkers: Talker[] = []
  for (const [user, session] of sessions.entries()) {
    if (user % nodes === nodes - 1 || talkers.length === talkerCount) continue
    const other = sessions[(user + 1) % users]!.user
    await insist('a chat cannot be opened', () => session.attach(other))
    talkers.push({ session, topics: [other] })
  }
  await pause(settleMs)
  const failover = await failOverAtScale(target, talkers)
  for (const session of sessions) session.destroy()
  return failover
}

export const outageCommand = measurement(
  'outage',
  'what the others notice when a node dies with thousands of users who are online; on a cluster of its own',
  (y) =>
    y
      .option('users', number(9_000, 'who are online'))
      .option('contacts', number(20, 'chats that each of them begins; each has twice as many'))
      .option('runs', number(3, 'times that all come online and a node is killed')),
  async (target, argv) => {
    const [users, contacts] = [value(argv, 'users'), value(argv, 'contacts')]
    if (users <= 2 * contacts || target.urls.length < 3)
      throw new CommandFailed('usage', 'take 3 --nodes or more, and --users over twice --contacts')
    const accounts = BenchUsers.anonymous(target.urls, users)
    await beginChats(accounts, users, contacts)
    const runs: ScaleFailover[] = []
    for (let run = 1; run <= value(argv, 'runs'); run++) {
      say(`  run ${run}: all nodes are started anew, the users come online, and a node is killed`)
      runs.push(await oneOutage(target, accounts, users))
    }
    return {
      result: { runs },
      clean: runs.every(({ failed }) => failed === 0),
      show: () => showFailovers(runs),
    }
  },
)
