import type { NodeIndex } from '../../src/ids/node-index.ts'
import { isMajority } from '../../src/majority.ts'
import type { MetaCommand } from '../../src/meta/command.ts'
import type { MemberState } from '../../src/meta/meta-state.ts'
import type { ChaosRun } from '../topic/chaos-run.ts'
import type { Dice } from '../topic/chaos-time.ts'
import type { MovingWorld } from './moving-world.ts'

/** The leader of meta answers within this time, or the outcome is unknown, ms. */
const answerMs = 4_500
/** The operator tries for so long to remove a dead node that some group needs, and then repairs its machine, ms. */
const insistMs = 3_000
/** A node that was removed ends within this time, ms. */
const expelMs = 200

/** Adds, removes and replaces nodes, one after the other. As the command line does, it asks until the cluster agrees. */
export class MovingOperator {
  /** What it is doing. Null: it has done all. */
  errand: string | null = 'begin'
  /** The node that is to go. Nobody takes its drain back. */
  leaver: NodeIndex | null = null
  readonly #run: ChaosRun
  readonly #world: MovingWorld
  readonly #dice: Dice
  /** So many nodes stay active. */
  readonly #fewest: number

  constructor(run: ChaosRun, world: MovingWorld, dice: Dice, fewest: number) {
    this.#run = run
    this.#world = world
    this.#dice = dice
    this.#fewest = fewest
  }

  /** True if enough other nodes stay active. */
  maySpare(index: NodeIndex): boolean {
    const others = this.#members('active').filter((it) => it !== index && it !== this.leaver)
    return others.length >= this.#fewest
  }

  /** `mayKill`: machines die for good. */
  async work(errands: number, mayKill: boolean): Promise<void> {
    const dice = this.#dice
    this.#world.time.scope(() => true).every(expelMs, () => this.#expel())
    for (let left = errands; left > 0; left--) {
      await this.#wait(dice.below(1_500))
      const index = dice.pick([...this.#members('active'), ...this.#members('draining')])
      const kinds = mayKill ? ['join', 'remove', 'bury', 'replace'] : ['join', 'remove']
      const kind = this.maySpare(index) ? dice.pick(kinds) : 'join'
      this.errand = kind === 'join' ? kind : `${kind} ${index}`
      this.#run.note(`errand: ${this.errand}`)
      this.leaver = kind === 'join' ? null : index
      if (kind === 'join') await this.#join()
      else if (kind === 'remove') await this.#remove(index)
      else await this.#bury(index, kind === 'replace')
      this.leaver = null
    }
    this.errand = null
  }

  /** The next errand may begin while the node is still joining. */
  async #join(): Promise<NodeIndex> {
    const world = this.#world
    const index = world.state.nextIndex
    const name = `node-${index}`
    const node = { name, address: `${name}:1`, clientAddress: '', bootId: 1, incarnation: name }
    const { zone } = this.#dice.pick(world.state.members)
    while (this.#stateOf(index) === undefined) {
      const expiresAtMs = 2 ** 50
      await this.#ask({ kind: 'new-token', hash: 'h', expiresAtMs, nowMs: 0, sealed: '' })
      await this.#ask({ kind: 'add-member', ...node, zone, tokenHash: 'h', nowMs: 0 })
    }
    this.#run.note(`${index} joins`)
    world.absent.delete(index)
    void world.boot(index)
    return index
  }

  /** Drains the node, and removes it as soon as the cluster allows that. */
  async #remove(index: NodeIndex): Promise<void> {
    for (let expect; (expect = this.#stateOf(index)!) !== 'removed';) {
      if (expect === 'draining')
        await this.#ask({ kind: 'remove-member', index, expect, force: false })
      else if (!this.maySpare(index)) return
      else await this.#ask({ kind: 'set-state', index, expect, state: 'draining' })
    }
  }

  /** The machine dies. It comes back only if the cluster cannot do without it. */
  async #bury(index: NodeIndex, isReplaced: boolean): Promise<void> {
    const world = this.#world
    while (!world.living.includes(world.node(index))) await this.#wait(100)
    this.#switchOff(index)
    const watch = world.time
      .scope(() => this.#stateOf(index) !== 'removed')
      .every(insistMs, () => {
        if (!world.absent.has(index) || (this.maySpare(index) && !this.#isNeeded(index))) return
        this.#run.note(`${index} is needed, and comes back`)
        world.absent.delete(index)
        void world.boot(index)
      })
    if (isReplaced) {
      const heir = await this.#join()
      while (this.#stateOf(heir) === 'joining') await this.#wait(100)
    }
    for (let expect; (expect = this.#stateOf(index)!) !== 'removed' && world.absent.has(index);)
      await this.#ask({ kind: 'remove-member', index, expect, force: true })
    watch()
  }

  /** True if by the members that some node knows, a group has no majority without this one. */
  #isNeeded(index: NodeIndex): boolean {
    const { absent, living } = this.#world
    const groups = [this.#world.node(index), ...living].flatMap((it) => [...it.replicas.groups()])
    return groups.some((group) => {
      const { voters, outgoing } = group.status().config
      return [voters, outgoing].some((half) => {
        const left = half.filter((it) => !absent.has(it))
        return half.includes(index) && !isMajority(left.length, half.length)
      })
    })
  }

  #expel(): void {
    for (const index of this.#members('removed'))
      if (!this.#world.absent.has(index)) this.#switchOff(index)
  }

  #switchOff(index: NodeIndex): void {
    this.#run.note(`${index} is switched off`)
    this.#world.absent.add(index)
    this.#world.kill(index)
  }

  #members(state: MemberState): NodeIndex[] {
    return this.#world.state.members.filter((it) => it.state === state).map((it) => it.index)
  }

  #stateOf(index: NodeIndex): MemberState | undefined {
    return this.#world.state.members[index - 1]?.state
  }

  async #ask(command: MetaCommand): Promise<void> {
    const node = this.#dice.pick(this.#world.living)
    // A node that dies does not answer.
    const dies = new Promise<void>((resolve) => node?.atDeath.push(resolve))
    const outcome = await Promise.race([node?.meta.submit(command), dies, this.#wait(answerMs)])
    this.#run.note(`${command.kind}: ${JSON.stringify(outcome)}`)
    await this.#wait(20 + this.#dice.below(200))
  }

  #wait(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.time.after(ms, resolve))
  }
}
