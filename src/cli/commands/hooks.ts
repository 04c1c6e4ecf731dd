import type { CommandModule } from 'yargs'
import type { DeliveriesReport, Replayed } from '../../admin/waiting-deliveries.ts'
import { askAny, findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { AdminClient } from '../cluster/admin-client.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { askMembers } from '../cluster/members.ts'
import { durationText, parseDuration } from '../duration.ts'
import { CommandFailed } from '../exit-codes.ts'
import { print, printJson, printTable, say } from '../output.ts'
import { jsonOption } from './people-call.ts'
import type { PeopleArguments } from './people-call.ts'

/** Events that are shown to people. With --json: all that the nodes name. */
const maxShown = 20

/** Each node knows about the partitions that it owns. `missing`: why nodes gave no answer. */
async function askEach<T>(
  where: Whereabouts,
  ask: (admin: AdminClient) => Promise<T>,
): Promise<{ readonly answers: readonly T[]; readonly missing: readonly string[] }> {
  const known = findCluster(where)
  const all = await askMembers(known, ask)
  const answers = all.flatMap(({ answer }) => ('value' in answer ? [answer.value] : []))
  if (answers.length === 0) return { answers: [await askAny(known, ask)], missing: [] } // says why
  const missing = all.flatMap(({ name, answer }) =>
    'error' in answer ? [`${name}: ${answer.error}`] : [],
  )
  return { answers, missing }
}

/** Sums up what nodes say about their partitions. The oldest event that is being sent comes first. */
export function summary(reports: readonly DeliveriesReport[]) {
  const byName = new Map<string, { receiver: string; waiting: number; lost: number }>()
  for (const { receiver, waiting, lost } of reports.flatMap((it) => it.receivers)) {
    const sum = byName.get(receiver) ?? { receiver, waiting: 0, lost: 0 }
    sum.waiting += waiting
    sum.lost += lost
    byName.set(receiver, sum)
  }
  const begun = new Set<string>()
  const open = reports
    .flatMap((it) => it.receivers)
    .flatMap(({ receiver, open: events }) => events.map((event) => ({ receiver, ...event })))
    .toSorted((a, b) => a.at - b.at)
    .map((event) => {
      const line = `${event.receiver} ${event.entity}`
      const isBehind = event.tries === 0 && begun.has(line)
      begun.add(line)
      return isBehind ? { ...event, why: 'waits for the one before' } : event
    })
  const seen = reports.reduce((sum, it) => sum + it.seen, 0)
  return { seen, partitions: reports[0]?.partitions ?? 0, receivers: [...byName.values()], open }
}

const listCommand: CommandModule<object, PeopleArguments> = {
  command: ['list', '$0'],
  describe: 'show what waits for your hook and for push services, and why',
  builder: (y) => y.options(whereaboutsOptions).option('json', jsonOption) as never,
  handler: async ({ json, ...where }) => {
    const { answers, missing } = await askEach(where, (admin) =>
      admin.people<DeliveriesReport>('GET', ['deliveries']),
    )
    const found = summary(answers)
    if (json) printJson({ ...found, missing })
    else if (answers.some(({ isConfigured }) => isConfigured)) show(found)
    else print('No events are kept: there is no hook "after", and no push (docs/integrating.md).')
    if (missing.length > 0) throw new CommandFailed('unhealthy', missing.join('\n'))
  },
}

function show({ receivers, open, seen, partitions }: ReturnType<typeof summary>): void {
  printTable(
    ['for', 'waiting', 'dropped'],
    receivers.map(({ receiver, waiting, lost }) => [receiver, waiting, lost]),
  )
  if (open.length > 0) {
    print('')
    const now = Date.now()
    printTable(
      ['for', 'event', 'of', 'age', 'tries', 'why'],
      open
        .slice(0, maxShown)
        .map(({ receiver, event, entity, at, tries, why }) => [
          receiver,
          event,
          entity,
          durationText(now - at),
          tries,
          why,
        ]),
    )
  }
  if (seen < partitions) {
    say(`This is about ${seen} of ${partitions} partitions; nobody told about the others.`)
  }
}

const replayCommand: CommandModule<object, PeopleArguments & { readonly since: string }> = {
  command: 'replay',
  describe: 'send your hook the events of the last time again; they keep their ids',
  builder: (y) =>
    y
      .options(whereaboutsOptions)
      .option('since', {
        type: 'string',
        demandOption: true,
        requiresArg: true,
        describe: 'how far back, such as 30m or 2h, or a time such as 2026-12-23T08:00:00Z',
      })
      .option('json', jsonOption) as never,
  handler: async ({ since, json, ...where }) => {
    const ago = parseDuration(since)
    const from = ago === undefined ? Date.parse(since) : Date.now() - ago
    // Date.parse makes a day of long ago out of a number alone.
    const isClear = ago !== undefined || /^\d{4}-\d\d-\d\d/.test(since)
    if (!isClear || Number.isNaN(from) || from < 0) {
      throw new CommandFailed('usage', '--since takes 30m, 2h, 1d, or a time of ISO 8601')
    }
    const { answers, missing } = await askEach(where, (admin) =>
      admin.people<Replayed>('POST', ['deliveries', 'replay'], { body: { since: from } }),
    )
    const events = answers.reduce((sum, it) => sum + it.events, 0)
    if (json) printJson({ events, missing })
    else print(`${events} events are sent again, as far as the hook wants them`)
    // A node that is down owns nothing once the others have taken over.
    const seen = answers.reduce((sum, it) => sum + (it.seen ?? 0), 0)
    if (missing.length > 0 && seen !== answers[0]?.partitions) {
      const says = `These nodes replay nothing. Say it again when they answer:\n${missing.join('\n')}`
      throw new CommandFailed('unhealthy', says)
    }
    refuseLeftOut(answers)
  },
}

/** All nodes may answer while a partition is between two owners. Then nobody replays it. */
function refuseLeftOut(answers: readonly Replayed[]): void {
  const seen = answers.reduce((sum, it) => sum + (it.seen ?? Infinity), 0)
  const partitions = answers[0]?.partitions ?? 0
  if (seen >= partitions) return
  const says = `Only ${seen} of ${partitions} partitions replay; the others had no owner just now. Say it again, or look with flotilla doctor`
  throw new CommandFailed('unhealthy', says)
}

export const hooksCommand: CommandModule = {
  command: 'hooks',
  describe: 'show what waits for your programs and push services, or send events again',
  builder: (y) => y.command(listCommand).command(replayCommand),
  handler: () => {},
}
