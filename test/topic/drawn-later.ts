import { isAdmin, J, W } from '../../src/chat/access-mode.ts'
import type { TopicFacts } from '../../src/chat/admin-views.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import type { Command, Json, PubCommand, UserCard } from '../../src/chat/command.ts'
import { clearMark } from '../../src/chat/json-merge.ts'
import type { ScheduledMessage } from '../../src/chat/scheduled.ts'
import { ScheduledLists } from '../../src/edge/scheduled.ts'
import type { ScheduledList } from '../../src/edge/scheduled.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { grpTopic, kindOf, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import type { Dice } from './chaos-time.ts'
import { Annals } from './drawn-annals.ts'
import { Keeper } from './drawn-keeper.ts'
import { pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { administering, loggingIn, upload } from './drawn-people.ts'
import type { World } from './world.ts'

const channel = grpTopic(77, 99)
const isGroup = (topic: TopicName): boolean => kindOf(topic) === 'grp'

/** A message for later, and what its author was told. */
interface Plan {
  readonly uid: UserId
  readonly command: PubCommand
  /** How often the topic had been deleted when it was written, and when it was first accepted. */
  readonly endsBefore: number
  endsAccepted?: number
  tries: number
  isRefused?: boolean
  cancel?: 'asked' | 'done'
}

class Later implements Story {
  readonly #world: World
  readonly #dice: Dice
  readonly #topic: TopicName
  readonly #uids: readonly UserId[]
  readonly #apps: Keeper[]
  readonly #annals: Annals
  readonly #plans: Plan[] = []
  /** The one that each user sends in this round. */
  readonly #uploads = new Map<UserId, FileId>()
  /** With the contents of the messages that list them. */
  readonly #files = new Map<FileId, string[]>()
  #count = 0
  #aheadMs = 0

  constructor(world: World, dice: Dice, topic: TopicName, uids: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#topic = topic
    this.#uids = uids
    this.#annals = new Annals(world, topic)
    this.#apps = [...uids, ...uids].slice(0, 4).map((uid) => this.#begin(uid))
    world.time.now = () => world.time.monotonic() + this.#aheadMs
  }

  get entities(): string[] {
    return [...Array(9).fill(this.#topic), ...this.#uids, ...this.#uploads.values()]
  }

  moves(): Move[] {
    const [dice, topic] = [this.#dice, this.#topic]
    const ms = dice.pick([5_000, 20_000, 45_000])
    if (dice.chance(10)) return [[`the clocks go on by ${ms}`, () => (this.#aheadMs += ms)]]
    if (dice.chance(6)) return this.#orders()
    const at = dice.below(this.#apps.length)
    const app = this.#apps[at]!
    if (app.hasEnded) return [loggingIn(this.#world, this.#apps, at, (...it) => this.#begin(...it))]
    if (!app.isIn(topic)) return [[`${app.sid} enters`, () => app.enter(topic)]]
    const ask = (what: string, command: Command): Move => [
      `${app.sid} ${what}`,
      () => app.request(topic, command),
    ]
    const set = (aux: Json) => ask(`sets ${JSON.stringify(aux)}`, { kind: 'set', aux })
    const there = [...this.#annals.stored]
    const seq = there.length === 0 ? 0 : dice.pick(dice.chance(60) ? there.slice(-4) : there)
    if (dice.chance(55)) return this.#writing(app, seq)
    const val = dice.pick(['👍', '👎', clearMark])
    const react = ask(`reacts to ${seq} ${val}`, { kind: 'set', react: { seq, val } })
    if (dice.chance(30)) return [react]
    const delseq = [{ low: seq }]
    if (app.uid === this.#uids[0] && dice.chance(40))
      return [ask(`deletes ${seq}`, { kind: 'del', what: 'msg', delseq, hard: true })]
    if (dice.chance(isGroup(topic) ? 2 : 25))
      return [ask('deletes it', { kind: 'del', what: 'topic', hard: true })]
    const user = dice.pick(this.#uids.filter((uid) => uid !== app.uid))
    const mode = dice.pick(['JRPAD', 'JRWPAD', 'JRWPAD', isGroup(topic) ? 'JRWP' : 'JRWPAD'])
    return [
      set({ keep: dice.pick([0, 60, 60, 60, 90]) }),
      set(dice.pick([{ pins: [seq] }, { write: dice.pick(['admins', clearMark]) }])),
      ask(`gives ${user} ${mode}`, { kind: 'set', sub: { user, mode } }),
      ask(`removes ${user}`, { kind: 'del', what: 'sub', user, hard: false }),
      ask('leaves', { kind: 'leave', unsub: false }),
      [`${app.sid} is slow`, () => (app.isSlow = true)],
      [`${app.sid} asks`, () => app.askAgain(topic)],
    ]
  }

  #writing(app: Keeper, seq: number): Move[] {
    const [dice, topic, { uid, sid }] = [this.#dice, this.#topic, app]
    const head = seq > 0 && dice.chance(35) ? `{"replace":":${seq}"}` : null
    const content = `${++this.#count}`
    const files = dice.chance(30) ? [this.#uploads.get(uid)!] : undefined
    for (const file of files ?? []) this.#files.get(file)!.push(content)
    const keys = { producer: '', n: 0, hash: this.#count }
    const now: PubCommand = { kind: 'pub', ...keys, head, content, files, noecho: false }
    if (dice.chance(45))
      return [[`${sid} writes ${content} ${head}`, () => app.request(topic, now)]]
    const send = (plan: Plan): void => {
      if (plan.tries++ === 0) this.#plans.push(plan)
      app.request(topic, plan.command)
    }
    const own = this.#plans.filter((it) => it.uid === uid && it.command.sendAt! > app.now - 5_000)
    if (own.length > 0 && dice.chance(60)) {
      const plan = own.find((it) => it.cancel === 'done' && it.tries === 1) ?? dice.pick(own)
      return [
        [`${sid} repeats ${plan.command.content}`, () => send(plan)],
        [`${sid} cancels ${plan.command.content}`, () => void this.#cancel(plan)],
      ]
    }
    const inMs = dice.pick([100, 600, 3_000, 20_000, 50_000, 200_000])
    const idempotencyKey = { key: content.padStart(16, '0'), request: 1 }
    const command = { ...now, idempotencyKey, sendAt: app.now + inMs }
    const plan = { uid, command, endsBefore: this.#annals.ends, tries: 0 }
    return [[`${sid} writes ${content} ${head} for ${inMs}`, () => send(plan)]]
  }

  async #cancel(plan: Plan): Promise<void> {
    plan.cancel ??= 'asked'
    const ask = { kind: 'unschedule', uid: plan.uid, id: plan.command.idempotencyKey!.key } as const
    const { hub } = this.#world.node(1 + this.#dice.below(3))
    if ((await hub.order(this.#topic, ask)) === true) plan.cancel = 'done'
  }

  /** What administrators do. */
  #orders(): Move[] {
    const { close, resume, suspend } = administering(
      this.#world,
      this.#dice,
      this.#uids,
      this.#topic,
    )
    return this.#dice.chance(20) ? [close] : [resume, resume, suspend]
  }

  #begin(uid: UserId, serial = 1): Keeper {
    const name = `${'abc'[this.#uids.indexOf(uid)]}${this.#count++}`
    const app = new Keeper(this.#world, 1 + this.#dice.below(3), uid, name, serial)
    app.asChan = this.#topic === channel && uid === this.#uids[2]
    app.answered = (asked, code) => {
      const plan = this.#plans.find((it) => it.command === asked)
      if (plan === undefined) return
      if (code === 202) plan.endsAccepted ??= this.#annals.ends
      if (code >= 400 && code < 500 && plan.tries === 1) plan.isRefused = true
    }
    return app
  }

  /** Everybody uploads a file. Whoever was thrown out logs in again, and most come back. */
  async prepare(): Promise<this> {
    const world = this.#world
    for (const uid of this.#uids) {
      const id = await upload(world, this.#dice, uid)
      this.#uploads.set(uid, id)
      this.#files.set(id, [])
      if (this.#dice.chance(60)) await truthOf(world, uid, { kind: 'set-state', state: 'ok' })
    }
    for (const [at, { uid, hasEnded }] of this.#apps.entries()) {
      const card = hasEnded ? await this.#card(uid) : null
      if (card?.state === 'ok') this.#apps[at] = this.#begin(uid, card.serial)
      if (this.#dice.chance(70) && !this.#apps[at]!.isIn(this.#topic))
        this.#apps[at]!.enter(this.#topic)
      await pass(world, 0)
    }
    return this
  }

  #card(uid: UserId): Promise<UserCard | null> {
    return truthOf(this.#world, uid, { kind: 'card' })
  }

  async wrongs(): Promise<string[]> {
    const [world, annals] = [this.#world, this.#annals]
    for (const app of this.#apps) app.ease()
    await pass(world, 100)
    const cards = await Promise.all(this.#uids.map((uid) => this.#card(uid)))
    const living = cards.flatMap((it) => (it === null || it.state === 'del' ? [] : [it]))
    const writers = await this.#writers(living)
    const [since, last] = [world.time.now(), annals.messages.size]
    // Nothing has swept yet when the first reader comes.
    this.#aheadMs += this.#dice.pick([0, 15_000, 40_000])
    const found = await this.#wrongViews(living, [])
    const gone = [...annals.stored].filter((seq) => annals.mustBeGone(seq))
    const until = world.time.now()
    await pass(world, 2_500)
    for (const seq of gone) if (annals.stored.has(seq)) found.push(`${seq} is still stored`)
    const waiting = await this.#waiting(living, found)
    for (const plan of this.#plans) {
      const { content, sendAt = 0, head } = plan.command
      const listed = waiting.find((it) => it.content === content)
      const isAlive = living.some(({ uid }) => uid === plan.uid)
      const wrong = this.#wrongOf(plan, listed, isAlive, until)
      if (wrong !== null) found.push(`${content} ${wrong}`)
      const isRefused = sendAt > since && listed?.unsent !== undefined && head === null
      if (isRefused && writers.includes(plan.uid)) found.push(`${content} is refused for no reason`)
    }
    // A message brings back who has left a chat of two.
    writers.push(...(await this.#writers(living)))
    for (const [seq, { from, ts }] of annals.messages)
      if (seq > last && ts > since && !writers.includes(from as UserId))
        found.push(`${seq} is sent without the right`)
    found.push(...(await this.#wrongViews(living, this.#apps)))
    found.push(...(await this.#wrongFiles(waiting)))
    await this.prepare()
    return found
  }

  async #writers(living: readonly UserCard[]): Promise<UserId[]> {
    const [world, topic] = [this.#world, this.#topic]
    const facts = await truthOf<TopicFacts | null>(world, topic, { kind: 'topic' })
    const suspended = living.filter(({ state }) => state === 'susp').map(({ uid }) => uid)
    if (suspended.some((uid) => !isGroup(topic) || uid === facts?.owner)) return []
    const isClosed = isGroup(topic) && (await this.#anew(living))?.aux?.write === 'admins'
    const writers: UserId[] = []
    for (const { uid, state } of living) {
      const row = await truthOf<MeRow | null>(world, topic, { kind: 'row', uid })
      const mode = row === null || state !== 'ok' ? 0 : row.acs.want & row.acs.given
      if ((mode & (J | W)) === (J | W) && (!isClosed || isAdmin(mode))) writers.push(uid)
    }
    return writers
  }

  /** What the authors find in their lists on `me`. */
  async #waiting(living: readonly UserCard[], found: string[]): Promise<ScheduledMessage[]> {
    const waiting: ScheduledMessage[] = []
    for (const uid of this.#uids) {
      const isAlive = living.some((it) => it.uid === uid)
      const { hub, timers } = this.#world.node(1)
      const [lists, all] = [new ScheduledLists(1, timers), { maxBytes: () => Infinity }]
      const list = isAlive ? lists.inAll(hub, uid, all) : lists.inTopic(hub, uid, this.#topic, all)
      await pass(this.#world, 0)
      const { messages } = (await list) as ScheduledList
      if (!isAlive && messages.length > 0) found.push(`messages wait of ${uid}, who is deleted`)
      waiting.push(...messages)
    }
    return waiting
  }

  /** `until`: what was due by then has had time to go out. */
  #wrongOf(plan: Plan, listed: ScheduledMessage | undefined, isAlive: boolean, until: number) {
    const { messages, ends } = this.#annals
    const { content, sendAt = 0 } = plan.command
    const sent = [...messages.values()].filter((it) => it.content === content)
    // It may have gone out since it was listed.
    const count = sent.length + (listed === undefined || sent.some(({ ts }) => ts > until) ? 0 : 1)
    if (count > 1) return 'is there twice'
    if (sent.some(({ ts }) => ts < sendAt)) return 'came early'
    if (count > 0 && plan.cancel === 'done') return 'was cancelled, and is there'
    if (count > 0 && plan.isRefused === true && plan.tries === 1) return 'was refused, and is there'
    if (listed !== undefined && listed.unsent === undefined && sendAt < until) return 'is late'
    if (listed !== undefined && plan.tries === 1 && (plan.endsAccepted ?? ends) < ends)
      return 'has outlived its topic'
    const isOwed = plan.endsAccepted !== undefined && plan.endsBefore === ends && isAlive
    return count === 0 && isOwed && plan.cancel === undefined ? 'is lost' : null
  }

  /** A new session of a member, which has asked for everything. */
  async #anew(living: readonly UserCard[]): Promise<Keeper | undefined> {
    for (const { uid, serial } of living.filter(({ state }) => state === 'ok')) {
      const app = this.#begin(uid, serial)
      const get = {
        what: ['data', 'aux', 'react'],
        data: { limit: 1_000 },
        withReactions: true,
      } as const
      app.request(this.#topic, { kind: 'sub', again: true, attachOnly: true, get })
      await pass(this.#world, 0)
      const isIn = app.isIn(this.#topic)
      app.gone()
      if (isIn) return app
    }
    return undefined
  }

  /** `apps` must show the same as a new session, once they have asked. */
  async #wrongViews(living: readonly UserCard[], apps: readonly Keeper[]): Promise<string[]> {
    const annals = this.#annals
    const seqs = [...annals.messages.keys()]
    const gone = seqs.filter((seq) => annals.mustBeGone(seq))
    // A later deletion hides a trim from attached apps (protocol-extensions.md).
    const unstored = seqs.filter((seq) => !annals.stored.has(seq) && !annals.mayBeTrimmed(seq))
    const attached = apps.filter((it) => it.isIn(this.#topic) && !it.isInDoubt)
    for (const app of attached) app.askAgain(this.#topic)
    const anew = await this.#anew(living)
    if (anew === undefined) return []
    const found = apps.filter((it) => it.knowsAuthor).map(({ sid }) => `${sid} knows an author`)
    for (const seq of gone)
      if (anew.shown.has(seq) || anew.listed.has(seq))
        found.push(`${seq} or its reactions are shown`)
    for (const { sid, shown } of attached)
      for (const seq of unstored) if (shown.has(seq)) found.push(`${sid} still shows ${seq}`)
    const uids = living.map(({ uid }) => uid)
    for (const seq of seqs.filter((it) => !annals.mayBeGone(it))) {
      const reactions = annals.reactionsTo(seq, uids).join()
      const isSecret = this.#topic === channel // nobody learns who has reacted
      if (!isSecret && anew.shown.has(seq) && anew.brought.get(seq) !== reactions)
        found.push(`${seq} brings other reactions`)
      for (const { sid, shown, listed } of [anew, ...attached]) {
        if (!shown.has(seq)) found.push(`${sid} lacks ${seq}`)
        if (!isSecret && (listed.get(seq) ?? '') !== reactions)
          found.push(`${sid} lists other reactions to ${seq}`)
      }
    }
    return found
  }

  /** A file stays just as long as a message lists it that is kept, or waits. */
  async #wrongFiles(waiting: readonly ScheduledMessage[]): Promise<string[]> {
    const annals = this.#annals
    const found: string[] = []
    for (const [id, contents] of this.#files) {
      const naming = () =>
        [...annals.messages].filter(([, it]) => contents.includes(it.content)).map(([seq]) => seq)
      const waits = waiting.some((it) => contents.includes(it.content))
      const mayStay = waits || naming().some((seq) => annals.stored.has(seq))
      const isGone = await truthOf<boolean>(this.#world, id, { kind: 'file-sweep', graceMs: -1 })
      const mustStay =
        naming().length === 0 ? waits : naming().some((seq) => !annals.mayBeGone(seq))
      if (isGone ? mustStay : !mayStay)
        found.push(`the file of ${contents.join()} ${isGone ? 'is gone' : 'stays'}`)
      if (isGone) this.#files.delete(id)
    }
    return found
  }
}

/**
 * Messages wait for their time, are edited, get reactions and expire, while their authors lose rights and accounts. In the end each
 * that was accepted is sent once or listed, nothing is shown or stored beyond its time, and files stay as long as their messages.
 */
export const later: Tell = async ({ world, uids, clients }, dice) => {
  const topic = dice.pick([group, channel, p2pName(uids[0]!, uids[1]!)])
  const story = new Later(world, dice, topic, isGroup(topic) ? uids : uids.slice(0, 2))
  Object.assign(world.limits, dice.pick([{}, {}, { keepMessages: 4 }, { keepMessagesS: 120 }]))
  const asChannel = { create: 'chn', desc: { defacs: { auth: 'JRWPS' } } }
  await clients[0]!.sub(topic, topic === channel ? asChannel : {})
  for (const text of ['first', 'second']) clients[0]!.publish(topic, text)
  await clients[0]!.ask(topic, { kind: 'set', aux: { keep: dice.pick([0, 60, 60]) } })
  for (const client of clients) client.gone()
  return story.prepare()
}
