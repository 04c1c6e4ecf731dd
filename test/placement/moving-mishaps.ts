import type { GroupId } from '../../src/ids/group-id.ts'
import type { NodeIndex } from '../../src/ids/node-index.ts'
import { members } from '../../src/raft/confchange.ts'
import type { ConfState } from '../../src/raft/entry.ts'
import type { ChaosRun } from '../topic/chaos-run.ts'
import type { Dice } from '../topic/chaos-time.ts'
import type { MovingNode } from './moving-node.ts'
import { MovingOperator } from './moving-operator.ts'
import type { MovingWorld } from './moving-world.ts'

/** What else happens while partitions move: disks fill, nodes come and go, or one loses the end of its log. */
export class MovingMishaps {
  readonly operator: MovingOperator
  readonly #run: ChaosRun
  readonly #world: MovingWorld
  readonly #dice: Dice
  /** The only node that loses its tail. Null: machines die instead. A node that is muted and one that is gone may be a majority. */
  readonly #victim: NodeIndex | null

  constructor(run: ChaosRun, world: MovingWorld, dice: Dice) {
    this.#run = run
    this.#world = world
    this.#dice = dice
    const { replicationFactor, members: founders } = world.seed
    // Fewer than three voters cannot refill a lost tail.
    const losesTail = Math.min(replicationFactor, founders.length) >= 3 && dice.chance(50)
    this.#victim = losesTail ? 1 + dice.below(founders.length + 1) : null
    this.operator = new MovingOperator(run, world, dice, losesTail ? 3 : 1)
  }

  begin(): void {
    const world = this.#world
    this.operator
      .work(world.count - world.seed.members.length, this.#victim === null)
      .catch((error: Error) => world.complaints.push(`the operator: ${error.stack}`))
  }

  draw(): void {
    if (this.#dice.chance(2)) this.#fillDisk()
    if (this.#victim !== null && this.#dice.chance(4)) this.#loseTail(this.#victim)
  }

  /** A change of members is the worst moment for a disk to hang, above all the one that lets a node go. */
  changed(node: MovingNode, { group, conf }: { group: GroupId; conf: ConfState }): void {
    const { leaver } = this.operator
    const isLast = leaver !== null && !members(conf).includes(leaver)
    const leads = node.replicas.get(group)?.isLeader === true
    if (!this.#dice.chance(isLast && leads ? 30 : 0.3)) return
    const world = this.#world
    this.#run.note(`the disk of ${node.index} hangs`)
    node.disk.dieIn = 0
    for (const other of members(conf))
      if (this.#dice.chance(50)) world.links.clog(node.index, other, this.#dice.below(2_000))
    const ms = this.#dice.below(3_000)
    world.hangs.set(node.index, world.time.monotonic() + ms)
    world.time.scope(node.alive).after(ms, () => this.#restart(node.index))
  }

  #fillDisk(): void {
    const { index, space } = this.#dice.pick(this.#world.living)
    this.#run.note(`the disk of ${index} is full`)
    space.isFull = true
    this.#world.time.after(this.#dice.below(8_000), () => (space.isFull = false))
  }

  #loseTail(index: NodeIndex): void {
    const world = this.#world
    if (!world.living.includes(world.node(index))) return
    this.#run.note(`${index} loses its tail`)
    world.losing.add(index)
    this.#restart(index)
  }

  #restart(index: NodeIndex): void {
    const world = this.#world
    this.#run.note(`kill ${index}`)
    world.kill(index)
    world.time.after(this.#dice.below(2_500), () => {
      if (!world.node(index).up) void world.boot(index)
    })
  }
}
