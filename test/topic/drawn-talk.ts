import { J, P, R } from '../../src/chat/access-mode.ts'
import type { Command } from '../../src/chat/command.ts'
import type { TopicEvent } from '../../src/chat/event.ts'
import { decodeMember } from '../../src/chat/member.ts'
import { tables } from '../../src/chat/tables.ts'
import { kindOf } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBytes } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { decodeEffects } from '../../src/partition/effect.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { entityKey, rowKeyOffset } from '../../src/partition/rows.ts'
import { Truth } from './chaos-oracle.ts'
import type { Dice } from './chaos-time.ts'
import { App } from './drawn-links.ts'
import type { Move } from './drawn-links.ts'
import { loggingIn } from './drawn-people.ts'
import type { World } from './world.ts'

export interface Said {
  readonly seq: number
  readonly from: string
  readonly text: string
  readonly at: number
  /** Of the owner that wrote it. */
  readonly term: number
  /** When it was deleted for everybody. */
  goneAt: number
}

/** People write, read, delete, mute, block and leave in one topic. It keeps what has committed there, and when. */
export class Talk {
  readonly topic: TopicName
  readonly said: Said[] = []
  /** Since when each user has the rights for notices, or has not. */
  readonly rights = new Map<UserId, { readonly hears: boolean; readonly since: number }>()
  readonly marks: { readonly uid: UserId; readonly seq: number; readonly at: number }[] = []
  /** Who may have been attached since this was last cleared. */
  readonly visitors = new Set<UserId>()
  readonly apps: App[]
  readonly #world: World
  readonly #dice: Dice
  #count = 0

  constructor(world: World, dice: Dice, topic: TopicName, uids: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.topic = topic
    this.apps = uids.map((uid, at) => new App(world, 1 + dice.below(3), uid, 'abc'[at]!))
    for (const uid of uids) this.rights.set(uid, { hears: true, since: 0 })
    const truth = new Truth()
    const { id, witnesses } = world.groupOf(topic)
    witnesses.push((entries) => {
      for (const entry of entries) {
        truth.committed(id, entry)
        if (entry.data.length > 0) this.#followRows(decodeEffects(entry.data, new Uint8Array(0)))
      }
      const [at, { term }] = [world.time.now(), world.groupOf(topic)]
      for (const [seq, { from, content }] of [...truth.messages(topic)].slice(this.said.length))
        this.said.push({ seq, from, text: JSON.parse(content), at, term, goneAt: Infinity })
    })
    for (const { topics } of world.nodes)
      topics.overhearers.push((name, event) => name === topic && this.#follow(event))
  }

  moves(): Move[] {
    const [dice, { topic }] = [this.#dice, this]
    const at = dice.chance(75) ? 0 : dice.below(this.apps.length)
    const app = this.apps[at]!
    if (app.hasEnded) return [loggingIn(this.#world, this.apps, at, (...it) => this.#begin(...it))]
    const ask = (what: string, command: Command): Move => [
      `${app.sid} ${what}`,
      () => (this.visitors.add(app.uid), app.request(topic, command)),
    ]
    if (!app.isIn(topic)) return [ask('joins', { kind: 'sub' })]
    if (dice.chance(at === 0 ? 60 : 10))
      return [[`${app.sid} writes`, () => app.publish(topic, `text ${++this.#count}`)]]
    if (dice.chance(4)) return [ask('deletes it', { kind: 'del', what: 'topic', hard: true })]
    const { uid: user } = dice.pick(this.apps.filter((other) => other !== app))
    const give = (mode: string) =>
      ask(`gives ${user} ${mode}`, { kind: 'set', sub: { user, mode } })
    const want = (mode: string) => ask(`wants ${mode}`, { kind: 'set', sub: { mode } })
    const seq = Math.max(1, this.said.length - dice.below(2))
    const erase = ask(`erases ${seq}`, {
      kind: 'del',
      what: 'msg',
      delseq: [{ low: seq }],
      hard: true,
    })
    const read: Move = [
      `${app.sid} reads ${seq}`,
      () => app.send(topic, { kind: 'note', what: 'read', seq }),
    ]
    if (at > 0) {
      const quit = ask('quits', { kind: 'leave', unsub: true })
      const leave = ask('leaves', { kind: 'leave', unsub: false })
      return [leave, quit, read, want(dice.pick(['JRWA', 'N'])), want('JRWPA')]
    }
    const remove = ask(`removes ${user}`, { kind: 'del', what: 'sub', user, hard: false })
    const ofAll = [erase, erase, give(dice.pick(['N', 'JWPA'])), give('JRWPA'), give('JRWPA')]
    return kindOf(topic) === 'p2p' ? ofAll : [...ofAll, remove]
  }

  #begin(uid: UserId, serial: number): App {
    const name = `${'abc'[this.apps.findIndex((it) => it.uid === uid)]}${++this.#count}`
    return new App(this.#world, 1 + this.#dice.below(3), uid, name, serial)
  }

  #followRows(effects: readonly Effect[]): void {
    const start = Buffer.from([0x10, ...entityKey(this.topic), tables.member])
    for (const { key, value } of effects) {
      const own = key.subarray(rowKeyOffset)
      if (own.length !== 8 || !start.equals(key.subarray(0, rowKeyOffset))) continue
      const [uid, row] = [userIdFromBytes(own), value && decodeMember(own, value)]
      this.marks.push({ uid, seq: row?.read ?? 0, at: this.#world.time.now() })
      const hears = row?.left === 0 && (row.mode & (J | R | P)) === (J | R | P)
      if (this.rights.get(uid)?.hears !== hears)
        this.rights.set(uid, { hears, since: this.#world.time.now() })
    }
  }

  #follow(event: TopicEvent): void {
    const at = this.#world.time.now()
    const erase = (low: number, hi: number): void => {
      for (const it of this.said)
        if (it.seq >= low && it.seq < hi) it.goneAt = Math.min(it.goneAt, at)
    }
    if (event.kind === 'closed') erase(0, Infinity)
    if (event.kind !== 'pres' || event.onlyUser !== undefined) return
    for (const { low, hi = low + 1 } of event.delseq ?? []) erase(low, hi)
  }
}
