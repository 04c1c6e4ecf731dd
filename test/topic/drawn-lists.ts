import type { Command } from '../../src/chat/command.ts'
import { clientTopicName, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import { App, pass, truthOf } from './drawn-links.ts'
import type { Move, Tell } from './drawn-links.ts'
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
function changed(mode: string, change = '+'): string {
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
class Keeper extends App {
  readonly rows = new Map<string, Row>()
  readonly #hub: World['nodes'][number]['hub']
  readonly #topics: readonly TopicName[]
  /** The first is under way. */
  readonly #requests: Command[] = []
  /** By id. */
  readonly #sent: { readonly command: Command; readonly at: number }[] = []

  constructor(world: World, node: number, uid: UserId, name: string, topics: readonly TopicName[]) {
    super(world, node, uid, name)
    this.#hub = world.node(node).hub
    this.#topics = topics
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
    const topic = this.#topics.find((it) => clientTopicName(it, this.uid) === name)!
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

/**
 * Two users keep their lists on `me`, while on other devices they write, read and delete, invite, mute, ban and leave, and
 * change their cards. In the end each list is like one that is fetched anew.
 */
export const lists: Tell = async ({ world, uids, clients }, dice) => {
  const [ann, ben] = [uids[0]!, uids[1]!]
  const chat = p2pName(ann, ben)
  const topic = dice.pick([group, chat])
  await clients[0]!.sub(chat)
  for (const client of clients) client.gone()
  await pass(world, 2_000)
  let [count, last] = [0, 0]
  for (const { topics } of world.nodes)
    topics.overhearers.push((_, event) => event.kind === 'data' && (last = event.seq))
  const nameOf = (uid: UserId) => `${uid === ann ? 'ann' : 'ben'}${count++}`
  const keep = (uid: UserId) =>
    new Keeper(world, 1 + dice.below(3), uid, nameOf(uid), [group, chat])
  const act = (uid: UserId) => new App(world, 1 + dice.below(3), uid, nameOf(uid))
  const keepers = [keep(ann), keep(ben)]
  const devices = [act(ann), act(ben)]
  await pass(world, 100)

  const moves = (): Move[] => {
    const at = dice.below(2)
    const app = devices[at]!
    const user = app.uid === ann ? ben : ann
    const ask = (what: string, command: Command, where = topic): Move => [
      `${app.sid} ${what}`,
      () => app.request(where, command),
    ]
    const restart = () => [keepers[at]!.gone(), (keepers[at] = keep(app.uid))]
    if (dice.chance(6)) return [[`${keepers[at]!.sid} starts again`, restart]]
    const card = { fn: `${count++}` }
    const rename = { kind: 'set', desc: { public: card } } as const
    const me = meTopic(app.uid)
    if (topic === chat && dice.chance(12))
      return [app.isIn(me) ? ask('renames me', rename, me) : ask('me', { kind: 'sub' }, me)]
    if (!app.isIn(topic)) return [ask('joins', { kind: 'sub' })]
    if (dice.chance(30)) return [[`${app.sid} writes`, () => app.publish(topic, 'hi')]]
    if (dice.chance(topic === group ? 1 : 8))
      return [ask('deletes it', { kind: 'del', what: 'topic', hard: true })]
    const seq = Math.max(1, last - dice.below(2))
    const hard = dice.chance(50)
    const mode = dice.pick(['N', 'JRW', 'JWP', 'JRWP', 'JRWPA', 'JRWPA'])
    const wish = topic === group && app.uid === ann ? `${mode}O` : mode
    const read = () => app.send(topic, { kind: 'note', what: 'read', seq })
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

  const wrongs = async (): Promise<string[]> => {
    // Nobody hears of the new card of a user who has left the chat, until they are back.
    const stays = (uid: UserId) => truthOf(world, chat, { kind: 'row', uid })
    const isWhole = (await stays(ann)) !== null && (await stays(ben)) !== null
    const fresh = keepers.map(({ uid }) => keep(uid))
    await pass(world, 100)
    const found = keepers.flatMap((keeper, at) => differences(keeper, fresh[at]!, isWhole))
    for (const keeper of fresh) keeper.gone()
    return found
  }
  return { entities: [topic, topic, topic, ann, ben], moves, wrongs }
}

function differences({ sid, rows }: Keeper, fresh: Keeper, withCards: boolean): string[] {
  return [...new Set([...rows.keys(), ...fresh.rows.keys()])].flatMap((name) => {
    const [kept, truth] = [rows.get(name)?.promised(), fresh.rows.get(name)?.promised()]
    if (kept === undefined) return [`${sid} lacks ${name}`]
    if (truth === undefined) return [`${sid} still has ${name}`]
    return Object.keys(kept)
      .filter((key) => withCards || key !== 'cards' || name === group)
      .filter((key) => key in truth && kept[key] !== truth[key])
      .map((key) => `${sid} has ${key} ${kept[key]} and not ${truth[key]} in ${name}`)
  })
}
