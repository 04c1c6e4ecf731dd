import type { NodeIndex } from '../../src/ids/node-index.ts'
import type { MetaCommand } from '../../src/meta/command.ts'
import type { ChaosRun } from '../topic/chaos-run.ts'
import type { Dice } from '../topic/chaos-time.ts'
import type { MovingWorld } from './moving-world.ts'

/** The leader of meta answers within this time, or the outcome is unknown, ms. */
const answerMs = 4_500

/** What else happens while partitions move: disks fill, a node joins, one is removed, or one loses the end of its log. */
export class MovingMishaps {
  readonly #run: ChaosRun
  readonly #world: MovingWorld
  readonly #dice: Dice
  /** A story has one of them: a node that is muted and one that is gone may be a majority. */
  readonly #loss: 'tail' | 'member'
  /** The only node that loses its tail, or is removed. Not the first, through which the checks ask. */
  readonly #victim: NodeIndex
  #isAsking = false
  #isOver = false

  constructor(run: ChaosRun, world: MovingWorld, dice: Dice) {
    this.#run = run
    this.#world = world
    this.#dice = dice
    this.#loss = world.seed.replicationFactor >= 3 && dice.chance(60) ? 'tail' : 'member'
    this.#victim = 2 + dice.below(world.seed.members.length - 1)
  }

  /** True if no further node may be drained: fewer than three voters cannot refill a lost tail. */
  get needsAll(): boolean {
    const active = this.#world.state.members.filter(({ state }) => state === 'active')
    return this.#loss === 'tail' && active.length <= 3
  }

  draw(): void {
    const dice = this.#dice
    if (dice.chance(4)) this.#fillDisk()
    if (dice.chance(4)) this.#ask(() => this.#join())
    if (this.#loss === 'tail' && dice.chance(4)) this.#loseTail()
    if (this.#loss === 'member' && dice.chance(15)) this.#ask(() => this.#remove())
  }

  async end(): Promise<void> {
    this.#isOver = true
    for (const { space } of this.#world.living) space.isFull = false
    await this.#world.endFaults()
    await this.#world.time.run(answerMs)
    this.#followMembers()
  }

  #fillDisk(): void {
    const { index, space } = this.#dice.pick(this.#world.living)
    this.#run.note(`the disk of ${index} is full`)
    space.isFull = true
    this.#world.time.after(this.#dice.below(8_000), () => (space.isFull = false))
  }

  #loseTail(): void {
    const world = this.#world
    const node = world.node(this.#victim)
    if (!node.up || !node.isOpen) return
    this.#run.note(`${node.index} loses its tail`)
    world.kill(node.index)
    world.losing.add(node.index)
    world.time.after(this.#dice.below(2_500), () => {
      if (!world.node(node.index).up) void world.boot(node.index)
    })
  }

  /** The operator gives one command at a time, and then starts or ends the node if it took effect. */
  #ask(command: () => Promise<unknown>): void {
    this.#followMembers()
    if (this.#isAsking) return
    this.#isAsking = true
    void command().then(() => {
      this.#isAsking = false
      this.#followMembers()
    })
  }

  #followMembers(): void {
    const world = this.#world
    for (const { index, state } of world.state.members) {
      if (state === 'removed' && !world.absent.has(index)) {
        this.#run.note(`${index} is removed`)
        world.absent.add(index)
        world.kill(index)
      } else if (state !== 'removed' && !world.nodes.has(index)) {
        this.#run.note(`${index} joins`)
        world.absent.delete(index)
        void world.boot(index)
      }
    }
  }

  async #join(): Promise<void> {
    const { state, count } = this.#world
    if (state.members.length === count) return
    await this.#submit({ kind: 'new-token', hash: 'h', expiresAtMs: 2 ** 50, nowMs: 0, sealed: '' })
    const name = `node-${count}`
    const node = { name, address: `${name}:1`, clientAddress: '', bootId: 1, incarnation: 'i' }
    const { zone } = this.#dice.pick(state.members)
    await this.#submit({ kind: 'add-member', ...node, zone, tokenHash: 'h', nowMs: 0 })
  }

  /** After a drain, or as dead. A dead node comes back if the cluster cannot do without it. */
  async #remove(): Promise<void> {
    const world = this.#world
    const index = this.#victim
    const expect = world.state.members[index - 1]!.state
    if (expect === 'removed') return
    if (expect === 'active' && this.#dice.chance(60))
      return void (await this.#submit({ kind: 'set-state', index, expect, state: 'draining' }))
    const force = expect === 'active' || this.#dice.chance(50)
    this.#run.note(`remove ${index}, dead: ${force}`)
    if (force) {
      world.kill(index)
      await new Promise<void>((resolve) => world.time.after(this.#dice.below(3_000), resolve))
    }
    await this.#submit({ kind: 'remove-member', index, expect, force })
    this.#followMembers()
    if (!world.node(index).up) void world.boot(index)
  }

  #submit(command: MetaCommand): Promise<unknown> {
    const { living, time } = this.#world
    if (this.#isOver || living.length === 0) return Promise.resolve()
    // A node that dies does not answer.
    const late = new Promise<void>((resolve) => time.after(answerMs, resolve))
    return Promise.race([this.#dice.pick(living).meta.submit(command), late])
  }
}
