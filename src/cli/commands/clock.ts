import type { CommandModule } from 'yargs'
import type { ClockFacts } from '../../admin/facts.ts'
import type { AdminClient } from '../cluster/admin-client.ts'
import { findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { askMembers, refuseSilent } from '../cluster/members.ts'
import type { MemberAnswer } from '../cluster/members.ts'
import { aheadText, durationText, leapText } from '../duration.ts'
import { CommandFailed } from '../exit-codes.ts'
import { print, printJson, printTable } from '../output.ts'

type Asked = Whereabouts & { readonly json: boolean }

interface NodeClock {
  readonly node: string
  /** Null if the node did not answer; `error` says why. */
  readonly clock: ClockFacts | null
  /** How far its clock is ahead, as it tells the other nodes, ms. */
  readonly aheadMs?: number
  readonly error?: string
}

const jsonOption = { type: 'boolean', default: false, describe: 'print JSON' } as const

const showCommand: CommandModule<object, Asked> = {
  command: ['show', '$0'],
  describe: 'compare the clocks of all machines, and tell which nodes do not follow theirs',
  builder: (y) => y.options(whereaboutsOptions).option('json', jsonOption) as never,
  handler: async (argv) => {
    const { clocks, answers } = await ask(argv, (admin) => admin.clock())
    const odd = clocks.filter(({ clock, aheadMs = 0 }) =>
      clock === null ? Math.abs(aheadMs) >= oddMs : clock.source !== 'machine',
    )
    if (odd.length === 0) {
      refuseLeaps(answers)
      return refuseSilent(answers)
    }
    const names = odd.map(({ node }) => node).join(', ')
    throw new CommandFailed(
      'unhealthy',
      `the clock of ${names} is not followed. Set it right; if it is right and the others are not: flotilla clock trust`,
    )
  },
}

const trustCommand: CommandModule<object, Asked> = {
  command: 'trust',
  describe: 'say that the clocks of the machines are right: every node follows its own from now on',
  builder: (y) => y.options(whereaboutsOptions).option('json', jsonOption) as never,
  handler: async (argv) => {
    const { clocks } = await ask(argv, (admin) => admin.trustClock())
    const left = clocks.filter(({ clock }) => clock === null).map(({ node }) => node)
    if (left.length === 0) return
    throw new CommandFailed(
      'unhealthy',
      `${left.join(', ')} did not hear it. Tell each: flotilla clock trust --admin HOST:PORT`,
    )
  },
}

export const clockCommand: CommandModule = {
  command: 'clock',
  describe: 'compare the clocks of the machines; cure nodes that do not follow theirs',
  builder: (y) => y.command(showCommand).command(trustCommand),
  handler: () => {},
}

function refuseLeaps(answers: readonly MemberAnswer<ClockFacts>[]): void {
  const leaps = answers.flatMap(({ name, vitals, answer }) => {
    const leapMs = 'value' in answer ? answer.value.leapMs : vitals?.clockLeapMs
    return leapMs ? [`${name}: ${leapText(leapMs)}`] : []
  })
  if (leaps.length === 0) return
  const cure = 'If the time is right: flotilla clock trust. If not: docs/operating/wrong-clock.md'
  throw new CommandFailed('unhealthy', [...leaps, cure].join('\n'))
}

async function ask(
  argv: Asked,
  question: (admin: AdminClient) => Promise<ClockFacts>,
): Promise<{ clocks: readonly NodeClock[]; answers: readonly MemberAnswer<ClockFacts>[] }> {
  const answers = await askMembers(findCluster(argv), question)
  const clocks = answers.map(({ name, vitals, answer }): NodeClock => {
    if ('value' in answer) return { node: name, clock: answer.value }
    const heard = vitals === null ? {} : { aheadMs: vitals.clockAheadMs }
    return { node: name, clock: null, error: answer.error, ...heard }
  })
  if (argv.json) printJson({ nodes: clocks })
  else show(clocks)
  return { clocks, answers }
}

const sources = {
  machine: 'its own clock',
  majority: 'the other nodes',
  held: 'counted on since its clock jumped',
} as const

function show(clocks: readonly NodeClock[]): void {
  printTable(
    ['node', 'time', 'taken from', 'own clock is', 'believed in', 'ids are'],
    clocks.map(({ node, clock, error, aheadMs }) =>
      clock === null
        ? [node, null, error, aheadMs === undefined ? null : aheadText(aheadMs)]
        : [
            node,
            new Date(clock.time).toISOString(),
            sources[clock.source],
            aheadText(clock.aheadMs),
            clock.believedInMs === null ? null : durationText(clock.believedInMs),
            clock.idsAheadMs < idsMayLeadMs ? null : aheadText(clock.idsAheadMs),
          ],
    ),
  )
  print()
}

/** A node that follows its machine is not so far from it, ms. */
const oddMs = 500

/** After a restart ids begin a little ahead, even if the clocks are right. */
const idsMayLeadMs = 10_000
