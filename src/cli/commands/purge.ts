import { setTimeout as pause } from 'node:timers/promises'
import type { CommandModule } from 'yargs'
import type { PurgeReport } from '../../admin/purge-routes.ts'
import { AdminUnanswered } from '../cluster/admin-client.ts'
import type { AdminClient } from '../cluster/admin-client.ts'
import { findCluster, reasonOf, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { KnownNode, Whereabouts } from '../cluster/find-cluster.ts'
import { allMembers, askForNodes, unknownToCluster } from '../cluster/members.ts'
import type { KnownMember } from '../cluster/members.ts'
import { CommandFailed } from '../exit-codes.ts'
import { print, printJson, ProgressLine, say } from '../output.ts'
import { jsonOption } from './people-call.ts'

type PurgeArguments = Whereabouts & { readonly node?: string; readonly json: boolean }

/** A member, and where it answers. */
interface Reached {
  readonly node: string
  readonly admin: AdminClient
}

interface PurgedNode extends Pick<PurgeReport, 'error' | 'leftovers'> {
  readonly node: string
}

const lookEveryMs = 200
/** A node that purges may not answer for so long, ms. Above: it counts as failed. */
const silenceMs = 30_000
/** After a start or an election partitions count as moving for a moment. The command waits so long for that to end, ms. */
const settleMs = 15_000
const moves =
  'partitions move or have no leader, and a move may take old texts along. Purge when flotilla nodes shows that all are in place'

export const purgeCommand: CommandModule<object, PurgeArguments> = {
  command: 'purge',
  describe: 'take what was deleted out of the logs and stores on the disks of all nodes',
  builder: (y) =>
    y
      .options(whereaboutsOptions)
      .option('node', { type: 'string', requiresArg: true, describe: 'only the node of this name' })
      .option('json', jsonOption) as never,
  handler: async ({ node: only, json, ...where }) => {
    const known = findCluster(where)
    await reachAll(known, only) // a node that is down says more than the table that it holds up
    const table = only === undefined ? await settledTable(known) : undefined
    if (table === null) throw new CommandFailed('unhealthy', `nothing was purged: ${moves}`)
    const reached = await reachAll(known, only)
    const line = new ProgressLine()
    const nodes: PurgedNode[] = []
    try {
      // All first: a deletion may be on its way to a partition of a node that is purged earlier.
      for (const it of reached) await prepare(it, line)
      for (const it of reached) nodes.push(await purge(it, line))
    } finally {
      line.end()
    }
    const faults = nodes.flatMap(({ node, error }) =>
      error === null ? [] : [`${node} is not purged: ${error}`],
    )
    if (faults.length === 0 && table !== undefined && table !== (await settledTable(known)))
      faults.push(`the purge is not complete: ${moves}`)
    if (json) printJson({ purged: faults.length === 0, nodes })
    else show(nodes)
    if (faults.length > 0) throw new CommandFailed('failed', faults.join('\n'))
  },
}

function show(nodes: readonly PurgedNode[]): void {
  for (const { node, error, leftovers } of nodes) {
    if (error === null) print(`${node} is purged`)
    for (const folder of leftovers)
      print(
        `${node} still has ${folder}, which may hold deleted texts. Remove it when all nodes are ready`,
      )
  }
  say(
    'Not reached: backups, removed nodes, and free blocks of disks (docs/operating/moderation.md)',
  )
}

/** The version of the partition table. Null: not all partitions are where it wants them. */
async function settledTable(known: readonly KnownNode[]): Promise<number | null> {
  for (
    const end = performance.now() + settleMs;
    performance.now() < end;
    await pause(lookEveryMs)
  ) {
    const { moving, tableVersion } = await askForNodes(known)
    if (moving === 0) return tableVersion
  }
  return null
}

/** Edges store no texts. */
async function membersOf(known: readonly KnownNode[], only?: string): Promise<KnownMember[]> {
  const members = (await allMembers(known)).filter(({ report }) => report?.role !== 'edge')
  const wanted = members.filter(({ name }) => only === undefined || name === only)
  if (wanted.length > 0) return wanted
  const names = members.map(({ name }) => name).join(', ')
  throw new CommandFailed('refused', `${only} is no node with data. These are: ${names}`)
}

/** Throws CommandFailed unless all answer. */
async function reachAll(known: readonly KnownNode[], only?: string): Promise<Reached[]> {
  const found = await Promise.all((await membersOf(known, only)).map(reach))
  const faults = found.filter((it) => typeof it === 'string')
  if (faults.length === 0) return found as Reached[]
  throw new CommandFailed('unhealthy', ['nothing was purged.', ...faults].join('\n'))
}

/** A text says why it cannot be reached. An address may be 127.0.0.1 of another machine, and here another node may have it. */
async function reach(member: KnownMember): Promise<Reached | string> {
  const { name, admins, vitals, report } = member
  let reason = 'no address is known'
  for (const admin of admins) {
    try {
      const { node } = await admin.status()
      if (node.name === name && node.bootId === (report?.bootId ?? node.bootId))
        return { node: name, admin }
      reason = `another node answers at ${admin.address}`
    } catch (error) {
      reason = reasonOf(error)
    }
  }
  if (member.isUnknown) return `${name} does not answer (${reason}), and ${unknownToCluster}`
  return vitals === null
    ? `${name} does not answer (${reason}). Start it, or purge each of the others: flotilla purge --node NAME. Then ${name} may need snapshots when it is back`
    : `only the other nodes reach ${name} (${reason}). Purge each node on its machine: flotilla purge --node ${name} --admin HOST:PORT`
}

async function prepare({ node, admin }: Reached, line: ProgressLine): Promise<void> {
  line.progress(`${node}: looking for deletions that are under way`)
  const { error } = await admin.preparePurge().catch((why: unknown) => ({ error: reasonOf(why) }))
  if (error !== null) throw new CommandFailed('failed', `nothing was purged. ${node}: ${error}`)
}

async function purge({ node, admin }: Reached, line: ProgressLine): Promise<PurgedNode> {
  const failed = (error: string): PurgedNode => ({ node, error, leftovers: [] })
  try {
    const { bootId, asked } = await admin.startPurge()
    for (;;) {
      await pause(lookEveryMs)
      const report = await reportOf(admin)
      if (report.bootId !== bootId) return failed('it has restarted meanwhile. Purge again')
      const { ended, error, leftovers, step, waitsFor, doneBytes, totalBytes } = report
      if (ended >= asked) return error === null ? { node, error, leftovers } : failed(error)
      if (waitsFor !== null) line.progress(`${node}: waiting for ${waitsFor}`)
      else if (step !== 'store' || totalBytes === 0) line.progress(`${node}: ${step}`)
      else {
        const sizes = `${megabytes(doneBytes)} of ${megabytes(totalBytes)} MB`
        line.progress(`${node}: store, ${sizes}`, doneBytes, totalBytes)
      }
    }
  } catch (error) {
    return failed(`${reasonOf(error)}. Purge again when it answers`)
  }
}

async function reportOf(admin: AdminClient): Promise<PurgeReport> {
  const end = performance.now() + silenceMs
  for (;;) {
    try {
      return await admin.purgeReport()
    } catch (error) {
      const mayGoOn = error instanceof AdminUnanswered && !error.isAbsent
      if (!mayGoOn || performance.now() > end) throw error
      await pause(lookEveryMs)
    }
  }
}

function megabytes(bytes: number): number {
  return Math.ceil(bytes / 1e6)
}
