import { setTimeout as pause } from 'node:timers/promises'
import type { CommandModule } from 'yargs'
import type { NodeStatus } from '../../admin/facts.ts'
import { metaGroup } from '../../ids/group-id.ts'
import type { AdminClient } from '../cluster/admin-client.ts'
import { compareReplicas, ifCaughtUp, isReplica } from '../cluster/compare-replicas.ts'
import type { Comparison, DigestRound } from '../cluster/compare-replicas.ts'
import { askAny, findCluster, reasonOf, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { KnownNode, Whereabouts } from '../cluster/find-cluster.ts'
import { askMembers } from '../cluster/members.ts'
import { CommandFailed } from '../exit-codes.ts'
import { print, printJson, printTable, ProgressLine } from '../output.ts'

/** Replicas that people write to are seldom at the same index. So often a group is read at most, with pauses of so many ms. */
const maxRounds = 10
const pauseMs = 150

interface DataNode {
  readonly name: string
  readonly admin: AdminClient
  readonly status: NodeStatus
}

type ComparedGroup = Comparison & { readonly group: number }

type Asked = Whereabouts & { readonly json: boolean; readonly groups?: string }

const groupsOption = {
  type: 'string',
  requiresArg: true,
  describe: 'only the groups with these numbers, as in 0,7,12',
  coerce(said: string): string {
    if (/^\d{1,5}(,\d{1,5})*$/.test(said)) return said
    throw new Error('--groups takes whole numbers with commas between them, as in 0,7,12.')
  },
} as const

export const compareCommand: CommandModule<object, Asked> = {
  command: 'compare',
  describe: 'check that the replicas of each group have the same rows; this reads all data',
  builder: (y) =>
    y
      .options(whereaboutsOptions)
      .option('groups', groupsOption)
      .option('json', { type: 'boolean', default: false, describe: 'print JSON' }) as never,
  handler: async (argv) => {
    const known = findCluster(argv)
    const nodes = await dataNodes(known)
    const { partitions } = await askAny(known, (admin) => admin.ring())
    const all: number[] = [metaGroup, ...partitions.map(({ partition }) => partition)]
    const wanted = [...new Set(argv.groups?.split(',').map(Number) ?? all)]
    const unknown = wanted.find((group) => !all.includes(group))
    if (unknown !== undefined) {
      throw new CommandFailed('usage', `there is no group ${unknown}; flotilla ring lists them`)
    }
    const line = new ProgressLine()
    const groups: ComparedGroup[] = []
    try {
      for (const group of wanted.toSorted((a, b) => a - b)) {
        line.progress(`group ${group}`, groups.length, wanted.length)
        groups.push({ group, ...(await compared(group, replicasOf(nodes, group))) })
      }
    } finally {
      line.end()
    }
    if (argv.json) printJson({ groups })
    else show(groups)
    refuseUnequal(groups)
  },
}

/** Throws CommandFailed unless all of them answer, with one version: two versions may write the row of meta differently. */
async function dataNodes(known: readonly KnownNode[]): Promise<DataNode[]> {
  const members = await askMembers(known, async (admin) => ({
    admin,
    status: await admin.status(),
  }))
  const nodes = members
    .filter(({ report }) => report !== null && report.role !== 'edge')
    .map(({ name, report, answer }): DataNode => {
      if ('error' in answer) throw silent(name, answer.error)
      // Its address may be 127.0.0.1 of another machine. Here a node of another cluster may have it, even with the same name.
      const { node } = answer.value.status
      const isOther = report?.up === true && report.bootId !== node.bootId
      if (node.name === name && !isOther) return { name, ...answer.value }
      const says = `${answer.value.admin.address} is another node than ${name} here`
      throw new CommandFailed(
        'unhealthy',
        `${says}. Give it an admin address that this machine reaches`,
      )
    })
  if (new Set(nodes.map(({ status }) => status.node.version)).size > 1) {
    throw new CommandFailed(
      'unhealthy',
      'the nodes have different versions: finish the upgrade first',
    )
  }
  return nodes
}

function replicasOf(nodes: readonly DataNode[], group: number): DataNode[] {
  const all = nodes.map(({ status }) => status)
  return nodes.filter(({ status }) => isReplica(status, group, all))
}

/** Throws CommandFailed if the node does not answer any more. */
async function digestOf({ name, admin, status }: DataNode, group: number) {
  const said = await admin.digest(group).catch((error: unknown) => {
    throw silent(name, reasonOf(error))
  })
  return [name, ifCaughtUp(said, status)] as const
}

function silent(name: string, reason: string): CommandFailed {
  const cure = 'Each data node must run, and this machine must reach its admin address'
  return new CommandFailed('unhealthy', `${name}: ${reason}. ${cure}`)
}

/** A difference is looked at until all replicas are in it, because the cure depends on which is the odd one. */
async function compared(group: number, replicas: readonly DataNode[]): Promise<Comparison> {
  const rounds: DigestRound[] = []
  for (;;) {
    rounds.push(new Map(await Promise.all(replicas.map((node) => digestOf(node, group)))))
    const comparison = compareReplicas(rounds)
    if (comparison.sets.flat().length >= replicas.length || rounds.length === maxRounds)
      return comparison
    await pause(pauseMs)
  }
}

function show(groups: readonly ComparedGroup[]): void {
  const different = groups.filter(({ result }) => result === 'different')
  if (different.length > 0) {
    const rows = different.map(({ group, sets }) => [
      group,
      sets.map((it) => it.join(' = ')).join('  ≠  '),
    ])
    printTable(['group', 'replicas'], rows)
    print()
  }
  const equal = groups.filter(({ result }) => result === 'equal')
  const single = equal.filter(({ sets }) => sets[0]?.length === 1).length
  const remark = single === 0 ? '' : `; but ${single} of them have only one`
  print(`the replicas are equal in ${equal.length} of ${groups.length} groups${remark}`)
}

function refuseUnequal(groups: readonly ComparedGroup[]): void {
  const open = groups.flatMap(({ group, result }) => (result === 'open' ? [group] : []))
  const complaints =
    open.length === 0
      ? []
      : [
          `some groups were too busy or behind. In a quieter moment: flotilla compare --groups ${open.join(',')}`,
        ]
  if (groups.some(({ result }) => result === 'different')) {
    const cure = 'Have the odd node refilled: docs/operating/running.md#replicas-that-differ'
    throw new CommandFailed(
      'violated',
      [`replicas have different rows. ${cure}`, ...complaints].join('\n'),
    )
  }
  if (complaints.length > 0) throw new CommandFailed('unhealthy', complaints.join('\n'))
}
