import type { MeRow } from '../../src/chat/ask.ts'
import { clientTopicName, kindOf, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { bodies, decodeBody } from '../../src/kim/bodies.ts'
import { messageIdOf } from '../../src/kim/message-id.ts'
import { statuses } from '../../src/kim/packets.ts'
import { group } from '../conformance/topic.ts'
import type { Dice } from './chaos-time.ts'
import { skewOf, TrueTimes } from './drawn-clocks.ts'
import { alive, App, pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { Gate, GoimLine, KimLine } from './drawn-phones.ts'
import { Client } from './world.ts'
import type { World } from './world.ts'

interface Stored {
  readonly topic: TopicName
  readonly seq: number
  readonly from: string
  /** When it committed, by the clock of the world. */
  readonly ts: number
  readonly id: bigint
  readonly text: string
}

/** A device with a client of KIM. All that it keeps between connections is its cursor. */
interface Phone {
  readonly name: string
  readonly uid: UserId
  readonly lines: KimLine[]
  cursor: bigint
}

/** One of Tinode's apps. It knows the last number of each topic in which it is. */
class Reader extends App {
  readonly lasts = new Map<string, number>()

  protected override take({ ctrl, data }: any): void {
    const seq = data?.seq ?? ctrl?.params?.seq
    if (seq !== undefined) this.lasts.set((data ?? ctrl).topic, seq)
  }
}

class Protocols implements Story {
  readonly #world: World
  readonly #dice: Dice
  readonly #uids: readonly UserId[]
  readonly #gates: readonly Gate[]
  readonly #phones: readonly Phone[]
  readonly #apps: Reader[]
  /** Of the second user. */
  readonly #goims: GoimLine[] = []
  readonly #times: TrueTimes
  readonly #hasGoim: boolean
  readonly #groups = [group]
  readonly #stored: Stored[] = []
  /** What KIM's clients were answered, by text. Null: certainly not stored. */
  readonly #answers = new Map<string, bigint | null>()
  /** By `uid topic`: the marks that Tinode's apps have sent, and those that were stored at the end of the last round. */
  readonly #claimed = new Map<string, number>()
  readonly #rows = new Map<string, MeRow | null>()
  /** `uid topic` of those who may have come or gone in this round; users who have cut a connection. */
  readonly #touched = new Set<string>()
  #roundAt = 0
  #count = 0

  constructor(world: World, dice: Dice, uids: readonly UserId[], times: TrueTimes) {
    this.#world = world
    this.#dice = dice
    this.#uids = uids
    this.#times = times
    this.#gates = world.nodes.map(({ index }) => new Gate(world, index))
    this.#phones = [0, 1, 1].slice(0, 2 + dice.below(2)).map((user, at) => {
      return { name: `phone${at}`, uid: uids[user]!, lines: [], cursor: 0n }
    })
    this.#apps = uids.map((uid, at) => new Reader(world, 1 + dice.below(3), uid, `app${at}`))
    this.#hasGoim = dice.chance(40)
  }

  /** Most are there from the beginning. */
  async begin(): Promise<this> {
    const dice = this.#dice
    for (const phone of this.#phones) if (dice.chance(70)) await this.#come(phone, dice.below(3))
    const inTopics = dice.pick([0, 40, 80])
    for (const app of this.#apps)
      for (const topic of this.#topicsOf(app.uid))
        if (dice.chance(inTopics)) app.send(topic, { kind: 'sub' })
    await pass(this.#world, 300)
    return this
  }

  get entities(): string[] {
    return [...this.#uids, ...this.#topicsOf(this.#uids[1]!)]
  }

  moves(): Move[] {
    const dice = this.#dice
    if (this.#hasGoim && dice.chance(8)) return [['goim comes', () => this.#comeByGoim()]]
    const [goim, text] = [this.#goims.at(-1), `g${this.#count++}`]
    if (goim?.isOpen && dice.chance(20)) return [[`goim writes ${text}`, () => goim.send(text)]]
    return dice.chance(50) ? this.#ofPhone(dice.pick(this.#phones)) : this.#ofApp()
  }

  #topicsOf(uid: UserId): TopicName[] {
    const others = this.#uids.filter((other) => other !== uid)
    return [...this.#groups, ...others.map((other) => p2pName(uid, other))]
  }

  #accountOf(uid: UserId): string {
    return `user${this.#uids.indexOf(uid)}`
  }

  #ofApp(): Move[] {
    const app = alive(
      this.#apps,
      this.#dice,
      ({ uid }, node) => new Reader(this.#world, node, uid, `again${this.#count++}`),
    )
    const topic = this.#dice.pick(this.#topicsOf(app.uid))
    const [text, key] = [`m${this.#count++}`, `${app.uid} ${topic}`]
    const write: Move = [`${app.sid} writes ${text}`, () => app.publish(topic, text)]
    const join = () => [this.#touched.add(key), app.request(topic, { kind: 'sub' })]
    if (!app.isIn(topic)) return [[`${app.sid} joins ${topic}`, join]]
    if (this.#dice.chance(15)) return [this.#changeOf(app, topic)]
    const seq = app.lasts.get(clientTopicName(topic, app.uid)) ?? 0
    if (seq === 0) return [write]
    const what = this.#dice.pick(['recv', 'read'] as const)
    const mark = (): void => {
      this.#claimed.set(key, Math.max(seq, this.#claimed.get(key) ?? 0))
      app.send(topic, { kind: 'note', what, seq })
    }
    return [write, write, write, [`${app.sid} marks ${what} ${seq} in ${topic}`, mark]]
  }

  /** Anybody mutes. Only the second user deletes chats, so each keeps its messages. */
  #changeOf(app: Reader, topic: TopicName): Move {
    if (app.uid === this.#uids[1] && this.#dice.chance(50)) {
      const quit = (): void => {
        this.#touched.add(`${app.uid} ${topic}`)
        app.request(topic, { kind: 'leave', unsub: true })
      }
      return [`${app.sid} quits ${topic}`, quit]
    }
    const mode = this.#dice.pick(['JRWA', 'JRWPA'])
    const want = () => app.request(topic, { kind: 'set', sub: { mode } })
    return [`${app.sid} wants ${mode} in ${topic}`, want]
  }

  #ofPhone(phone: Phone): Move[] {
    const { name, uid } = phone
    const dice = this.#dice
    const line = phone.lines.at(-1)
    const node = dice.below(3)
    const come: Move = [`${name} comes to ${node + 1}`, () => this.#come(phone, node)]
    if (line?.isOpen !== true || dice.chance(12)) return [come]
    if (dice.chance(8)) return [[`${name} goes`, () => [this.#touched.add(uid), line.cut()]]]
    if (line.readyAt === null) return this.#ofApp()
    const other = dice.pick(this.#uids.filter((it) => it !== uid))
    const [groupId, text] = [dice.pick(this.#groups), `m${this.#count++}`]
    const talk = (kind: string, dest: string): Move => [
      `${name} writes ${text} to ${dest}`,
      () => void this.#talk(line, kind, dest, text),
    ]
    const change = (verb: string, user: UserId): Move => [
      `${name} lets ${this.#accountOf(user)} ${verb} ${groupId}`,
      () => {
        this.#touched.add(`${user} ${groupId}`)
        const body = { account: this.#accountOf(user), groupId }
        void line.ask(`chat.group.${verb}`, '', bodies.groupMember, body)
      },
    ]
    const ack: Move = [`${name} acks`, () => this.#acknowledge(phone, line)]
    const earlier = phone.lines.flatMap(({ shown }) => shown).slice(-3)
    return [
      ack,
      ack,
      talk('user', this.#accountOf(other)),
      talk('user', this.#accountOf(other)),
      talk('group', groupId),
      [`${name} fetches`, () => void line.fetch(earlier)],
      change('join', dice.pick([uid, other])),
      this.#groups.length < 2
        ? [`${name} makes a group`, () => void this.#makeGroup(line, other)]
        : change('quit', dice.pick([uid, other])),
    ]
  }

  async #come(phone: Phone, node: number): Promise<void> {
    const last = phone.lines.at(-1)
    // The notice of a login that was given up may come late (docs/internals/kim.md).
    if (last?.readyAt === null) this.#touched.add(phone.uid)
    last?.cut()
    const line = new KimLine(this.#gates[node]!, phone.cursor)
    phone.lines.push(line)
    await line.logIn(this.#accountOf(phone.uid))
  }

  #comeByGoim(): void {
    this.#goims.at(-1)?.cut()
    const uid = this.#uids[1]!
    this.#touched.add(`${uid} ${group}`)
    const line = new GoimLine(this.#dice.pick(this.#gates), uid, `grp://${group.slice(3)}`)
    this.#goims.push(line)
  }

  #acknowledge(phone: Phone, line: KimLine): void {
    phone.cursor = line.shown.at(-1) ?? phone.cursor
    void line.ask('chat.talk.ack', '', bodies.ack, { messageId: phone.cursor })
  }

  async #talk(line: KimLine, kind: string, dest: string, text: string): Promise<void> {
    const answer = await line.ask(`chat.${kind}.talk`, dest, bodies.talk, { type: 1, body: text })
    const isDone = answer.header.status === statuses.ok
    this.#answers.set(text, isDone ? decodeBody(bodies.talked, answer.body)!.messageId : null)
  }

  async #makeGroup(line: KimLine, other: UserId): Promise<void> {
    const members = [this.#accountOf(other)]
    const { header, body } = await line.ask('chat.group.create', '', bodies.newGroup, { members })
    if (header.status !== statuses.ok) return
    this.#groups.push(decodeBody(bodies.group, body)!.groupId as TopicName)
  }

  async wrongs(): Promise<string[]> {
    const world = this.#world
    await pass(world, 4_500) // a request that was given up is made again
    const wrongs = this.#wrongLogins()
    const lineOf = ({ lines }: Phone) => lines.at(-1)
    for (const uid of this.#uids.slice(0, 2)) {
      const phones = this.#phones.filter((phone) => phone.uid === uid)
      if (phones.some((phone) => lineOf(phone)?.isOpen)) continue
      await this.#come(this.#dice.pick(phones), this.#dice.below(3))
    }
    await pass(world, 500)
    const online = this.#phones.filter((phone) => lineOf(phone)?.isOpen)
    for (const phone of online) void lineOf(phone)!.fetch()
    await this.#readAll()
    wrongs.push(...this.#wrongAnswers(), ...this.#phones.flatMap((it) => this.#wrongTexts(it)))
    for (const uid of this.#uids.slice(0, 2)) {
      for (const topic of this.#topicsOf(uid)) {
        const row = await truthOf<MeRow | null>(world, topic, { kind: 'row', uid })
        wrongs.push(...this.#wrongIn(uid, topic, row))
        this.#rows.set(`${uid} ${topic}`, row)
      }
    }
    this.#touched.clear()
    this.#roundAt = world.time.now()
    return wrongs
  }

  /** Members read what was stored in this round. */
  async #readAll(): Promise<void> {
    const world = this.#world
    for (const topic of new Set(this.#uids.flatMap((uid) => this.#topicsOf(uid)))) {
      const known = this.#stored.filter((it) => it.topic === topic).length
      for (const uid of [2, 0, 1].map((at) => this.#uids[at]!)) {
        const row = await truthOf<MeRow | null>(world, topic, { kind: 'row', uid })
        if (row === null) continue
        if (row.seq === known) break
        const reader = new Client(world, 1, uid, `reader${this.#count++}`)
        reader.send(topic, { kind: 'sub' }, undefined, known)
        await pass(world, 100)
        reader.gone()
        for (const { seq, from, content: text, ...data } of reader.got.flatMap(
          (it) => it.data ?? [],
        )) {
          const id = messageIdOf(topic, seq, Date.parse(data.ts))
          const ts = this.#times.ofMessage(topic, seq)
          this.#stored.push({ topic, seq, from, ts, text, id })
        }
        break
      }
    }
  }

  /** Of logins that replace each other one stays. */
  #wrongLogins(): string[] {
    return this.#uids.flatMap((uid) => {
      const lines = this.#phones.flatMap((it) => (it.uid === uid ? it.lines.slice(-1) : []))
      const isOut = lines.length > 0 && lines.every(({ isReplaced }) => isReplaced)
      return isOut && !this.#touched.has(uid) ? [`no login of ${this.#accountOf(uid)} stays`] : []
    })
  }

  #wrongAnswers(): string[] {
    const wrongs = [...this.#answers].flatMap(([text, id]) => {
      const ids = this.#stored.filter((it) => it.text === text).map((it) => it.id)
      return ids.join() === `${id ?? ''}`
        ? []
        : [`${text} was answered ${id} and is [${ids.join()}]`]
    })
    const texts = this.#stored.map(({ text }) => text)
    return [...wrongs, ...this.#goims.flatMap((line) => line.wrongs(texts))]
  }

  #wrongTexts({ name, uid, lines }: Phone): string[] {
    const line = lines.at(-1)
    if (line?.isOpen && line.readyAt === null) return [`${name} waits for its index`]
    return lines.flatMap(({ shown, texts, cursor, cameAt }, count) =>
      shown.flatMap((id, at) => {
        const message = this.#stored.find((it) => it.id === id)
        if (message === undefined || message.from === uid) return [`${name} shows ${id}`]
        const { text, topic } = message
        if (shown.indexOf(id) < at) return [`${name} shows ${text} twice`]
        const isOld = id <= cursor && lines.slice(0, count).some((it) => it.shown.includes(id))
        // docs/kim.md, "One cursor for all chats".
        const seemsNew = cameAt < message.ts + skewOf(this.#world)
        if (isOld && !seemsNew) return [`${name} shows ${text} again`]
        // Who has left gets an empty text.
        const got = texts.get(id) ?? text
        return got === text || (got === '' && (kindOf(topic) === 'grp' || uid === this.#uids[1]))
          ? []
          : [`${name} has "${got}" for ${text}`]
      }),
    )
  }

  /** The messages and marks of a user in a topic. */
  #wrongIn(uid: UserId, topic: TopicName, row: MeRow | null): string[] {
    const key = `${uid} ${topic}`
    const before = this.#rows.get(key)
    const all = this.#stored.filter((it) => it.topic === topic)
    const phones = this.#phones.filter((it) => it.uid === uid)
    const goims = uid === this.#uids[1] ? this.#goims : []
    const has = ({ lines }: Phone, { id }: Stored) => lines.some(({ shown }) => shown.includes(id))
    const anyHas = (message: Stored) =>
      phones.some((it) => has(it, message)) || goims.some((it) => it.shown.includes(message.text))
    const who = `${this.#accountOf(uid)} in ${topic}`
    if (row === null) {
      if (before !== null || this.#touched.has(key)) return []
      const secret = all.filter((it) => it.ts > this.#roundAt && anyHas(it))
      return secret.map(({ text }) => `${who} is no member and has ${text}`)
    }
    const wrongs: string[] = []
    const hasStayed = before && !this.#touched.has(key)
    if (hasStayed && (row.recv < before.recv || row.read < before.read))
      wrongs.push(`marks of ${who} fall`)
    // An own message sets both marks.
    const claimed = Math.max(
      this.#claimed.get(key) ?? 0,
      all.findLast((it) => it.from === uid)?.seq ?? 0,
    )
    if (row.read > claimed) wrongs.push(`${who} has read ${row.read}`)
    const joined = this.#times.ofJoining(topic, uid)
    const isOwed = ({ from, ts }: Stored) => from !== uid && ts > joined
    for (const message of all.filter(isOwed)) {
      const { seq, id, ts, text } = message
      const isMarked = seq <= row.recv
      // docs/kim.md, "One cursor for all chats".
      const isPassed = phones.some(({ lines }) => lines.some(({ cursor }) => id <= cursor))
      if (isMarked && seq > claimed && !anyHas(message) && !isPassed)
        wrongs.push(`the mark of ${who} passes ${text}`)
      for (const phone of phones) {
        const line = phone.lines.at(-1)
        if (!line?.isOpen) continue
        const { cursor, readyAt } = line
        const isDue = ts > readyAt! || (cursor > 0n ? id > cursor : !isMarked)
        if (isDue && !has(phone, message)) wrongs.push(`${phone.name} lacks ${text} of ${topic}`)
      }
      const line = goims.at(-1)
      if (!line?.isOpen || line.shown.includes(text)) continue
      const readyAt = line.readyAt ?? 0
      const isInRoom = topic === group && hasStayed && ts > Math.max(readyAt, this.#roundAt)
      if (kindOf(topic) === 'p2p' ? !isMarked || ts > readyAt : isInRoom)
        wrongs.push(`goim lacks ${text} of ${topic}`)
    }
    return wrongs
  }
}

/**
 * Clients of KIM and goim come, go, write and acknowledge, while Tinode's apps of the same users write and send marks. In the end
 * each has what docs/kim.md and docs/goim.md promise, and no mark has passed a message that no device had.
 */
export const protocols: Tell = async ({ world, uids, clients }, dice) => {
  for (const client of clients) client.gone()
  const times = new TrueTimes(world)
  const rows = uids.map((uid) => world.node(1).hub.ask(group, { kind: 'row', uid }))
  await pass(world, 0)
  for (const [at, uid] of uids.entries())
    times.knows(group, uid, ((await rows[at]) as MeRow).joined!)
  return new Protocols(world, dice, uids, times).begin()
}
