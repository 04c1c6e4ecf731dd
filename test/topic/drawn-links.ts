import type { EntityRequest } from '../../src/chat/ask.ts'
import type { Command } from '../../src/chat/command.ts'
import type { ServerMessage } from '../../src/edge/server-message.ts'
import { clientTopicName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { Scene } from '../conformance/topic.ts'
import { Dice } from './chaos-time.ts'
import { LateLinks } from './late-links.ts'
import { Client } from './world.ts'
import type { World } from './world.ts'
import type { WorldGroup } from './world-group.ts'

export type Move = readonly [name: string, play: () => unknown]

/** What some people do, and what must hold for them when all is quiet again. */
export interface Story {
  /** The topics and users whose owners change. */
  readonly entities: readonly string[]
  moves(): readonly Move[]
  wrongs(): Promise<readonly string[]>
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
 * moves of that round. Nothing when all is well. `isSkewed`: the clocks of the nodes differ.
 */
export async function playDrawn(
  tell: Tell,
  seed: number,
  isSkewed = false,
): Promise<readonly string[]> {
  const dice = new Dice(seed)
  const aheadMs = isSkewed ? skews(new Dice(-seed)) : []
  const scene = await Scene.make({ nodes: 3, owner: 1, place: () => 1, aheadMs }, 3)
  const { world } = scene
  const late = new LateLinks(world)
  const story = await tell(scene, dice)
  for (let round = 0; round < 8; round++) {
    const steps: string[] = []
    for (let left = 6 + dice.below(20); left > 0; left--) {
      const [name, play] = dice.pick(
        dice.chance(55) ? story.moves() : troubles(world, late, story, dice),
      )
      steps.push(name)
      await play()
      await pass(world, 0)
    }
    for (const group of world.groups) letCommit(group, true)
    const first = dice.below(links.length)
    for (const [from, to] of [...links.slice(first), ...links.slice(0, first)]) {
      late.mend(from, to)
      late.release(from, to)
      await pass(world, 0)
    }
    await pass(world, quietMs)
    const wrongs = await story.wrongs()
    if (wrongs.length > 0) return [...wrongs, `round ${round}: ${steps.join(', ')}`]
  }
  return []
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

function letCommit(group: WorldGroup, commits: boolean): void {
  group.commits = commits
  group.commit()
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

  request(topic: TopicName, command: Command, asChan = false): void {
    if (this.#isBusy || this.hasEnded) return
    this.#isBusy = true
    const id = `${this.#next++}`
    this.#asked.set(id, command)
    const said = clientTopicName(topic, this.uid, asChan)
    const request = { id, said, topic, asChan, command }
    this.#world.node(this.#node).hub.request(this, request, () => (this.#isBusy = false))
  }
}
