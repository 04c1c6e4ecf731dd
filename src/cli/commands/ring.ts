import type { CommandModule } from 'yargs'
import type { PartitionReport, RingReport } from '../../admin/facts.ts'
import { findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { askMembers, refuseSilent } from '../cluster/members.ts'
import { CommandFailed } from '../exit-codes.ts'
import { print, printJson, printTable } from '../output.ts'

export const ringCommand: CommandModule<object, Whereabouts & { json: boolean }> = {
  command: 'ring',
  describe: 'print which nodes hold each partition, and who leads it: preferred and actual',
  builder: (y) =>
    y
      .options(whereaboutsOptions)
      .option('json', { type: 'boolean', default: false, describe: 'print JSON' }),
  handler: async (argv) => {
    const asked = await askMembers(findCluster(argv), (admin) => admin.ring())
    const rings = asked.flatMap(({ name, answer }) =>
      'value' in answer ? [{ name, ring: answer.value }] : [],
    )
    const silent = asked.flatMap(({ name, answer }) =>
      'error' in answer ? [`${name}: ${answer.error}`] : [],
    )
    const running = asked.filter(({ answer, vitals }) => 'value' in answer || vitals !== null)
    const first = rings[0]
    if (first === undefined)
      throw new CommandFailed('unreachable', `no node answered:\n  ${silent.join('\n  ')}`)
    const agree = rings.every(({ ring }) => ring.hash === first.ring.hash)
    if (argv.json)
      printJson({ ...first.ring, agree, toldBy: rings.map(({ name }) => name), silent })
    else {
      showPartitions(first.ring, new Set(running.map(({ name }) => name)))
      showNodes(
        first.ring,
        asked.map(({ name }) => name),
      )
      for (const { name, ring } of rings)
        print(`${name}: version ${ring.version}, table ${ring.hash}`)
      for (const reason of silent) print(reason)
    }
    if (!agree)
      throw new CommandFailed(
        'unhealthy',
        'the nodes have different tables; is a change under way? ask again',
      )
    refuseSilent(asked)
  },
}

const lent = 'lent'
const aboutLent =
  'lent: another node leads for now, because nearly all publishes come through it, or because the preferred one has just come back, is about to stop, or has a slow or full disk. Only a disk needs your help, and flotilla doctor names it.'

/** Why a partition is not led by its preferred owner. `answering`: the nodes that run. */
export function remarkOn(
  { actual, preferred }: PartitionReport,
  answering: ReadonlySet<string>,
): string {
  if (actual === preferred) return ''
  if (actual === null) return 'no owner known'
  return answering.has(preferred) ? lent : `${preferred} does not answer`
}

function showPartitions(ring: RingReport, answering: ReadonlySet<string>): void {
  printTable(
    ['partition', 'preferred', 'actual', 'term', 'replicas', ''],
    ring.partitions.map((p) => [
      p.partition,
      p.preferred,
      p.actual,
      p.term,
      p.replicas.join(' '),
      remarkOn(p, answering),
    ]),
  )
  if (ring.partitions.some((p) => remarkOn(p, answering) === lent)) print(`\n${aboutLent}`)
  print()
}

/** `members`: the table does not name those that hold nothing. */
function showNodes(ring: RingReport, members: readonly string[]): void {
  const { edges = [] } = ring
  const names = new Set([...ring.partitions.flatMap((p) => p.replicas), ...edges, ...members])
  printTable(
    ['node', 'role', 'replicas', 'preferred', 'leads'],
    [...names]
      .sort()
      .map((name) => [
        name,
        edges.includes(name) ? 'edge' : 'data',
        ring.partitions.filter((p) => p.replicas.includes(name)).length,
        ring.partitions.filter((p) => p.preferred === name).length,
        ring.partitions.filter((p) => p.actual === name).length,
      ]),
  )
  print()
}
