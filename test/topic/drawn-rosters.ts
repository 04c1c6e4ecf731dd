import { A, J, O, R, S } from '../../src/chat/access-mode.ts'
import type { Command } from '../../src/chat/command.ts'
import type { TopicEvent } from '../../src/chat/event.ts'
import { clientTopicName, grpTopic, kindOf, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import type { Dice } from './chaos-time.ts'
import { alive, App, pass } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { changed } from './drawn-lists.ts'
import type { World } from './world.ts'

const channel = grpTopic(77, 89)
/** News wait so long for a list, ms. A later list may undo them (protocol.md 6.2). */
const listMs = 2_000
const enter = { kind: 'sub', get: { what: ['sub'] } } as const

interface Row {
  want: string
  given: string
  read: number
  recv: number
}

/** Fetches the members when it opens the topic, and then follows the news and its own answers. */
class Viewer extends App {
  readonly rows = new Map<string, Row>()
  /** All users whom any frame has named under the topic's name for readers, and under that for members. */
  readonly named = { chn: new Set<string>(), grp: new Set<string>() }
  /** It has a whole list, which came in time. */
  hasList = false
  /** The place in the story at which it has asked for that. */
  since = 0
  last = 0
  #askedAt = 0
  /** Since then. Messages do not wait for a list. */
  #written: { readonly from: string; readonly seq: number }[] = []

  open(topic: TopicName, asChan: boolean, since: number): void {
    if (!this.request(topic, enter, asChan)) return
    this.since = since
    this.hasList = false
    this.#askedAt = this.now
    this.#written = []
  }

  sendKept(): void {
    for (const [, frame] of this.kept.splice(0)) this.take(frame, undefined)
  }

  override ease(): void {
    this.sendKept()
    super.ease()
  }

  protected override take(frame: any, asked: Command | undefined): void {
    const { data, info, pres, meta, ctrl } = frame
    const named = (data ?? info ?? pres ?? meta ?? ctrl).topic?.startsWith('chn') ? 'chn' : 'grp'
    for (const [uid] of JSON.stringify(frame).matchAll(/usr[\w-]{11}/g)) this.named[named].add(uid)
    if (meta?.sub !== undefined) this.#fill(meta.sub)
    if (data?.from !== undefined) this.#written.push(data)
    for (const { from, seq } of meta ? this.#written : data?.from ? [data] : [])
      this.#mark(from, 'read', seq)
    if (info?.what === 'read' || info?.what === 'recv') this.#mark(info.from, info.what, info.seq)
    if (pres?.what === 'acs') this.#change(pres.src ?? this.uid, pres.dacs)
    if (ctrl?.params?.acs !== undefined) this.#change(ctrl.params.user ?? this.uid, ctrl.params.acs)
    if (asked?.kind === 'del' && asked.what === 'sub' && ctrl?.code === 200)
      this.#change(asked.user!, { want: 'N', given: 'N' })
    this.last = Math.max(this.last, data?.seq ?? 0)
  }

  #fill(rows: readonly any[]): void {
    this.rows.clear()
    for (const { user, acs, read = 0, recv = 0 } of rows) {
      this.#change(user, acs)
      Object.assign(this.#rowOf(user), { read, recv })
    }
    this.hasList = this.now - this.#askedAt < listMs
  }

  #change(uid: string, { want, given }: { want?: string; given?: string }): void {
    const row = this.#rowOf(uid)
    row.want = changed(row.want, want)
    row.given = changed(row.given, given)
  }

  #mark(uid: string, what: 'read' | 'recv', seq: number): void {
    const row = this.#rowOf(uid)
    row[what] = Math.max(row[what], seq)
    row.recv = Math.max(row.recv, row.read)
  }

  #rowOf(uid: string): Row {
    if (!this.rows.has(uid)) this.rows.set(uid, { want: '', given: '', read: 0, recv: 0 })
    return this.rows.get(uid)!
  }
}

class Rosters implements Story {
  readonly entities: readonly string[]
  readonly #world: World
  readonly #dice: Dice
  readonly #topic: TopicName
  /** In the channel the last only reads, and nobody acts on them. */
  readonly #uids: readonly UserId[]
  readonly #apps: Viewer[]
  /** By user and what they may do: whether they may now, and since which place in the story. */
  readonly #may = new Map<string, { readonly may: boolean; readonly since: number }>()
  #count = 0

  constructor(world: World, dice: Dice, topic: TopicName, uids: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#topic = topic
    this.#uids = uids
    this.entities = [topic, topic, topic, topic, topic, ...uids]
    this.#apps = [uids[0]!, ...uids].map((uid) => this.#begin(uid, 1 + dice.below(3)))
    for (const { topics } of world.nodes)
      topics.overhearers.push((name, event) => name === topic && this.#follow(event))
  }

  #begin(uid: UserId, node: number): Viewer {
    return new Viewer(this.#world, node, uid, `${'abc'[this.#uids.indexOf(uid)]}${this.#count++}`)
  }

  #follow(event: TopicEvent): void {
    if (event.kind !== 'modes') return
    const mode = event.member && event.want & event.given & J ? event.want & event.given : 0
    for (const [what, rights] of Object.entries({ read: R, manage: O | A | S })) {
      const [key, may] = [`${event.uid} ${what}`, (mode & rights) !== 0]
      if ((this.#may.get(key)?.may ?? true) !== may)
        this.#may.set(key, { may, since: ++this.#count })
    }
  }

  #couldAllAlong(uid: string, what: 'read' | 'manage', { since }: Viewer): boolean {
    const it = this.#may.get(`${uid} ${what}`)
    return it === undefined || (it.may && it.since <= since)
  }

  #isReader(uid: UserId): boolean {
    return this.#topic === channel && uid === this.#uids[2]
  }

  moves(): Move[] {
    const [dice, topic] = [this.#dice, this.#topic]
    const app = alive(this.#apps, dice, ({ uid }, node) => this.#begin(uid, node))
    const asChan = this.#isReader(app.uid)
    const ask = (what: string, command: Command): Move => [
      `${app.sid} ${what}`,
      () => app.request(topic, command, asChan),
    ]
    if (!app.isIn(topic) || dice.chance(app.hasList ? 3 : 50))
      return [[`${app.sid} opens it`, () => app.open(topic, asChan, this.#count)]]
    const seq = Math.max(...this.#apps.map(({ last }) => last)) - dice.below(2)
    const note = (what: 'read' | 'recv' | 'kp'): Move => [
      `${app.sid} ${what} ${seq}`,
      () =>
        app.send(
          topic,
          { kind: 'note', what, seq: what === 'kp' ? 0 : seq },
          clientTopicName(topic, app.uid, asChan),
        ),
    ]
    const going = [
      ask('leaves', { kind: 'leave', unsub: false }),
      ask('quits', { kind: 'leave', unsub: true }),
    ]
    if (dice.chance(10)) return going
    if (app.isSlow && dice.chance(30)) return [[`${app.sid} eases`, () => app.ease()]]
    if (dice.chance(6)) return [[`${app.sid} is slow`, () => (app.isSlow = true)]]
    const write: Move = [`${app.sid} writes`, () => app.publish(topic, 'text', false)]
    if (dice.chance(45)) return [note('read'), note('read'), note('recv'), note('kp'), write, write]
    const user = dice.pick(this.#uids.filter((uid) => uid !== app.uid && !this.#isReader(uid)))
    const mode = dice.pick(['N', 'JWPA', 'JRPA', 'JRWA', 'JRWPA', 'JRWPA', 'JRWPASDO', 'JRWPASDO'])
    const give = ask(`gives ${user} ${mode}`, { kind: 'set', sub: { user, mode } })
    const want = ask(`wants ${mode}`, { kind: 'set', sub: { mode } })
    const remove = ask(`removes ${user}`, { kind: 'del', what: 'sub', user, hard: false })
    return [give, give, give, want, want, ...(kindOf(topic) === 'grp' ? [remove] : [])]
  }

  async wrongs(): Promise<string[]> {
    for (const app of this.#apps) app.ease()
    await pass(this.#world, 200)
    const found = this.#apps.flatMap((app) => this.#secretsOf(app))
    for (const app of this.#apps.filter((it) => it.isIn(this.#topic) && it.hasList)) {
      const anew = this.#begin(app.uid, 1)
      anew.request(
        this.#topic,
        { ...enter, again: true, attachOnly: true },
        this.#isReader(app.uid),
      )
      await pass(this.#world, 100)
      anew.gone()
      for (const uid of this.#uids) found.push(...this.#differences(app, anew, uid))
    }
    return found
  }

  /** Readers and members of a channel learn nothing of each other (protocol.md 6.2, 7.1). */
  #secretsOf({ sid, uid, named }: Viewer): string[] {
    const known = [...named.chn, ...(this.#isReader(uid) ? named.grp : [])]
    if (!this.#isReader(uid))
      known.push(...[...named.grp].filter((it) => this.#isReader(it as UserId)))
    return known.filter((other) => other !== uid).map((other) => `${sid} has heard of ${other}`)
  }

  #differences(app: Viewer, anew: Viewer, uid: UserId): string[] {
    const [kept, truth] = [app.rows.get(uid), anew.rows.get(uid)]
    const [has, is] = [kept, truth].map((row) => `${row?.want ?? ''}/${row?.given ?? ''}`)
    const found: string[] = []
    const isOwn = uid === app.uid
    const hearsRights = isOwn || this.#couldAllAlong(app.uid, 'manage', app)
    // The answer to a change of a former member's rights says nothing of their membership.
    const isGone = truth === undefined && kept?.want === ''
    if (hearsRights && has !== is && !isGone)
      found.push(`${app.sid} shows ${uid} with ${has}, not ${is}`)
    if (isOwn || ![app.uid, uid].every((it) => this.#couldAllAlong(it, 'read', app))) return found
    for (const what of ['read', 'recv'] as const) {
      const [shown = 0, mark = 0] = [kept?.[what], truth?.[what]]
      // Who leaves and returns begins anew, and no news lowers a mark.
      const isOfEarlierStay = shown > mark && this.#may.has(`${uid} read`)
      if (shown !== mark && !isOfEarlierStay)
        found.push(`${app.sid} shows ${what} ${shown} of ${uid}, not ${mark}`)
    }
    return found
  }
}

/**
 * Apps have a topic open, while its members come, go, read, change each other's rights and pass on the ownership. In the end each shows
 * the rights and marks that a new list has, as far as it was to be told (protocol.md 12.7).
 */
export const rosters: Tell = async ({ world, uids, clients }, dice) => {
  const topic = dice.pick([group, group, channel, p2pName(uids[0]!, uids[1]!)])
  const asChannel = { create: 'chn', desc: { defacs: { auth: 'JRWPS' } } }
  await clients[0]!.sub(topic, topic === channel ? asChannel : {})
  await clients[1]!.sub(topic)
  for (const client of clients) client.gone()
  return new Rosters(world, dice, topic, kindOf(topic) === 'p2p' ? uids.slice(0, 2) : uids)
}
