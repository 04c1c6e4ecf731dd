import { groupsWithRows } from '../../src/group/removal.ts'
import { metaGroup } from '../../src/ids/group-id.ts'
import { isSameNodes } from '../../src/ids/node-index.ts'
import type { NodeIndex } from '../../src/ids/node-index.ts'
import { liveMembers } from '../../src/meta/meta-state.ts'
import type { MetaState } from '../../src/meta/meta-state.ts'
import { preferredTable } from '../../src/meta/placement.ts'
import { partitionsOf } from '../../src/ring/table.ts'
import { checkNothingIsHeld } from '../topic/chaos-bounds.ts'
import { check } from '../topic/chaos-check.ts'
import { faults } from '../topic/chaos-faults.ts'
import { schedule } from '../topic/chaos-publishes.ts'
import { ChaosRun } from '../topic/chaos-run.ts'
import { Dice } from '../topic/chaos-time.ts'
import { MovingMishaps } from './moving-mishaps.ts'
import type { MovingNode } from './moving-node.ts'
import { MovingWorld } from './moving-world.ts'

/** After the last fault the table must be carried out within this time, ms. */
const settleMs = 90_000
/** Faults go on while the operator has errands, but for no more moves than these. */
const mostMoves = 250

/** One seed: an operator drains nodes and takes it back, at the worst moments, while people talk and nodes fail. */
export class MovingStory {
  readonly run: ChaosRun
  readonly world: MovingWorld
  readonly #dice: Dice
  readonly #mishaps: MovingMishaps | null
  #isOver = false

  constructor(seed: number, factor: number, hasMishaps: boolean) {
    this.#dice = new Dice(seed + 2 ** 20)
    const errands = hasMishaps ? 2 + this.#dice.below(4) : 0
    this.world = new MovingWorld(factor, new Dice(this.#dice.below(2 ** 30)), errands)
    this.run = new ChaosRun(seed, false, this.world)
    this.#mishaps = hasMishaps ? new MovingMishaps(this.run, this.world, this.#dice) : null
  }

  /** What went wrong; nothing when all is well. */
  async play(moves: number): Promise<readonly string[]> {
    const { run, world } = this
    const dice = this.#dice
    await run.begin()
    world.onLine = (node, text, fields) => this.#hear(node, text, fields)
    world.onCount = (node, name) => {
      if (name === 'group_elections_total' && !this.#isOver && dice.chance(10)) this.#strand(node)
    }
    const { kill, cut, reset, lag, slow } = faults
    const chosen = [kill!, cut!, reset!, lag!, slow!, () => this.#clog()].filter(() =>
      dice.chance(60),
    )
    const busy = dice.pick([3, 15, 40]) // with little talk, groups become quiescent
    const fickle = this.#mishaps === null ? 8 : dice.pick([0, 2, 8])
    this.#mishaps?.begin()
    for (let move = 0; move < (this.#errand === null ? moves : mostMoves); move++) {
      if (world.living.length > 0) {
        if (dice.chance(busy / 10)) schedule(run, dice)
        if (dice.chance(busy)) run.act(dice)
        if (chosen.length > 0 && dice.chance(6)) dice.pick(chosen)(run, dice)
        if (dice.chance(fickle)) this.#changeMind(this.#anyNode())
        this.#mishaps?.draw()
      }
      await world.time.run(dice.below(200))
    }
    this.#isOver = true
    run.note('the faults end')
    await world.endFaults()
    await this.#settle()
    if (world.complaints.length + run.truth.wrongs.length > 0)
      return [...world.complaints, ...run.truth.wrongs]
    await run.probe()
    await check(run)
    checkNothingIsHeld(run)
    this.#checkHook()
    for (const node of world.living) await this.#checkNothingIsLeft(node)
    return run.truth.wrongs
  }

  get #errand(): string | null {
    return this.#mishaps?.operator.errand ?? null
  }

  #anyNode(): NodeIndex {
    return 1 + this.#dice.below(this.world.nodes.size)
  }

  /** Drains the node, or takes that back. */
  #changeMind(index: NodeIndex): void {
    const { world } = this
    const expect = world.state.members[index - 1]?.state
    if (expect !== 'active' && expect !== 'draining') return
    const operator = this.#mishaps?.operator
    if (expect === 'active' ? operator?.maySpare(index) === false : operator?.leaver === index)
      return
    const state = expect === 'active' ? 'draining' : 'active'
    this.run.note(`${index} is to be ${state}`)
    // So words of one life of a replica, or for it, may arrive in the next.
    if (state === 'draining' && this.#dice.chance(12)) this.#clog(index)
    if (state === 'draining' && this.#dice.chance(12)) this.#clog(this.#anyNode(), index)
    void this.#dice.pick(world.living)?.meta.submit({ kind: 'set-state', index, expect, state })
  }

  /** What one node says to another comes seconds late, and nothing breaks. */
  #clog(from = this.#anyNode(), to = this.#anyNode()): void {
    const ms = this.#dice.below(6_000)
    this.run.note(`clog ${from} ${to} for ${ms}`)
    this.world.links.clog(from, to, ms)
  }

  /** The node is cut off before anybody hears of its new term, and the operator gives it up. */
  #strand({ index }: MovingNode): void {
    const { links, time, nodes, state } = this.world
    this.run.note(`cut off ${index}`)
    const pairs = [...nodes.keys()].flatMap(
      (other) =>
        [
          [index, other],
          [other, index],
        ] as const,
    )
    for (const [from, to] of pairs) links.sever(from, to)
    time.after(this.#dice.below(6_000), () => {
      for (const pair of pairs) links.cut.delete(pair.join(' '))
    })
    if (state.members[index - 1]?.state === 'active') this.#changeMind(index)
  }

  /** Each step of a move is a moment to take it back, and for the node to fail. */
  #hear(node: MovingNode, text: string, fields: object): void {
    const { world, run } = this
    const dice = this.#dice
    run.note(`node ${node.index}: ${text} ${JSON.stringify(fields)}`)
    if (text === 'members changed' && !this.#isOver) this.#mishaps?.changed(node, fields as never)
    const isRemoval = text.startsWith('the group has moved away')
    const isStep = isRemoval || (/^members changed|snapshot/.test(text) && dice.chance(5))
    if (this.#isOver || !isStep) return
    const soon = (ms: number, act: () => void) =>
      world.time.after(dice.below(ms), () => this.#isOver || act())
    if (dice.chance(20)) this.#clog(node.index)
    if (dice.chance(40)) return
    node.store.lag = dice.below(400)
    soon(3_000, () => (node.store.lag = 0))
    if (dice.chance(60)) soon(30, () => this.#changeMind(node.index))
    if (dice.chance(65)) return
    soon(1 + 5 * node.store.lag, () => {
      if (!node.up) return
      run.note(`kill ${node.index}`)
      world.kill(node.index)
      soon(1_000, () => world.node(node.index).up || void world.boot(node.index))
    })
  }

  async #settle(): Promise<void> {
    const { world, run } = this
    for (const client of run.living) client.ease()
    await world.time.run(5_500)
    await world.endFaults() // also those of nodes that were starting
    for (let ms = 0; this.#unsettled() !== null && ms < settleMs; ms += 500)
      await world.time.run(500)
    const why = this.#unsettled()
    if (why !== null) run.truth.wrong(why)
    await world.endFaults() // and of those that have joined
    await world.time.run(3_000)
  }

  /** Null: each node holds what the table says and no more, as a voter, and the preferred owners lead. */
  #unsettled(): string | null {
    const { world } = this
    if (this.#errand !== null) return `the operator cannot ${this.#errand}`
    if (world.living.length + world.absent.size < world.count) return 'a node does not start'
    if (world.state.members.some(({ state }) => state === 'joining')) return 'a join does not end'
    if (world.living.some(({ log }) => log.lostTail)) return 'a node is not refilled'
    const table = preferredTable(world.state)
    if (table !== world.state.table) return 'the table does not follow the members'
    for (const node of world.living) {
      const why = unsettledMeta(node, world.state)
      if (why !== null) return why
    }
    for (const { id } of world.groups) {
      const wanted = world.holders(id).map(({ index }) => index)
      for (const { index, replicas, host, owner } of world.living) {
        const group = replicas.get(id)
        if (host.removing(id) !== undefined) return `${index} is still removing ${id}`
        if ((group !== undefined) !== wanted.includes(index))
          return `${id} should be on ${wanted.join()}, see ${index}`
        if (group === undefined) continue
        const { voters, outgoing, learners } = group.status().config
        const members = [...voters, ...outgoing, ...learners]
        if (members.length !== wanted.length || !wanted.every((it) => voters.includes(it)))
          return `${id} on ${index} has the members ${members.join()}`
        if (group.isMuted) return `${id} is muted on ${index}`
        if (index === wanted[0] && !owner.owns(id)) return `${index} does not own ${id}`
      }
    }
    return null
  }

  #checkHook(): void {
    const { truth, topics } = this.run
    const hooked = new Set(this.world.hooked.values())
    if (hooked.size < this.world.hooked.size)
      truth.wrong('a message came to the hook under two ids')
    for (const topic of topics) {
      for (const seq of truth.messages(topic).keys())
        if (!hooked.has(`${topic} ${seq}`)) truth.wrong(`the hook has missed ${seq} of ${topic}`)
    }
  }

  async #checkNothingIsLeft({ index, store, log }: MovingNode): Promise<void> {
    const { wrong } = this.run.truth
    const own = [0, ...partitionsOf(this.world.state.table, index)]
    const logs = log.groups().filter((id) => !log.group(id).isNew)
    for (const id of [...(await groupsWithRows(store)), ...logs])
      if (!own.includes(id)) wrong(`node ${index} still has rows or a log of ${id}`)
    const marks = { gte: Uint8Array.of(0xff, 0xfc), lt: Uint8Array.of(0xff, 0xff) }
    if ((await store.range(marks)).length > 0) wrong(`node ${index} has marks or gathered rows`)
  }
}

/** Null: all members and no others are in meta, and enough active ones vote. */
function unsettledMeta({ index, replicas }: MovingNode, state: MetaState): string | null {
  const group = replicas.get(metaGroup)!
  const { voters, outgoing, learners } = group.status().config
  const members = liveMembers(state)
  const active = members.filter((it) => it.state === 'active').map((it) => it.index)
  const known = [...voters, ...outgoing, ...learners].toSorted((a, b) => a - b)
  const isRight =
    isSameNodes(
      known,
      members.map((it) => it.index),
    ) &&
    voters.every((it) => active.includes(it)) &&
    voters.length >= Math.min(active.length, 3)
  if (!isRight) return `meta on ${index} has the voters ${voters.join()} of ${known.join()}`
  return group.isMuted || group.lead === 0 ? `meta on ${index} is muted or has no leader` : null
}
