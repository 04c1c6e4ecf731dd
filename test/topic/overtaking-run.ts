import { J, P, R } from '../../src/chat/access-mode.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import type { Command } from '../../src/chat/command.ts'
import type { TopicEvent } from '../../src/chat/event.ts'
import { clientTopicName, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group, Scene } from '../conformance/topic.ts'
import { Dice } from './chaos-time.ts'
import { LateLinks } from './late-links.ts'
import { Client } from './world.ts'
import type { World } from './world.ts'

/** The node of the guests. Only its links are late, so the host always gets through. */
const edge = 3
const leave = { kind: 'leave', unsub: false } as const

type Kind = 'host' | 'owner' | 'guest' | 'link'
type Move = readonly [name: string, play: () => unknown]
/** The moves of a round, and how many of each. */
const round: readonly (readonly [Kind, least: number, most: number])[] = [
  ['host', 1, 1],
  ['owner', 1, 1],
  ['host', 1, 2],
  ['link', 0, 1],
  ['guest', 1, 2],
  ['link', 0, 1],
]

/**
 * One seed: a host gives and takes rights in one topic, and its owner changes. Guests come and go on another node, which hears of all
 * that in a drawn order.
 */
export class OvertakingRun {
  readonly #dice: Dice
  readonly #world: World
  readonly #links: LateLinks
  readonly #topic: TopicName
  readonly #host: Client
  /** A session of the first guest on the host's node. */
  readonly #elsewhere: Client
  readonly #guests: readonly Client[]
  /** The rights of each user, as the owners have committed them. */
  readonly #modes = new Map<UserId, number>()
  /** By user who may not read: the texts that were published since. */
  readonly #barred = new Map<UserId, Set<string>>()
  readonly #wrongs: string[] = []
  #steps: string[] = []
  #texts = 0

  /** What went wrong, and the moves of that round. Nothing when all is well. */
  static async play(seed: number): Promise<readonly string[]> {
    const scene = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 3)
    const run = new OvertakingRun(scene, new Dice(seed))
    await run.#elsewhere.me() // so it is no news that he comes, and no event tells the edge of a later term
    for (let n = 0; n < 20 && run.#wrongs.length === 0; n++) await run.#round()
    return run.#wrongs.length === 0 ? [] : [...run.#wrongs, run.#steps.join(', ')]
  }

  private constructor(scene: Scene, dice: Dice) {
    const { world } = scene
    const [host, first, second] = [scene.client(0), scene.client(1), scene.client(2)]
    const isChat = dice.chance(80)
    this.#dice = dice
    this.#world = world
    this.#links = new LateLinks(world)
    this.#topic = isChat ? p2pName(host.uid, first.uid) : group
    this.#host = host
    this.#elsewhere = first
    const others = [first, isChat ? host : second].filter(() => dice.chance(40))
    this.#guests = [first, ...others].map(({ uid }, i) => new Client(world, edge, uid, `g${i}`))
    if (!isChat) for (const uid of scene.uids) this.#modes.set(uid, J | R | P)
    for (const { topics } of world.nodes)
      topics.overhearers.push((name, event) => name === this.#topic && this.#committed(event))
  }

  /** News of the owner waits, and later news may come over other links. Any move may take the place of another. */
  async #round(): Promise<void> {
    const dice = this.#dice
    const { lead } = this.#world.groupOf(this.#topic)
    this.#steps = [this.#topic]
    await this.#play(dice.pick(this.#moves().guest))
    await this.#play([`hold ${lead} ${edge}`, () => this.#links.hold(lead, edge)])
    for (const [kind, least, most] of round) {
      for (let left = least + dice.below(most - least + 1); left > 0; left--)
        await this.#play(dice.pick(this.#moves()[dice.chance(85) ? kind : dice.pick(round)[0]]))
    }
    await this.#heal()
    await this.#probe()
  }

  async #play([name, play]: Move): Promise<void> {
    this.#steps.push(name)
    await play()
    await this.#world.settle(0)
    this.#checkBarred()
  }

  #moves(): Record<Kind, readonly Move[]> {
    const [dice, world, links, topic] = [this.#dice, this.#world, this.#links, this.#topic]
    const guest = dice.chance(50) ? this.#guests[0]! : dice.pick(this.#guests)
    const { uid, sid } = guest
    const next = world.groupOf(topic).lead === 1 ? 2 : 1
    const other = 1 + dice.below(2)
    const [from, to] = dice.chance(70) ? [other, edge] : [edge, other]
    const give = (mode: string): Move => [
      `give ${sid} ${mode}`,
      () => this.#order({ kind: 'set', sub: { user: uid, mode } }),
    ]
    const turn = give(this.#barred.has(uid) ? 'JRWPA' : 'JWPA')
    const elect: Move = [`elect ${next}`, () => world.groupOf(topic).elect(next)]
    const publish: Move = ['publish', () => this.#publish()]
    const place = dice.chance(60) ? topic : meTopic(uid)
    const at = place === topic ? 'the topic' : 'me'
    const enter = () => guest.send(place, { kind: 'sub' })
    return {
      host: [turn, turn, turn, turn, give('N'), [`end ${sid}`, () => this.#end(uid)], publish],
      owner: [
        elect,
        elect,
        elect,
        [`elect ${other} for ${sid}`, () => world.groupOf(uid).elect(other)],
        [`reset ${from} ${to}`, () => links.reset(from, to)],
      ],
      guest: [
        [`${sid} enters ${at}`, enter],
        [`${sid} leaves ${at}`, () => guest.send(place, leave)],
        [`all leave, ${sid} enters ${at}`, () => [this.#allLeave(), enter()]],
        [`all leave, ${sid} enters ${at}`, () => [this.#allLeave(), enter()]],
      ],
      link: [
        [`hold ${from} ${to}`, () => links.hold(from, to)],
        [`pass ${from} ${to}`, () => links.pass(from, to, 1 + dice.below(4))],
        [`release ${from} ${to}`, () => links.release(from, to)],
        publish,
      ],
    }
  }

  /** The edge drops its proxy. */
  #allLeave(): void {
    for (const guest of this.#guests)
      for (const place of [this.#topic, meTopic(guest.uid)]) guest.send(place, leave)
  }

  /** Removes a member of the group. A chat is deleted by both, and begins anew with the host's next move. */
  async #end(user: UserId): Promise<void> {
    if (this.#topic === group) return this.#order({ kind: 'del', what: 'sub', user, hard: false })
    for (const client of [this.#elsewhere, this.#host])
      client.send(this.#topic, { kind: 'del', what: 'topic', hard: true })
    await this.#world.settle(0)
  }

  async #order(command: Command): Promise<void> {
    await this.#enter()
    this.#host.send(this.#topic, command)
  }

  async #enter(): Promise<void> {
    const { hub } = this.#world.node(2)
    if (!hub.isAttached(this.#host.sid, this.#topic)) await this.#host.sub(this.#topic)
  }

  async #publish(): Promise<void> {
    await this.#enter()
    const text = `text ${++this.#texts}`
    for (const texts of this.#barred.values()) texts.add(text)
    this.#host.publish(this.#topic, text)
    if (this.#modes.get(this.#elsewhere.uid) === 0) await this.#askOwner(this.#elsewhere.uid)
  }

  /** A message may bring back who has left a chat, and nobody overhears publishes. */
  async #askOwner(uid: UserId): Promise<void> {
    await this.#world.settle(0)
    void this.#world
      .node(2)
      .hub.ask(this.#topic, { kind: 'row', uid })
      .then((row) => row && this.#setMode(uid, (row as MeRow).acs.want & (row as MeRow).acs.given))
  }

  #committed(event: TopicEvent): void {
    if (event.kind === 'closed') for (const uid of this.#modes.keys()) this.#setMode(uid, 0)
    if (event.kind === 'modes')
      this.#setMode(event.uid, event.member ? event.want & event.given : 0)
  }

  #setMode(uid: UserId, mode: number): void {
    this.#modes.set(uid, mode)
    if (this.#has(uid, J | R)) this.#barred.delete(uid)
    else if (!this.#barred.has(uid)) this.#barred.set(uid, new Set())
  }

  #has(uid: UserId, bits: number): boolean {
    return ((this.#modes.get(uid) ?? 0) & bits) === bits
  }

  /** Nobody gets a message that was published after their right was taken, unless they have got the right back. */
  #checkBarred(): void {
    for (const guest of this.#guests) {
      for (const [, text] of guest.data(this.#topic))
        if (this.#barred.get(guest.uid)?.delete(text as string) === true)
          this.#wrongs.push(`${guest.sid} got "${String(text)}" without the right`)
    }
  }

  async #heal(): Promise<void> {
    for (const other of this.#dice.chance(50) ? [1, 2] : [2, 1]) {
      await this.#play([`release ${edge} ${other}`, () => this.#links.release(edge, other)])
      await this.#play([`release ${other} ${edge}`, () => this.#links.release(other, edge)])
    }
    await this.#enter()
    await this.#world.settle(60) // calls that were refused go again
    this.#checkBarred()
  }

  /** The edge has the owner's rights: each guest hears of a new message just if these say so. */
  async #probe(): Promise<void> {
    const topic = this.#topic
    const { hub } = this.#world.node(edge)
    for (const guest of this.#guests) guest.got.length = 0
    await this.#play(['probe', () => this.#publish()])
    for (const guest of this.#guests) {
      const { uid, sid } = guest
      const isAttached = hub.isAttached(sid, topic)
      if (!isAttached && !hub.isAttached(sid, meTopic(uid))) continue
      const news = guest.pres('msg').filter(({ src }) => src === clientTopicName(topic, uid))
      const hears = (isAttached ? guest.data(topic) : news).length > 0
      if (hears === this.#has(uid, isAttached ? J | R : R | P)) continue
      const where = isAttached ? 'in the topic' : 'on me'
      this.#wrongs.push(`${sid} ${hears ? 'still hears' : 'hears nothing'} ${where}`)
    }
  }
}
