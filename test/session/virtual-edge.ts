import { maxScheduledLists, ScheduledLists } from '../../src/edge/scheduled.ts'
import { ActedFor } from '../../src/session/acted-for.ts'
import { AddressGate } from '../../src/session/address-gate.ts'
import { websocketEncodings } from '../../src/session/websocket.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { MemoryShare } from '../../src/limits.ts'
import { RequestMemory } from '../../src/session/address-shares.ts'
import type { Metrics } from '../../src/ports.ts'
import { silentLogger } from '../../src/ports.ts'
import { defaultSessionOptions } from '../../src/session/session-options.ts'
import type { FrameRun } from '../../src/edge/server-message.ts'
import { Heartbeat } from '../../src/session/heartbeat.ts'
import { Owed } from '../../src/session/owed.ts'
import { PasswordQueue } from '../../src/session/password-queue.ts'
import { SendQueue } from '../../src/session/send-queue.ts'
import { TurnFlusher } from '../../src/session/turn-flusher.ts'
import type { Outlet } from '../../src/session/send-queue.ts'
import { Session } from '../../src/session/session.ts'
import type { IdSource, SessionDeps } from '../../src/session/session-deps.ts'
import { sessionMetrics } from '../../src/session/session-metrics.ts'
import { SessionTable } from '../../src/session/session-table.ts'
import { SignUpPolicy } from '../../src/session/sign-up.ts'
import { TokenMint } from '../../src/session/token.ts'
import type { World, WorldNode } from '../topic/world.ts'
import { countingMetrics, testCost } from './edge-fixture.ts'

/** The client's end of a virtual connection: takes what comes at once, or not at all. */
class VirtualPipe implements Outlet {
  readonly received: Buffer[] = []
  writableLength = 0
  /** Bytes that a socket of the operating system takes before it asks to wait. */
  room = 16 * 1024
  isStalled = false
  readonly #world: World
  #onDrain: (() => void) | null = null

  constructor(world: World) {
    this.#world = world
  }

  write(bytes: Buffer): boolean {
    this.received.push(bytes)
    if (!this.isStalled) return true
    this.writableLength += bytes.length
    return this.writableLength < this.room
  }
  cork(): void {}
  uncork(): void {}
  once(event: 'drain' | 'close', listener: () => void): void {
    if (event === 'drain') this.#onDrain = listener
  }
  destroy(): void {
    throw new Error('this world has no bound for untaken frames')
  }

  /** Reads again: what the socket held is taken, and it says so. */
  letGo(): void {
    this.isStalled = false
    this.writableLength = 0
    const listener = this.#onDrain
    this.#onDrain = null
    if (listener !== null) this.#world.time.soon(listener)
  }
}

/** Real sessions and queues of one node of a world, on virtual sockets and in virtual time. */
export class VirtualEdge {
  readonly counts = new Map<string, number>()
  readonly world: World
  readonly deps: SessionDeps
  readonly #flusher: TurnFlusher

  constructor(
    world: World,
    node: WorldNode,
    bounds = { frames: 4_096, bytes: 4 * 1024 * 1024 },
    mint: IdSource = noIds,
  ) {
    this.world = world
    const { time } = world
    const counting: Metrics = countingMetrics(this.counts)
    const metrics = sessionMetrics(counting)
    const times = { idleMs: 55_000, deadlineMs: 8_000 }
    this.deps = {
      topics: node.hub,
      options: defaultSessionOptions,
      clock: node.clock,
      timers: node.timers,
      logger: silentLogger,
      metrics,
      mint,
      table: new SessionTable(0, metrics),
      heartbeat: new Heartbeat(time, time, times, metrics.roundTrip),
      tokens: new TokenMint(() => [Buffer.alloc(32)]),
      passwords: new PasswordQueue({
        cost: testCost,
        clock: node.clock,
        timers: time,
        debts: node.hub.debts,
        refused: metrics.passwordsRefused,
      }),
      signUp: new SignUpPolicy(defaultSessionOptions, node.hub),
      contacts: new AddressGate(0),
      newConnections: { paidBy() {}, requestedBy() {} },
      actedFor: new ActedFor(),
      scheduledLists: new ScheduledLists(maxScheduledLists, node.timers),
      owed: new Owed(metrics),
      requestMemory: new RequestMemory(new MemoryShare(Infinity, metrics.requestBytes)),
      codes: null,
      providers: null,
    }
    this.#flusher = new TurnFlusher(time, bounds)
  }

  /** A client that is logged in. */
  connect(uid: UserId, sid: string, extra: object = {}): VirtualClient {
    const client = this.open(sid)
    client.say({ hi: { id: '0', ver: '0.25' }, extra })
    client.session.identified({ uid, level: 'auth', login: '', serial: 1 })
    return client
  }

  /** A connection on which nothing was said yet. */
  open(sid: string): VirtualClient {
    return new VirtualClient(this, this.#flusher, sid)
  }
}

/** For worlds whose accounts and groups are there from the beginning. */
const noIds: IdSource = {
  user: () => {
    throw new Error('no accounts here')
  },
  group: () => {
    throw new Error('no groups here')
  },
  session: () => 's',
}

/** A client on a virtual socket. */
export class VirtualClient {
  readonly pipe: VirtualPipe
  readonly queue: SendQueue
  readonly session: Session
  /** Code and reason with which the server closed it. */
  closing: string | null = null
  closed: number | null = null
  onPing = (): unknown => null
  readonly #world: World
  #next = 1

  constructor(edge: VirtualEdge, flusher: TurnFlusher, sid: string) {
    this.#world = edge.world
    const pipe = new VirtualPipe(edge.world)
    this.pipe = pipe
    const queue: SendQueue = new SendQueue(pipe, flusher, () => this.session.eased())
    this.queue = queue
    const socket = {
      encoding: websocketEncodings.json,
      greeting: 201 as const,
      isOpen: true,
      push: (frame: Buffer) => queue.push(frame),
      pushRun: (run: FrameRun) => queue.pushRun(run),
      get isSlow() {
        return queue.isSlow
      },
      get waiting() {
        return queue.frames
      },
      get progress() {
        return queue.progress
      },
      beat: () => void this.onPing(),
      pause: () => {},
      resume: () => {},
      end: (code: number, reason: string, isFlushing: boolean) => {
        this.closed ??= code
        this.closing ??= `${code} ${reason}`
        queue.close(isFlushing)
      },
    }
    this.session = new Session(edge.deps, socket, sid, '')
  }

  say(message: object): void {
    this.sayText(JSON.stringify(message))
  }

  sayText(text: string): void {
    this.session.heardBytes()
    this.session.heardMessage(Buffer.from(text), 'json')
  }

  /** Sends, and gives the id under which the answer comes. */
  send(verb: string, body: object, extra?: object): string {
    const id = `${this.#next++}`
    this.say({ [verb]: { id, ...body }, ...(extra === undefined ? {} : { extra }) })
    return id
  }

  async ask(verb: string, body: object, extra?: object): Promise<any> {
    const id = this.send(verb, body, extra)
    await this.#world.settle(50)
    return this.answer(id)
  }

  answer(id: string): any {
    return this.got.find((m) => m.ctrl?.id === id)?.ctrl
  }

  /** All that has arrived, parsed. */
  get got(): any[] {
    const bytes = Buffer.concat(this.pipe.received)
    const found: any[] = []
    for (let at = 0; at < bytes.length;) {
      const short = bytes[at + 1] as number
      const header = short === 126 ? 4 : short === 127 ? 10 : 2
      const length =
        short === 126
          ? bytes.readUInt16BE(at + 2)
          : short === 127
            ? Number(bytes.readBigUInt64BE(at + 2))
            : short
      found.push(JSON.parse(bytes.toString('utf8', at + header, at + header + length)))
      at += header + length
    }
    return found
  }

  seqs(topic: string): number[] {
    return this.got.filter((m) => m.data?.topic === topic).map((m) => m.data.seq as number)
  }

  /** Its connection breaks. */
  cut(): void {
    this.session.closed(1006)
  }
}
