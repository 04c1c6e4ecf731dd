import { setTimeout as pause } from 'node:timers/promises'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { say } from '../../src/cli/output.ts'
import { ownCluster } from '../cluster/bench-target.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { cpuSeconds } from '../cluster/process-usage.ts'
import { within } from '../deadline.ts'
import { Refused } from '../load/bench-session.ts'
import type { BenchSession } from '../load/bench-session.ts'
import { BenchUsers } from '../load/bench-users.ts'
import { Conversations } from '../load/conversations.ts'
import { rounded } from '../load/latencies.ts'
import { measurement, number, showRow, value } from '../measurement.ts'

export interface CrowdResult {
  /** From when the first user came until half of them had their whole lists, and until all had. */
  readonly halfS: number | null
  readonly allS: number | null
  /** Attempts that had to be repeated. */
  readonly failedLogins: number
  readonly failedLists: number
  /** Users who had no list when the time was over. */
  readonly withoutList: number
  /** Of all nodes together. */
  readonly serverCpuS: number | null
}

/** The users come evenly within so many ms. */
const arrivalMs = 2_000
/** After an error an app asks again after so many ms. */
const againMs = 3_000
const sayEveryMs = 4_000

/** Each of `users` logs in and asks for the list of its `chats`, until it has that or `seconds` are over. */
async function comeBack(
  target: BenchTarget,
  accounts: BenchUsers,
  { users, chats, seconds }: { users: number; chats: number; seconds: number },
): Promise<CrowdResult> {
  const pids = target.pids()
  const [began, cpu] = [performance.now(), cpuSeconds(pids)]
  const elapsedS = (): number => (performance.now() - began) / 1_000
  const failed = { failedLogins: 0, failedLists: 0 }
  const servedS: number[] = []
  const insist = async <T>(kind: keyof typeof failed, attempt: () => Promise<T>) => {
    while (elapsedS() < seconds) {
      try {
        return await within((seconds - elapsedS()) * 1_000, kind, attempt())
      } catch {
        failed[kind]++
        await pause(againMs)
      }
    }
    return undefined
  }
  const one = async (user: number): Promise<BenchSession | undefined> => {
    await pause((user * arrivalMs) / users)
    const session = await insist('failedLogins', () => accounts.connect(user, user))
    if (session !== undefined && (await insist('failedLists', () => listOf(session, chats))))
      servedS.push(elapsedS())
    return session
  }
  const progress = setInterval(
    () => say(`    ${elapsedS().toFixed(0)} s: ${servedS.length} have their lists`),
    sayEveryMs,
  )
  const sessions = await Promise.all(Array.from({ length: users }, (_, user) => one(user)))
  clearInterval(progress)
  for (const session of sessions) session?.destroy()
  return {
    halfS: rounded(servedS[Math.ceil(users / 2) - 1] ?? Number.NaN, 1),
    allS: rounded(servedS[users - 1] ?? Number.NaN, 1),
    ...failed,
    withoutList: users - servedS.length,
    serverCpuS: rounded(cpuSeconds(pids) - cpu, 1),
  }
}

/** Resolves when all rows have come. They follow the answer to the `{sub}`, and so may an error. */
export function listOf(session: BenchSession, chats: number): Promise<true> {
  const ask = (verb: string, rest: string) =>
    session.ask((id) => `{"${verb}":{"id":"${id}","topic":"me",${rest}}}`)
  return new Promise((resolve, reject) => {
    let missing = chats
    session.onAnswer = (code, rows) => {
      missing -= rows
      if (code >= 400) reject(new Refused(code))
      else if (missing <= 0) resolve(true)
      // It is attached since an attempt before.
      else if (code === 304) ask('get', '"what":"desc sub"').catch(reject)
    }
    ask('sub', '"get":{"what":"desc sub"}').catch(reject)
  })
}

export const crowdCommand = measurement(
  'crowd',
  'how long it takes until users who all come back after a restart have their lists of chats; on a cluster of its own',
  (y) =>
    y
      .option('users', number(1_200, 'who come back'))
      .option('contacts', number(20, 'chats that each of them begins; each has twice as many'))
      .option('seconds', number(180, 'after which they give up')),
  async (target, argv) => {
    const cluster = ownCluster(target)
    const [users, contacts] = [value(argv, 'users'), value(argv, 'contacts')]
    const settings = { users, chats: 2 * contacts, seconds: value(argv, 'seconds') }
    if (users <= settings.chats)
      throw new CommandFailed('usage', 'take more --users: over twice --contacts')
    const accounts = BenchUsers.anonymous(target.urls, users)
    const chats = await Conversations.begin(target.urls, users, contacts, accounts)
    chats.close()
    say('  all nodes are stopped and started')
    await cluster.restartAll()
    say('  the users come back')
    const result = await comeBack(target, accounts, settings)
    return { result, clean: result.withoutList === 0, show: () => showRow(result) }
  },
)
