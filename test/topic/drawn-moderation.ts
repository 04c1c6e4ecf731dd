import type { Command, PubCommand } from '../../src/chat/command.ts'
import type { NoticeReaders } from '../../src/chat/devices.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import { grpTopic, meTopic, p2pName, sysTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import type { Dice } from './chaos-time.ts'
import { Annals } from './drawn-annals.ts'
import { App, alive, pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import type { World } from './world.ts'

/** Ben's group. He invites Ann only when he is shut out. */
const den = grpTopic(77, 66)
/** A plain `{sub}` would lift a block. */
const attachOnly = { kind: 'sub', again: true, attachOnly: true } as const

/** How Ann shuts Ben out. It holds until she lifts it, when all is quiet. */
interface Shield {
  readonly kind: 'block' | 'ban' | 'mute' | 'hide'
  /** The last message when it was acknowledged. */
  after?: number
  /** All has been quiet since, so nothing older is under way. */
  isSettled?: true
}

/** The rights that she gives him, or wants herself. */
const modes = { block: ['N', 'RWPAD'], ban: ['N', 'RWPAD'], mute: ['JRP'], hide: ['JRWAD'] }

class Person extends App {
  heard = (_frame: any, _asked: Command | undefined): void => {}

  protected override take(frame: any, asked: Command | undefined): void {
    this.heard(frame, asked)
  }
}

class Moderation implements Story {
  readonly entities: readonly string[]
  readonly #world: World
  readonly #dice: Dice
  readonly #topic: TopicName
  readonly #ann: UserId
  readonly #ben: UserId
  readonly #apps: Person[]
  readonly #annals: Annals
  #shield: Shield = { kind: 'ban' }
  /** Requests that raise the shield, and those that were made behind it. */
  readonly #shutting = new WeakSet<Command>()
  readonly #late = new WeakSet<Command>()
  /** With the code of the answer. */
  readonly #reports = new Map<PubCommand, number>()
  readonly #found = new Set<string>()
  /** The steps of this round. */
  #log: string[] = []
  #count = 0

  constructor(world: World, dice: Dice, topic: TopicName, [ann, ben]: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#topic = topic
    this.#ann = ann!
    this.#ben = ben!
    this.entities = [...Array(6).fill(topic), ann, ben, den, sysTopic]
    this.#annals = new Annals(world, topic)
    this.#apps = [ann!, ann!, ann!, ben!, ben!].map((uid) => this.#begin(uid))
  }

  get #isUp(): boolean {
    return this.#shield.after !== undefined
  }

  #begin(uid: UserId, node = 1 + this.#dice.below(3)): Person {
    const isAnn = uid === this.#ann
    const app = new Person(this.#world, node, uid, `${isAnn ? 'ann' : 'ben'}${this.#count++}`)
    app.userAgent = this.#isUp ? 'late' : 'early'
    app.heard = (frame, asked) => {
      const code = frame.ctrl?.code
      if (asked?.kind === 'pub' && this.#reports.has(asked)) this.#reports.set(asked, code)
      if (asked !== undefined && this.#shutting.has(asked) && code === 200)
        this.#shield.after ??= this.#annals.messages.size
      if (this.#isUp && (isAnn ? this.#reaches(frame) : this.#betrays(frame, asked)))
        this.#found.add(`despite a ${this.#shield.kind} ${app.sid} gets ${JSON.stringify(frame)}`)
    }
    return app
  }

  /** True if Ben gets through to Ann with this frame. */
  #reaches({ data, info, pres }: any): boolean {
    const { kind, after = 0, isSettled } = this.#shield
    if (kind === 'hide') return false
    const isNew = (seq: number): boolean => {
      const { from, head } = this.#annals.messages.get(seq) ?? {}
      // The server ends a call in the name of the caller.
      return seq > after && from === this.#ben && !/"replace".*"webrtc"/.test(head ?? '')
    }
    if (data !== undefined) return isNew(data.seq)
    if (pres?.what === 'msg') return isNew(pres.seq)
    if (pres?.src === den || pres?.val === '👎' || info?.what === 'kpv') return true
    if (kind !== 'block' || isSettled !== true) return false
    const isOfHim = pres?.src === this.#ben && ['on', 'ua', 'del', 'react'].includes(pres.what)
    return isOfHim || pres?.act === this.#ben || info !== undefined
  }

  /** True if Ben learns by this frame whether or when Ann is here, or what she writes. */
  #betrays({ data, pres, meta }: any, asked: Command | undefined): boolean {
    const { kind, after = 0, isSettled } = this.#shield
    // Without `p2p-delete` a ban in a chat takes only W and A.
    const isMild = kind === 'ban' && this.#topic !== group && !this.#world.limits.p2pDelete
    if (kind === 'mute' || isMild) return false
    if (data !== undefined) return kind === 'ban' && data.seq > after
    const isOfHer = (name?: string): boolean => name === this.#ann || name === group
    if (isOfHer(pres?.src) && ['on', 'ua'].includes(pres.what))
      return isSettled === true || pres.ua === 'late'
    if (meta === undefined || asked === undefined || !this.#late.has(asked)) return false
    const rows = meta.desc === undefined ? (meta.sub ?? []) : [{ ...meta.desc, topic: meta.topic }]
    return rows.some((it: any) => isOfHer(it.topic ?? it.user) && (it.online || it.seen))
  }

  /** Several at once, or he would seldom get to the end of a detour. */
  moves(): Move[] {
    const play = async (): Promise<void> => {
      for (let left = this.#dice.pick([1, 3, 8]); left > 0; left--) {
        const [name, step] = this.#dice.pick(this.#steps())
        this.#log.push(name)
        step()
        await pass(this.#world, 0)
      }
    }
    return [[`from step ${this.#log.length}`, play]]
  }

  #steps(): Move[] {
    const [dice, topic] = [this.#dice, this.#topic]
    if (topic !== group && dice.chance(1)) {
      const { hub } = this.#world.node(1 + dice.below(3))
      const close = { kind: 'close-topic', admin: 'root' } as const
      return [['an operator deletes it', () => void hub.order(topic, close)]]
    }
    const app = alive(this.#apps, dice, ({ uid }, node) => this.#begin(uid, node))
    const me = meTopic(app.uid)
    if (dice.chance(4)) return [this.#report(app)]
    if (!app.isIn(me) && dice.chance(60)) {
      const comes = this.#ask(app, 'comes', { kind: 'sub', get: { what: ['sub'] } }, me)
      const reloads = () => [app.send(topic, attachOnly), comes[1]()]
      return app.isIn(topic) ? [comes] : [comes, [`${app.sid} reloads`, reloads]]
    }
    if (dice.chance(app.uid === this.#ann ? 20 : 3)) return [[`${app.sid} ends`, () => app.gone()]]
    return app.uid === this.#ann ? this.#ofAnn(app) : this.#ofBen(app)
  }

  #ask(app: Person, what: string, command: Command, topic = this.#topic): Move {
    const play = (): void => {
      if (this.#isUp) this.#late.add(command)
      app.request(topic, command)
    }
    return [`${app.sid} ${what}`, play]
  }

  #message(head: string | null = null): PubCommand {
    const keys = { producer: '', n: 0, hash: ++this.#count }
    return { kind: 'pub', ...keys, head, content: `${this.#count}`, noecho: false }
  }

  #report(app: Person): Move {
    const report = this.#message()
    const play = () => app.request(sysTopic, report) && this.#reports.set(report, 0)
    return [`${app.sid} reports ${report.content}`, play]
  }

  #ofAnn(app: Person): Move[] {
    const [dice, topic, { kind }] = [this.#dice, this.#topic, this.#shield]
    const mode = dice.pick(modes[kind])
    const isOwn = kind === 'block' || kind === 'hide'
    const shut: Command =
      kind === 'block' && dice.chance(50)
        ? { kind: 'sub', mode: 'N' }
        : { kind: 'set', sub: isOwn ? { mode } : { user: this.#ben, mode } }
    this.#shutting.add(shut)
    const shuts = this.#ask(app, `${kind}s by ${JSON.stringify(shut)}`, shut)
    const get = { what: ['data'] } as const
    const enters = this.#ask(app, 'enters', { ...attachOnly, get })
    if (!this.#isUp && (isOwn || app.isIn(topic)) && dice.chance(50)) return [shuts]
    const deletes = this.#ask(app, 'deletes it', { kind: 'del', what: 'topic', hard: true })
    if (topic !== group && dice.chance(this.#isUp ? 15 : 3)) return [deletes]
    return [app.isIn(topic) ? this.#ask(app, 'writes', this.#message()) : enters]
  }

  /** What he does behind the shield can be told from what he did before. */
  #ofBen(app: Person): Move[] {
    const [dice, topic, ann] = [this.#dice, this.#topic, this.#ann]
    const ask = (what: string, command: Command, where = topic) =>
      this.#ask(app, what, command, where)
    const get = { what: ['desc', 'sub', 'data'] } as const
    if (topic !== group && this.#isUp && this.#shield.kind !== 'hide' && dice.chance(20)) {
      const sub = dice.pick([{ user: ann }, { user: ann, mode: 'JRWP' }])
      if (!app.isIn(den)) return [ask('enters his group', { kind: 'sub' }, den)]
      return [ask('invites her', { kind: 'set', sub }, den)]
    }
    const own = dice.pick(['N', 'JRWPAD', 'JRWPAD'])
    const anyway = [
      ask('looks', { kind: 'get', query: { what: ['desc', 'sub'] } }),
      ask('lists', { kind: 'get', query: { what: ['sub'] } }, meTopic(app.uid)),
      ask('quits', { kind: 'leave', unsub: true }),
      ask(`wants ${own}`, { kind: 'set', sub: { mode: own } }),
      ask(`enters with ${own}`, { kind: 'sub', mode: own, get }),
    ]
    if (dice.chance(30)) return anyway
    if (!app.isIn(topic)) return [ask('enters', { kind: 'sub', get })]
    const seq = Math.max(1, this.#annals.messages.size - dice.below(2))
    const idempotencyKey = { key: `${++this.#count}`.padStart(16, '0'), request: 1 }
    const sendAt = app.now + dice.pick([600, 3_000])
    const mode = dice.pick(['N', 'JRWPAD', 'JRWPA'])
    return [
      ask('writes', this.#message()),
      ask(`edits ${seq}`, this.#message(`{"replace":":${seq}"}`)),
      ask('calls', this.#message('{"webrtc":"started"}')),
      ask('schedules', { ...this.#message(), idempotencyKey, sendAt }),
      ask('types', { kind: 'note', what: this.#isUp ? 'kpv' : 'kp', seq: 0 }),
      ask('reads', { kind: 'note', what: 'read', seq }),
      ask('reacts', { kind: 'set', react: { seq, val: this.#isUp ? '👎' : '👍' } }),
      ask(`deletes ${seq}`, { kind: 'del', what: 'msg', delseq: [{ low: seq }], hard: true }),
      ask(`gives her ${mode}`, { kind: 'set', sub: { user: ann, mode } }),
    ]
  }

  async wrongs(): Promise<string[]> {
    const found = [...this.#found, ...(await this.#wrongReports())]
    const list = await truthOf<TopicName[]>(this.#world, this.#ann, { kind: 'list' })
    if (list.includes(den)) found.push('she is in his group')
    const seq = this.#annals.messages.size
    if (this.#shield.kind === 'block' && this.#isUp) {
      const ask = { kind: 'notice-readers', seq, from: this.#ben } as const
      const told = await truthOf<NoticeReaders | null>(this.#world, this.#topic, ask)
      if (told !== null && told.readers.length > 0) found.push('she would get a notice')
    }
    if (found.length > 0) return [...found, this.#log.map((it, at) => `${at} ${it}`).join(', ')]
    this.#log = []
    if (this.#isUp) this.#shield.isSettled = true
    if (!this.#isUp || this.#dice.chance(30)) await this.lift()
    return found
  }

  async #wrongReports(): Promise<string[]> {
    const page = this.#world.node(1).hub.inspection.messages(sysTopic, 1, 1_000)
    await pass(this.#world, 0)
    const listed = await page
    if (listed instanceof Unanswered) return ['the reports cannot be read']
    return [...this.#reports].flatMap(([{ content }, code]) => {
      const count = listed.filter((it) => it[4] === content).length
      const [least, most] = [code === 202 ? 1 : 0, code >= 400 && code < 500 ? 0 : 1]
      return count < least || count > most ? [`report ${content} (${code}) is ${count} times`] : []
    })
  }

  /** They make it up, and she chooses what she will do next. A block needs no chat. */
  async lift(): Promise<this> {
    const [dice, topic, uids] = [this.#dice, this.#topic, [this.#ann, this.#ben]]
    const kinds = ['ban', 'mute', 'hide', 'block', 'block'] as const
    this.#shield = { kind: dice.pick(topic === group ? kinds.slice(0, 2) : kinds) }
    if (this.#count < 10 && this.#shield.kind === 'block' && dice.chance(30)) return this
    const apps = uids.map((uid) => this.#begin(uid))
    for (const at of [0, 1, 0, 1]) {
      const give = { kind: 'set', sub: { user: uids[1 - at]!, mode: 'JRWPD' } } as const
      for (const command of [
        { kind: 'sub', mode: topic === group ? '' : 'JRWPAD' },
        give,
      ] as const) {
        apps[at]!.request(topic, command)
        await pass(this.#world, 0)
      }
    }
    for (const app of apps) app.gone()
    return this
  }
}

/**
 * Ann blocks, bans or mutes Ben, or only hides from him. He tries every way to her, and both send reports. Once she has her
 * answer, nothing gets through that she has forbidden. Each report that was accepted is listed once, however many follow.
 */
export const moderation: Tell = async ({ world, uids, clients }, dice) => {
  const chat = p2pName(uids[0]!, uids[1]!)
  const topic = dice.pick([chat, chat, chat, group])
  world.limits.keepMessages = dice.pick([0, 4])
  world.limits.p2pDelete = dice.chance(70)
  await clients[1]!.sub(den, { create: 'grp' })
  if (dice.chance(50))
    for (const command of [{ kind: 'sub' }, { kind: 'leave', unsub: true }] as const)
      await clients[0]!.ask(den, command)
  if (topic !== group) await clients[0]!.ask(group, { kind: 'del', what: 'topic', hard: true })
  for (const client of clients) client.gone()
  return new Moderation(world, dice, topic, uids).lift()
}
