import { O, W } from '../../src/chat/access-mode.ts'
import type { TopicFacts } from '../../src/chat/admin-views.ts'
import type { EntityRequest, MeRow } from '../../src/chat/ask.ts'
import type { Command, UserCard } from '../../src/chat/command.ts'
import type { TopicEvent } from '../../src/chat/event.ts'
import { maxSmallGroup } from '../../src/chat/large-group.ts'
import { Members } from '../../src/chat/members.ts'
import { tables } from '../../src/chat/tables.ts'
import { grpTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { entityKey, rowKeyOffset, tableRange } from '../../src/partition/rows.ts'
import { groupRange } from '../../src/store/keys.ts'
import { group } from '../conformance/topic.ts'
import type { Dice } from './chaos-time.ts'
import { Attendee } from './drawn-attendee.ts'
import { pass } from './drawn-links.ts'
import type { App, Move, Story, Tell } from './drawn-links.ts'
import { differences, Keeper } from './drawn-lists.ts'
import { administering, loggingIn } from './drawn-people.ts'
import { whenDone } from './operator.ts'
import { account } from './world.ts'
import type { World } from './world.ts'

/** The first so many write in a channel, and the others read it. */
const writers = 3

/** A group or channel, and an app of each user for it. */
interface Hall {
  readonly topic: TopicName
  readonly isChannel: boolean
  readonly apps: Attendee[]
}

class Throngs implements Story {
  readonly #world: World
  readonly #dice: Dice
  readonly #uids: readonly UserId[]
  /** All that there ever were. */
  readonly #groups: TopicName[] = [group]
  readonly #chats: TopicName[] = []
  readonly #halls: Hall[] = []
  readonly #keepers: Keeper[] = []
  /** By topic and user: when they came and went, as moments of the story. */
  readonly #stays = new Map<string, number[]>()
  readonly #closed = new Set<string>()
  #count = 0

  constructor(world: World, dice: Dice, uids: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#uids = uids
    for (const { topics } of world.nodes)
      topics.overhearers.push((name, event) => this.#follow(name, event))
  }

  get entities(): readonly string[] {
    const halls = this.#halls.map(({ topic }) => topic)
    return [...halls, ...halls, ...halls, ...this.#uids.slice(0, writers)]
  }

  /** The first user has chats with some others, so that their account has many topics. */
  async begin(): Promise<this> {
    const [first, ...others] = this.#uids
    for (const other of others.slice(0, 3)) {
      const topic = p2pName(first!, other)
      this.#chats.push(topic)
      const app = this.#attend({ topic, isChannel: false }, first!)
      app.open()
      await this.#calm()
      app.gone()
    }
    for (const isChannel of [false, true]) this.#halls.push(await this.#found(isChannel))
    // Without anybody on `me`, nothing tells a new owner of a deleted group.
    const onMe = this.#dice.chance(30) ? [] : this.#uids.filter((_, i) => i % 2 === 0)
    this.#keepers.push(...onMe.map((uid) => this.#keep(uid)))
    await this.#calm()
    return this
  }

  /** All must be quiet. Most people join, and some have it open. */
  async #found(isChannel: boolean): Promise<Hall> {
    const hall: Hall = { topic: grpTopic(78, ++this.#count), isChannel, apps: [] }
    this.#groups.push(hall.topic)
    for (const uid of this.#uids) {
      const card = await this.#truthOf<UserCard>(uid, { kind: 'card' })
      const app = this.#attend(hall, uid, card.serial)
      hall.apps.push(app)
      if (card.state !== 'ok') app.gone()
    }
    const [founder, ...others] = hall.apps.filter((app) => !app.hasEnded && !app.asChan)
    const desc = { defacs: { auth: 'JRWPS' } }
    founder?.open({ create: isChannel ? 'chn' : 'grp', desc })
    await this.#calm()
    if (founder !== undefined) this.#stays.set(`${hall.topic} ${founder.uid}`, [0])
    for (const app of hall.apps) if (app !== founder && this.#dice.chance(85)) app.open()
    await this.#calm()
    founder?.do({ kind: 'set', sub: { user: others[0]?.uid ?? founder.uid, mode: 'JRWPASD' } })
    for (const app of this.#some(hall.apps)) app.leave(hall.topic)
    return hall
  }

  #follow(name: string, event: TopicEvent): void {
    if (event.kind === 'closed') this.#closed.add(name)
    if (event.kind !== 'modes') return
    const key = `${name} ${event.uid}`
    const moments = this.#stays.get(key) ?? []
    if (event.member !== (moments.length % 2 === 1)) moments.push(++this.#count)
    this.#stays.set(key, moments)
  }

  moves(): Move[] {
    const [dice, world] = [this.#dice, this.#world]
    const hall = dice.pick(this.#halls)
    const { topic, apps } = hall
    const hasEnded = [...apps, ...this.#keepers].some((app) => app.hasEnded)
    if (hasEnded && dice.chance(25)) return [['all log in again', () => this.#logIn(hall)]]
    const { close, resume, suspend, give } = administering(
      world,
      dice,
      this.#uids.slice(0, 4),
      topic,
    )
    if (dice.chance(10)) return dice.chance(12) ? [close] : [resume, resume, resume, suspend, give]
    const some = this.#some(apps)
    const many = (what: string, act: (app: Attendee) => unknown): Move => [
      `${some.map(({ sid }) => sid).join('+')} ${what} ${topic}`,
      () => some.forEach(act),
    ]
    if (dice.chance(65)) {
      const open = many('open', (app) => app.open())
      const leave = many('leave', (app) => app.do({ kind: 'leave', unsub: false }))
      const quit = many('quit', (app) => app.do({ kind: 'leave', unsub: true }))
      return [open, open, open, leave, leave, quit, many('end in', (app) => app.gone())]
    }
    const app = dice.pick(apps.slice(0, writers))
    if (!app.isThere) return [[`${app.sid} opens ${topic}`, () => app.open()]]
    const ask = (what: string, command: Command): Move => [
      `${app.sid} ${what} ${topic}`,
      () => app.do(command),
    ]
    if (dice.chance(15)) return [this.#deletion(app)]
    const toEach = (what: string, command: (user: UserId) => Command): Move =>
      many(`${what} by ${app.sid} in`, ({ uid, asChan }) => asChan || app.send(topic, command(uid)))
    const mode = dice.pick(['N', 'JRP', 'JRWPS', 'JRWPA', 'JRWPASDO'])
    return [
      [`${app.sid} writes in ${topic}`, () => app.publish(topic, 'hi')],
      ask('wants all in', { kind: 'set', sub: { mode: 'JRWPASDO' } }),
      toEach(`are given ${mode}`, (user) => ({ kind: 'set', sub: { user, mode } })),
      toEach('are removed', (user) => ({ kind: 'del', what: 'sub', user, hard: false })),
    ]
  }

  /** Often the owner changes before the first sweep. */
  #deletion(app: Attendee): Move {
    const [world, next] = [this.#world, this.#dice.below(6)]
    const isElected = next >= 1 && next <= world.nodes.length
    const play = async (): Promise<void> => {
      app.do({ kind: 'del', what: 'topic', hard: true })
      await pass(world, 0)
      if (isElected) world.groupOf(app.topic).elect(next)
    }
    return [`${app.sid} deletes ${app.topic}${isElected ? `, and ${next} is elected` : ''}`, play]
  }

  #some<T>(all: readonly T[]): T[] {
    const percent = this.#dice.pick([15, 40, 80])
    return all.filter(() => this.#dice.chance(percent))
  }

  #logIn(hall: Hall): void {
    const again = <T extends App>(apps: T[], begin: (uid: UserId, serial: number) => T): void => {
      for (const [at, app] of apps.entries())
        if (app.hasEnded) loggingIn(this.#world, apps, at, begin)[1]()
    }
    again(hall.apps, (uid, serial) => this.#attend(hall, uid, serial))
    again(this.#keepers, (uid, serial) => this.#keep(uid, serial))
  }

  #attend({ topic, isChannel }: Omit<Hall, 'apps'>, uid: UserId, serial = 1): Attendee {
    const asChan = isChannel && this.#uids.indexOf(uid) >= writers
    return new Attendee({ topic, asChan, moment: () => this.#count }, ...this.#login(uid, serial))
  }

  #keep(uid: UserId, serial = 1): Keeper {
    return new Keeper(this.#groups, ...this.#login(uid, serial))
  }

  #login(uid: UserId, serial: number): ConstructorParameters<typeof App> {
    const name = `${'abcdefghijkl'[this.#uids.indexOf(uid)]}${++this.#count}`
    return [this.#world, 1 + this.#dice.below(3), uid, name, serial]
  }

  /** An entity that is opened in steps takes some ms. */
  #truthOf<T>(entity: string, ask: EntityRequest): Promise<T> {
    return whenDone(this.#world, this.#world.node(1).hub.ask(entity, ask)) as Promise<T>
  }

  /** Lists in many steps take more turns than `pass` has. */
  async #calm(): Promise<void> {
    for (let left = 10; left > 0; left--) {
      for (let turns = 0; turns < 50; turns++) await Promise.resolve(this.#world.time.advance(0))
      this.#world.time.advance(10)
    }
  }

  async wrongs(): Promise<string[]> {
    const world = this.#world
    // Each sweep takes half a second, and a new owner has to find the group first.
    if (this.#halls.some(({ topic }) => this.#closed.has(topic))) await pass(world, 3_000)
    await this.#calm()
    const states = new Map<UserId, string>()
    const lists = new Map<UserId, TopicName[]>()
    const found: string[] = []
    for (const uid of this.#uids) {
      states.set(uid, (await this.#truthOf<UserCard>(uid, { kind: 'card' })).state)
      lists.set(uid, await this.#truthOf(uid, { kind: 'list' }))
      if (states.get(uid) === 'del' && (await rowsOf(world, uid, tables.list)).length > 0)
        found.push(`${uid} is deleted, and still has topics`)
    }
    for (const topic of [...this.#chats, ...this.#groups])
      found.push(...(await this.#ofTopic(topic, states, lists)))
    for (const hall of this.#halls) found.push(...(await this.#ofHall(hall, states)))
    const fresh = this.#keepers.map((it) => (it.hasEnded ? null : this.#keep(it.uid, it.serial)))
    await this.#calm()
    found.push(...fresh.flatMap((it, at) => (it ? differences(this.#keepers[at]!, it, false) : [])))
    for (const keeper of fresh) keeper?.gone()
    for (const [at, { topic, isChannel, apps }] of this.#halls.entries()) {
      if (!this.#closed.has(topic)) continue
      for (const app of apps) app.gone()
      this.#halls[at] = await this.#found(isChannel)
    }
    return found
  }

  /** The rows come first: a question would open the topic, and so remind its owner of the sweep. */
  async #ofTopic(
    topic: TopicName,
    states: ReadonlyMap<UserId, string>,
    lists: ReadonlyMap<UserId, readonly TopicName[]>,
  ): Promise<string[]> {
    const rows = await rowsOf(this.#world, topic, tables.member)
    const messages = await rowsOf(this.#world, topic, tables.messages)
    const facts = await this.#truthOf<TopicFacts | null>(topic, { kind: 'topic' })
    const found: string[] = []
    if (facts !== null && this.#closed.has(topic)) found.push(`${topic} is back`)
    if (facts === null && topic.startsWith('grp') && rows.length + messages.length > 0)
      found.push(`${topic} is deleted, and still has rows`)
    const stored = Members.open(rows)
    for (const uid of this.#uids) {
      const isMember = facts?.members.includes(uid) === true
      const [hasRow, isListed] = [!!stored.subscribed(uid), lists.get(uid)!.includes(topic)]
      if (hasRow !== isMember || isListed !== isMember || (isMember && states.get(uid) === 'del'))
        found.push(`${uid} in ${topic}: member ${isMember}, row ${hasRow}, listed ${isListed}`)
    }
    const owners = [...stored.all()].filter((it) => it.subscribed && (it.mode & O) !== 0)
    if (owners.map(({ uid }) => uid).join() !== (facts?.owner ?? ''))
      found.push(`${topic} belongs to ${facts?.owner}, and ${owners.length} have O`)
    return found
  }

  async #ofHall(hall: Hall, states: ReadonlyMap<UserId, string>): Promise<string[]> {
    const [world, { topic, apps }] = [this.#world, hall]
    const facts = await this.#truthOf<TopicFacts | null>(topic, { kind: 'topic' })
    const { owner } = world.node(world.groupOf(topic).lead)
    const found = apps.flatMap((app) => [...this.#secretsOf(app, hall), ...this.#rollsOf(app)])
    let writer: Attendee | undefined
    for (const app of apps) {
      const { uid, sid, isThere } = app
      if (isThere !== owner.reads(topic, uid)) found.push(`the owner is wrong about ${sid}`)
      if (!isThere) continue
      const row = await this.#truthOf<MeRow | null>(topic, { kind: 'row', uid })
      if (row === null) found.push(`${sid} is still attached`)
      else if (row.subcnt !== facts?.members.length) found.push(`${topic} counts ${row.subcnt}`)
      else if ((row.acs.want & row.acs.given & W) !== 0) writer = app
    }
    found.push(...(await this.#ofChanges(hall, facts)), ...(await this.#ofPresence(hall)))
    writer?.publish(topic, 'all is quiet')
    await this.#calm()
    if (writer && writer.told !== (states.get(facts!.owner as UserId) === 'susp' ? 403 : 202))
      found.push(`${writer.sid} writes and is told ${writer.told}`)
    return found
  }

  /** The changes since a list make it true, however many pages it had. */
  async #ofChanges({ apps }: Hall, facts: TopicFacts | null): Promise<string[]> {
    const times = this.#world.nodes.map(({ clock }) => clock.now())
    const full = apps.filter((app) => !app.asChan)
    const there = full.filter((app) => app.isThere && app.known !== null)
    for (const app of there) app.askForChanges(Math.max(...times) - Math.min(...times) + 1)
    await this.#calm()
    return there.flatMap(({ sid, known }) =>
      full
        .filter(({ uid }) => known!.uids.has(uid) !== facts?.members.includes(uid))
        .map(({ uid }) => `the changes have left ${sid} wrong about ${uid}`),
    )
  }

  /** Apps show who a new list shows: all who are there, or nobody in a crowd (protocol.md 6.5). */
  async #ofPresence({ apps }: Hall): Promise<string[]> {
    const there = apps.filter((app) => app.isThere && !app.asChan)
    const kept = there.map(({ online }) => online)
    for (const app of there) app.open()
    await this.#calm()
    return there.flatMap((app, at) => {
      const others = (uids: Iterable<string>) => [...uids].filter((it) => it !== app.uid).sort()
      const [has, is] = [kept[at], app.online].map((uids) => uids && others(uids).join())
      const allowed = [
        ...(there.length <= maxSmallGroup ? [others(there.map(({ uid }) => uid)).join()] : []),
        ...(there.length > maxSmallGroup / 2 ? [''] : []),
      ]
      if (!allowed.includes(is!)) return [`${app.sid} is listed [${is}] of ${there.length} there`]
      return has === null || has === is ? [] : [`${app.sid} shows [${has}] online, not [${is}]`]
    })
  }

  /** Readers and members of a channel learn nothing of each other (protocol.md 6.2, 7.1). */
  #secretsOf({ sid, uid, asChan, named }: Attendee, { apps }: Hall): string[] {
    return apps
      .filter((other) => other.uid !== uid && (asChan || other.asChan) && named.has(other.uid))
      .map((other) => `${sid} has heard of ${other.uid}`)
  }

  /** A list has nobody twice, everybody who was a member all along, and nobody who never was meanwhile. */
  #rollsOf({ sid, topic, asChan, rolls }: Attendee): string[] {
    const isChannel = this.#halls.some((it) => it.topic === topic && it.isChannel)
    return rolls.splice(0).flatMap(({ uids, from, to }) =>
      (asChan ? [] : isChannel ? this.#uids.slice(0, writers) : this.#uids).flatMap((uid) => {
        const moments = this.#stays.get(`${topic} ${uid}`) ?? []
        const [before, after] = [from, to].map((end) => moments.filter((it) => it <= end).length)
        const times = uids.filter((it) => it === uid).length
        const isRight = before === after ? times === before! % 2 : times <= 1
        return isRight ? [] : [`${sid} was listed ${uid} ${times} times`]
      }),
    )
  }
}

/** As the first node has stored them. */
async function rowsOf(world: World, entity: string, table: number) {
  const { gte: prefix } = groupRange(world.groupOf(entity).id)
  const { gte, lt } = tableRange(entityKey(entity), table, table + 1)
  const range = { gte: Buffer.concat([prefix, gte]), lt: Buffer.concat([prefix, lt]) }
  const pairs = await world.node(1).store.range(range)
  return pairs.map(([key, value]) => ({
    table,
    key: key.subarray(prefix.length + rowKeyOffset),
    value,
  }))
}

/**
 * People come, go and are removed in crowds, while they page through the members of a large group and a channel. These change hands
 * and are deleted, and so are accounts with many topics. It needs the small bounds of test/small-bounds.ts.
 */
export const throngs: Tell = async ({ world, uids, clients }, dice) => {
  for (const client of clients) client.gone()
  const more = Array.from({ length: 7 }, (_, i) => userIdFromBigInt(BigInt(2_000 + i)))
  for (const [i, uid] of more.entries()) await account(world, 1, uid, `more${i}`)
  return new Throngs(world, dice, [...uids, ...more]).begin()
}
