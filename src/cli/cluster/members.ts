import type { MemberReport, NodesReport } from '../../admin/facts.ts'
import type { Vitals } from '../../admin/vitals.ts'
import { isMajority } from '../../majority.ts'
import { isEdgeNameOf } from '../../node/edge-name.ts'
import type { AdminClient } from './admin-client.ts'
import { CommandFailed } from '../exit-codes.ts'
import { askAll, askAny, reasonOf } from './find-cluster.ts'
import type { KnownNode, NodeAnswer } from './find-cluster.ts'

/** A member of the cluster as it is now. */
export interface KnownMember {
  readonly name: string
  /** Where to ask it, the likeliest address first. Empty: nobody has said where. */
  readonly admins: readonly AdminClient[]
  /** What it tells the other nodes. Null: it does not answer them. */
  readonly vitals: Vitals | null
  /** What another node knows of it. Null: the cluster does not have it as a member yet. */
  readonly report: MemberReport | null
  /** Only a file or folder of this machine names it, says a node that reaches a majority. Others may have lost or missed members. */
  readonly isUnknown: boolean
}

/** Of a node that `isUnknown`. To start one from before a restore would make two clusters. */
export const unknownToCluster =
  'the cluster does not know it. If its data folder is left from an earlier cluster, do not start it: move that folder away from the others'

/** What a member said when it was asked. */
export interface MemberAnswer<T> extends KnownMember {
  readonly answer: NodeAnswer<T>
}

/**
 * Every member of now, whether a file of this machine names it or it joined later: any node tells about all of them.
 * Without nodes of the file that were removed. Throws CommandFailed `unreachable` if no node answers.
 */
export async function allMembers(known: readonly KnownNode[]): Promise<KnownMember[]> {
  const [{ members }, { nodes }] = await Promise.all([
    askLinked(
      known,
      (admin) => admin.status(),
      (it) => it.members.filter(({ state }) => state !== 'gone').map(({ up }) => up),
    ),
    askLinked(
      known,
      (admin) => admin.vitals(),
      (it) => it.nodes.map(({ vitals }) => vitals !== null),
    ),
  ])
  const named = await Promise.all(
    known.map(async ({ name, admin }) => ({
      name: name ?? (await askAny([{ name, admin }], (it) => it.status())).node.name,
      admin,
    })),
  )
  const reportOf = (name: string): MemberReport | null =>
    members.find((it) => it.name === name && it.state !== 'gone') ?? null
  const isGone = (name: string): boolean =>
    reportOf(name) === null && members.some((it) => it.name === name)
  const starting = named.filter(
    ({ name }) => !nodes.some((node) => node.name === name) && !isGone(name),
  )
  const voters = members.filter(({ state }) => state === 'voter')
  const isCurrent = isMajority(voters.filter(({ up }) => up).length, voters.length)
  return [...nodes, ...starting.map(({ name }) => ({ name, vitals: null }))].map(
    ({ name, vitals }) => {
      const own = named.flatMap((it) => (it.name === name ? [it.admin] : []))
      const said = vitals?.admin
      const isNews = said !== undefined && own.every(({ address }) => address !== said)
      const admins = isNews ? [...own, known[0]!.admin.at(said)] : own
      const isUnknown =
        isCurrent && reportOf(name) === null && starting.some((it) => it.name === name)
      return { name, vitals, admins, report: reportOf(name), isUnknown }
    },
  )
}

/**
 * Whom to ask while `leaving` is removed. If the node that answers ends with it, the members that this machine reaches come
 * first. Throws CommandFailed `unreachable` if no node answers.
 */
export async function stayingFirst(
  known: readonly KnownNode[],
  leaving: string,
): Promise<readonly KnownNode[]> {
  const ends = (name: string): boolean => name === leaving || isEdgeNameOf(leaving, name)
  const { node, cluster, members } = await askAny(known, (admin) => admin.status())
  if (!ends(node.name)) return known
  const { nodes } = await askAny(known, (admin) => admin.vitals())
  const said = nodes.flatMap(({ name, vitals }) =>
    ends(name) || vitals?.admin === undefined
      ? []
      : [{ name, admin: known[0]!.admin.at(vitals.admin) }],
  )
  // An address may be 127.0.0.1 of another machine. Here another node may have it, even one with the same name and cluster id.
  const answers = await askAll(said, async (admin) => {
    const there = await admin.status()
    const isMember = members.some(
      ({ name, bootId }) => name === there.node.name && bootId === there.node.bootId,
    )
    return isMember && there.cluster.id === cluster.id ? there.node.name : null
  })
  const reached = said.filter(
    ({ name }, at) => 'value' in answers[at]! && answers[at].value === name,
  )
  return [...reached, ...known]
}

/** What a node with links says about all of them. Throws CommandFailed. */
export function askForNodes(known: readonly KnownNode[]): Promise<NodesReport> {
  return askLinked(
    known,
    (admin) => admin.nodes(),
    ({ nodes }) => nodes.map(({ up }) => up),
  )
}

/**
 * As `askAny`. But a node that is cut off or shut out knows nothing new: if the first reaches no majority, the answer with
 * the most links counts. `links`: for each member, whether the node that answers reaches it.
 */
async function askLinked<T>(
  known: readonly KnownNode[],
  ask: (admin: AdminClient) => Promise<T>,
  links: (answer: T) => readonly boolean[],
): Promise<T> {
  const count = (answer: T): number => links(answer).filter(Boolean).length
  const first = await askAny(known, ask)
  if (known.length === 1 || isMajority(count(first), links(first).length)) return first
  const all = (await askAll(known, ask)).flatMap((answer) =>
    'value' in answer ? [answer.value] : [],
  )
  return all.reduce((best, answer) => (count(answer) > count(best) ? answer : best), first)
}

/** Asks each of {@link allMembers}, wherever it answers. */
export async function askMembers<T>(
  known: readonly KnownNode[],
  ask: (admin: AdminClient) => Promise<T>,
): Promise<MemberAnswer<T>[]> {
  const members = await allMembers(known)
  return Promise.all(
    members.map(async (member) => ({ ...member, answer: await answerOf(member, ask) })),
  )
}

/**
 * Throws CommandFailed `unhealthy` if some answer neither this command nor the other nodes. A node whose admin address only
 * its own machine can reach is well.
 */
export function refuseSilent(answers: readonly MemberAnswer<unknown>[]): void {
  const silent = answers.filter(({ vitals, answer }) => 'error' in answer && vitals === null)
  if (silent.length === 0) return
  const names = silent.map(({ name }) => name).join(', ')
  throw new CommandFailed('unhealthy', `no answer from ${names}; flotilla doctor says what helps`)
}

async function answerOf<T>(
  { admins, vitals }: KnownMember,
  ask: (admin: AdminClient) => Promise<T>,
): Promise<NodeAnswer<T>> {
  let error = vitals === null ? 'does not answer' : 'only the other nodes reach it'
  for (const [i, admin] of admins.entries()) {
    try {
      return { value: await ask(admin) }
    } catch (why) {
      if (i === 0) error = reasonOf(why)
    }
  }
  return { error }
}

/** How many partitions have no leader that the answering node knows of. */
export function unledPartitions({ nodes }: NodesReport): number {
  return nodes.reduce((sum, { preferred, actual }) => sum + preferred.leads - actual.leads, 0)
}

/** A sentence about the nodes that should hold partitions, and have no space for more; or none. */
export function fullTargets({ nodes }: NodesReport): string[] {
  const full = nodes.filter((it) => it.full === true && it.preferred.replicas > 0)
  if (full.length === 0) return []
  const names = full.map(({ name }) => name).join(', ')
  const lack = full.length === 1 ? `the disk of ${names} is full` : `the disks of ${names} are full`
  return [`${lack}, so nothing moves there: make space, or add nodes and drain ${names}`]
}
