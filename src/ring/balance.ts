import { assert, sometimes } from '../assert.ts'
import { MinHeap } from './min-heap.ts'

/**
 * What there is to balance. Places stand for nodes; places and partitions are numbered from 0.
 * `held` has the places of each partition. `balance` changes it until each partition has `slots`
 * places and the load of each place is within floor and cap. What can stay stays.
 */
export interface Balance {
  readonly places: number
  readonly slots: number
  readonly floor: readonly number[]
  readonly cap: readonly number[]
  readonly held: number[][]
  /**
   * True if the partition may take a place that it does not hold yet, once `leaving` is gone (-1:
   * nobody leaves). The answer may change only when the places of this partition do.
   */
  allows(partition: number, place: number, leaving: number): boolean
  /** How early the partition's walk meets the place: a whole number from 0. Lower is better. */
  rank(partition: number, place: number): number
}

/**
 * Balances replicas with whole numbers and few moves (bounded loads, Mirrokni 2016). It runs in
 * three passes: it adds missing replicas, then brings places up to their floor, then takes from
 * places above their cap. Each pass looks for the shortest path, so a replica goes through other
 * nodes only if it cannot go directly. If any table keeps the bounds, this finds one (RING-4).
 */
export function balance(input: Balance): void {
  const state = new Loads(input)
  input.held.forEach((_, partition) => {
    while (input.held[partition]!.length < input.slots) fill(state, partition)
  })
  for (let place = 0; place < input.places; place++) {
    while (state.load(place) < input.floor[place]!) raise(state, place)
  }
  for (let place = 0; place < input.places; place++) {
    while (state.load(place) > input.cap[place]!) shed(state, place)
  }
}

/** Gives the partition one more place: the first on its walk that has room. */
function fill(state: Loads, partition: number): void {
  const { floor, cap } = state.input
  const open = state.openTo(partition)
  const place =
    open.find((it) => state.load(it) < floor[it]!) ?? open.find((it) => state.load(it) < cap[it]!)
  if (place !== undefined) return state.add(partition, place)
  sometimes(true, 'ring: a partition found room only by displacing another')
  const path = state.shortestPath(open, (it) => state.load(it) < cap[it]!)
  state.shift(path)
  state.add(partition, path[0]!)
}

/** Moves one replica to `place`, from the place that is furthest above its share. */
function raise(state: Loads, place: number): void {
  const { floor, cap } = state.input
  const above = state.places().filter((it) => state.load(it) > floor[it]!)
  above.sort((a, b) => state.load(b) - floor[b]! - (state.load(a) - floor[a]!) || a - b)
  const overfull = above.filter((it) => state.load(it) > cap[it]!)
  const direct = overfull.find((it) => state.canShift(it, place, false))
  state.shift(
    direct === undefined ? state.shortestPath(above, (it) => it === place) : [direct, place],
  )
}

function shed(state: Loads, place: number): void {
  const { cap } = state.input
  state.shift(state.shortestPath([place], (it) => state.load(it) < cap[it]!))
}

/** Added to the rank of a replica that should stay. It is larger than any rank. */
const settled = 65_536

class Loads {
  readonly input: Balance
  /** The partitions on each place. */
  readonly #on: Set<number>[]
  /** The places that each partition had at the start. */
  readonly #before: readonly (readonly number[])[]
  /**
   * At [from][to]: the turns of the partitions that may be able to move that way. Without these each
   * move would look at all partitions of its place. A queue is made when it is first needed.
   */
  readonly #queues: Map<number, MinHeap>[]

  constructor(input: Balance) {
    this.input = input
    this.#before = input.held.map((places) => [...places])
    this.#on = Array.from({ length: input.places }, () => new Set<number>())
    this.#queues = this.#on.map(() => new Map())
    input.held.forEach((places, partition) => {
      for (const place of places) this.#on[place]!.add(partition)
    })
  }

  places(): number[] {
    return this.#on.map((_, place) => place)
  }

  load(place: number): number {
    return this.#on[place]!.size
  }

  /** The places that the partition may take now, best first. */
  openTo(partition: number): number[] {
    return this.places()
      .filter((place) => this.#mayTake(partition, place, -1))
      .sort((a, b) => this.input.rank(partition, a) - this.input.rank(partition, b))
  }

  canShift(from: number, to: number, freshOnly: boolean): boolean {
    const partition = this.#next(from, to)
    return partition >= 0 && (!freshOnly || this.#isFresh(partition, from))
  }

  /**
   * Finds the shortest path from one of `sources` to a place that `isEnd` accepts. Each step of it
   * is a partition that can move from one place to the next. Replicas that were placed in this run
   * move first, because that costs nothing.
   */
  shortestPath(sources: readonly number[], isEnd: (place: number) => boolean): number[] {
    const path = this.#search(sources, isEnd, true) ?? this.#search(sources, isEnd, false)
    const { floor, cap } = this.input
    const loads = this.#on.map((it) => it.size)
    assert(path !== null, 'RING-4', { sources, loads, floor, cap })
    return path
  }

  /**
   * Breadth first. On a shortest path no two steps get in each other's way: if one partition were
   * part of two conflicting steps, there would be a shorter path.
   */
  #search(
    sources: readonly number[],
    isEnd: (place: number) => boolean,
    freshOnly: boolean,
  ): number[] | null {
    const cameFrom = new Map<number, number>(sources.map((source) => [source, -1]))
    const queue = [...sources]
    for (const place of queue) {
      for (let next = 0; next < this.input.places; next++) {
        if (cameFrom.has(next) || !this.canShift(place, next, freshOnly)) continue
        cameFrom.set(next, place)
        if (isEnd(next)) return pathTo(next, cameFrom)
        queue.push(next)
      }
    }
    return null
  }

  /** Moves one partition along each step of the path. */
  shift(path: readonly number[]): void {
    for (let i = path.length - 1; i > 0; i--) this.#hop(path[i - 1]!, path[i]!)
  }

  add(partition: number, place: number): void {
    this.input.held[partition]!.push(place)
    this.#on[place]!.add(partition)
    this.#requeue(partition)
  }

  #hop(from: number, to: number): void {
    const best = this.#next(from, to)
    assert(best >= 0, 'RING-5', { from, to })
    const held = this.input.held[best]!
    held[held.indexOf(from)] = to
    this.#on[from]!.delete(best)
    this.#on[to]!.add(best)
    this.#requeue(best)
  }

  /** The partition whose turn it is to move from `from` to `to`; -1 if none can. */
  #next(from: number, to: number): number {
    const queue = this.#queue(from, to)
    for (let turn = queue.least; turn !== undefined; turn = queue.least) {
      const partition = turn % this.input.held.length
      if (this.#on[from]!.has(partition) && this.#mayTake(partition, to, from)) return partition
      queue.removeLeast()
    }
    return -1
  }

  #queue(from: number, to: number): MinHeap {
    let queue = this.#queues[from]!.get(to)
    if (queue !== undefined) return queue
    this.#queues[from]!.set(to, (queue = new MinHeap()))
    for (const partition of this.#on[from]!) queue.add(this.#turn(partition, from, to))
    return queue
  }

  /** The places of the partition have changed, so it may be able to go where it could not before. */
  #requeue(partition: number): void {
    for (const from of this.input.held[partition]!) {
      for (const [to, queue] of this.#queues[from]!) queue.add(this.#turn(partition, from, to))
    }
  }

  /**
   * The order in which partitions move from `from` to `to`, as one number: first those that were
   * placed in this run, then those whose walk meets `to` first, then the lowest. Nodes of all
   * versions must agree on it.
   */
  #turn(partition: number, from: number, to: number): number {
    const rank = this.input.rank(partition, to) + (this.#isFresh(partition, from) ? 0 : settled)
    return rank * this.input.held.length + partition
  }

  /** True if the partition was placed at `from` in this run. */
  #isFresh(partition: number, from: number): boolean {
    return !this.#before[partition]!.includes(from)
  }

  #mayTake(partition: number, place: number, leaving: number): boolean {
    return !this.#on[place]!.has(partition) && this.input.allows(partition, place, leaving)
  }
}

/**
 * Follows `cameFrom` back to the beginning. Every place on the way is a key of it; a beginning has
 * -1.
 */
function pathTo(end: number, cameFrom: ReadonlyMap<number, number>): number[] {
  const path: number[] = []
  for (let at = end; at >= 0; at = cameFrom.get(at)!) path.push(at)
  return path.reverse()
}
