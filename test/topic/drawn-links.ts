import type { EntityRequest } from '../../src/chat/ask.ts'
import type { Command } from '../../src/chat/command.ts'
import type { ServerMessage } from '../../src/edge/server-message.ts'
import { clientTopicName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { Scene } from '../conformance/topic.ts'
import { Dice } from './chaos-time.ts'
import { RisingNumbers } from './drawn-numbers.ts'
import { LateLinks } from './late-links.ts'
import { Client } from './world.ts'
import type { World, WorldNode } from './world.ts'
import type { WorldGroup } from './world-group.ts'

export type Move = readonly [name: string, play: () => unknown]

/** What some people do, and what must hold for them when all is quiet again. */
export interface Story {
  /** The topics and users whose owners change. */
  readonly entities: readonly string[]
  moves(): readonly Move[]
  wrongs(): Promise<readonly string[]>
  /** What must hold although two nodes stay without a link. It lets as much time pass as that takes. */
  wrongsWhileCut?(): Promise<readonly string[]>
}

export type Tell = (scene: Scene, dice: Dice) => Promise<Story>

const nodes = [1, 2, 3]
const links = nodes.flatMap((from) =>
  nodes.flatMap((to) => (from === to ? [] : [[from, to] as const])),
)
/** Longer than a request may wait, and than two graces, ms. */
const quietMs = 5_000

/**
 * Plays a story in rounds. Between its moves links are held and broken, and owners change. Returns what went wrong, and the
 * moves of that round. Nothing when all is well. `isSkewed`: the clocks of the nodes differ. `isMortal`: nodes die, too.
 */
export async function playDrawn(
  tell: Tell,
  seed: number,
  { isSkewed = false, isMortal = false, rounds = 8 } = {},
): Promise<readonly string[]> {
  const dice = new Dice(seed)
  const aheadMs = isSkewed ? skews(new Dice(-seed)) : []
  const scene = await Scene.make({ nodes: 3, owner: 1, place: () => 1, aheadMs }, 3)
  const { world } = scene
  const late = new LateLinks(world)
  const { falls } = RisingNumbers.of(world)
  const story = await tell(scene, dice)
  const deathsPercent = isMortal ? dice.pick([4, 8, 20]) : 0
  /** After a death apps come back: so many of the next moves are theirs. */
  let returns = 0
  for (let round = 0; round < rounds; round++) {
    const steps: string[] = []
    for (let left = 6 + dice.below(20); left > 0; left--) {
      const [name, play] = dice.pick(
        returns-- > 0 || dice.chance(55) ? story.moves() : troubles(world, late, story, dice),
      )
      steps.push(name)
      await play()
      if (isMortal && returns <= 0 && dice.chance(deathsPercent)) {
        steps.push(await die(world, late, dice))
        returns = dice.below(8)
      }
      await pass(world, 0)
    }
    for (const group of world.groups) letCommit(group, true)
    for (const group of world.groups) if (group.isOrphan) group.elect(dice.pick(nodes))
    const first = dice.below(links.length)
    const cut = story.wrongsWhileCut !== undefined && dice.chance(50) ? links[first] : undefined
    if (cut !== undefined) {
      steps.push(`only ${cut.join(' ')} stays cut`)
      late.cut(...cut)
      for (const link of links) if (link.some((node) => !cut.includes(node))) open(late, link)
    }
    const whileCut = (cut && (await story.wrongsWhileCut?.())) ?? []
    for (const link of [...links.slice(first), ...links.slice(0, first)]) {
      open(late, link)
      await pass(world, 0)
    }
    await pass(world, quietMs)
    const wrongs = [...whileCut, ...(await story.wrongs()), ...falls]
    if (wrongs.length > 0) return [...wrongs, `round ${round}: ${steps.join(', ')}`]
  }
  return []
}

function open(late: LateLinks, [from, to]: readonly [number, number]): void {
  late.mend(from, to)
  late.release(from, to)
}

/** One node is ahead of the second by as much as the third is behind: 2 s at most (docs/internals/peer.md). */
function skews(dice: Dice): number[] {
  const ms = dice.pick([-2_000, -2_000, -300, 300, 2_000, 2_000])
  const first = dice.below(nodes.length)
  return nodes.map((node) => (((node + first) % 3) - 1) * ms)
}

function troubles(world: World, late: LateLinks, { entities }: Story, dice: Dice): Move[] {
  const group = world.groupOf(dice.pick(entities))
  const toEdge = links.filter(([from]) => from === group.lead)
  const [from, to] = dice.pick(dice.chance(60) ? toEdge : links)
  const next = dice.pick(nodes)
  const hold: Move = [`hold ${from} ${to}`, () => late.hold(from, to)]
  const elect: Move = [`elect ${next} for ${group.id}`, () => group.elect(next)]
  const ms = dice.pick([50, 50, 600, 1_200, 4_100])
  return [
    hold,
    hold,
    hold,
    elect,
    elect,
    [`pass ${from} ${to}`, () => late.pass(from, to, 1 + dice.below(3))],
    [`release ${from} ${to}`, () => late.release(from, to)],
    [`reset ${from} ${to}`, () => late.reset(from, to)],
    [`cut ${from} ${to}`, () => late.cut(from, to)],
    [`mend ${from} ${to}`, () => late.mend(from, to)],
    [`commits of ${group.id} ${!group.commits}`, () => letCommit(group, !group.commits)],
    [`wait ${ms}`, () => pass(world, ms)],
  ]
}

/** One node or all die while the last move is under way, or one stops in order. They start again at once, and find the others later. */
async function die(world: World, late: LateLinks, dice: Dice): Promise<string> {
  const how = dice.pick(['dies', 'dies', 'dies', 'dies unnoticed', 'dies unnoticed', 'stops'])
  const dying = how === 'dies' && dice.chance(20) ? nodes : [dice.pick(nodes)]
  const others = (node: number) => nodes.filter((other) => other !== node)
  const turns = dice.below(dice.pick([8, 16, 40]))
  for (let left = turns; left > 0; left--) await Promise.resolve(world.time.advance(0))
  if (how === 'stops') {
    const node = world.node(dying[0]!)
    for (const { id } of node.owner.led) world.groups[id]!.elect(dice.pick(others(node.index)))
    await pass(world, 0)
    node.dropClients()
    await pass(world, 0)
  }
  for (const node of dying) {
    world.restart(node, dice.chance(50))
    for (const other of others(node)) late.died(node, other)
    if (how !== 'dies unnoticed') for (const other of others(node)) late.cut(node, other)
  }
  const isBack = dice.chance(50)
  for (const [from, to] of links)
    if (isBack && (dying.includes(from) || dying.includes(to))) late.mend(from, to)
  for (const group of world.groups)
    if (group.isOrphan && dice.chance(75)) group.elect(dice.pick(nodes))
  return `after ${turns} turns ${dying.join('+')} ${how}${isBack ? ' and is back' : ''}`
}

function letCommit(group: WorldGroup, commits: boolean): void {
  group.commits = commits
  group.commit()
}

/** Draws one of the apps. If its node has died, it connects anew and takes the place of the old session. */
export function alive<T extends App>(apps: T[], dice: Dice, anew: (app: T, node: number) => T): T {
  const at = dice.below(apps.length)
  if (apps[at]!.hasEnded) apps[at] = anew(apps[at]!, dice.pick(nodes))
  return apps[at]!
}

/** One for each node. A node that starts again gets a new one. */
export function perNode<T>(world: World, make: (node: WorldNode) => T): readonly T[] {
  const all = world.nodes.map(make)
  world.onRestart.push((node) => (all[node.index - 1] = make(node)))
  return all
}

/** What an entity answers, while all links work. */
export async function truthOf<T>(world: World, entity: string, ask: EntityRequest): Promise<T> {
  const answer = world.node(1).hub.ask(entity, ask)
  await pass(world, 0)
  return (await answer) as T
}

/** As `World.settle`, in longer steps. */
export async function pass(world: World, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 100) {
    await world.settle(0)
    world.time.advance(Math.min(left, 90))
  }
  for (let turns = 0; turns < 4; turns++) await world.settle(0)
}

/** For minutes in which next to nothing happens. */
export async function idle(world: World, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 500) {
    world.time.advance(490)
    await world.settle(0)
  }
}

/** A client that takes in each frame as it comes, and sends a request only when the one before is done. */
export class App extends Client {
  readonly #world: World
  readonly #node: number
  #isBusy = false
  #next = 1
  readonly #asked = new Map<string, Command>()

  constructor(world: World, node: number, uid: UserId, name: string, serial = 1) {
    super(world, node, uid, `${name}@${node}`, serial)
    this.#world = world
    this.#node = node
  }

  /** For those who keep something in mind. The second argument is the request that the frame answers. */
  protected take(_frame: any, _asked: Command | undefined): void {}

  override deliver({ json }: ServerMessage): boolean {
    const frame = JSON.parse(json)
    RisingNumbers.of(this.#world).hear(this, frame)
    this.take(frame, this.#asked.get(frame.ctrl?.id ?? frame.meta?.id))
    return true
  }

  get now(): number {
    return this.#world.time.now()
  }

  isIn(topic: TopicName): boolean {
    return this.#world.node(this.#node).hub.isAttached(this.sid, topic)
  }

  leave(topic: TopicName): void {
    this.request(topic, { kind: 'leave', unsub: false })
  }

  /** False: it was not sent. */
  request(topic: TopicName, command: Command, asChan = false): boolean {
    if (this.#isBusy || this.hasEnded) return false
    this.#isBusy = true
    const id = `${this.#next++}`
    this.#asked.set(id, command)
    const said = clientTopicName(topic, this.uid, asChan)
    const request = { id, said, topic, asChan, command }
    this.#world.node(this.#node).hub.request(this, request, () => (this.#isBusy = false))
    return true
  }
}
