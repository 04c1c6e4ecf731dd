import { Unanswered } from '../../src/edge/topics.ts'
import type { FilesDeps } from '../../src/files/files.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { FileKeepers } from '../../src/meta/file-keepers.ts'
import type { FileReport } from '../../src/meta/file-keepers.ts'
import type { ClusterMember } from '../../src/meta/meta-state.ts'
import { placed } from '../../src/ring/table.ts'
import type { Table } from '../../src/ring/table.ts'
import type { Dice } from '../topic/chaos-time.ts'
import { pass } from '../topic/drawn-links.ts'
import type { Move, Story } from '../topic/drawn-links.ts'
import type { World, WorldNode } from '../topic/world.ts'
import type { DrawnFiles } from './drawn-files.ts'
import type { Ledger } from './drawn-ledger.ts'
import { FileNodes, nodes } from './drawn-nodes.ts'

interface Member {
  state: 'active' | 'draining'
  /** By partition. The active members with the lowest keep it. */
  readonly ranks: readonly number[]
}

/**
 * Nodes join, are drained, are taken back, and are removed, alive or dead. Each hears of a new table in its own time, and
 * the voters follow in theirs. The real `FileKeepers` says who may go, and nobody says `--lose-files`. The topics stay on all three
 * machines: one that is no member is an edge with an empty disk.
 */
export class ChangingNodes extends FileNodes {
  protected readonly world: World
  protected readonly dice: Dice
  readonly #members = new Map<number, Member>()
  readonly #replicationFactor: number
  /** By node. */
  readonly #known = new Map<number, Table>()
  /** By node, monotonic ms: it hears of no table before. */
  readonly #deafUntil = new Map<number, number>()
  readonly #wrongs: string[] = []
  /** Files whose last copy was removed before their upload had an answer. */
  readonly #unanswered: FileId[] = []
  #table: Table = { version: 0, partitions: [] }
  #removals = 0

  constructor(world: World, dice: Dice) {
    super(world)
    this.world = world
    this.dice = dice
    this.#replicationFactor = dice.pick([1, 1, 2, 3])
    for (const node of nodes.slice(dice.below(2))) this.#join(node)
    for (const node of nodes) this.#known.set(node, this.#table)
    world.voters = [...this.keepers]
  }

  /** The same story, with the moves of these nodes and what must hold for them. */
  around(story: DrawnFiles): Story {
    return {
      get entities() {
        return story.entities
      },
      moves: () => (this.dice.chance(35) ? this.moves(story) : story.moves()),
      wrongs: async () => {
        const found = await this.wrongs(story.ledger)
        return found.length > 0 ? found : story.wrongs()
      },
    }
  }

  /** Only the table moves partitions here. */
  override move(): Move {
    return ['a round passes', () => pass(this.world, 1_000)]
  }

  protected moves(story: DrawnFiles): Move[] {
    const node = this.dice.pick(nodes)
    const member = this.#members.get(node)
    if (member === undefined) return [[`${node} joins`, () => this.#join(node)]]
    const others = [...this.#members].filter(([it, { state }]) => it !== node && state === 'active')
    if (others.length === 0) return [this.move()]
    const become = (state: Member['state']): void => {
      member.state = state
      this.#place()
    }
    const ms = this.dice.pick([0, 600, 1_200, 2_500])
    const remove = async (isDead: boolean): Promise<void> => {
      await pass(this.world, ms)
      this.#remove(node, isDead, story)
    }
    const regret = async (): Promise<void> => {
      become('draining')
      await pass(this.world, ms)
      become('active')
    }
    const overtake = async (): Promise<void> => {
      this.stall(this.dice.pick([0, 900]))
      this.holdCommits(this.dice.pick([0, 1_500]))
      for (const at of nodes) void story.upload('', at)
      await pass(this.world, 0)
      become('draining')
      await remove(this.dice.chance(50))
    }
    return [
      this.#unheardDrain(node, () => become('draining'), story),
      [`${node} drains while people upload, and is removed after ${ms}`, overtake],
      [`${node} drains, and is removed after ${ms}`, () => (become('draining'), remove(false))],
      [`${node} drains for ${ms}`, regret],
      [`${node} drains`, () => become('draining')],
      [`${node} is active`, () => become('active')],
      [`${node} is removed as dead after ${ms}`, () => remove(true)],
    ]
  }

  /** One node hears nothing of a drain, and sends its uploads to the old keepers when the new ones have checked their copies. */
  #unheardDrain(node: number, drain: () => void, story: DrawnFiles): Move {
    const at = this.dice.pick(nodes)
    const play = async (): Promise<void> => {
      this.#deafUntil.set(at, this.world.time.monotonic() + 6_000)
      drain()
      await pass(this.world, 3_500)
      this.holdCommits(this.dice.pick([0, 0, 1_500]))
      for (let left = 3; left > 0; left--) void story.upload('', at)
      for (let turns = 0; turns < 4; turns++) await pass(this.world, 0)
      this.#remove(node, true, story)
    }
    return [`${node} drains, ${at} does not hear it and uploads, ${node} is removed as dead`, play]
  }

  /** All is quiet. So no node may lack a copy or name a problem, unless an upload has failed because its copies were removed. */
  protected async wrongs({ manifests }: Ledger): Promise<string[]> {
    const isExcused = this.#unanswered.some((it) => manifests.get(it)?.file !== undefined)
    const unsettled = (): string[] =>
      nodes.flatMap((node) => {
        const { lacking, problem } = this.at(node)!
        return lacking.length > 0 || (problem !== '' && !isExcused)
          ? [`${node} lacks ${lacking.join()} ${problem}`]
          : []
      })
    if (unsettled().length > 0) await pass(this.world, 5_000)
    return [...this.#wrongs, ...unsettled()]
  }

  protected override changed(
    node: WorldNode,
    usual: FilesDeps,
    isOver: () => boolean,
  ): Partial<FilesDeps> {
    const { self } = usual
    const keepersOf = (id: number) => placed(this.#known.get(self)!, id).replicas
    const reachable = () => usual.reachable().filter((it) => this.#members.has(it))
    const membersAtBegin = new Map<string, ReadonlyMap<number, Member>>()
    const never = new Promise<never>(() => {})
    return {
      keepersOf,
      reachable,
      isAnyAway: () =>
        [...this.#members.keys()].some((it) => it !== self && !reachable().includes(it)),
      held: () => usual.held().filter((id) => keepersOf(id).includes(self) || node.owner.owns(id)),
      // A machine that joins again has its old index, and so would pass for the keeper that it was.
      opened: () => this.#removals,
      // So would it for the voter that has got the copy of an upload.
      order: async (file, ask) => {
        if (ask.kind === 'file-begin') membersAtBegin.set(file, new Map(this.#members))
        const answer = await (isOver() ? never : usual.order(file, ask))
        const isBack = (it: number): boolean => {
          const [before, now] = [membersAtBegin.get(file)?.get(it), this.#members.get(it)]
          return before !== undefined && now !== undefined && before !== now
        }
        return Array.isArray(answer) && answer.some(isBack) ? new Unanswered('no-answer') : answer
      },
      votersOf: (id) => this.world.voters[id],
      committed: (id) => (this.world.voters[id]!.includes(self) ? usual.committed(id) : undefined),
      bulk: {
        openBulk: (to, header) => {
          const [sink, member] = [usual.bulk.openBulk(to, header), this.#members.get(to)]
          const end = async (): Promise<void> => {
            await sink.end()
            if (this.#members.get(to) !== member) throw new Error('that node was removed')
          }
          return { ...sink, end }
        },
      },
    }
  }

  #join(node: number): void {
    const ranks = this.world.groups.map(() => this.dice.below(1_000))
    this.#members.set(node, { state: 'active', ranks })
    this.#place()
  }

  #place(): void {
    const active = [...this.#members].filter(([, { state }]) => state === 'active')
    for (const { id } of this.world.groups) {
      const ranked = active.toSorted(([, a], [, b]) => a.ranks[id]! - b.ranks[id]!)
      this.keepers[id] = ranked
        .slice(0, this.#replicationFactor)
        .map(([node]) => node)
        .toSorted((a, b) => a - b)
    }
    const follow = (): unknown => (this.world.voters = [...this.keepers])
    this.world.time.after(this.dice.pick([0, 0, 300, 2_500]), follow)
    const partitions = this.keepers.slice(1).map((replicas) => ({ replicas }))
    const table = (this.#table = { version: this.#table.version + 1, partitions })
    for (const node of this.#known.keys()) {
      const deafMs = (this.#deafUntil.get(node) ?? 0) - this.world.time.monotonic()
      this.world.time.after(Math.max(deafMs, this.dice.pick([0, 0, 300, 2_500])), () => {
        if (this.#known.get(node)!.version < table.version) this.#known.set(node, table)
        this.#reportOf(node)
      })
    }
  }

  #reportOf(node: number): FileReport | undefined {
    const [files, tableVersion] = [this.at(node), this.#known.get(node)!.version]
    return files && { tableVersion, files: files.left, lacks: files.lacking }
  }

  /** As src/admin/node-administration.ts does it. */
  #remove(node: number, isDead: boolean, story: DrawnFiles): void {
    const reports = new Map<number, FileReport>()
    for (const it of this.#members.keys()) {
      const report = isDead && it === node ? undefined : this.#reportOf(it)
      if (report !== undefined) reports.set(it, report)
    }
    const member = { index: node, state: this.#members.get(node)!.state } as ClusterMember
    const members = [...this.#members].map(([index, { state }]) => ({ index, state }))
    const state = { table: this.#table, members } as never
    if (new FileKeepers(state, reports).dependOn(member).length > 0) return
    const isLast = (file: FileId): boolean => this.holders(file).join() === `${node}`
    const last = [...story.ledger.manifests].filter(([file, it]) => !it.isTakenDown && isLast(file))
    // Nothing is promised before the answer, except by a node that has heard that it must hand over its copies.
    const isHeard = reports.get(node)?.tableVersion === this.#table.version
    const owed = last.filter(([file]) => isHeard || story.isAnswered(file))
    this.#wrongs.push(...owed.map(([file]) => `${node} has gone with the last copy of ${file}`))
    this.#unanswered.push(...last.map(([file]) => file))
    this.#members.delete(node)
    this.#removals++
    this.#place()
    this.#known.set(node, this.#table)
    this.wipe(node)
  }
}
