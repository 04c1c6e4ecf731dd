import { J, O, P, R, W } from '../../src/chat/access-mode.ts'
import type { TopicFacts } from '../../src/chat/admin-views.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import type { Command, UserCard } from '../../src/chat/command.ts'
import type { TopicEvent } from '../../src/chat/event.ts'
import { kindOf, meTopic, nobodyOf, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { openGroupTopic } from '../../src/session/open-groups.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { group } from '../conformance/topic.ts'
import { Truth } from './chaos-oracle.ts'
import type { Dice } from './chaos-time.ts'
import { App, pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { administering, loggingIn } from './drawn-people.ts'
import type { World } from './world.ts'

const open = 'live://1000'
const room = openGroupTopic(open)!

/** Remembers what it was sent. */
class Witness extends App {
  readonly seqs = new Set<number>()
  /** The last message before its stay. */
  from = Infinity
  /** The last message of which it heard on `me`. */
  news = 0
  /** The code of the latest answer to a publish. */
  told = 0

  protected override take({ data, meta, pres, ctrl }: any, asked: Command | undefined): void {
    if (data !== undefined) this.seqs.add(data.seq)
    if (asked?.kind === 'sub' && asked.get !== undefined)
      this.from = meta?.desc === undefined ? Infinity : (meta.desc.seq ?? 0)
    if (pres?.what === 'msg') this.news = pres.seq
    if (asked === undefined && ctrl?.id !== undefined) this.told = ctrl.code
  }
}

/** What has committed in the topic. */
class Chronicle {
  readonly #messages: ReadonlyMap<number, unknown>
  /** The last message when something has last happened to each user's rights, or to those of all (''). */
  readonly #changed = new Map<UserId | '', number>()
  readonly #deleted = new Set<number>()
  /** Who has been a member since the topic was last deleted. */
  readonly entered = new Set<UserId>()

  constructor(world: World, topic: TopicName) {
    const truth = new Truth()
    this.#messages = truth.messages(topic)
    const { id, witnesses } = world.groupOf(topic)
    witnesses.push((entries) => {
      for (const entry of entries) truth.committed(id, entry)
    })
    for (const { topics } of world.nodes)
      topics.overhearers.push((name, event) => name === topic && this.#follow(event))
  }

  get last(): number {
    return this.#messages.size
  }

  #follow(event: TopicEvent): void {
    if (event.kind === 'modes' || event.kind === 'evict') this.#changed.set(event.uid, this.last)
    if (event.kind === 'closed' || event.kind === 'visits-end') this.#changed.set('', this.last)
    if (event.kind === 'modes' && event.member) this.entered.add(event.uid)
    if (event.kind === 'closed') this.entered.clear()
    if (event.kind !== 'pres') return
    for (const { low, hi = low + 1 } of event.delseq ?? [])
      for (let seq = low; seq < hi; seq++) this.#deleted.add(seq)
  }

  /** The messages that were published under the rights that the user has now. */
  sinceChange(uid: UserId): number[] {
    const from = Math.max(this.#changed.get(uid) ?? 0, this.#changed.get('') ?? 0)
    const seqs = Array.from({ length: this.last - from }, (_, i) => from + 1 + i)
    return seqs.filter((seq) => !this.#deleted.has(seq))
  }
}

class Fates implements Story {
  readonly entities: readonly string[]
  readonly #world: World
  readonly #dice: Dice
  readonly #topic: TopicName
  readonly #uids: readonly UserId[]
  readonly #apps: Witness[]
  readonly #chronicle: Chronicle
  #count = 0
  #catchUps = 0

  constructor(world: World, dice: Dice, topic: TopicName, uids: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#topic = topic
    this.#uids = uids
    this.entities = [topic, topic, topic, topic, ...uids]
    this.#apps = [...uids, ...uids].slice(0, 4).map((uid) => this.#begin(uid))
    this.#chronicle = new Chronicle(world, topic)
    const post = world.post.bind(world)
    world.post = (from, to, message) => {
      if (message[0] === topicKinds.catchUp) this.#catchUps++
      return post(from, to, message)
    }
  }

  moves(): Move[] {
    const [dice, topic] = [this.#dice, this.#topic]
    if (dice.chance(12)) return this.#orders()
    const at = dice.below(this.#apps.length)
    const app = this.#apps[at]!
    if (app.hasEnded) return [loggingIn(this.#world, this.#apps, at, (...it) => this.#begin(...it))]
    const ask = (what: string, command: Command, where = topic): Move => [
      `${app.sid} ${what}`,
      () => app.request(where, command),
    ]
    const me = meTopic(app.uid)
    if (dice.chance(15))
      return [app.isIn(me) ? [`${app.sid} ends`, () => app.gone()] : ask('me', { kind: 'sub' }, me)]
    const enter = { kind: 'sub', get: { what: ['desc'] } } as const
    if (!app.isIn(topic))
      return [
        topic === room && dice.chance(70) ? ask('visits', { ...enter, open }) : ask('joins', enter),
      ]
    if (dice.chance(45))
      return [[`${app.sid} writes`, () => app.publish(topic, `${++this.#count}`, false)]]
    if (dice.chance(topic === group ? 2 : 10))
      return [ask('deletes it', { kind: 'del', what: 'topic', hard: true })]
    const user = dice.pick(this.#uids.filter((uid) => uid !== app.uid))
    const give = (mode: string) =>
      ask(`gives ${user} ${mode}`, { kind: 'set', sub: { user, mode } })
    const want = (mode: string) => ask(`wants ${mode}`, { kind: 'set', sub: { mode } })
    const delseq = [{ low: Math.max(1, this.#chronicle.last - dice.below(2)) }]
    const ofAll = [
      ask('leaves', { kind: 'leave', unsub: false }),
      ask('quits', { kind: 'leave', unsub: true }),
      ask('erases', { kind: 'del', what: 'msg', delseq, hard: true }),
      give(dice.pick(['N', 'JWP'])),
      give('JRWPA'),
      want(dice.pick(['N', 'JRWPA'])),
    ]
    if (kindOf(topic) === 'p2p') return ofAll
    const auth = dice.pick(['N', 'JRWP', 'JRWP'])
    return [
      ...ofAll,
      give('JRWPASDO'),
      want('JRWPASDO'),
      ask(`removes ${user}`, { kind: 'del', what: 'sub', user, hard: false }),
      ask(`lets in with ${auth}`, { kind: 'set', desc: { defacs: { auth, anon: 'N' } } }),
    ]
  }

  async wrongs(): Promise<string[]> {
    const [world, topic] = [this.#world, this.#topic]
    const before = this.#catchUps
    await pass(world, 100)
    const found = this.#catchUps > before ? ['a node still fetches messages'] : []
    const facts = await truthOf<TopicFacts | null>(world, topic, { kind: 'topic' })
    const people = await Promise.all(this.#uids.map((uid) => this.#standing(uid)))
    const owners = people.filter(({ mode }) => (mode & O) !== 0).map(({ uid }) => uid)
    const owner = facts === null || facts.owner === nobodyOf(topic) ? '' : facts.owner
    if (owners.join() !== owner) found.push(`the owner is ${owner}, and ${owners.join()} have O`)
    const codes = this.#codesOfWriter(people, owner)
    const writers = people.filter(({ mode }) => (mode & W) !== 0).map(({ uid }) => uid)
    const writer = this.#apps.find((app) => app.isIn(topic) && writers.includes(app.uid))
    const heard = this.#chronicle.last
    writer?.publish(topic, 'all is quiet', false)
    await pass(world, 0)
    if (writer !== undefined && !codes.includes(writer.told))
      found.push(`${writer.sid} writes and is told ${writer.told}`)
    const isNew = this.#chronicle.last > heard
    // A message brings back who has left a chat of two.
    for (const uid of this.#uids) found.push(...this.#wrongsOf(await this.#standing(uid), isNew))
    return found
  }

  /** A chat of two may not know the state of somebody who has never been in it (protocol.md). */
  #codesOfWriter(people: readonly Standing[], owner: string): number[] {
    const isChat = kindOf(this.#topic) === 'p2p'
    const suspended = people.filter(
      ({ uid, state }) => state === 'susp' && (isChat || uid === owner),
    )
    if (suspended.length === 0) return [202]
    const isKnown = !isChat || suspended.some(({ uid }) => this.#chronicle.entered.has(uid))
    return isKnown ? [403] : [202, 403]
  }

  /** What administrators do. */
  #orders(): Move[] {
    const [dice, topic] = [this.#dice, this.#topic]
    const { close, resume, suspend, give } = administering(this.#world, dice, this.#uids, topic)
    if (dice.chance(6)) return [close]
    return [resume, resume, resume, suspend, ...(kindOf(topic) === 'grp' ? [give, give] : [])]
  }

  #begin(uid: UserId, serial = 1): Witness {
    const name = `${'abc'[this.#uids.indexOf(uid)]}${this.#count++}`
    return new Witness(this.#world, 1 + this.#dice.below(3), uid, name, serial)
  }

  async #standing(uid: UserId): Promise<Standing> {
    const [world, topic] = [this.#world, this.#topic]
    const card = await truthOf<UserCard | null>(world, uid, { kind: 'card' })
    const row = await truthOf<MeRow | null>(world, topic, { kind: 'row', uid })
    const list = await truthOf<TopicName[] | null>(world, uid, { kind: 'list' })
    return {
      uid,
      state: card?.state ?? 'del',
      mode: row === null ? 0 : row.acs.want & row.acs.given,
      isMember: row !== null && row.visits !== true,
      isListed: list?.includes(topic) === true,
    }
  }

  /** `isNew`: the last message has come just now. */
  #wrongsOf({ uid, state, mode, isMember, isListed }: Standing, isNew: boolean): string[] {
    const topic = this.#topic
    const found: string[] = []
    const { owner } = this.#world.node(this.#world.groupOf(topic).lead)
    const apps = this.#apps.filter((app) => app.uid === uid)
    const isIn = apps.some((app) => app.isIn(topic))
    const isOnMe = apps.some((app) => app.isIn(meTopic(uid)))
    if (isIn && ((mode & J) === 0 || state !== 'ok')) found.push(`${uid} is still attached`)
    if (isIn !== owner.reads(topic, uid)) found.push(`the owner is wrong about ${uid}`)
    if (!isIn && !(isOnMe && isMember) && owner.isHere(topic, uid))
      found.push(`${uid} still watches`)
    if (isListed !== isMember) found.push(`${uid}: listed ${isListed}, member ${isMember}`)
    const reads = (mode & (J | R)) === (J | R)
    for (const app of apps) {
      for (const seq of this.#chronicle.sinceChange(uid)) {
        if (!reads && app.seqs.has(seq)) found.push(`${app.sid} got ${seq} without the right`)
        const isOwed = reads && app.isIn(topic) && seq > app.from
        if (isOwed && !app.seqs.has(seq)) found.push(`${app.sid} lacks ${seq}`)
      }
      if (!isNew || app.isIn(topic) || !app.isIn(meTopic(uid))) continue
      const hasHeard = app.news === this.#chronicle.last
      if (hasHeard !== (isMember && reads && (mode & P) !== 0))
        found.push(`${app.sid} ${hasHeard ? 'hears' : 'does not hear'} on me, with ${mode}`)
    }
    return found
  }
}

interface Standing {
  readonly uid: UserId
  readonly state: string
  readonly mode: number
  readonly isMember: boolean
  readonly isListed: boolean
}

/**
 * A group, an open group or a chat of two changes hands, is blocked, deleted and begun anew, while accounts are suspended and
 * deleted. In the end it has one owner, and just those who have the right got its messages, hear of them, and have it in their lists.
 */
export const fates: Tell = async ({ world, uids, clients }, dice) => {
  const topic = dice.pick([group, room, p2pName(uids[0]!, uids[1]!)])
  if (topic === room) {
    await clients[0]!.sub(room, { open })
    await clients[0]!.beside('joins').sub(room)
    await truthOf(world, room, { kind: 'give-topic', to: uids[0]!, admin: 'root' })
    world.node(1).hub.forget('joins')
  }
  for (const client of clients) client.gone()
  return new Fates(world, dice, topic, kindOf(topic) === 'p2p' ? uids.slice(0, 2) : uids)
}
