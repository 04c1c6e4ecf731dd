import { setTimeout as pause } from 'node:timers/promises'
import { adminRefusals } from '../../admin/admin-refusals.ts'
import type { MemberProgress, MemberReport, NodesReport } from '../../admin/facts.ts'
import { ConfigRefused } from '../../config/cluster-file.ts'
import { CommandFailed } from '../exit-codes.ts'
import { say } from '../output.ts'
import { AdminRefused, refusesToken } from './admin-client.ts'
import type { AdminClient } from './admin-client.ts'
import { askAll, inRounds, NobodyAnswered, reasonOf, reasonsOf } from './find-cluster.ts'
import type { KnownNode } from './find-cluster.ts'
import { askForNodes, fullTargets, stayingFirst, unledPartitions } from './members.ts'
import { sentChanges } from './sent-changes.ts'
import { fewReplicas } from './too-few-copies.ts'

/** Shows people how a wait goes on. */
export interface ProgressListener {
  /** `done` of `whole`. Undefined if there is nothing to count. */
  progress(line: string, done?: number, whole?: number): void
}

/**
 * A cluster that elects answers within a second or two. If it has not by then, it has no majority,
 * ms.
 */
const changeDeadlineMs = 15_000
const lookEveryMs = 200
/** Who changes the members sees what a request waits for, so it may wait until an operator has cured that, ms. */
export const memberPatienceMs = 5 * 60_000
/** Give up if nobody has answered for this long, ms. */
const silenceMs = 30_000
/** When one node has confirmed a change, the others know of it by then, ms. */
export const changeSpreadsMs = 5_000
/** If a node says that it holds nothing, wait this long for the rest of the cluster, ms. */
const settleMs = 10_000
/** Nodes check their files within seconds. Only after so long is anybody told how to go on without them, ms. */
const filesCheckedMs = 10_000

/** The cluster was asked to remove a node, and nobody has said whether it did. */
export class RemovalUnconfirmed extends CommandFailed {
  constructor(name: string, why: string) {
    super(
      'unreachable',
      `${name} may be removed: that was asked for, and no node has confirmed it. A node that is removed may end before it answers.\n${why}\n` +
        `To check, on the machine of another node: flotilla nodes --admin HOST:PORT. If that still lists ${name}, repeat the removal there`,
    )
  }
}

/** Changes a cluster, through whichever node can answer, and waits until the changes are done. */
export class ClusterChange {
  #nodes: readonly KnownNode[]
  readonly #listener: ProgressListener
  readonly #patienceMs: number
  /** When a node last answered, monotonic ms. */
  #heardAt = -Infinity
  /** By name: whether this command has last made a member active, or taken it out. Nodes that answer may not know yet. */
  readonly #isActive = new Map<string, boolean>()

  /** `patienceMs`: a request that may succeed soon is repeated for so long. */
  constructor(
    nodes: readonly KnownNode[],
    listener: ProgressListener,
    patienceMs = changeDeadlineMs,
  ) {
    this.#nodes = nodes
    this.#listener = listener
    this.#patienceMs = patienceMs
  }

  /** Those that it asks, in their order. */
  get nodes(): readonly KnownNode[] {
    return this.#nodes
  }

  /** Call it before `name` is removed: perhaps only that node was known. */
  async findOthersThan(name: string): Promise<void> {
    this.#nodes = await this.#throughSilence(() => stayingFirst(this.#nodes, name))
  }

  /** What any node says about all of them. Throws CommandFailed. */
  report(): Promise<NodesReport> {
    return this.#throughSilence(() => askForNodes(this.#nodes))
  }

  /** Throws CommandFailed `refused` if there is no such member. */
  async member(name: string): Promise<MemberProgress> {
    const { nodes } = await this.report()
    const found = nodes.find((node) => node.name === name)
    if (found !== undefined) return found
    const known = nodes.map((node) => node.name).join(', ')
    throw new CommandFailed('refused', `no member is called ${name}; there are: ${known}`)
  }

  /** The last member of that name, if the cluster had one and has none now. */
  async formerMember(name: string): Promise<MemberReport | undefined> {
    if ((await this.report()).nodes.some((node) => node.name === name)) return undefined
    const all = await askAll(this.#nodes, (admin) => admin.status())
    const members = all.flatMap((it) => ('value' in it ? it.value.members : []))
    return members.findLast((it) => it.name === name && it.state === 'gone')
  }

  /** Null: `step` was refused, and somebody has removed the node meanwhile. */
  async unlessRemoved<T>(name: string, step: Promise<T>): Promise<T | null> {
    try {
      return await step
    } catch (error) {
      const isRefused = error instanceof CommandFailed && error.exit === 'refused'
      if (isRefused && (await this.formerMember(name)) !== undefined) return null
      throw error
    }
  }

  /**
   * Asks one node after the other, again and again, until one does it, one refuses for good, or
   * time is up. Says what it waits for. Repeating the request must do no harm.
   */
  ask<T>(request: (admin: AdminClient) => Promise<T>): Promise<T> {
    const began = performance.now()
    return this.#throughSilence(() => inRounds(() => this.#askSince(began, request)))
  }

  /**
   * As `ask`, for a request that makes a new secret each time. It tells people if an attempt whose
   * answer is lost may have made another. `kind`: the command that lists and revokes them.
   */
  async askForSecret<T>(
    kind: 'app' | 'invite' | 'token',
    request: (admin: AdminClient) => Promise<T>,
  ): Promise<T> {
    const { inDoubt } = sentChanges
    const made = await this.ask(request)
    if (sentChanges.inDoubt === inDoubt) return made
    say(
      `An answer was lost, so flotilla ${kind} list may show one more, whose secret nobody has. flotilla ${kind} revoke ID removes it.`,
    )
    return made
  }

  async #askSince<T>(began: number, request: (admin: AdminClient) => Promise<T>): Promise<T> {
    for (;;) {
      const errors: unknown[] = []
      let refusal: AdminRefused | undefined
      let unaccepted: string | undefined
      for (const { admin } of this.#nodes) {
        try {
          return await request(admin)
        } catch (error) {
          if (error instanceof ConfigRefused) throw error // about a file here, not about the node
          if (refusesToken(error)) unaccepted ??= reasonOf(error)
          const isRefused = error instanceof AdminRefused && !refusesToken(error)
          if (isRefused && !adminRefusals[error.code].passing) {
            throw new CommandFailed('refused', error.message)
          }
          if (isRefused) refusal ??= error
          errors.push(error)
        }
      }
      if (refusal === undefined && unaccepted !== undefined) {
        throw new CommandFailed('refused', unaccepted)
      }
      if (refusal === undefined) throw new NobodyAnswered(this.#nodes, errors)
      const waitedMs = performance.now() - began
      if (waitedMs > this.#patienceMs) {
        const reasons = reasonsOf(this.#nodes, errors)
        throw new CommandFailed('refused', `no node can do it now:\n${reasons}`)
      }
      this.#heardAt = performance.now()
      const isEarly = refusal.code === 'endangers-files' && waitedMs < filesCheckedMs
      const why = isEarly ? 'the other nodes check their files' : refusal.message
      this.#listener.progress(`waiting: ${why}`)
      await pause(lookEveryMs)
    }
  }

  async setState(name: string, state: 'active' | 'draining'): Promise<void> {
    await this.ask((admin) => admin.setState(name, state))
    this.#isActive.set(name, state === 'active')
  }

  /** Asks the cluster to move everything away from the node, and waits until that is done. `heir`: as for `drained`. */
  async drainAndWait(name: string, heir?: MemberProgress): Promise<'drained' | 'gone'> {
    await this.setState(name, 'draining')
    return this.drained(name, heir)
  }

  /** Says so if too few nodes are left for all replicas. It counts the members, because the table follows them a moment later. */
  async fewCopies(): Promise<string> {
    const answers = await askAll(this.#nodes, (admin) => Promise.all([admin.ring(), admin.nodes()]))
    const [newest] = answers
      .flatMap((it) => ('value' in it ? [it.value] : []))
      .toSorted(([a], [b]) => b.version - a.version)
    if (newest === undefined) return ''
    const [{ copies }, { nodes }] = newest
    const holders = nodes.filter(
      ({ name, role, state }) =>
        role !== 'edge' && (this.#isActive.get(name) ?? state === 'active'),
    )
    return fewReplicas(holders.length, copies)
  }

  /** The members, from a node that has heard of the drain of `name`, or of what came after it. */
  whenDraining(name: string): Promise<readonly MemberProgress[]> {
    const end = performance.now() + changeSpreadsMs
    return this.watch(({ nodes }) => {
      const isActive = nodes.some((it) => it.name === name && it.state === 'active')
      return isActive && performance.now() < end ? undefined : nodes
    })
  }

  /**
   * `gone`: somebody has removed the node meanwhile. Throws CommandFailed `refused` if somebody has
   * made it active again, or has removed the `heir` that was to take its place.
   */
  async drained(name: string, heir?: MemberProgress): Promise<'drained' | 'gone'> {
    const began = performance.now()
    let isSeen = false
    let most = 0
    let emptySince: number | null = null
    return this.watch((report) => {
      const node = report.nodes.find((it) => it.name === name)
      if (node === undefined) return 'gone'
      isSeen ||= node.state === 'draining'
      if (node.state !== 'draining') {
        // The node that answers may not have heard of the drain yet.
        if (!isSeen && performance.now() - began < changeSpreadsMs) return undefined
        throw new CommandFailed(
          'refused',
          `somebody has made ${name} ${node.state} meanwhile; it is not drained any more`,
        )
      }
      if (heir !== undefined && report.nodes.every(({ index }) => index !== heir.index)) {
        throw new CommandFailed(
          'refused',
          `somebody has removed ${heir.name} before it had taken over. ${name} is still a member, but drains. To keep it: flotilla nodes activate ${name}`,
        )
      }
      const left = Math.max(node.actual.replicas, node.preferred.replicas)
      most = Math.max(most, left)
      const seemsEmpty = left === 0 && (node.files?.holds ?? 0) === 0
      // Only its leader tells who holds a partition.
      const unknown = seemsEmpty && node.role !== 'edge' ? unledPartitions(report) : 0
      const isEmpty = seemsEmpty && unknown <= 0
      emptySince = isEmpty ? (emptySince ?? performance.now()) : null
      const isSettled =
        emptySince !== null && (report.moving === 0 || performance.now() - emptySince > settleMs)
      const waits =
        isEmpty && !isSettled ? `; waiting for ${partitions(report.moving)} to settle` : ''
      const line = `${name} ${holdings(node, left, unknown)}${waits}${isEmpty ? '' : deadTargets(report)}`
      const full = isSettled ? [] : fullTargets(report)
      this.#listener.progress([line, ...full].join('; '), most - left, most)
      return isSettled ? 'drained' : undefined
    })
  }

  /** Removes a node for ever, unless that is done already. Throws RemovalUnconfirmed if nobody tells. */
  async remove(name: string, force: boolean, loseFiles = false): Promise<void> {
    const { index } = await this.member(name)
    const isSuccessor = (it: MemberProgress): boolean => it.name === name && it.index > index
    let attempts = 0
    try {
      await this.ask(async (admin) => {
        // An attempt without an answer may have freed the name for a node that was waiting for it.
        if (attempts++ > 0 && (await admin.nodes()).nodes.some(isSuccessor)) return
        await admin.remove(name, force, loseFiles)
      })
    } catch (error) {
      if (!(error instanceof CommandFailed)) throw error
      // The answer may have been lost, so look at the state.
      const reports = await askAll(this.#nodes, (admin) => admin.nodes())
      const report = reports.find((it) => 'value' in it)?.value
      if (report === undefined || report.nodes.some((node) => node.index === index))
        throw error instanceof NobodyAnswered ? new RemovalUnconfirmed(name, error.reasons) : error
    }
    this.#isActive.set(name, false)
  }

  /**
   * Asks again and again until `check` returns something. Throws CommandFailed `unreachable` if
   * nobody answers for long.
   */
  async watch<T>(
    check: (report: NodesReport) => T | undefined | Promise<T | undefined>,
  ): Promise<T> {
    for (;;) {
      const found = await check(await this.report())
      if (found !== undefined) return found
      await pause(lookEveryMs)
    }
  }

  /** Nodes that have answered before may be restarting, so they are asked again for `silenceMs`. */
  async #throughSilence<T>(ask: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        const answer = await ask()
        this.#heardAt = performance.now()
        return answer
      } catch (error) {
        const isSilence = error instanceof CommandFailed && error.exit === 'unreachable'
        if (!isSilence || performance.now() - this.#heardAt > silenceMs) throw error
      }
      this.#listener.progress('waiting: no node answers')
      await pause(lookEveryMs)
    }
  }
}

/** `left`: the partitions that the node still holds. `unknown`: those that it may hold. */
function holdings({ name, up, files }: MemberProgress, left: number, unknown: number): string {
  if (left > 0) return `still holds ${partitions(left)}`
  if (unknown > 0) {
    return `may still hold ${partitions(unknown)} without a known leader (flotilla doctor)`
  }
  if (files === undefined || files.holds === 0) return 'holds no partitions'
  const of = `files of ${partitions(files.holds)}`
  if (up) return `still holds ${of}`
  return `may have the only copies of ${of}: start it, or flotilla nodes remove ${name} --dead --lose-files`
}

/** Nothing moves to a node that is down. */
function deadTargets({ nodes }: NodesReport): string {
  const dead = nodes.filter((it) => !it.up && it.state === 'active' && it.preferred.replicas > 0)
  if (dead.length === 0) return ''
  const names = dead.map(({ name }) => name).join(', ')
  return `; no answer from ${names}, which should take some: start, or remove with --dead`
}

function partitions(count: number): string {
  return count === 1 ? '1 partition' : `${count} partitions`
}
