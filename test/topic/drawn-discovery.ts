import { rowsIn } from '../../src/backup/row-facts.ts'
import type { AccountFacts, TopicFacts } from '../../src/chat/admin-views.ts'
import type { Command } from '../../src/chat/command.ts'
import { tables } from '../../src/chat/tables.ts'
import { topicFromKey, topicKey } from '../../src/ids/topic-key.ts'
import { fndTopic, grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { entityKey, entityOf, rowKeyOffset } from '../../src/partition/rows.ts'
import { group } from '../conformance/topic.ts'
import type { Dice } from './chaos-time.ts'
import { App, pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { administering, loggingIn } from './drawn-people.ts'
import { Operator, Stopped, backUp, promisesGoOn } from './operator.ts'
import type { Backup } from './operator.ts'
import { Client, account } from './world.ts'
import type { World } from './world.ts'

const aliases = ['alias:lunch', 'alias:chess']
const tags = [...aliases, 'travel', 'music']
const queries = [...tags, 'travel music', 'travel,music']
const seeker = userIdFromBigInt(999n)

/** A user or a group that is not deleted. It is hidden while the user, or the owner, is suspended. */
interface Carrier {
  readonly name: TopicName
  readonly tags: readonly string[]
  readonly isHidden: boolean
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

function differs(what: string, is: readonly string[], should: readonly string[]): string[] {
  const [one, other] = [is, should].map((names) => names.toSorted().join())
  return one === other ? [] : [`${what}: ${one}, not ${other}`]
}

function matches(query: string, { tags: own }: Carrier): boolean {
  return query.split(',').some((part) => part.split(' ').every((tag) => own.includes(tag)))
}

class Discovery implements Story {
  readonly #world: World
  readonly #dice: Dice
  readonly #uids: readonly UserId[]
  readonly #groups = [group]
  readonly #apps: App[]
  readonly #backups: Backup[]
  #restores = 0
  #count = 0

  constructor(world: World, dice: Dice, uids: readonly UserId[], backup: Backup) {
    this.#world = world
    this.#dice = dice
    this.#uids = uids
    this.#backups = [backup]
    this.#apps = [...uids, uids[0]!].map((uid) => this.#begin(uid, 1))
  }

  get entities(): string[] {
    const names = [...tags.map((tag) => `tag:${tag}`), ...aliases.map((tag) => `nam:${tag}`)]
    return [...this.#uids, ...this.#uids.map(fndTopic), ...this.#groups, ...names]
  }

  moves(): Move[] {
    const dice = this.#dice
    const some = dice.pick(this.#groups.slice(-3))
    if (dice.chance(25)) return this.#orders(some)
    const at = dice.below(this.#apps.length)
    const app = this.#apps[at]!
    if (app.hasEnded) return [loggingIn(this.#world, this.#apps, at, (...it) => this.#begin(...it))]
    const ask = (what: string, topic: TopicName, command: Command): Move => [
      `${app.sid} ${what} ${topic}`,
      () => app.request(topic, command),
    ]
    const chosen = [dice.pick(aliases), 'travel', 'music'].filter(() => dice.chance(55))
    const contacts = { kind: 'set', desc: { private: `friend${++this.#count}` } } as const
    const store = ask('stores contacts in', fndTopic(app.uid), contacts)
    const { close } = administering(this.#world, dice, [app.uid], some)
    const race: Move = [`${close[0]} while ${store[0]}`, () => [close[1](), store[1]()]]
    if (dice.chance(12)) return [store, store, race]
    if (dice.chance(10)) {
      const made = grpTopic(this.#count, 1)
      this.#groups.push(made)
      return [
        ask(`makes, with ${chosen.join()},`, made, { kind: 'sub', create: 'grp', tags: chosen }),
      ]
    }
    const topic = dice.pick([meTopic(app.uid), some])
    if (!app.isIn(topic)) return [ask('joins', topic, { kind: 'sub' })]
    const tag = ask(`tags ${chosen.join()}`, topic, { kind: 'set', tags: chosen })
    if (topic !== some) return [tag]
    const admin = { user: dice.pick(this.#uids), mode: 'JRWPAS' }
    return [
      tag,
      tag,
      ask(`lets ${admin.user} inherit`, topic, { kind: 'set', sub: admin }),
      ask('deletes', topic, { kind: 'del', what: 'topic', hard: true }),
    ]
  }

  #orders(topic: TopicName): Move[] {
    const [world, dice] = [this.#world, this.#dice]
    const { close, suspend, resume, give } = administering(world, dice, this.#uids, topic)
    const [uid, backup] = [dice.pick(this.#uids), dice.pick(this.#backups)]
    const restore = (name: string, run: (by: Operator) => Promise<unknown>): Move => [
      `restore ${name} from ${this.#backups.indexOf(backup)}`,
      () => void this.#restore(run),
    ]
    const user = restore(uid, (by) => by.restoreUser(backup, uid))
    const back = restore(topic, (by) => by.restoreTopic(backup, topic))
    return [close, suspend, resume, resume, give, user, user, user, back]
  }

  /** One that is refused or broken off stays as far as it has come. */
  async #restore(run: (by: Operator) => Promise<unknown>): Promise<void> {
    this.#restores++
    await new Operator(this.#world, 1 + this.#dice.below(3)).give(run).catch((error: unknown) => {
      if (!(error instanceof Stopped)) throw error
    })
    this.#restores--
  }

  #begin(uid: UserId, serial: number): App {
    return new App(this.#world, 1 + this.#dice.below(3), uid, `a${++this.#count}`, serial)
  }

  async wrongs(): Promise<string[]> {
    const world = this.#world
    while (this.#restores > 0) await pass(world, 500)
    const carriers = await this.#carriers()
    const backup = await backUp(world)
    if (this.#dice.chance(40)) this.#backups.push(backup)
    const seen = carriers.filter(({ isHidden }) => !isHidden)
    const shared = aliases.filter((tag) => carriers.filter((it) => matches(tag, it)).length > 1)
    return [
      ...shared.map((alias) => `several have ${alias}`),
      ...(await this.#wrongHits('auth', seen)),
      ...(await this.#wrongHits('root', carriers)),
      ...this.#wrongRows(backup, carriers),
    ]
  }

  async #carriers(): Promise<Carrier[]> {
    const carriers: Carrier[] = []
    for (const uid of this.#uids) {
      const user = await truthOf<AccountFacts>(this.#world, uid, { kind: 'account' })
      if (user.state === 'del') continue
      carriers.push({ name: meTopic(uid), tags: user.tags, isHidden: user.state === 'susp' })
    }
    for (const name of this.#groups) {
      const topic = await truthOf<TopicFacts | null>(this.#world, name, { kind: 'topic' })
      if (topic === null) continue
      const owner = carriers.find((it) => (it.name as string) === topic.owner)
      carriers.push({ name, tags: topic.tags, isHidden: owner?.isHidden ?? true })
    }
    return carriers
  }

  /** Of all queries, and of the question who holds an alias. */
  async #wrongHits(level: Client['level'], seen: readonly Carrier[]): Promise<string[]> {
    const client = new Client(this.#world, 1 + this.#dice.below(3), seeker, `s${++this.#count}`)
    client.level = level
    const asked = [
      ...queries.map((query) => ['sub', query] as const),
      ...aliases.map((alias) => ['tags', alias] as const),
    ]
    const ids = asked.map(([what, query]) => {
      client.send(fndTopic(seeker), { kind: 'set', desc: { public: query } })
      return client.send(fndTopic(seeker), { kind: 'get', query: { what: [what] } })
    })
    while (ids.some((id) => client.answer(id) === undefined)) await pass(this.#world, 0)
    client.gone()
    return asked.flatMap(([what, query], i) => {
      const { code, sub = [], tags: holders = [] } = client.answer(ids[i]!)
      const found = code > 204 ? [code] : [...holders, ...sub.map(({ topic }: any) => topic)]
      const should = seen.filter((it) => matches(query, it)).map(({ name }) => name)
      return differs(`${what} of ${query} for ${level}`, found, should)
    })
  }

  /** The index has a row for each tag of each carrier, and only accounts that are there have contacts. */
  #wrongRows({ chunks }: Backup, carriers: readonly Carrier[]): string[] {
    const keys = chunks.flatMap((chunk) => rowsIn(chunk)).map(({ key }) => key)
    const tagOf = new Map(tags.map((tag) => [hex(entityKey(`tag:${tag}`)), tag]))
    const index = keys
      .filter((key) => key[rowKeyOffset - 1] === tables.carrier)
      .map((key) => `${tagOf.get(hex(entityOf(key)))} ${topicFromKey(key, rowKeyOffset)}`)
    const carried = carriers.flatMap(({ name, tags: own }) => own.map((tag) => `${tag} ${name}`))
    const stored = new Set(keys.map((key) => hex(entityOf(key))))
    const left = this.#uids
      .filter((uid) => !carriers.some(({ name }) => name === meTopic(uid)))
      .filter((uid) => stored.has(hex(topicKey(fndTopic(uid)))))
    return [...differs('index', index, carried), ...left.map((uid) => `contacts of ${uid} stay`)]
  }
}

/**
 * Users and groups change their tags, and are suspended, deleted and restored. In the end each search finds just who it should, and
 * no row of the index or of contacts is left over.
 */
export const discovery: Tell = async ({ world, uids, clients }, dice) => {
  await account(world, 1, seeker, 'seeker')
  await clients[0]!.ask(group, { kind: 'set', tags: [aliases[0]!, 'travel'] })
  await clients[1]!.me()
  await clients[1]!.ask(meTopic(uids[1]!), { kind: 'set', tags: [aliases[1]!, 'music'] })
  for (const client of clients) client.gone()
  for (const partition of world.groups.slice(1)) partition.elect(1 + dice.below(3))
  await pass(world, 200)
  const settle = world.settle.bind(world)
  world.settle = (ms) => settle(ms).then(promisesGoOn)
  return new Discovery(world, dice, uids, await backUp(world))
}
