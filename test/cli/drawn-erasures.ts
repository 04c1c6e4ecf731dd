import type { AdminCall } from '../../src/admin/admin-call.ts'
import type { SeenMessage } from '../../src/admin/seen-message.ts'
import { authorsIn } from '../../src/backup/erase.ts'
import { fileIn, nameOf, rowsIn, topicRowOf } from '../../src/backup/row-facts.ts'
import type { AccountFacts } from '../../src/chat/admin-views.ts'
import type { Command, PubCommand } from '../../src/chat/command.ts'
import { decodeManifest } from '../../src/chat/file-manifest.ts'
import { loginNameOf } from '../../src/chat/name.ts'
import { tables } from '../../src/chat/tables.ts'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { fileUrl } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { grpTopic, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdBytes } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { Dice } from '../topic/chaos-time.ts'
import { App, pass, truthOf } from '../topic/drawn-links.ts'
import type { Move, Story } from '../topic/drawn-links.ts'
import { upload } from '../topic/drawn-people.ts'
import { backUp, whenDone } from '../topic/operator.ts'
import type { World } from '../topic/world.ts'
import type { Terminal } from './drawn-terminal.ts'

/** Notes the messages that were acknowledged. */
class Writer extends App {
  readonly written: string[] = []

  protected override take({ ctrl }: any, asked: Command | undefined): void {
    if (asked?.kind === 'pub' && ctrl?.params?.seq !== undefined) this.written.push(asked.content)
  }
}

/** What a round has. `ann` has `name` at first, and is in the first group. `ben` owns the groups. */
interface Cast {
  readonly name: string
  readonly ann: UserId
  readonly ben: UserId
  readonly groups: readonly TopicName[]
  readonly chat: TopicName
  /** With their uploaders. */
  readonly files: ReadonlyMap<FileId, UserId | ''>
}

/**
 * An operator erases a user who writes, joins, leaves, changes their picture and deletes their account, at all nodes. Somebody
 * else takes the name. The operator repeats a command that has failed, as it tells them to.
 */
export class DrawnErasures implements Story {
  readonly #world: World
  readonly #dice: Dice
  readonly #terminal: Terminal
  #cast!: Cast
  #apps: Writer[] = []
  #newcomers: UserId[] = []
  /** Whom the name has led to when the erasure began. */
  #meant: UserId | undefined
  #erasure: Promise<void> | undefined
  #isErased = false
  readonly #takenDown = new Set<FileId>()
  /** By group: messages from this number on are out of the command's reach. */
  readonly #lateFrom = new Map<string, number>()
  /** Groups that the command has told of the erasure. */
  readonly #told = new Set<string>()
  #count = 0

  constructor(world: World, dice: Dice, terminal: Terminal) {
    this.#world = world
    this.#dice = dice
    this.#terminal = terminal
    terminal.beforeAnswer = async (call, { code, body }) => {
      if (code === 200) this.#overhear(call, body as AccountFacts)
      if (!dice.chance(40)) return
      dice.pick(this.#living())[1]()
      await terminal.pause(1)
    }
  }

  /** The command misses a group of which the account has not heard, and one that the user joins anew after it was told and read. */
  #overhear({ method, path }: AdminCall, account: AccountFacts): void {
    const { name, groups } = this.#cast
    if (path === `/v1/users/${name}`) this.#meant ??= account.uid
    if (method === 'GET' && path === `/v1/users/${this.#meant}`) {
      const listed = account.isListWhole ? [...account.topics, ...account.leftTopics] : groups
      for (const group of groups) this.#lateFrom.set(group, listed.includes(group) ? Infinity : 1)
      this.#told.clear()
    }
    const [, group = '', since] =
      /topics\/(grp.+)\/(?:traces|messages\?since=(\d+))/.exec(path) ?? []
    if (since === undefined) this.#told.add(group)
    else if (this.#told.has(group)) this.#lateFrom.set(group, Number(since))
  }

  get entities(): string[] {
    const { name, ann, groups, chat, files } = this.#cast
    return [ann, ann, ...groups, ...groups, chat, loginNameOf(name), [...files.keys()][0]!]
  }

  moves(): Move[] {
    if (this.#erasure === undefined && this.#dice.chance(25))
      return [['erase', () => ((this.#erasure = this.#erase()), pass(this.#world, 300))]]
    if (this.#erasure !== undefined && this.#dice.chance(40))
      return [['wait', () => pass(this.#world, this.#dice.pick([100, 1_000]))]]
    return this.#living()
  }

  #living(): Move[] {
    const [dice, { name, ann, ben, groups, chat, files }] = [this.#dice, this.#cast]
    if (dice.chance(10)) return [[`${name} is taken`, () => void this.#takeName()]]
    const app = dice.pick(this.#apps.filter((it) => !it.hasEnded || it.uid === ben))
    const topic = dice.pick([...groups, ...([ann, ben].includes(app.uid) ? [chat] : [])])
    const ask = (what: string, command: Command, to = topic): Move => [
      `${app.sid} ${what} ${to}`,
      () => app.request(to, command),
    ]
    const file = dice.pick([...files.keys()].slice(0, 2))
    const me = meTopic(app.uid)
    if (app.uid === ann && dice.chance(5))
      return [ask('deletes', { kind: 'del', what: 'user', hard: true }, me)]
    if (app.uid === ann && dice.chance(10))
      return [ask('shows', { kind: 'set', desc: { public: { photo: fileUrl(file, '') } } }, me)]
    if (!app.isIn(topic)) return [ask('joins', { kind: 'sub' })]
    const write = ask('writes in', this.#message([file]))
    if (app.uid === ben) return [write, ask('invites to', { kind: 'set', sub: { user: ann } })]
    const sendAt = this.#world.time.now() + dice.pick([2_100, 2_500, 60_000])
    return [
      write,
      write,
      write,
      ask('schedules in', { ...this.#message([]), sendAt }),
      ask('reacts in', { kind: 'set', react: { seq: 1, val: '👍' } }),
      ask('leaves', { kind: 'leave', unsub: true }),
    ]
  }

  #message(files: FileId[]): PubCommand {
    const hash = ++this.#count
    const idempotencyKey = { key: `${hash}`.padStart(16, '0'), request: 1 }
    const keys = { producer: '', n: 0, hash, idempotencyKey }
    return { kind: 'pub', ...keys, head: null, content: `${hash}`, files, noecho: true }
  }

  async #takeName(): Promise<void> {
    const [terminal, newcomers, apps] = [this.#terminal, this.#newcomers, this.#apps]
    const uid = terminal.newId()
    await terminal.signUp(uid, this.#cast.name)
    if (!(await this.#world.node(1).hub.ask(uid, { kind: 'card' }))) return
    newcomers.push(uid)
    apps.push(new Writer(this.#world, 1 + this.#dice.below(3), uid, `new${this.#count++}`))
  }

  async #erase(): Promise<void> {
    const { name, files } = this.#cast
    const file = this.#dice.pick([...files.keys()])
    if (this.#dice.chance(20)) {
      this.#takenDown.add(file)
      while ((await this.#give(`file delete ${file} --yes`)) !== null);
    }
    for (let who = name; ;) {
      const failure = await this.#give(`users erase ${who} --yes`)
      if (failure === null) break
      // An account that was deleted before the operator came has no name.
      const isGone =
        who === name && this.#meant === undefined && failure.includes(`no user ${name}`)
      if (isGone) this.#meant = this.#cast.ann
      who = isGone ? this.#cast.ann : (/command with (usr\S+)/.exec(failure)?.[1] ?? who)
      await this.#terminal.pause(200)
    }
    this.#isErased = true
  }

  /** As the command tells an operator whose links were held up. */
  async #repeat(): Promise<void> {
    this.#terminal.lostPercent = 0
    await this.#terminal.run(`users erase ${this.#meant} --yes`, 'root')
  }

  /** → why it has failed. */
  async #give(line: string): Promise<string | null> {
    try {
      await this.#terminal.run(line, 'root')
      return null
    } catch (error) {
      if (!(error instanceof CommandFailed)) throw error
      return error.message
    }
  }

  /** Each round has its own users and things. */
  async prepare(): Promise<this> {
    const [world, terminal, name] = [this.#world, this.#terminal, `name${this.#count++}`]
    for (const app of this.#apps) app.gone()
    const [ann, ben] = [terminal.newId(), terminal.newId()]
    const [groups, chat] = [[0, 1].map(() => grpTopic(9, ++this.#count)), p2pName(ann, ben)]
    const files = new Map<FileId, UserId | ''>()
    for (const uid of [ann, ben, ''] as const) files.set(await upload(world, this.#dice, uid), uid)
    const make = async (): Promise<void> => {
      await terminal.signUp(ann, name, { public: { photo: fileUrl([...files.keys()][2]!, '') } })
      await terminal.signUp(ben, `${name}b`)
      for (const group of groups) {
        await terminal.act(ben, group, { kind: 'sub', create: 'grp' })
        await terminal.act(ben, group, this.#message([]))
      }
    }
    await whenDone(world, make())
    for (const partition of world.groups.slice(1)) partition.elect(1 + this.#dice.below(3))
    this.#cast = { name, ann, ben, groups, chat, files }
    this.#apps = [1, 2, 3].map((node) => new Writer(world, node, ann, `ann${this.#count++}`))
    this.#apps.push(new Writer(world, 1 + this.#dice.below(3), ben, `ben${this.#count++}`))
    for (const app of this.#apps) for (const it of [groups[0]!, chat]) app.send(it, { kind: 'sub' })
    await pass(world, 100)
    terminal.lostPercent = 20 // an erasure has many requests, and ends if all nodes lose one
    this.#newcomers = []
    this.#erasure = this.#meant = undefined
    this.#isErased = false
    return this
  }

  async wrongs(): Promise<string[]> {
    const world = this.#world
    this.#erasure ??= this.#erase()
    for (let ms = 0; !this.#isErased && ms < 100_000; ms += 500) await pass(world, 500)
    if (!this.#isErased) return ['the erasure does not end']
    await pass(world, 300)
    const isLate = ({ topic, seq }: SeenMessage) => seq >= (this.#lateFrom.get(topic) ?? Infinity)
    const left = (await this.#messages()).filter(({ from }) => from === this.#meant)
    if (left.length > 0 && left.every(isLate)) await whenDone(world, this.#repeat())
    const found = [...(await this.#wrongAccounts()), ...(await this.#wrongMessages())]
    found.push(...(await this.#wrongRows()))
    await this.prepare()
    return found
  }

  async #wrongAccounts(): Promise<string[]> {
    const { name, ann, ben } = this.#cast
    const found: string[] = []
    for (const uid of [ann, ben, ...this.#newcomers]) {
      const it = await truthOf<AccountFacts>(this.#world, uid, { kind: 'account' })
      if ((it.erased === true) !== (uid === this.#meant)) found.push(`${uid} erased: ${it.erased}`)
      if (uid !== this.#meant && it.state === 'susp') found.push(`${uid} is suspended`)
    }
    const holder = await truthOf(this.#world, loginNameOf(name), { kind: 'name-find' })
    return holder === this.#meant ? [...found, 'the name is not free'] : found
  }

  async #messages(): Promise<SeenMessage[]> {
    const all: SeenMessage[] = []
    for (const topic of [...this.#cast.groups, this.#cast.chat]) {
      const read = this.#terminal.people[0]!.messages(topic, { since: 1 }, 'root')
      const page = await whenDone(this.#world, read)
      if (page.ok) all.push(...page.value.messages)
    }
    return all
  }

  async #wrongMessages(): Promise<string[]> {
    const found: string[] = []
    const contents: string[] = []
    for (const { topic, seq, from, content } of await this.#messages()) {
      if (from === this.#meant) found.push(`message ${seq} of ${topic} stays`)
      contents.push(JSON.stringify(content))
    }
    for (const { uid, written } of this.#apps)
      if (this.#newcomers.includes(uid) && uid !== this.#meant)
        found.push(...written.filter((it) => !contents.includes(it)).map((it) => `${it} is gone`))
    return found
  }

  /** Groups forget an erased user, and just their files go. */
  async #wrongRows(): Promise<string[]> {
    const { groups, files } = this.#cast
    const found: string[] = []
    const id = Buffer.from(userIdBytes(this.#meant!))
    const rows = (await backUp(this.#world)).chunks.flatMap((chunk) => rowsIn(chunk))
    for (const row of rows.flatMap((it) => topicRowOf(it) ?? [])) {
      if (!groups.includes(nameOf(row) as TopicName) || row.table === tables.messages) continue
      if (Buffer.from(row.key).includes(id) || authorsIn(row).includes(this.#meant!))
        found.push(`table ${row.table} of ${nameOf(row)} knows them`)
    }
    for (const [file, uid] of files) {
      const row = rows.find((it) => fileIn(it)?.id === file)
      const isThere = row !== undefined && decodeManifest(row.value!).isDeleted !== true
      const isDue = this.#takenDown.has(file) || uid === this.#meant || uid === ''
      if (isDue ? isThere : row === undefined) found.push(`the file of '${uid}' there: ${isThere}`)
    }
    return found
  }
}
