import { grpTopic, kindOf, p2pName, p2pUsers } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { actions, arrive, crampedActions } from './chaos-actions.ts'
import { checkNothingIsHeld, drawBounds, drawPadding, shortages } from './chaos-bounds.ts'
import { check, checkNobodyWaits } from './chaos-check.ts'
import { ChaosClient } from './chaos-client.ts'
import { faults } from './chaos-faults.ts'
import { Truth } from './chaos-oracle.ts'
import { Producer, send } from './chaos-publishes.ts'
import { checkReading } from './chaos-reading.ts'
import { checkNoGhosts, restartOften } from './chaos-restarts.ts'
import { Dice } from './chaos-time.ts'
import { ChaosWorld } from './chaos-world.ts'
import type { ChaosNode } from './chaos-world.ts'

/** One seed: builds a world, lets clients and faults loose on it, heals it, and checks. */
export class ChaosRun {
  readonly world: ChaosWorld
  readonly truth = new Truth()
  readonly clients: ChaosClient[] = []
  /** Sessions that do one thing and go. No other action uses them. */
  readonly visitors: ChaosClient[] = []
  /** Sessions of `channelReader`, who is not among `uids`. */
  readonly listeners: ChaosClient[] = []
  readonly channelReader = userIdFromBigInt(2_000n)
  /** One of `groups`. */
  readonly channel: TopicName | undefined
  readonly uids: readonly UserId[]
  readonly groups: readonly TopicName[]
  readonly topics: readonly TopicName[]
  readonly producers: Producer[] = []
  readonly said: [number, readonly (readonly [number, number])[]][] = []
  /** Who may read what, as found at the end: user and topic. */
  readonly readers = new Set<string>()
  /** So many sessions at most come by themselves; with few, a node may have a topic's only one. */
  readonly crowd: number
  /** Nodes have little memory, some messages are large, and clients page through history. */
  readonly isCramped: boolean
  readonly #dice: Dice
  #bodies = 0
  trace = false

  constructor(seed: number, isCramped = false, world?: ChaosWorld) {
    this.isCramped = isCramped
    this.#dice = new Dice(seed)
    const dice = this.#dice
    this.crowd = dice.chance(40) ? 3 : 12
    this.world = world ?? new ChaosWorld(2 + dice.below(3), new Dice(dice.below(2 ** 30)))
    if (isCramped) this.world.bounds = drawBounds(dice)
    for (const group of this.world.groups)
      group.onCommit = (id, entry) => this.truth.committed(id, entry)
    this.uids = Array.from({ length: 2 + dice.below(4) }, (_, i) =>
      userIdFromBigInt(BigInt(1_000 + i * 7)),
    )
    this.groups = Array.from({ length: 1 + dice.below(3) }, (_, i) => grpTopic(77, 80 + i))
    this.channel = isCramped && dice.chance(50) ? this.groups[0] : undefined
    this.topics = [...this.groups, p2pName(this.uids[0]!, this.uids[1]!)]
    this.truth.note = (line) => {
      if (this.trace) this.note(line())
    }
  }

  /** What went wrong; nothing when all is well. */
  async play(): Promise<readonly string[]> {
    const dice = this.#dice
    await this.begin()
    const chosen = [...Object.values(faults), ...(this.isCramped ? shortages : [])].filter(() =>
      dice.chance(50),
    )
    const gap = 5 + dice.below(60)
    const often = 3 + dice.below(15)
    for (let move = 0; move < 160; move++) {
      this.act(dice)
      if (chosen.length > 0 && dice.chance(often)) dice.pick(chosen)(this, dice)
      await this.world.time.run(dice.below(gap))
    }
    if (this.isCramped || dice.chance(50)) await this.#settleWithOldOwners(dice.pick(this.uids))
    this.note('heal')
    await this.world.heal()
    for (const client of this.living) client.ease()
    await this.world.time.run(5_500)
    await this.probe()
    await check(this)
    checkNothingIsHeld(this)
    await checkReading(this, dice)
    return this.truth.wrongs
  }

  /** Faults come in bursts and show at once. A second after each burst nobody waits for an answer or a message (P9). */
  async playBursts(): Promise<readonly string[]> {
    const { world } = this
    const dice = this.#dice
    await this.begin()
    this.#calm(true)
    const { kill, cut, reset, elect, stall, transfer } = faults
    const chosen = [kill, cut, reset, reset, elect, stall, transfer]
    for (let burst = 0; burst < 6; burst++) {
      world.isNarrow = true
      for (let move = 0; move < 20; move++) {
        this.act(dice)
        if (dice.chance(15)) dice.pick(chosen)!(this, dice)
        await world.time.run(dice.below(25))
      }
      this.note('end of the burst')
      await world.endFaults()
      for (const group of world.groups) world.rescue(group)
      for (const client of this.living) client.ease()
      await world.time.run(990)
      await this.#letLatestArrive()
      checkNobodyWaits(this)
    }
    await restartOften(this, dice)
    await world.time.run(5_000)
    checkNobodyWaits(this)
    checkNoGhosts(this)
    checkNothingIsHeld(this)
    return this.truth.wrongs
  }

  /** Runs until nothing was stored for 10 ms. A scheduled message may be due at any moment. */
  async #letLatestArrive(): Promise<void> {
    const stored = () => this.topics.reduce((sum, it) => sum + this.truth.messages(it).size, 0)
    const before = stored()
    await this.world.time.run(10)
    if (stored() > before) await this.#letLatestArrive()
  }

  readonly note = (line: string): void => {
    if (this.trace)
      console.log(
        `${Math.round(this.world.time.monotonic() - 1.8e12)} ${line}`.replaceAll(/\.{9,}/g, '…'),
      )
  }

  get living(): ChaosClient[] {
    return this.clients.filter((client) => client.lives)
  }

  topicsOf(uid: UserId): TopicName[] {
    return this.topics.filter((topic) => kindOf(topic) === 'grp' || p2pUsers(topic).includes(uid))
  }

  body(mayBeLarge = this.isCramped): string {
    return `b${++this.#bodies}${mayBeLarge ? drawPadding(this.#dice) : ''}`
  }

  client(uid: UserId, node: ChaosNode): ChaosClient {
    const client = new ChaosClient(this.world, node, uid, `s${this.clients.length}`, this.truth)
    this.clients.push(client)
    return client
  }

  /** A session with a topic at which it is. */
  attached(dice: Dice): [ChaosClient | undefined, TopicName] {
    const topic = dice.pick(this.topics)
    const there = this.living.filter((client) => client.stay(topic) !== undefined)
    return [there.length === 0 ? undefined : dice.pick(there), topic]
  }

  act(dice: Dice): void {
    if (this.living.length === 0) return arrive(this, dice)
    const all = this.isCramped ? crampedActions : actions
    let at = dice.below(all.reduce((sum, [weight]) => sum + weight, 0))
    for (const [weight, action] of all) {
      at -= weight
      if (at < 0) return action(this, dice)
    }
  }

  async begin(): Promise<void> {
    const { world } = this
    const dice = this.#dice
    this.#calm(true)
    await world.start(dice)
    for (const [i, uid] of this.uids.entries()) this.#account(uid, `user${i}`)
    if (this.channel !== undefined) this.#account(this.channelReader, 'reader')
    await world.time.run(200)
    const owner = this.client(this.uids[0]!, world.nodes.get(1)!)
    for (const topic of this.groups) {
      const create = topic === this.channel ? 'chn' : 'grp'
      owner.send(topic, { kind: 'sub', create, get: { what: ['desc'] } })
      for (const user of create === 'chn' ? this.uids.slice(1) : [])
        owner.send(topic, { kind: 'set', sub: { user, mode: 'JRWPS' } })
      this.producers.push(new Producer(`P${topic}`, dice.pick(this.uids), topic))
    }
    await world.time.run(200)
    for (const uid of this.uids) {
      const client = this.client(uid, dice.pick(world.living))
      for (const topic of this.topicsOf(uid))
        client.send(topic, { kind: 'sub', get: { what: ['desc'] } })
    }
    await world.time.run(500)
    this.#calm(false)
  }

  /** A user goes while faults still last, and owners stay: a new term would wipe out what they have kept by mistake. */
  async #settleWithOldOwners(goes: UserId): Promise<void> {
    const { world } = this
    for (const client of this.living) if (client.uid === goes) client.leaveForGood()
    this.note('the faults end')
    await world.endFaults()
    for (const group of world.groups) world.rescue(group)
    await world.time.run(12_000)
    checkNoGhosts(this)
  }

  #calm(calm: boolean): void {
    this.world.links.calm = calm
    for (const group of this.world.groups) group.calm = calm
  }

  #account(uid: UserId, login: string): void {
    void this.world.nodes.get(1)!.hub.ask(`nam:basic:${login}`, {
      kind: 'login-create',
      account: {
        uid,
        level: 'auth',
        at: this.world.time.now(),
        login,
        public: { fn: login },
        defacs: { auth: 0x2f, anon: 0 },
        tags: [],
      },
      secret: 'hash',
      key: login,
    })
  }

  /** Everything works again: from every node, the owner can publish to every topic (L4). */
  async probe(): Promise<void> {
    const { world, truth } = this
    for (const node of world.living) {
      const client = this.client(this.uids[0]!, node)
      for (const topic of this.topicsOf(client.uid)) {
        client.send(topic, { kind: 'sub', get: { what: ['desc'] } })
      }
      await world.time.run(100)
      for (const topic of this.topicsOf(client.uid)) {
        send(this, client, topic, this.body(false), '', 0, false, (code) => {
          if (code !== 202) truth.wrong(`after all: node ${node.index} is told ${code} in ${topic}`)
        })
      }
      await world.time.run(200)
      for (const { id, code, command } of client.sent) {
        if (code === 0) truth.wrong(`after all: ${id} ${command.kind} has no answer`)
      }
    }
    await world.time.run(1_000)
  }
}
