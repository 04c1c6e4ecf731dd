import { isBarrier } from '../../src/chat/verbs.ts'
import type { Command, SessionId } from '../../src/chat/command.ts'
import { clientTopicName, kindOf } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { MessageRun, ServerMessage } from '../../src/edge/server-message.ts'
import type { Principal, Subscriber } from '../../src/edge/topics.ts'
import type { ChaosNode, ChaosWorld } from './chaos-world.ts'

/** One stay of a session at a topic, from the answer that let it in to whatever ended it. */
export interface Stay {
  /** Last message before it, as the same answer said; null: the answer did not say. */
  from: number | null
  readonly seqs: number[]
  over: boolean
  /** The topic's last message when it ended. The session may have been far behind. */
  endedAt?: number
  /** Its client cannot know whether it is over. */
  doubtful: boolean
  readonly opener: string
  /** When it was answered, monotonic ms. */
  readonly at: number
}

export interface Sent {
  readonly id: string
  readonly topic: TopicName
  readonly command: Command
  readonly cursor: number | undefined
  /** When its turn came; Infinity: it still waits for that. */
  at: number
  /** Messages with its id that end it, by code. */
  code: number
  seq: number
  meta: any
  done: number
  doneAt: number
  /** When its client last took more after it was too slow for a while: a long answer waits for that. */
  easedAt: number
  /** Called once with the code of the answer. */
  answered: (code: number) => void
}

/** What a session saw that cannot be. */
export type Complain = (what: string) => void

/** The watcher of all deliveries: says what is wrong with one. */
export interface Oracle {
  accepted(sent: Sent): void
  data(client: ChaosClient, topic: TopicName, seq: number, content: unknown): void
  messages(topic: TopicName): ReadonlyMap<number, unknown>
  wrong: Complain
  isOwed(client: ChaosClient, topic: TopicName, seq: number): boolean
  /** User and topic: he was told to leave, or asked to, and his marks began anew. */
  readonly leavers: Set<string>
  /** For whoever plays one seed. */
  note(line: () => string): void
}

/** A session on a node, and what it has been told. */
export class ChaosClient implements Principal, Subscriber {
  readonly sid: SessionId
  readonly uid: UserId
  readonly level = 'auth'
  readonly serial = 1
  readonly userAgent = 'test'
  readonly node: ChaosNode
  readonly sent: Sent[] = []
  readonly stays = new Map<TopicName, Stay[]>()
  /** seqs of messages that it published and did not want to see. */
  readonly noecho = new Map<TopicName, Set<number>>()
  readonly marks = new Map<string, number>()
  readonly news = new Map<string, number>()
  /** By topic and user: whether it was told that they are on or off, last. */
  readonly present = new Map<string, 'on' | 'off'>()
  gone = false
  isSlow = false
  readonly knowsNotices = false

  get hasEnded(): boolean {
    return this.gone
  }

  readonly isBackground = false
  /** It asks for history: what is live among its messages cannot be told. */
  historic = false
  asChan = false
  readonly #world: ChaosWorld
  readonly #oracle: Oracle
  /** Keys of `marks`. A node at which nobody stayed has forgotten what it told, so after a gap it may tell these once more. */
  readonly #ofEarlierStays = new Set<string>()
  readonly #topics = new Map<string, TopicName>()
  /** Requests behind a barrier, as in the queue of a real session (session/request-queue.ts). */
  readonly #waiting: (() => void)[] = []
  /** Topic and seq of the messages that it was told are deleted. Apps would keep one that came afterwards. */
  readonly #deleted = new Set<string>()
  #isBarred = false
  #next = 1

  constructor(world: ChaosWorld, node: ChaosNode, uid: UserId, sid: SessionId, oracle: Oracle) {
    this.#world = world
    this.node = node
    this.uid = uid
    this.sid = sid
    this.#oracle = oracle
  }

  get principal(): Principal {
    return this
  }

  /** No account is closed here, and no secret changed. */
  revoked(): void {}

  get lives(): boolean {
    return !this.gone && this.node.up
  }

  stay(topic: TopicName): Stay | undefined {
    const last = this.stays.get(topic)?.at(-1)
    return last?.over === false ? last : undefined
  }

  /** Where its client cannot know whether it is still there, its node does. */
  isAt(topic: TopicName): boolean {
    const stay = this.stay(topic)
    return stay?.doubtful === true ? this.node.hub.isAttached(this.sid, topic) : stay !== undefined
  }

  /** It reads again. */
  ease(): void {
    this.isSlow = false
    const now = this.#world.time.monotonic()
    for (const sent of this.sent) if (sent.done === 0) sent.easedAt = now
    if (this.lives) this.node.hub.eased(this.sid)
  }

  send(
    topic: TopicName,
    command: Command,
    answered: (code: number) => void = () => {},
    cursor?: number,
  ): Sent {
    const id = `${this.sid}-${this.#next++}`
    const said = clientTopicName(topic, this.uid, this.asChan)
    this.#topics.set(said, topic)
    const sent: Sent = {
      id,
      topic,
      command,
      cursor,
      at: Infinity,
      code: 0,
      seq: 0,
      meta: null,
      done: 0,
      doneAt: 0,
      easedAt: 0,
      answered,
    }
    this.sent.push(sent)
    this.#waiting.push(() => this.#begin(sent, said))
    this.#pump()
    return sent
  }

  #pump(): void {
    while (!this.#isBarred && this.lives) {
      const begin = this.#waiting.shift()
      if (begin === undefined) return
      begin()
    }
  }

  #begin(sent: Sent, said: string): void {
    const { id, topic, command, cursor } = sent
    const { time } = this.#world
    sent.at = time.monotonic()
    const bars = isBarrier(command)
    if (bars) this.#isBarred = true
    this.#oracle.note(() => `${id} on ${this.node.index} ${topic} ${JSON.stringify(command)}`)
    this.node.hub.request(this, { id, said, topic, asChan: this.asChan, command, cursor }, () => {
      sent.done++
      sent.doneAt = time.monotonic()
      if (sent.done > 1) this.#oracle.wrong(`${id} ${command.kind} was done ${sent.done} times`)
      if (bars) this.#isBarred = false
      this.#pump()
    })
  }

  leaveForGood(): void {
    this.gone = true
    if (this.node.up) this.node.hub.forget(this.sid)
  }

  /** Its node has no room for its answers, and closes it. */
  tooSlow(): void {
    this.#world.time.soon(() => this.leaveForGood())
    this.gone = true
  }

  /** What is kept is told later by the session; here it makes no difference. */
  keep(_key: string, frame: () => ServerMessage): void {
    this.deliver(frame())
  }

  deliverRun({ messages }: MessageRun): boolean {
    for (const message of messages) this.deliver(message)
    return true
  }

  deliver(frame: ServerMessage): boolean {
    if (!this.lives) return false
    if (/"(?:p2p[\w-]{22}|(?:slf|fnd)[\w-]{11})"|nam:|tag:/.test(frame.json)) {
      this.#oracle.wrong(`${this.sid} sees an internal name: ${frame.json}`)
    }
    this.#oracle.note(() => `${this.sid} gets ${frame.json}`)
    const { ctrl, meta, data, info, pres } = JSON.parse(frame.json)
    if (ctrl !== undefined) this.#ctrl(ctrl)
    else if (meta !== undefined) this.#meta(meta)
    else if (data !== undefined) this.#data(data)
    else if (info !== undefined) this.#info(info)
    else if (pres?.what === 'del' && pres.topic !== 'me') this.#deletion(pres)
    else if (pres?.what === 'msg' && pres.topic === 'me') {
      this.news.set(pres.src, Math.max(this.news.get(pres.src) ?? 0, pres.seq))
    } else if (pres?.what === 'on' || pres?.what === 'off') {
      this.present.set(`${pres.topic} ${pres.src}`, pres.what)
    } else if (pres?.what === 'gone') this.present.delete(`${pres.topic} ${pres.src}`)
    return true
  }

  #ctrl(ctrl: any): void {
    if (ctrl.id === undefined) {
      if (ctrl.code === 205) this.#end(this.#topics.get(ctrl.topic) as TopicName)
      return
    }
    const sent = this.sent.find(({ id }) => id === ctrl.id)
    if (sent === undefined)
      return this.#oracle.wrong(`an answer to nobody: ${JSON.stringify(ctrl)}`)
    if (sent.code !== 0) {
      if (sent.command.kind === 'get') return // one for each word
      const isPart =
        sent.command.kind === 'sub' && (ctrl.params?.what !== undefined || ctrl.code >= 400)
      if (!isPart) {
        this.#oracle.wrong(
          `${sent.id} ${sent.command.kind}: ${sent.code}, then ${JSON.stringify(ctrl)}`,
        )
      }
      return
    }
    sent.code = ctrl.code
    sent.seq = ctrl.params?.seq ?? 0
    this.#follow(sent)
    sent.answered(ctrl.code)
  }

  #follow(sent: Sent): void {
    const { command, topic, code } = sent
    if (command.kind === 'pub' && code === 202 && command.sendAt === undefined)
      this.#oracle.accepted(sent)
    const stay = this.stay(topic)
    if (command.kind === 'leave' && code >= 500 && stay !== undefined) stay.doubtful = true
    if (command.kind === 'leave' && (code < 300 || code === 304)) this.#end(topic)
    if (command.kind !== 'sub' || code >= 300) return
    const before = this.stay(topic)
    if (before === undefined || sent.cursor !== undefined) {
      const stays = this.stays.get(topic) ?? []
      stays.push({
        from: before === undefined ? (sent.cursor ?? null) : this.#rewound(before, sent),
        seqs: [],
        over: false,
        doubtful: false,
        opener: sent.id,
        at: this.#world.time.monotonic(),
      })
      this.stays.set(topic, stays)
    }
  }

  /** It was there already, and came with a cursor: the stream goes back to it, or on as it was. */
  #rewound(before: Stay, { cursor }: Sent): number | null {
    before.over = true
    const last = before.seqs.at(-1) ?? before.from
    if (cursor === undefined) return null
    // Its own answer has not said yet where it began: most come with less than everything.
    return last === null ? cursor : Math.min(cursor, last)
  }

  #meta(meta: any): void {
    const sent = this.sent.find(({ id }) => id === meta.id)
    if (sent === undefined) return
    if (sent.code === 0) sent.answered((sent.code = 200))
    sent.meta = { ...sent.meta, ...meta }
    const stay = this.stay(sent.topic)
    if (meta.desc !== undefined && stay?.opener === sent.id) stay.from ??= meta.desc.seq ?? 0
  }

  #deletion({ topic, delseq }: any): void {
    for (const { low, hi = low + 1 } of delseq)
      for (let seq = low; seq < hi; seq++) this.#deleted.add(`${topic} ${seq}`)
  }

  #data(data: any): void {
    const topic = this.#topics.get(data.topic)
    if (topic === undefined) return this.#oracle.wrong(`${this.sid}: data of ${data.topic}`)
    this.#oracle.data(this, topic, data.seq, data.content)
    // Whoever becomes a member anew has deleted nothing.
    if (
      this.#deleted.has(`${data.topic} ${data.seq}`) &&
      !this.#oracle.leavers.has(`${this.uid} ${topic}`)
    )
      this.#oracle.wrong(`${this.sid} got ${data.seq} of ${topic} after its deletion`)
    if (this.historic) return
    if (this.isSlow) this.#oracle.wrong(`${this.sid} is slow and got ${data.seq} of ${topic}`)
    const stay = this.stay(topic)
    if (stay === undefined) {
      return this.#oracle.wrong(`${this.sid}: live ${data.seq} of ${topic} and not attached`)
    }
    const last = stay.seqs.at(-1) ?? stay.from ?? 0
    if (data.seq <= last) {
      return this.#oracle.wrong(`${this.sid}: live ${data.seq} of ${topic} after ${last}`)
    }
    for (let seq = last + 1; seq < data.seq; seq++) {
      const isMissed =
        (stay.seqs.length > 0 || stay.from !== null) && this.#oracle.isOwed(this, topic, seq)
      if (isMissed)
        this.#oracle.wrong(`${this.sid}: live ${data.seq} of ${topic}, and never ${seq}`)
    }
    stay.seqs.push(data.seq)
  }

  #info(info: any): void {
    if (info.what !== 'read' && info.what !== 'recv') return
    const key = `${info.topic} ${info.src ?? ''} ${info.from} ${info.what}`
    const before = this.marks.get(key) ?? 0
    const said = info.src ?? info.topic
    const topic = this.#topics.get(said) ?? said // of a group on `me`, to which it never went
    if (this.#oracle.leavers.has(`${info.from} ${topic}`)) return
    const mayRepeat = this.#ofEarlierStays.delete(key)
    if (info.seq < before || (info.seq === before && !mayRepeat))
      this.#oracle.wrong(`${this.sid}: mark ${key} ${info.seq} after ${before}`)
    this.marks.set(key, info.seq)
    // It has waited while the session entered, perhaps since before the first of those who are at its node now.
    if (this.stay(topic)?.at === this.#world.time.monotonic()) this.#ofEarlierStays.add(key)
  }

  #end(topic: TopicName): void {
    // What happens until it is back it does not hear, and asks for then.
    const where = kindOf(topic) === 'me' ? 'me ' : `${topic} `
    for (const place of this.present.keys()) if (place.startsWith(where)) this.present.delete(place)
    for (const key of this.marks.keys())
      if (this.#topics.get(key.split(' ')[0]!) === topic) this.#ofEarlierStays.add(key)
    const stay = this.stay(topic)
    if (stay !== undefined)
      Object.assign(stay, { over: true, endedAt: this.#oracle.messages(topic).size })
  }
}
