import type { SingleRestored } from '../../src/backup/single.ts'
import { O } from '../../src/chat/access-mode.ts'
import type { AccountFacts, TopicFacts } from '../../src/chat/admin-views.ts'
import type { EntityRequest, MeRow } from '../../src/chat/ask.ts'
import type { Command } from '../../src/chat/command.ts'
import { loginNameOf } from '../../src/chat/name.ts'
import type { Shown } from '../../src/chat/oldest-shown.ts'
import { newUserDefaults } from '../../src/chat/rights.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import type { Dice } from './chaos-time.ts'
import { Belongings } from './drawn-belongings.ts'
import { App, pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { loggingIn } from './drawn-people.ts'
import { Operator, Stopped, backUp, promisesGoOn, whenDone } from './operator.ts'
import type { Backup } from './operator.ts'
import type { World } from './world.ts'

const admin = 'root'
const logins = ['user0', 'user1', 'user2']
const aliases = ['alias:lunch', 'alias:chess']
/** After these a command is given again. */
const passing = ['broken-off', 'no-answer', 'no-owner', 'queue-full', 'made-anew']

/** What the cluster says when all is quiet. */
interface Facts {
  readonly users: ReadonlyMap<UserId, AccountFacts>
  /** Those that are there. */
  readonly topics: ReadonlyMap<TopicName, TopicFacts>
}

class Orders implements Story {
  readonly entities: readonly string[]
  readonly #world: World
  readonly #dice: Dice
  readonly #uids: readonly UserId[]
  readonly #newcomers: UserId[] = []
  readonly #topics: readonly TopicName[]
  readonly #apps: App[]
  readonly #backups: Backup[]
  readonly #belongings: Belongings
  /** Whose erasure has begun, and whose is done. */
  readonly #erasing = new Set<UserId>()
  readonly #erased = new Set<UserId>()
  /** Whose restore was done in this round, and from what. */
  readonly #restored = new Map<UserId, readonly [Backup, SingleRestored]>()
  /** By topic and number. */
  readonly #texts = new Map<string, unknown>()
  /** Who has lost W. Nobody gives it back. */
  readonly #restricted = new Map<TopicName, readonly UserId[]>()
  readonly #commands = new Set<Promise<unknown>>()
  /** The numbers that restores of the group have left out. */
  #gaps: string | undefined
  #count = 0

  constructor(
    world: World,
    dice: Dice,
    uids: readonly UserId[],
    backup: Backup,
    belongings: Belongings,
  ) {
    this.#world = world
    this.#dice = dice
    this.#uids = uids
    this.#backups = [backup]
    this.#belongings = belongings
    this.#topics = [group, ...uids.slice(1).map((uid) => p2pName(uids[0]!, uid))]
    this.#apps = uids.map((uid) => this.#begin(uid, 1))
    const names = [...logins.map(loginNameOf), ...aliases.map((alias) => `nam:${alias}`)]
    this.entities = [...uids, ...uids, group, ...this.#topics, ...names]
  }

  moves(): Move[] {
    const dice = this.#dice
    if (this.#commands.size < 2 && dice.chance(50)) return this.#orders()
    const at = dice.below(this.#apps.length)
    const app = this.#apps[at]!
    if (app.hasEnded && dice.chance(10)) return [[`user${at} is taken`, () => this.#signUp(at)]]
    if (app.hasEnded) return [loggingIn(this.#world, this.#apps, at, (...it) => this.#begin(...it))]
    const chats = at === 0 ? this.#topics.slice(1) : [this.#topics[at]!]
    const topic = dice.pick([group, group, dice.pick(chats), meTopic(app.uid)])
    const ask = (what: string, command: Command): Move => [
      `${app.sid} ${what} ${this.#short(topic)}`,
      () => app.request(topic, command),
    ]
    if (!app.isIn(topic)) return [ask('joins', { kind: 'sub' })]
    const tags = dice.chance(70) ? [dice.pick(aliases)] : []
    const tag = ask(`tags ${tags.join()}`, { kind: 'set', tags })
    if (topic === meTopic(app.uid)) return [tag]
    const write = ask('writes in', this.#belongings.message(app.uid, ++this.#count))
    const react = ask('reacts in', { kind: 'set', react: { seq: 1 + dice.below(2), val: '👍' } })
    const user = dice.pick(this.#uids.filter((uid) => uid !== app.uid))
    return [
      write,
      write,
      react,
      ask('deletes', { kind: 'del', what: 'topic', hard: true }),
      ask(`silences ${this.#short(user)} in`, {
        kind: 'set',
        sub: { user, mode: topic === group ? 'JRP' : 'JRPA' },
      }),
      ...(topic === group ? [tag] : []),
    ]
  }

  #orders(): Move[] {
    const dice = this.#dice
    const [uid, backup] = [dice.pick(this.#uids), dice.pick(this.#backups)]
    const topic = dice.pick([group, ...this.#topics])
    const [who, where] = [this.#short(uid), this.#short(topic)]
    const from = `from ${this.#backups.indexOf(backup)}`
    const order = (what: string, run: (by: Operator) => Promise<unknown>): Move => [
      what,
      () => this.#command(run),
    ]
    if (dice.chance(3)) return [[`erase ${who}`, () => this.#erase(uid)]]
    const user = order(`restore ${who} ${from}`, this.#userRestore(backup, uid))
    const back = order(`restore ${where} ${from}`, (by) =>
      this.#heed(by.restoreTopic(backup, topic)),
    )
    const remove = (what: string, run: (by: Operator) => Promise<unknown>, [, undo]: Move): Move =>
      dice.chance(50) ? order(what, run) : order(`${what} by mistake`, (by) => run(by).then(undo))
    return [
      user,
      user,
      back,
      back,
      remove(`delete ${who}`, ({ people }) => people.deleteUser(uid, false, { admin }), user),
      remove(`delete ${where}`, ({ people }) => people.deleteTopic(topic, admin), back),
      order(`delete ${where}, restore it ${from} and discard that`, async (by) => {
        await by.people.deleteTopic(topic, admin)
        back[1]()
        for (let left = 6; left > 0; left--) await by.discard(topic)
      }),
      order(`give it to ${who}`, ({ people }) => {
        this.#restricted.delete(group) // an owner has all rights
        return people.giveTopic(group, uid, { admin })
      }),
      order(`remove all of ${who} in ${where}`, (by) => by.removeAllOf(topic, uid)),
    ]
  }

  /** As docs/operating/backup.md says: one that was broken off is resumed, if the account is there. */
  #userRestore(backup: Backup, uid: UserId): (by: Operator) => Promise<void> {
    let runs = 0
    return async (by) => {
      const isRepeated = runs++ > 0
      const found = await by.people.account(uid)
      if (!found.ok) throw new Stopped(found.error)
      if (found.value.state !== 'del' && !isRepeated) return
      this.#restored.delete(uid)
      const restored = await this.#heed(by.restoreUser(backup, uid, found.value.state !== 'del'))
      if (restored !== null) this.#restored.set(uid, [backup, restored])
    }
  }

  #erase(uid: UserId): void {
    this.#erasing.add(uid)
    const files = this.#belongings.filesOf(uid)
    this.#command((by) => by.erase(uid, [group], files).then(() => this.#erased.add(uid)))
  }

  /** Who was erased during a restore is erased again: if it says so, or if it is broken off. */
  async #heed(restore: Promise<SingleRestored | null>): Promise<SingleRestored | null> {
    const before = new Set(this.#erased)
    const restored = await restore.catch((error: unknown) => {
      if (passing.includes((error as Error).message))
        for (const uid of this.#erasing) if (!before.has(uid)) this.#erase(uid)
      throw error
    })
    for (const uid of restored?.erasedMeanwhile ?? []) this.#erase(uid)
    return restored
  }

  /** It is slow at times, is broken off, and is given again until it is done or refused. */
  #command(run: (by: Operator) => Promise<unknown>): void {
    const [world, dice] = [this.#world, this.#dice]
    const pause = (ms: number) => new Promise<void>((go) => world.time.after(ms, go))
    const step = async (): Promise<void> => {
      if (dice.chance(4)) throw new Stopped('broken-off')
      if (dice.chance(10)) await pause(dice.below(300))
    }
    const again = (): Promise<unknown> =>
      new Operator(world, 1 + dice.below(3), step).give(run).catch((error: unknown) => {
        if (!(error instanceof Stopped)) throw error
        return passing.includes(error.message) ? pause(50).then(again) : undefined
      })
    const command = again().finally(() => this.#commands.delete(command))
    this.#commands.add(command)
  }

  #signUp(at: number): void {
    const uid = userIdFromBigInt(BigInt(2_000 + ++this.#count))
    this.#newcomers.push(uid)
    const fields = { uid, login: logins[at]!, at: this.#world.time.now(), tags: [] }
    const account = { ...fields, level: 'auth', defacs: newUserDefaults } as const
    const create = { kind: 'login-create', account, secret: '', key: uid } as const
    void this.#world.node(1).hub.ask(loginNameOf(fields.login), create)
  }

  #begin(uid: UserId, serial: number): App {
    const name = `${this.#short(uid)}${this.#count++}`
    return new App(this.#world, 1 + this.#dice.below(3), uid, name, serial)
  }

  #short(name: string): string {
    const names: readonly string[] = [...this.#uids, ...this.#topics]
    return ['a', 'b', 'c', 'group', 'ab', 'ac'][names.indexOf(name)] ?? name
  }

  async wrongs(): Promise<string[]> {
    while (this.#commands.size > 0) await pass(this.#world, 500)
    await pass(this.#world, 200)
    const facts = await this.#facts()
    const gaps = facts.topics.get(group)?.gaps?.join()
    const isGroupSame = gaps === this.#gaps
    this.#gaps = gaps
    if (!isGroupSame) this.#restricted.delete(group) // it is as the backup has it
    const found = [
      ...this.#wrongLists(facts),
      ...(await this.#wrongRights(facts)),
      ...(await this.#wrongNames(facts)),
      ...(await this.#wrongMessages(facts)),
      ...(await this.#unfinished(facts, isGroupSame)),
    ]
    if (this.#dice.chance(30)) this.#backups.push(await backUp(this.#world))
    await this.#belongings.prepare(this.#uids.filter((it) => facts.users.get(it)!.state === 'ok'))
    return found
  }

  async #facts(): Promise<Facts> {
    const truths = async <K extends string, T>(names: readonly K[], ask: EntityRequest) => {
      const answers = names.map(async (it) => [it, await this.#world.node(1).hub.ask(it, ask)])
      const all = await whenDone(this.#world, Promise.all(answers))
      return new Map(all.filter(([, answer]) => answer !== null) as [K, T][])
    }
    return {
      users: await truths([...this.#uids, ...this.#newcomers], { kind: 'account' }),
      topics: await truths(this.#topics, { kind: 'topic' }),
    }
  }

  #wrongLists({ users, topics }: Facts): string[] {
    return [...users].flatMap(([uid, { state, erased, topics: listed }]) => [
      ...(this.#erased.has(uid) && !(erased && state === 'del') ? [`erased ${uid} is back`] : []),
      ...this.#topics.flatMap((topic) => {
        const isMember = topics.get(topic)?.members.includes(uid) === true
        const is = isMember ? 'member, not listed' : 'listed, no member'
        return isMember === listed.includes(topic)
          ? []
          : [`${is}: ${this.#short(uid)} (${state}) in ${this.#short(topic)}`]
      }),
    ])
  }

  async #wrongRights({ topics }: Facts): Promise<string[]> {
    const found: string[] = []
    for (const [topic, { owner, members, restricted = [] }] of topics) {
      const owners: UserId[] = []
      for (const uid of members) {
        const { acs } = await truthOf<MeRow>(this.#world, topic, { kind: 'row', uid })
        if ((acs.want & acs.given & O) !== 0) owners.push(uid)
        const wasRestricted = this.#restricted.get(topic)?.includes(uid) === true
        if (wasRestricted && !restricted.includes(uid))
          found.push(`may write again: ${this.#short(uid)} in ${this.#short(topic)}`)
      }
      if (owners.join() !== owner) found.push(`the owner is ${owner}, and ${owners.join()} have O`)
      this.#restricted.set(topic, restricted)
    }
    return found
  }

  /** Who carries a name holds it. A claim of an alias may stay unused. */
  async #wrongNames({ users, topics }: Facts): Promise<string[]> {
    const found: string[] = []
    const carriers = [
      ...[...users].map(([uid, it]) => [uid, [...it.tags, `basic:${it.login}`]] as const),
      ...[...topics].map(([topic, { tags }]) => [topic, tags] as const),
    ]
    for (const name of [...aliases, ...logins.map((login) => `basic:${login}`)]) {
      const have = carriers.filter(([, tags]) => tags.includes(name)).map(([it]) => it)
      const holder = await truthOf<string | null>(this.#world, `nam:${name}`, { kind: 'name-find' })
      const isAlias = aliases.includes(name)
      if (have.join() !== (holder ?? '') && !(isAlias && have.length === 0))
        found.push(`${name} leads to ${holder}, not to ${have.join()}`)
      if (!isAlias) continue
      const find = { kind: 'tag-find', limit: 10 } as const
      const tagged = await truthOf<string[]>(this.#world, `tag:${name}`, find)
      if (tagged.join() !== have.join()) found.push(`${name} finds ${tagged.join()}`)
    }
    return found
  }

  async #wrongMessages({ users, topics }: Facts): Promise<string[]> {
    const { people } = new Operator(this.#world, 1)
    const texts: string[] = []
    const found: string[] = []
    for (const topic of topics.keys()) {
      const page = await whenDone(this.#world, people.messages(topic, { since: 1 }, admin))
      if (!page.ok) return [page.says]
      const { spans } = await truthOf<Shown>(this.#world, topic, {
        kind: 'shown',
        low: 1,
        high: 2 ** 52,
      })
      const shown = spans.reduce((sum, [low, high]) => sum + high - low, 0)
      if (page.value.messages.length !== shown)
        found.push(`messages of ${this.#short(topic)} are missing`)
      for (const { seq, from, content } of page.value.messages) {
        const place = `${seq} of ${this.#short(topic)}`
        if (this.#erased.has(from as UserId)) found.push(`erased message is back: ${place}`)
        const text = JSON.stringify(content)
        if ((this.#texts.get(place) ?? text) !== text) found.push(`another text: ${place}`)
        this.#texts.set(place, text)
        texts.push(text)
      }
    }
    return [...found, ...(await this.#belongings.wrongs(users, texts))]
  }

  /** A restore that has said "done" leaves nothing to do for `--resume`. */
  async #unfinished({ users }: Facts, isGroupSame: boolean): Promise<string[]> {
    const found: string[] = []
    for (const [uid, [backup, { withDeleted }]] of this.#restored) {
      // They may have been deleted once more, and have lost their login name then.
      const login = logins[this.#uids.indexOf(uid)]
      const isTaken = this.#newcomers.some((it) => users.get(it)?.login === login)
      if (users.get(uid)!.state === 'del' || isTaken) continue
      const resumed = new Operator(this.#world, 1).restoreUser(backup, uid, true)
      const { topics, joined } = (await whenDone(this.#world, resumed))!
      // The group may have been deleted or restored since.
      const isSame = (it: TopicName) => it !== group || (isGroupSame && joined.includes(it))
      for (const topic of [...topics, ...joined].filter(
        (it) => isSame(it) && !withDeleted.includes(it),
      ))
        found.push(`was not back: ${this.#short(uid)} in ${this.#short(topic)}`)
    }
    this.#restored.clear()
    return found
  }
}

/**
 * Operators delete, erase and restore users and topics, while people write, leave and take the freed names. Commands are broken off
 * and given again, and restores are discarded while they run. In the end lists, members and names agree, no number has another text or
 * lacks its message, and nothing of an erased user is back.
 */
export const orders: Tell = async ({ world, uids, clients }, dice) => {
  await clients[0]!.ask(group, { kind: 'set', tags: [aliases[0]!] })
  await clients[1]!.me()
  await clients[1]!.ask(meTopic(uids[1]!), { kind: 'set', tags: [aliases[1]!] })
  for (const [i, client] of clients.entries()) {
    const chat = p2pName(uids[0]!, uids[i || 1]!)
    await client.sub(chat)
    for (const topic of [group, chat]) client.publish(topic, `first of ${i}`)
  }
  await pass(world, 200)
  const belongings = new Belongings(world, dice)
  await belongings.prepare(uids)
  for (const [i, client] of clients.entries())
    for (const topic of [group, p2pName(uids[0]!, uids[i || 1]!)]) {
      client.send(topic, belongings.message(client.uid, -(2 * i + Number(topic === group) + 1)))
      client.send(topic, { kind: 'set', react: { seq: 1, val: '👍' } })
    }
  await pass(world, 200)
  for (const client of clients) client.gone()
  for (const partition of world.groups.slice(1)) partition.elect(1 + dice.below(3))
  await pass(world, 0)
  const settle = world.settle.bind(world)
  world.settle = (ms) => settle(ms).then(promisesGoOn)
  return new Orders(world, dice, uids, await backUp(world), belongings)
}
