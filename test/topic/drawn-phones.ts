import { GoimFrameReader, goimOperations, readFrame, writeFrame } from '../../src/goim/frames.ts'
import { goimProtocol } from '../../src/goim/goim-protocol.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { bodies, decodeBody, encodeBody } from '../../src/kim/bodies.ts'
import type { BodyOf, Schema } from '../../src/kim/bodies.ts'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import { flags, readPacket, statuses, writePacket } from '../../src/kim/packets.ts'
import type { ClientProtocol } from '../../src/session/client-protocol.ts'
import { Heartbeat } from '../../src/session/heartbeat.ts'
import { Session } from '../../src/session/session.ts'
import { validatedFeature } from '../../src/session/token.ts'
import { TranslatedClient } from '../../src/session/translated-client.ts'
import { TurnFlusher } from '../../src/session/turn-flusher.ts'
import { Vouching } from '../../src/session/vouching.ts'
import { kimSecret, kimToken } from '../kim/stock-client.ts'
import type { HeardPacket } from '../kim/stock-client.ts'
import { VirtualEdge } from '../session/virtual-edge.ts'
import type { World } from './world.ts'

const nothing = (): void => {}

/** Where clients of KIM and goim connect to a node of a world: real translators and sessions, without sockets. */
export class Gate {
  kim!: ClientProtocol
  goim!: ClientProtocol
  readonly #node: number
  #edge!: VirtualEdge
  #vouching!: Vouching
  #count = 0
  #checked = nothing

  constructor(world: World, node: number) {
    this.#node = node
    this.#start(world)
    world.onRestart.push(({ index }) => index === node && this.#start(world))
  }

  #start(world: World): void {
    const node = this.#node
    const bounds = { frames: 4_096, bytes: 1 << 22 }
    const group = () => grpTopic(node, ++this.#count)
    const mint = { user: () => '' as UserId, group, session: () => '' }
    this.kim = kimProtocol({ listen: [], tokens: { secret: kimSecret }, maxMessageBytes: 9_999 })
    this.goim = goimProtocol({ listen: [], trustsMids: false })
    this.#edge = new VirtualEdge(world, world.node(node), bounds, mint)
    this.#vouching = new Vouching(this.#edge.deps)
    const forLogin = this.#vouching.forLogin.bind(this.#vouching)
    this.#vouching.forLogin = (...all) => (this.#checked(), forLogin(...all))
  }

  connect(protocol: ClientProtocol, write: (bytes: Buffer) => void): TranslatedClient {
    const { topics, clock, timers, metrics } = this.#edge.deps
    const times = { idleMs: Infinity, deadlineMs: protocol.loginMs }
    const heartbeat = new Heartbeat(clock, timers, times, metrics.roundTrip)
    const socket = { writableLength: 0, cork: nothing, uncork: nothing, once: nothing }
    const outlet = { ...socket, destroy: nothing, write: (bytes: Buffer) => (write(bytes), true) }
    const client: TranslatedClient = new TranslatedClient(
      { outlet, isWebSocket: false, pause: nothing, resume: nothing, close: nothing },
      new TurnFlusher(timers, { frames: 4_096, bytes: 1 << 22 }),
      (it) => protocol.translator(it, { vouching: this.#vouching, topics, timers, clock }),
      topics.debts,
      { add: nothing, isFull: () => false },
    )
    const sid = `${protocol.name}${++this.#count}@${this.#node}`
    client.sid = sid
    client.listener = new Session({ ...this.#edge.deps, heartbeat }, client, sid, sid)
    this.#edge.world.node(this.#node).sockets.add(() => client.gone(1006))
    return client
  }

  /** The signature of a KIM token is checked in real time. A story stands still until that is done. */
  hasChecked(): Promise<void> {
    return new Promise((resolve) => (this.#checked = resolve))
  }

  get now(): number {
    return this.#edge.world.time.now()
  }

  tokenOf(uid: UserId): string {
    const { tokens, clock } = this.#edge.deps
    const expires = clock.now() + 60_000
    return tokens.issue({
      uid,
      level: 'auth',
      serial: 1,
      login: '',
      expires,
      features: validatedFeature,
    })
  }
}

/** One connection of a KIM client that goes the way of the web SDK: login, all pages of the index, then pushes. */
export class KimLine {
  /** What it has shown, from the index and then from pushes. */
  readonly shown: bigint[] = []
  readonly texts = new Map<bigint, string>()
  /** The last message that the device had acknowledged before. */
  readonly cursor: bigint
  readonly cameAt: number
  /** When its index ended. Null: not yet. */
  readyAt: number | null = null
  isReplaced = false
  readonly #client: TranslatedClient
  readonly #gate: Gate
  readonly #asked: ((answer: HeardPacket) => void)[] = []

  constructor(gate: Gate, cursor: bigint) {
    this.cursor = cursor
    this.cameAt = gate.now
    this.#gate = gate
    this.#client = gate.connect(gate.kim, (bytes) => this.#read(bytes))
  }

  get isOpen(): boolean {
    return this.#client.isOpen
  }

  async logIn(account: string): Promise<void> {
    const checked = this.#gate.hasChecked()
    const token = kimToken(account, { exp: 2_000_000_000 })
    void this.ask('login.signin', '', bodies.login, { token }).then(({ header }) =>
      header.status === statuses.ok ? this.#index(this.cursor) : this.cut(),
    )
    await checked
  }

  #index(messageId: bigint): void {
    // Not by a promise: pushes follow the last page at once.
    this.#send('chat.offline.index', '', encodeBody(bodies.ack, { messageId }), (answer) => {
      if (answer.header.status !== statuses.ok) return
      const ids = decodeBody(bodies.indexes, answer.body)!.indexes.map((it) => it.messageId)
      this.shown.push(...ids)
      if (ids.length === 0) this.readyAt = this.#gate.now
      else queueMicrotask(() => this.#index(ids.at(-1)!))
    })
  }

  /** Asks for the texts that the index did not bring. */
  async fetch(messageIds = this.shown.filter((id) => !this.texts.has(id))): Promise<void> {
    if (messageIds.length === 0) return
    const answer = await this.ask('chat.offline.content', '', bodies.contentsOf, { messageIds })
    if (answer.header.status !== statuses.ok) return
    for (const { messageId, body } of decodeBody(bodies.contents, answer.body)!.contents)
      this.texts.set(messageId, body)
  }

  ask<S extends Schema>(
    command: string,
    dest: string,
    schema: S,
    body: Partial<BodyOf<S>>,
  ): Promise<HeardPacket> {
    return new Promise((resolve) => this.#send(command, dest, encodeBody(schema, body), resolve))
  }

  cut(): void {
    this.#client.gone(1006)
  }

  #send(command: string, dest: string, body: Buffer, done: (answer: HeardPacket) => void): void {
    const sequence = this.#asked.push(done) - 1
    this.#client.heard(writePacket({ command, dest, sequence }, body))
  }

  #read(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;) {
      const bodyAt = at + 12 + bytes.readUInt32BE(at + 4)
      const end = bodyAt + bytes.readUInt32BE(bodyAt - 4)
      this.#take(readPacket(bytes.subarray(at, end)) as HeardPacket)
      at = end
    }
  }

  #take({ header, body }: HeardPacket): void {
    if (header.flag === flags.response) return this.#asked[header.sequence]!({ header, body })
    if (header.command === 'chat.group.create') return
    if (header.command === 'login.signin') {
      this.isReplaced = true
      return queueMicrotask(() => this.cut())
    }
    // The SDK shows nothing that is pushed before the end of its index.
    if (this.readyAt === null) return
    const push = decodeBody(bodies.push, body)!
    this.shown.push(push.messageId)
    this.texts.set(push.messageId, push.body)
  }
}

/** One connection of a goim client that is in a room, and wants the messages of its chats. */
export class GoimLine {
  readonly shown: string[] = []
  /** When its first frame was answered. Null: not yet. */
  readyAt: number | null = null
  /** What it has sent, and the answers so far in their order: the sequence of each, and 0 or the code of its refusal. */
  readonly sent: string[] = []
  readonly answers: (readonly [sequence: number, code: number])[] = []
  readonly #client: TranslatedClient

  constructor(gate: Gate, uid: UserId, room: string) {
    const reader = new GoimFrameReader()
    this.#client = gate.connect(gate.goim, (bytes) => {
      for (const { operation, sequence, body } of reader.take(bytes)!.map(readFrame)) {
        if (operation === goimOperations.authAnswer) this.readyAt = gate.now
        if (operation === goimOperations.message) this.shown.push(body.toString())
        if (operation === goimOperations.send)
          this.answers.push([sequence, body.length === 0 ? 0 : JSON.parse(body.toString()).code])
      }
    })
    const auth = { token: gate.tokenOf(uid), room_id: room, accepts: [goimOperations.message] }
    const body = Buffer.from(JSON.stringify(auth))
    this.#client.heard(
      writeFrame({ version: 1, sequence: 1, operation: goimOperations.auth, body }),
    )
  }

  get isOpen(): boolean {
    return this.#client.isOpen
  }

  send(text: string): void {
    const frame = { sequence: this.sent.push(text) - 1, body: Buffer.from(text) }
    this.#client.heard(writeFrame({ version: 1, operation: goimOperations.send, ...frame }))
  }

  /** `stored`: the texts of all messages, those of the room in their order. */
  wrongs(stored: readonly string[]): string[] {
    const { shown, sent, answers } = this
    const wrongs = new Set(shown).size < shown.length ? ['goim shows one twice'] : []
    if (shown.some((text) => sent.includes(text))) wrongs.push('goim shows its own')
    if (this.isOpen && answers.length < sent.length) wrongs.push('goim waits for an answer')
    const own = stored.filter((text) => sent.includes(text))
    if (own.join() !== sent.filter((text) => own.includes(text)).join())
      wrongs.push(`goim has stored ${own.join()}`)
    for (const [at, [sequence, code]] of answers.entries())
      if (sequence !== at || (code < 500 && own.includes(sent[at]!) !== (code === 0)))
        wrongs.push(`goim is answered ${code} for ${sent[at]}`)
    return wrongs
  }

  cut(): void {
    this.#client.gone(1006)
  }
}
