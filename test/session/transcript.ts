import { setTimeout as pause } from 'node:timers/promises'
import { parse, stringify } from 'yaml'
import type { UserCard } from '../../src/chat/command.ts'

import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { Codes } from '../../src/session/codes.ts'
import { PasswordQueue } from '../../src/session/password-queue.ts'
import type { IdSource } from '../../src/session/session-deps.ts'
import { account, World } from '../topic/world.ts'
import { testCost } from './edge-fixture.ts'
import { TranscriptNames } from './transcript-names.ts'
import { VirtualEdge } from './virtual-edge.ts'
import type { VirtualClient } from './virtual-edge.ts'

/*
 * A transcript is a list of blocks with an empty line between them: what clients send, `----`, and
 * all that clients are sent. Lines that begin with # are kept as they are. Messages are written as
 * YAML in one line, which is JSON without most of its quotes.
 *
 *     alice > pub: {topic: grpTeam, content: hello}
 *     ----
 *     alice = ctrl: {topic: grpTeam, code: 202, text: accepted, params: {seq: 1}}
 *     bob < data: {topic: grpTeam, from: usrAlice, seq: 1, content: hello}
 *
 * `=` is an answer: it carried the id of the client's request (`=2`: of its second one in the block),
 * which is left out, as is `ts`. `<` came unasked. `>>` sends the rest of the line as it stands. TIME
 * and TOKEN stand for any.
 *
 * A client that is named first is an account that has just logged in; `alice.phone` is another session
 * of alice. There are three nodes; clients are spread over them, and node 1 owns all topics. Names
 * stand for ids: usrAlice; grpTeam for what was asked for as newTeam, chnNews for its readers;
 * usrNobody and grpNowhere do not exist.
 * `base64(…)` is that text encoded. The other commands are in `commands` below.
 */

/** Runs every block of `script` and returns it with what was really sent. */
export async function runTranscript(script: string): Promise<string> {
  const play = await Play.open()
  const blocks: string[] = []
  for (const block of script.replace(/\n+$/, '').split(/\n{2,}/)) {
    const lines = block.split('\n')
    const end = lines.indexOf('----')
    const input = end < 0 ? lines : lines.slice(0, end)
    const said = input.filter((line) => !line.startsWith('#'))
    const told = await play.run(said)
    const isQuiet = told.length === 0 && said.every((line) => !line.includes(' > '))
    const sent = told.length > 0 ? told : ['nothing']
    blocks.push([...input, ...(isQuiet ? [] : ['----', ...sent])].join('\n'))
  }
  return blocks.join('\n\n') + '\n'
}

interface Player {
  readonly name: string
  readonly client: VirtualClient
  /** Messages and closing that were told of already. */
  told: number
  isClosed: boolean
  /** Ids of its requests in this block, behind those before that have no answer yet. */
  asked: string[]
  readonly answered: Set<string>
}

const nodes = 3
const settleMs = 300
/** Small, so that few messages make a slow reader. */
const queueBounds = { frames: 8, bytes: 64 * 1024 }

/** Accounts, clients and topics of one transcript. */
class Play {
  readonly #world: World
  readonly #edges: readonly VirtualEdge[]
  readonly #names = new TranscriptNames()
  readonly #users = new Map<string, UserId>()
  readonly #players = new Map<string, Player>()
  readonly #passwords: WatchedPasswords[] = []
  /** Methods by which new users must prove an address. */
  readonly #required: string[] = []
  #minted = 0
  #requests = 0

  private constructor(world: World) {
    this.#world = world
    this.#edges = world.nodes.map((node) => {
      const edge = new VirtualEdge(world, node, queueBounds, this.#ids)
      const passwords = new WatchedPasswords(edge.deps)
      this.#passwords.push(passwords)
      // Every code is 123456.
      const codes = new Codes({
        ...edge.deps,
        sender: { methods: ['email', 'tel'], send: () => true },
        required: this.#required,
        fixedCode: '123456',
      })
      return Object.assign(edge, { deps: { ...edge.deps, passwords, codes } })
    })
  }

  static async open(): Promise<Play> {
    return new Play(await new World(nodes).start(1))
  }

  /** Carries out the lines, one behind the other without a pause, and tells what came of it. */
  async run(lines: readonly string[]): Promise<string[]> {
    for (const line of lines) await this.#carryOut(line)
    await this.#settle(settleMs)
    return [...this.#players.values()].flatMap((player) => this.#tell(player))
  }

  async #carryOut(line: string): Promise<void> {
    const [, name = '', sign, rest = ''] = /^([\w.]+) (>>?) (.*)$/.exec(line) ?? []
    if (sign !== undefined) return this.#say(await this.#player(name), sign === '>>', rest)
    for (const [pattern, command] of this.#commands) {
      const words = pattern.exec(line)
      if (words !== null) return command(...words.slice(1))
    }
    throw new Error(`no such command: ${line}`)
  }

  readonly #commands: readonly [RegExp, (...words: string[]) => void | Promise<void>][] = [
    // given grpTeam of alice, bob: alice made it, all are attached to it. chnNews: a channel.
    [/^given (grp|chn)(\w+) of (.*)$/, (kind, name, who) => this.#group(kind!, name!, list(who!))],
    // given alice, bob on me: they are attached to that topic.
    [/^given (.*) on (\w+)$/, (who, topic) => this.#attach(list(who!), topic!)],
    // dave connects: says nothing, and has not logged in. The account is not made.
    [/^(\w+) connects$/, (name) => void this.#connect(name!)],
    [/^([\w.]+) is cut off$/, async (name) => (await this.#player(name!)).client.cut()],
    [
      /^([\w.]+) stops reading$/,
      async (name) => {
        const { pipe } = (await this.#player(name!)).client
        Object.assign(pipe, { isStalled: true, room: 0 })
      },
    ],
    [/^([\w.]+) reads on$/, async (name) => (await this.#player(name!)).client.pipe.letGo()],
    // Others speak 0.25.
    [
      /^([\w.]+) speaks 0\.(\d+)$/,
      async (name, minor) => {
        ;(await this.#player(name!)).client.session.version = Number(minor)
      },
    ],
    // The `ua` of its {hi}.
    [
      /^([\w.]+) runs (.*)$/,
      async (name, agent) => {
        ;(await this.#player(name!)).client.session.userAgent = agent!
      },
    ],
    [/^new users must prove an e-mail address$/, () => void this.#required.push('email')],
    [/^wait ([\d.]+) s$/, (seconds) => this.#settle(Number(seconds) * 1_000)],
    [/^node (\d) dies$/, (node) => this.#world.kill(Number(node))],
    [
      /^node (\d) owns all topics$/,
      (node) => this.#world.groups.slice(1).forEach((group) => group.elect(Number(node))),
    ],
    // What one node sends to another is lost, and neither notices.
    [/^node (\d) is not heard by node (\d)$/, (a, b) => void this.#world.cut.add(`${a} ${b}`)],
  ]

  // --- clients ---

  #say(player: Player, isText: boolean, rest: string): void {
    const text = this.#names.real(rest)
    if (isText) return player.client.sayText(text)
    const message = parse(`{${text}}`) as Record<string, { id?: string }>
    const [verb = ''] = Object.keys(message)
    const body = message[verb]
    if (typeof body === 'object' && verb !== 'note' && body.id === undefined) {
      message[verb] = { id: String(++this.#requests), ...body }
    }
    const id = message[verb]?.id
    if (typeof id === 'string') player.asked.push(id)
    const made = /"(?:topic|user)":"n(?:ew|ch)(\w+)"/.exec(JSON.stringify(message))?.[1]
    if (made !== undefined) this.#names.next = made
    player.client.say(message)
  }

  async #player(name: string): Promise<Player> {
    const known = this.#players.get(name)
    if (known !== undefined) return known
    const [user = ''] = name.split('.')
    const player = this.#connect(name)
    const { tokens, topics, clock } = player.client.session.deps
    const uid = await this.#account(user)
    const asked = topics.ask(uid, { kind: 'card' }, clock.monotonic() + 4_000)
    await this.#settle(settleMs)
    const { serial } = (await asked) as UserCard
    const expires = clock.now() + 86_400_000
    const level = user === 'root' ? 'root' : 'auth'
    const secret = tokens.issue({ uid, level, login: user, serial, expires, features: 1 })
    player.client.say({ hi: { id: 'hi', ver: '0.25', ua: `${name}/1.0` } })
    player.client.say({ login: { id: 'login', scheme: 'token', secret } })
    await this.#quietly([player])
    return player
  }

  /** Sessions are spread over the nodes in the order in which they come. */
  #connect(name: string): Player {
    const index = this.#players.size
    const client = this.#edges[index % nodes]!.open(`s${index}`)
    const player = {
      name,
      client,
      told: 0,
      isClosed: false,
      asked: [],
      answered: new Set<string>(),
    }
    this.#players.set(name, player)
    return player
  }

  async #account(name: string): Promise<UserId> {
    const known = this.#users.get(name)
    if (known !== undefined) return known
    this.#names.next = name
    const uid = this.#ids.user()
    this.#users.set(name, uid)
    await account(this.#world, 1, uid, name, name === 'root' ? 'root' : 'auth')
    return uid
  }

  // --- what is given ---

  async #group(kind: string, name: string, who: readonly string[]): Promise<void> {
    const [first = '', ...others] = who
    await this.#attach([first], `${kind === 'grp' ? 'new' : 'nch'}${name}`)
    await this.#attach(others, kind + name)
  }

  async #attach(who: readonly string[], topic: string): Promise<void> {
    const players: Player[] = []
    for (const name of who) players.push(await this.#player(name))
    for (const player of players) {
      this.#say(player, false, `sub: {topic: ${topic}}`)
      await this.#quietly([...this.#players.values()])
    }
  }

  /** Lets happen what is under way; nobody is told of it, unless it went wrong. */
  async #quietly(players: readonly Player[]): Promise<void> {
    await this.#settle(settleMs)
    for (const player of players) {
      const wrong = player.client.got.slice(player.told).find((m) => m.ctrl?.code >= 400)
      if (wrong !== undefined) throw new Error(`${player.name}: ${JSON.stringify(wrong)}`)
      player.told = player.client.got.length
      player.asked = []
    }
  }

  /** Also until no password is being hashed, which takes real time. */
  async #settle(ms: number): Promise<void> {
    await this.#world.settle(ms)
    for (const passwords of this.#passwords) {
      if (passwords.pending === null) continue
      while (passwords.pending !== null) {
        await Promise.race([passwords.pending, pause(20)])
        await this.#world.settle(10)
      }
      await this.#world.settle(settleMs)
    }
  }

  readonly #ids: IdSource = {
    user: () => {
      const uid = userIdFromBigInt(1_000n + BigInt(++this.#minted))
      this.#names.add(uid, this.#names.next)
      return uid
    },
    group: () => {
      const topic = grpTopic(99, ++this.#minted)
      this.#names.add(topic, this.#names.next)
      return topic
    },
    session: () => 's',
  }

  // --- what is told ---

  #tell(player: Player): string[] {
    const { name, client } = player
    const { asked, answered } = player
    const lines = client.got.slice(player.told).map((message) => this.#line(player, message))
    player.asked = asked.filter((id) => !answered.has(id))
    player.told += lines.length
    if (client.closing !== null && !player.isClosed) {
      player.isClosed = true
      lines.push(`${name} is closed: ${client.closing}`)
    }
    return lines
  }

  #line(
    { name, asked, answered }: Player,
    message: Record<string, Record<string, unknown>>,
  ): string {
    const [kind = ''] = Object.keys(message)
    const { id, ts: _, ...body } = message[kind]!
    const nth = typeof id === 'string' ? asked.indexOf(id) + 1 : 0
    if (typeof id === 'string') answered.add(id)
    const sign = nth === 0 ? '<' : asked.length > 1 ? `=${nth}` : '='
    const told = nth === 0 && id !== undefined ? { id, ...body } : body
    const flow = { collectionStyle: 'flow', flowCollectionPadding: false, lineWidth: 0 } as const
    const text = stringify({ [kind]: JSON.parse(this.#names.shown(JSON.stringify(told))) }, flow)
    return `${name} ${sign} ${text.trim().slice(1, -1)}`
  }
}

const list = (names: string): string[] => names.split(/, | and /)

/** Tells when it has done what it was asked. */
class WatchedPasswords extends PasswordQueue {
  pending: Promise<unknown> | null = null

  constructor({ clock, timers, topics }: VirtualEdge['deps']) {
    super({ cost: testCost, clock, timers, debts: topics.debts, refused: { add() {} } })
  }

  override check(...it: Parameters<PasswordQueue['check']>): ReturnType<PasswordQueue['check']> {
    return this.#watch(super.check(...it))
  }

  override hash(...it: Parameters<PasswordQueue['hash']>): ReturnType<PasswordQueue['hash']> {
    return this.#watch(super.hash(...it))
  }

  #watch<T>(work: Promise<T>): Promise<T> {
    const pending = work.finally(() => {
      if (this.pending === pending) this.pending = null
    })
    this.pending = pending
    return pending
  }
}
