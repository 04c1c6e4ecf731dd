import type { EntityRequest, MeRow } from '../../src/chat/ask.ts'
import type { UserCard } from '../../src/chat/command.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import { deviceName } from '../../src/chat/devices.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { wantsNotices } from '../../src/push/questions.ts'
import { tellDevice } from '../../src/session/devices.ts'
import { Owed } from '../../src/session/owed.ts'
import type { Session } from '../../src/session/session.ts'
import { group } from '../conformance/topic.ts'
import type { Dice } from './chaos-time.ts'
import { skewOf } from './drawn-clocks.ts'
import { pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { Outside } from './drawn-outside.ts'
import type { Outward } from './drawn-outside.ts'
import { Talk } from './drawn-talk.ts'
import type { World } from './world.ts'

/** A notice may follow what its topic has said so long ago, ms: 2 s, the question about the device, and some steps of the clock. */
const topicMs = 2_300 + limits.requestDeadlineMs
/** What its account has said may have travelled before that. */
const deviceMs = topicMs + limits.requestDeadlineMs

/** A login on a phone. Its times are those at which the cluster has confirmed something. */
interface Stay {
  readonly phone: string
  readonly uid: UserId
  readonly serial: number
  readonly session: Session
  registeredAt: number
  endedAt: number
  /** Somebody has begun to end it. */
  isInDoubt: boolean
  /** Its log-out has yielded to a login that seemed later, also at the second try. */
  hasYielded?: boolean
}

class Notices implements Story {
  readonly entities: readonly string[]
  readonly #world: World
  readonly #dice: Dice
  readonly #uids: readonly UserId[]
  readonly #phones: readonly string[]
  readonly #talk: Talk
  readonly #outside: Outside
  /** With the time at which each began. */
  readonly #underWay = new Map<Stay, number>()
  readonly #stays: Stay[] = []
  /** The highest seq of which each phone and user has heard. */
  readonly #heard = new Map<string, number>()
  readonly #found: string[] = []
  /** Earlier messages were judged. */
  #since = 0

  constructor(world: World, dice: Dice, topic: TopicName, uids: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#uids = uids
    const way = dice.pick(['push', 'web'] as const)
    this.#phones = ['one', 'two'].map((it) => (way === 'web' ? `https://push.example/${it}` : it))
    this.entities = [topic, topic, topic, ...uids, ...this.#phones.map(deviceName)]
    this.#talk = new Talk(world, dice, topic, uids)
    this.#outside = new Outside(world, dice, way, (it) => this.#judge(it))
    this.#logIn(this.#phones[0]!, uids[1]!, 1, 1)
    this.#logIn(this.#phones[1]!, uids.at(-1)!, 1, 1)
  }

  get #now(): number {
    return this.#world.time.now()
  }

  /** Several at a time, and often with a pause: a fault needs a notice that waits, a change, and time. */
  moves(): Move[] {
    const dice = this.#dice
    const steps = Array.from({ length: 1 + dice.below(4) }, () => {
      const [name, move] = dice.pick(this.#singleMoves())
      const ms = dice.pick([0, 0, 0, 0, 0, 0, 0, 0, 1_500, 5_500])
      return { name: ms === 0 ? name : `${name}, wait ${ms}`, move, ms }
    })
    const play = async (): Promise<void> => {
      for (const { move, ms } of steps) {
        move()
        await pass(this.#world, ms)
      }
    }
    return [[steps.map(({ name }) => name).join(', '), play]]
  }

  #singleMoves(): Move[] {
    const dice = this.#dice
    if (dice.chance(60)) return this.#talk.moves()
    if (dice.chance(25)) return this.#outside.moves()
    const [phone, node] = [dice.pick(this.#phones), 1 + dice.below(3)]
    const uid = dice.pick([...this.#uids, ...this.#uids.slice(1)])
    const { hub } = this.#world.node(node)
    const ask = async (): Promise<void> => {
      const card = (await hub.ask(uid, { kind: 'card' })) as UserCard | undefined
      if (card?.state === 'ok') this.#logIn(phone, uid, card.serial, node)
    }
    const logIn: Move = [`${uid} logs in on ${phone} at ${node}`, () => void ask()]
    if (dice.chance(70)) return [logIn, logIn, [`${phone} logs out`, () => this.#logOut(phone)]]
    const end = (what: string, request: EntityRequest): Move => [
      `${what} ${uid} at ${node}`,
      () => {
        const stays = this.#stays.filter((stay) => stay.uid === uid)
        void hub.order(uid, request).then((answer) => {
          if (!(answer instanceof Unanswered)) this.#end(stays)
        })
      },
    ]
    if (dice.chance(5)) return [end('delete', { kind: 'close', admin: 'root' })]
    const ok = { kind: 'set-state', state: 'ok' } as const
    const resume: Move = [`resume ${uid}`, () => void hub.order(uid, ok)]
    const suspend = end('suspend', { kind: 'set-state', state: 'susp' })
    return [resume, resume, resume, suspend, end('log out', { kind: 'revoke', by: '' })]
  }

  async wrongs(): Promise<string[]> {
    const talk = this.#talk
    if (await this.#outside.recovers()) {
      for (const stay of this.#stays) if (!stay.isInDoubt) await this.#judgeSilence(stay)
      this.#since = this.#now
      for (const app of talk.apps.slice(1)) if (app.isIn(talk.topic)) app.leave(talk.topic)
      await pass(this.#world, 0)
      talk.visitors.clear()
      for (const app of talk.apps) if (app.isIn(talk.topic)) talk.visitors.add(app.uid)
    }
    return [...this.#found, ...this.#outside.wrongs()]
  }

  #logIn(phone: string, uid: UserId, serial: number, node: number): void {
    const { hub, clock, timers, sockets } = this.#world.node(node)
    const earlier = this.#stays.filter((stay) => stay.phone === phone)
    for (const stay of earlier) stay.isInDoubt = true
    // If clocks differ, one that is still under way may win (docs/internals/push.md). So may one of the same ms.
    const from = skewOf(this.#world) > 0 ? 0 : this.#now
    const rivals = earlier.filter((it) => (this.#underWay.get(it) ?? -1) >= from)
    const order = async (entity: string, request: EntityRequest, until?: number) => {
      const revived = request.kind === 'device-add' ? this.#revive(stay) : []
      const answer = await hub.order(entity, request, until)
      if (answer === null) this.#end(revived)
      if (request.kind === 'device-remove' && request.now !== undefined)
        stay.hasYielded = answer === 'later'
      if (request.kind === 'device-add' && answer === true) {
        stay.registeredAt = this.#now
        this.#end(earlier.filter((it) => it.uid !== uid && !rivals.includes(it)))
      }
      return answer
    }
    const counter = noMetrics.counter('', '')
    const metrics = { owed: noMetrics.gauge('', ''), givenUp: counter, deviceRetries: counter }
    const system = { clock, timers, logger: silentLogger, metrics }
    const deps = { ...system, topics: { order }, options: { takesDevices: true } }
    const facts = { uid, serial, device: phone, lang: 'en', platform: 'ios', sid: '' }
    const session = { ...facts, deps: { ...deps, owed: new Owed(metrics) } } as unknown as Session
    const times = { registeredAt: Infinity, endedAt: Infinity }
    const stay: Stay = { phone, uid, serial, session, ...times, isInDoubt: rivals.length > 0 }
    this.#stays.push(stay)
    this.#underWay.set(stay, this.#now)
    sockets.add(() => [Object.assign(session, { hasEnded: true }), this.#underWay.delete(stay)])
    void tellDevice(session)?.then(() => this.#underWay.delete(stay))
  }

  /** A login whose node still waits for its claim may count behind the next one and its log-out (docs/internals/push.md). */
  #revive(stay: Stay): Stay[] {
    const later = this.#stays.slice(this.#stays.indexOf(stay) + 1)
    if (!later.some(({ phone, session }) => phone === stay.phone && session.device === ''))
      return []
    const revived = { ...stay, endedAt: Infinity, isInDoubt: true }
    this.#stays.unshift(revived)
    return [revived]
  }

  #logOut(phone: string): void {
    const last = this.#stays.findLast((stay) => stay.phone === phone)!
    if (last.session.device === '' || last.session.hasEnded) return
    const stays = this.#stays.filter((stay) => stay.phone === phone && stay.uid === last.uid)
    last.isInDoubt = true
    last.session.device = ''
    const saidAt = this.#now
    void tellDevice(last.session, phone)?.then(() => {
      // One that is held up may take a login by a clock that is ahead for a later one (docs/internals/push.md).
      const isMisled = skewOf(this.#world) > 0 && last.hasYielded === true && this.#now > saidAt
      if (!isMisled) this.#end(stays)
    })
  }

  #end(stays: readonly Stay[]): void {
    for (const stay of stays) stay.endedAt = Math.min(stay.endedAt, this.#now)
  }

  #judge({ data: { user, device, notice }, isTaken }: Outward): void {
    if (notice.what !== undefined) return
    const key = `${device.id} ${user}`
    if (isTaken) this.#heard.set(key, Math.max(this.#heard.get(key) ?? 0, notice.seq))
    const said = this.#talk.said.find(({ seq }) => seq === notice.seq)!
    const wrong = (what: string) => this.#found.push(`${key} hears of ${notice.seq} ${what}`)
    const check = (what: string, at: number, ms: number): void => {
      if (at < said.at) wrong(`which came after ${what}`)
      else if (at < this.#now - ms) wrong(`${this.#now - at} ms after ${what}`)
    }
    const stays = this.#stays.filter(({ phone, uid }) => phone === device.id && uid === user)
    // While an account does not answer, a notice that has waited leaves without its text (operating/push.md).
    const isUnasked = (this.#outside.silentAt.get(user) ?? -Infinity) > this.#now - 2 * deviceMs
    const lateMs = notice.text === '' && isUnasked ? Infinity : deviceMs
    check('the end of the login', Math.max(...stays.map(({ endedAt }) => endedAt)), lateMs)
    if (said.from === user) wrong('which is their own')
    if (notice.text === '') return
    if ((notice.content ?? notice.text) !== said.text) wrong(`as ${notice.text}`)
    const { hears, since } = this.#talk.rights.get(user)!
    if (!hears) check('the loss of a right', since, topicMs)
    check('its deletion', said.goneAt, topicMs)
    const mark = this.#talk.marks.find(({ uid, seq }) => uid === user && seq >= said.seq)
    check('the read mark', mark?.at ?? Infinity, topicMs)
  }

  /** Who was away all the time has heard of the last message that is left. Only its owner of then knows one behind a deleted one. */
  async #judgeSilence({ phone, uid, serial, registeredAt }: Stay): Promise<void> {
    const { topic, said, rights, visitors } = this.#talk
    const last = said.findLast(({ goneAt }) => goneAt === Infinity)
    if (last === undefined || visitors.has(uid)) return
    if (last !== said.at(-1) && last.term !== this.#world.groupOf(topic).term) return
    if (
      last.at <= Math.max(this.#since, this.#outside.forgotAt, registeredAt, rights.get(uid)!.since)
    )
      return
    if ((this.#heard.get(`${phone} ${uid}`) ?? 0) >= last.seq) return
    const card = await truthOf<UserCard | null>(this.#world, uid, { kind: 'card' })
    const row = await truthOf<MeRow | null>(this.#world, topic, { kind: 'row', uid })
    const isOwed = row !== null && wantsNotices(row) && row.read < last.seq
    if (isOwed && card?.state === 'ok' && card.serial === serial)
      this.#found.push(`${phone} ${uid} has not heard of ${last.seq} of ${said.length}`)
  }
}

/**
 * Phones change hands and are logged out, while people write, delete, mute and ban, and the push service is slow or down.
 * No phone gets a notice without the right to it, and who was away hears of the last message (operating/push.md).
 */
export const notices: Tell = async ({ world, uids, clients }, dice) => {
  const isChat = dice.chance(30)
  const topic = isChat ? p2pName(uids[0]!, uids[1]!) : group
  for (const client of clients) client.gone()
  const story = new Notices(world, dice, topic, isChat ? uids.slice(0, 2) : uids)
  for (const each of world.groups.slice(1)) each.elect(1 + dice.below(3))
  await pass(world, 2_500)
  return story
}
