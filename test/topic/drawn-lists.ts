import type { EntityRequest } from '../../src/chat/ask.ts'
import type { Command, UserCard } from '../../src/chat/command.ts'
import type { TopicEvent } from '../../src/chat/event.ts'
import { clientTopicName, grpTopic, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import type { Scene } from '../conformance/topic.ts'
import type { Dice } from './chaos-time.ts'
import { App, pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import type { World } from './world.ts'

/** News wait so long for a list, ms. A later list may undo them (protocol.md 6.2). */
const listMs = 2_000

/** A chat, as an app shows it in its list. */
class Row {
  want = ''
  given = ''
  seq = 0
  read = 0
  online = false
  cards = ''
  /** The rights that were lacking at some time since the row was fetched. News that need them did not come. */
  #lacked = ''

  has(right: string): boolean {
    return this.want.includes(right) && this.given.includes(right)
  }

  fill(row: any): void {
    this.#lacked = ''
    this.change(row.acs)
    this.seq = row.seq ?? 0
    this.read = row.read ?? 0
    this.online = row.online === true
    this.cards = JSON.stringify([row.public, row.private])
  }

  change({ want, given }: { want?: string; given?: string }): void {
    this.want = changed(this.want, want)
    this.given = changed(this.given, given)
    for (const right of 'JRP') if (!this.has(right)) this.#lacked += right
  }

  /** What must be as in a new list. */
  promised(): Record<string, string | number | boolean> {
    const { want, given, seq, read, online, cards } = this
    const had = (rights: string) => rights.split('').every((it) => !this.#lacked.includes(it))
    return {
      want,
      online,
      ...(want.includes('J') ? { given } : {}),
      ...(had('J') ? { cards } : {}),
      ...(had('JRP') ? { seq, unread: seq - read } : {}),
    }
  }
}

/** As protocol.md 4.6 says. */
export function changed(mode: string, change = '+'): string {
  const rights = new Set(/^[+-]/.test(change) ? mode : '')
  let adds = true
  for (const sign of change) {
    if (sign === '+' || sign === '-') adds = sign === '+'
    else if (adds) rights.add(sign)
    else rights.delete(sign)
  }
  return 'JRWPASDO'
    .split('')
    .filter((right) => rights.has(right))
    .join('')
}

/** Fetches its list once, and then follows the news on `me` as the JavaScript SDK does. It asks again if an answer fails or is late. */
export class Keeper extends App {
  readonly rows = new Map<string, Row>()
  readonly #hub: World['nodes'][number]['hub']
  readonly #groups: readonly TopicName[]
  /** The first is under way. */
  readonly #requests: Command[] = []
  /** By id. */
  readonly #sent: { readonly command: Command; readonly at: number }[] = []

  constructor(groups: readonly TopicName[], ...login: ConstructorParameters<typeof App>) {
    super(...login)
    const [world, node] = login
    this.#hub = world.node(node).hub
    this.#groups = groups
    if (this.isRefused) this.gone()
    this.#add({ kind: 'sub', get: { what: ['sub'] } })
  }

  protected override take({ pres, meta, ctrl }: any): void {
    const sent = this.#sent[(ctrl ?? meta)?.id]
    const isLate = meta !== undefined && this.now - sent!.at >= listMs
    if (isLate || ctrl?.code >= 500) return this.#add(sent!.command)
    for (const row of meta?.sub ?? []) this.#rowOf(row.topic).fill(row)
    if (pres !== undefined && pres.src !== 'me' && pres.tgt === undefined) this.#follow(pres)
  }

  #follow({ what, src, seq = 0, act, dacs }: any): void {
    const row = this.rows.get(src)
    if (row === undefined) {
      if (what === 'acs' && dacs.want !== 'N' && dacs.given !== 'N') this.#rowOf(src).change(dacs)
      if (what === 'acs' || what === 'msg') this.#fetch(src)
      return
    }
    if (what === 'on' || what === 'off') row.online = what === 'on'
    // The user has read what they write. The row knows better of an old message: it may be of an earlier stay.
    const isOwn = what === 'msg' && act === undefined && seq > row.seq
    if (what === 'read' || isOwn) row.read = Math.max(row.read, seq)
    if (what === 'msg') row.seq = Math.max(row.seq, seq)
    if (what === 'acs') row.change(dacs)
    if (what === 'upd') this.#fetch(src)
    if (what === 'gone') this.rows.delete(src)
  }

  #rowOf(name: string): Row {
    if (!this.rows.has(name)) this.rows.set(name, new Row())
    return this.rows.get(name)!
  }

  #fetch(name: string): void {
    const asChan = name.startsWith('chn')
    const topic = name.startsWith('usr')
      ? p2pName(this.uid, name as UserId)
      : this.#groups.find((it) => clientTopicName(it, this.uid, asChan) === name)!
    this.#add({ kind: 'get', query: { what: ['sub'], sub: { topic } } })
  }

  #add(command: Command): void {
    if (this.#requests.push(command) === 1) queueMicrotask(() => this.#send())
  }

  #send(): void {
    if (this.hasEnded) return
    const command = this.#requests[0]!
    const id = `${this.#sent.push({ command, at: this.now }) - 1}`
    const request = { id, said: 'me', topic: meTopic(this.uid), asChan: false, command }
    this.#hub.request(this, request, () => {
      this.#requests.shift()
      if (this.#requests.length > 0) queueMicrotask(() => this.#send())
    })
  }
}

/** Another device of a user, on which they act. */
class Device extends App {
  /** Hears the number of each message that it has written. */
  wrote = (_seq: number): void => {}

  protected override take({ ctrl }: any): void {
    if (ctrl?.code === 202) this.wrote(ctrl.params.seq)
  }
}

const channel = grpTopic(77, 89)

class Lists implements Story {
  readonly entities: readonly string[]
  readonly #world: World
  readonly #dice: Dice
  readonly #topic: TopicName
  readonly #users: readonly [ann: UserId, ben: UserId]
  readonly #chat: TopicName
  readonly #withFates: boolean
  /** Of the latest login of each. */
  readonly #serials = [1, 1]
  readonly #keepers: Keeper[]
  readonly #devices: App[]
  #count = 0
  #last = 0
  /** Whether Ben was a reader of the channel when he was last in it. */
  #reads: boolean | undefined
  #isRenamed = false

  constructor({ world, uids }: Scene, dice: Dice, topic: TopicName, withFates: boolean) {
    this.#world = world
    this.#dice = dice
    this.#topic = topic
    this.#users = [uids[0]!, uids[1]!]
    this.#chat = p2pName(...this.#users)
    this.#withFates = withFates
    this.entities = [topic, topic, topic, ...this.#users]
    for (const { topics } of world.nodes)
      topics.overhearers.push((name, event) => this.#follow(name, event))
    this.#keepers = [this.#keep(0), this.#keep(1)]
    this.#devices = [this.#act(0), this.#act(1)]
  }

  moves(): Move[] {
    const [dice, topic] = [this.#dice, this.#topic]
    const at = dice.below(2)
    const [app, keeper] = [this.#devices[at]!, this.#keepers[at]!]
    if (this.#withFates && dice.chance(app.hasEnded ? 50 : 5)) return this.#orders(at)
    if (app.hasEnded || keeper.hasEnded)
      return [[`${app.sid} logs in again`, () => void this.#logIn(at)]]
    if (dice.chance(6)) return [[`${keeper.sid} starts again`, () => this.#restart(at)]]
    const user = this.#users[1 - at]!
    const asChan = topic === channel && at === 1 && dice.chance(60)
    const ask = (what: string, command: Command, where = topic): Move => [
      `${app.sid} ${what}${asChan ? ' as reader' : ''}`,
      () => app.request(where, command, asChan),
    ]
    const card = { fn: `${this.#count++}` }
    const rename = { kind: 'set', desc: { public: card } } as const
    const me = meTopic(app.uid)
    const isChat = topic === this.#chat
    if (isChat && dice.chance(12))
      return [app.isIn(me) ? ask('renames me', rename, me) : ask('me', { kind: 'sub' }, me)]
    if (!app.isIn(topic)) return [ask('joins', { kind: 'sub' })]
    if (dice.chance(30)) return [[`${app.sid} writes`, () => app.publish(topic, 'hi')]]
    if (dice.chance(isChat ? 8 : 1))
      return [ask('deletes it', { kind: 'del', what: 'topic', hard: true })]
    const seq = Math.max(1, this.#last - dice.below(2))
    const hard = dice.chance(50)
    const mode = dice.pick(['N', 'JRW', 'JWP', 'JRWP', 'JRWPA', 'JRWPA'])
    const wish = !isChat && at === 0 ? `${mode}O` : mode
    const said = clientTopicName(topic, app.uid, asChan)
    const read = () => app.send(topic, { kind: 'note', what: 'read', seq }, said)
    return [
      ask('leaves', { kind: 'leave', unsub: false }),
      ask('quits', { kind: 'leave', unsub: true }),
      ask(`erases ${seq} ${hard}`, { kind: 'del', what: 'msg', delseq: [{ low: seq }], hard }),
      [`${app.sid} reads ${seq}`, read],
      ask(`gives ${mode}`, { kind: 'set', sub: { user, mode } }),
      ask(`wants ${wish}`, { kind: 'set', sub: { mode: wish } }),
      ask('comments', { kind: 'set', desc: { private: card } }),
      ask('renames it', rename),
      ask('removes', { kind: 'del', what: 'sub', user, hard: false }),
    ]
  }

  #follow(name: string, event: TopicEvent): void {
    if (name !== channel || event.kind !== 'modes' || event.uid !== this.#users[1]) return
    if (!event.member) return
    this.#isRenamed ||= this.#reads === (event.reader !== true)
    this.#reads = event.reader === true
  }

  #restart(at: number): void {
    this.#keepers[at]!.gone()
    this.#keepers[at] = this.#keep(at)
  }

  async wrongs(): Promise<string[]> {
    // If it is lost that a reader became a member, or the other way round, apps keep the other name (protocol.md 12.7).
    if (this.#isRenamed && !this.#keepers[1]!.hasEnded) this.#restart(1)
    this.#isRenamed = false
    // Nobody hears of the new card of a user who has left the chat, until they are back.
    const stays = (uid: UserId) => truthOf(this.#world, this.#chat, { kind: 'row', uid })
    const [ann, ben] = this.#users
    const isWhole = (await stays(ann)) !== null && (await stays(ben)) !== null
    const fresh = this.#keepers.map((keeper, at) => (keeper.hasEnded ? null : this.#keep(at)))
    await pass(this.#world, 100)
    // A list takes more turns of promises than that has. No time passes in these.
    for (let turns = 0; turns < 100; turns++) await Promise.resolve(this.#world.time.advance(0))
    const found = fresh.flatMap((it, at) =>
      it ? differences(this.#keepers[at]!, it, isWhole) : [],
    )
    for (const keeper of fresh) keeper?.gone()
    return found
  }

  /** What administrators do. */
  #orders(at: number): Move[] {
    const [uid, node] = [this.#users[at]!, 1 + this.#dice.below(3)]
    const order = (what: string, request: EntityRequest): Move => [
      `${what} ${this.#devices[at]!.sid}`,
      () => void this.#world.node(node).hub.order(uid, request),
    ]
    if (this.#devices[at]!.hasEnded) return [order('resume', { kind: 'set-state', state: 'ok' })]
    if (this.#dice.chance(15)) return [order('delete', { kind: 'close', admin: 'root' })]
    return [order('suspend', { kind: 'set-state', state: 'susp' })]
  }

  async #logIn(at: number): Promise<void> {
    const asked = this.#world.node(1).hub.ask(this.#users[at]!, { kind: 'card' })
    const card = (await asked) as UserCard | null | undefined
    if (card?.state !== 'ok' || card.serial < this.#serials[at]!) return
    const isOut = this.#keepers[at]!.hasEnded || this.#devices[at]!.hasEnded
    if (card.serial === this.#serials[at] && !isOut) return
    this.#serials[at] = card.serial
    this.#restart(at)
    this.#devices[at]!.gone()
    this.#devices[at] = this.#act(at)
  }

  #keep(at: number): Keeper {
    return new Keeper([group, channel], ...this.#login(at))
  }

  #act(at: number): App {
    const app = new Device(...this.#login(at))
    app.wrote = (seq) => (this.#last = seq)
    if (app.isRefused) app.gone()
    return app
  }

  #login(at: number): ConstructorParameters<typeof App> {
    const [node, name] = [1 + this.#dice.below(3), `${at === 0 ? 'ann' : 'ben'}${this.#count++}`]
    return [this.#world, node, this.#users[at]!, name, this.#serials[at]]
  }
}

function listsOf(withFates: boolean): Tell {
  return async (scene, dice) => {
    const { world, uids, clients } = scene
    const chat = p2pName(uids[0]!, uids[1]!)
    const topic = dice.pick(withFates ? [group, chat, channel, channel] : [group, chat])
    await clients[0]!.sub(chat)
    if (topic === channel) await clients[0]!.sub(channel, { create: 'chn' }, 'nch1')
    for (const client of clients) client.gone()
    await pass(world, 2_000)
    const story = new Lists(scene, dice, topic, withFates)
    await pass(world, 100)
    return story
  }
}

/**
 * Two users keep their lists on `me`, while on other devices they write, read and delete, invite, mute, ban and leave, and
 * change their cards. In the end each list is like one that is fetched anew.
 */
export const lists = listsOf(false)

/** The same, also in a channel, while their accounts are suspended and deleted. */
export const listsWithFates = listsOf(true)

export function differences({ sid, rows }: Keeper, fresh: Keeper, withCards: boolean): string[] {
  return [...new Set([...rows.keys(), ...fresh.rows.keys()])].flatMap((name) => {
    const [kept, truth] = [rows.get(name)?.promised(), fresh.rows.get(name)?.promised()]
    if (kept === undefined) return [`${sid} lacks ${name}`]
    if (truth === undefined) return [`${sid} still has ${name}`]
    return Object.keys(kept)
      .filter((key) => withCards || key !== 'cards' || !name.startsWith('usr'))
      .filter((key) => key !== 'unread' || !name.startsWith('chn')) // the marks of readers are never told
      .filter((key) => key in truth && kept[key] !== truth[key])
      .map((key) => `${sid} has ${key} ${kept[key]} and not ${truth[key]} in ${name}`)
  })
}
