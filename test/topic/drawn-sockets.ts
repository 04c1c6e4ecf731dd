import type { AnySocket } from '../../src/client/client-deps.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { SessionOptions } from '../../src/session/session-options.ts'
import { VirtualEdge } from '../session/virtual-edge.ts'
import type { VirtualClient } from '../session/virtual-edge.ts'
import type { Dice } from './chaos-time.ts'
import { perNode } from './drawn-links.ts'
import type { Move } from './drawn-links.ts'
import { RisingNumbers } from './drawn-numbers.ts'
import type { World } from './world.ts'

/** So few that a client which reads nothing soon gets its messages by pull. */
const bounds = { frames: 24, bytes: 4 * 1024 * 1024 }

/** More than the library takes to hand an answer to its caller. */
const promiseSteps = 8

/** The line of one device to all nodes. */
export class Line {
  readonly name: string
  readonly addresses: readonly string[]
  readonly world: World
  readonly edges: readonly VirtualEdge[]
  /** The latest. A second one renews the token. */
  socket: Socket | null = null
  /** Those that are open. */
  readonly sockets = new Set<Socket>()
  count = 0

  constructor(world: World, edges: readonly VirtualEdge[], name: string) {
    this.name = name
    this.addresses = world.nodes.map(({ index }) => `n${index}.test`)
    this.world = world
    this.edges = edges
  }

  readonly open = (url: string): AnySocket =>
    (this.socket = new Socket(this, Number(new URL(url).hostname.split('.')[0]!.slice(1))))

  /** `serial`: of the account's logins. */
  token(uid: UserId, serial = 1): string {
    return tokenOf(this.edges[0]!, uid, serial)
  }

  troubles(dice: Dice): Move[] {
    const [isFull, count] = [dice.chance(50), 1 + dice.below(4)]
    const each = (act: (socket: Socket) => void) => () => [...this.sockets].forEach(act)
    return [
      [`is held ${isFull}`, each((it) => it.hold(isFull))],
      [`gets ${count}`, each((it) => it.pass(count))],
      ['is released', () => this.releaseAll()],
      ['is cut', each((it) => it.cut())],
    ]
  }

  releaseAll(): void {
    for (const socket of this.sockets) socket.release()
  }
}

export function tokenOf({ world, deps }: VirtualEdge, uid: UserId, serial = 1): string {
  const expires = world.time.now() + 1e9
  return deps.tokens.issue({ uid, expires, level: 'auth', serial, features: 1, login: '' })
}

export const edgesOf = (
  world: World,
  options: Partial<SessionOptions> = {},
): readonly VirtualEdge[] =>
  perNode(world, (node) => {
    const edge = new VirtualEdge(world, node, bounds)
    Object.assign(edge.deps, { options: { ...edge.deps.options, ...options } })
    return edge
  })

/** Leads to a real session. What it has not delivered when it breaks is lost. */
class Socket implements AnySocket {
  onopen = (): void => {}
  onmessage = (_event: { data: unknown }): void => {}
  onerror = (): void => {}
  onclose = (_event: { code: number; reason: string }): void => {}
  readonly #world: World
  readonly #line: Line
  readonly #peer: VirtualClient
  readonly #waiting: string[] = []
  readonly #arrived: string[] = []
  #isReading = false
  #isHeld = false
  #isOver = false
  #atNextPage: (() => void) | null = null

  constructor(line: Line, node: number) {
    const { time } = (this.#world = line.world)
    const peer = (this.#peer = line.edges[node - 1]!.open(`${line.name}-${line.count++}@${node}`))
    const write = peer.pipe.write.bind(peer.pipe)
    this.#line = line
    line.sockets.add(this)
    peer.onPing = () => this.#isHeld || peer.session.heardPong()
    peer.pipe.room = 1
    peer.pipe.write = (bytes) => {
      time.soon(() => this.#arrive())
      return write(bytes)
    }
    this.#world.node(node).sockets.add(() => this.cut())
    time.soon(() => this.#isOver || this.onopen())
  }

  send(text: string): void {
    this.#peer.session.heardBytes()
    if (text === '1') return this.#world.time.soon(() => this.#arrive('0')) // the probe is no message of a session
    if (text.includes('"what":"data"')) this.#atNextPage?.()
    this.#world.time.soon(() => this.#isOver || this.#peer.sayText(text))
  }

  close(): void {
    if (!this.#isOver) this.#peer.cut()
    this.#isOver = true
    this.#line.sockets.delete(this)
  }

  cut(): void {
    this.close()
    this.onclose({ code: 1006, reason: '' })
  }

  /** As a browser does. Else the node ends a session that has nothing to say. */
  answerPings(): void {
    const stop = this.#world.time.every(20_000, () =>
      this.#isOver ? stop() : this.#peer.session.heardBytes(),
    )
  }

  /** Nothing arrives at the client. `isFull`: the node notices that. */
  hold(isFull: boolean): void {
    this.#isHeld = true
    this.#peer.pipe.isStalled ||= isFull
  }

  /** As `hold`, when the client next asks for history. */
  holdAtNextPage(isFull: boolean): void {
    this.#atNextPage = () => this.hold(isFull)
  }

  /** So many of the frames that wait arrive. */
  pass(count: number): void {
    this.#arrived.push(...this.#waiting.splice(0, count))
    if (!this.#isReading) void this.#read()
  }

  /** The time of a world goes on between two steps of a promise. A real socket says nothing before all of these are done. */
  async #read(): Promise<void> {
    this.#isReading = true
    while (this.#arrived.length > 0) {
      for (const data of this.#arrived.splice(0)) if (!this.#isOver) this.onmessage({ data })
      for (let left = promiseSteps; left > 0; left--) await Promise.resolve()
    }
    this.#isReading = false
    if (!this.#isHeld && this.#waiting.length === 0 && this.#peer.closed !== null) this.cut()
  }

  release(): void {
    this.#isHeld = false
    this.#atNextPage = null
    this.#peer.pipe.letGo()
    this.#arrive()
  }

  #arrive(...more: string[]): void {
    const { got, session } = this.#peer
    for (const frame of got) RisingNumbers.of(this.#world).hear(session, frame)
    this.#waiting.push(...got.map((it) => JSON.stringify(it)), ...more)
    this.#peer.pipe.received.length = 0
    if (!this.#isHeld) this.pass(Infinity)
  }
}
