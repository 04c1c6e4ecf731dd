import type { CommandModule } from 'yargs'
import type { NodeStatus, Readiness } from '../../admin/facts.ts'
import type { Vitals } from '../../admin/vitals.ts'
import { restoreCure } from '../../backup/restorer.ts'
import { findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { askMembers, unknownToCluster } from '../cluster/members.ts'
import type { MemberAnswer } from '../cluster/members.ts'
import { CommandFailed } from '../exit-codes.ts'
import { harmless } from '../harmless.ts'
import { print, printJson, printTable } from '../output.ts'

interface NodeReport {
  readonly name: string
  /** Null: nobody knows where to ask it. */
  readonly admin: string | null
  readonly ready: boolean
  /** Why the node is not ready, or why it did not answer. */
  readonly reasons: readonly string[]
  readonly status: NodeStatus | null
  /** What it tells the other nodes, if it cannot be asked from here. */
  readonly vitals?: Vitals
}

export const statusCommand: CommandModule<object, Whereabouts & { json: boolean }> = {
  command: 'status',
  describe: 'tell which nodes are there, ready and linked, and what they hold',
  builder: (y) =>
    y
      .options(whereaboutsOptions)
      .option('json', { type: 'boolean', default: false, describe: 'print JSON' }),
  handler: async (argv) => {
    const answers = await askMembers(findCluster(argv), async (admin) => ({
      readiness: await admin.ready(),
      status: await admin.status(),
      admin: admin.address,
    }))
    const reports = answers.map(reportOf)
    if (argv.json) printJson({ nodes: reports })
    else show(reports)
    refuseUnwell(reports)
  },
}

/** Nodes stay ready during a restore, because it can only be repeated through one that is. */
function refuseUnwell(reports: readonly NodeReport[]): void {
  const complaints: string[] = []
  const unready = reports.filter(({ ready }) => !ready).map(({ name }) => name)
  if (unready.length > 0) complaints.push(`not ready: ${unready.join(', ')}`)
  const [backup] = reports.flatMap(({ status }) => status?.restore?.backup ?? [])
  if (backup !== undefined) {
    const cure = restoreCure(harmless(backup))
    complaints.push(`no topics are served until the restore is finished; ${cure}`)
  }
  if (complaints.length > 0) throw new CommandFailed('unhealthy', complaints.join('\n'))
}

function reportOf({
  name,
  admins,
  vitals,
  isUnknown,
  answer,
}: MemberAnswer<{ readiness: Readiness; status: NodeStatus; admin: string }>): NodeReport {
  if ('value' in answer) {
    const { readiness, status, admin } = answer.value
    return { name, admin, ...readiness, status }
  }
  const admin = admins[0]?.address ?? null
  if (vitals === null) {
    const reasons = isUnknown ? [answer.error, unknownToCluster] : [answer.error]
    return { name, admin, ready: false, reasons, status: null }
  }
  const { ready, reasons } = vitals
  return { name, admin, ready, reasons, status: null, vitals }
}

function show(reports: readonly NodeReport[]): void {
  const first = reports.find((report) => report.status !== null)?.status
  if (first) {
    const { cluster, format } = first
    print(`cluster ${cluster.name} (${cluster.id}), writes format ${format?.cluster ?? 1}\n`)
  }
  printTable(
    [
      'node',
      'index',
      'ready',
      'admin',
      'version',
      'reads format',
      'store format',
      'up s',
      'sessions',
      'topics',
      'leads',
      'groups',
    ],
    reports.map(({ name, admin, ready, status, vitals }) => [
      name,
      status?.node.index ?? first?.members.findLast((member) => member.name === name)?.index,
      ready,
      admin,
      status?.node.version ?? vitals?.version,
      status?.format?.reads,
      status && (status.format?.store ?? 1),
      status ? Math.round(status.node.uptimeS) : vitals && Math.round(vitals.upMs / 1_000),
      (status ?? vitals)?.sessions,
      (status ?? vitals)?.topics,
      status?.groups.filter((group) => group.role === 'leader').length ?? vitals?.leads,
      status?.groups.length ?? vitals?.groups,
    ]),
  )
  const newest = reports.flatMap(({ status }) => status?.backups?.newestAt ?? [])
  if (newest.length > 0) print(`newest backup: ${new Date(Math.max(...newest)).toISOString()}`)
  for (const { name, reasons, status } of reports) {
    const failure = status?.backups?.failure ?? ''
    if (failure !== '') print(`${name}: the last backup has failed: ${failure}`)
    for (const reason of reasons) print(`${name}: ${reason}`)
  }
  if (!first) return
  print(`\nmembers, as ${first.node.name} sees them\n`)
  printTable(
    ['name', 'index', 'role', 'state', 'linked', 'rtt ms', 'client', 'peer'],
    first.members.map((m) => {
      const { name, index, role = 'data', state, up, rttMs, client, peer } = m
      return [name, index, role, state, up, rounded(rttMs), client, peer]
    }),
  )
}

function rounded(ms: number | null): number | null {
  return ms === null ? null : Math.round(ms * 100) / 100
}
