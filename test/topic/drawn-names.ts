import type { AccountFacts, TopicFacts } from '../../src/chat/admin-views.ts'
import type { EntityRequest, FoundFile, MeRow } from '../../src/chat/ask.ts'
import type { Command, Json, UserCard } from '../../src/chat/command.ts'
import { usageOf, usageOfAll } from '../../src/chat/file-manifest.ts'
import type { FileUsage } from '../../src/chat/file-request.ts'
import { loginNameOf } from '../../src/chat/name.ts'
import { newUserDefaults } from '../../src/chat/rights.ts'
import { shownFiles } from '../../src/chat/shown-files.ts'
import { claimAlias } from '../../src/edge/claim-alias.ts'
import { fileIdFromBytes, fileUrl } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { clientTopicName, fndTopic, grpTopic, kindOf } from '../../src/ids/topic-name.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import type { Dice } from './chaos-time.ts'
import { App, pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { Client, account } from './world.ts'
import type { World } from './world.ts'

const loginNames = ['user0', 'user1', 'user2', 'anna', 'ben']
const aliases = ['alias:lunch', 'alias:chess']
const tags = [...aliases, 'travel', ...loginNames.map((login) => `basic:${login}`)]
const seeker = userIdFromBigInt(999n)
const list = { what: ['sub'] } as const

/** Keeps the cards of its topics until it hears that they are old. */
class Phone extends App {
  readonly cards = new Map<string, string>()

  protected override take({ ctrl, meta, pres }: any, asked: Command | undefined): void {
    // It does not hear of its own changes.
    if (asked?.kind === 'del' || (asked?.kind === 'set' && asked.desc !== undefined))
      this.cards.delete(ctrl.topic)
    for (const row of meta?.sub ?? []) this.cards.set(row.topic, JSON.stringify(row.public))
    if (pres?.what === 'upd' || pres?.what === 'gone') this.cards.delete(pres.src)
  }
}

/** A user or a group that is not deleted. */
interface Carrier {
  readonly name: TopicName
  readonly tags: readonly string[]
  readonly public?: Json | undefined
  readonly login?: string | undefined
}

class Names implements Story {
  readonly #world: World
  readonly #dice: Dice
  /** Also those whose sign-up has failed, and deleted ones. */
  readonly #uids: UserId[]
  readonly #groups = [group]
  readonly #chats = new Set<TopicName>()
  readonly #phones: Phone[]
  /** Whose upload has begun. `isStored`: the uploader knows that it is there. */
  readonly #files = new Map<FileId, { readonly uid: UserId; isStored: boolean }>()
  #count = 0

  constructor(world: World, dice: Dice, uids: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#uids = [...uids]
    this.#phones = [...uids, uids[0]!].map((uid) => this.#begin(uid, 1))
  }

  get entities(): string[] {
    const uids = this.#phones.map(({ uid }) => uid)
    const names = [...aliases.map((alias) => `nam:${alias}`), ...loginNames.map(loginNameOf)]
    return [...uids, ...names, ...this.#groups, ...this.#chats, ...this.#files.keys()]
  }

  moves(): Move[] {
    const dice = this.#dice
    const at = dice.below(this.#phones.length)
    const phone = this.#phones[at]!
    const { sid, uid } = phone
    if (phone.hasEnded) return [[`${sid} logs in again`, () => void this.#logIn(at)]]
    if (dice.chance(12)) return this.#ofAccounts(uid)
    if (this.#fileOf(uid) === undefined || dice.chance(3))
      if (dice.chance(40)) return [[`${uid} uploads`, () => void this.#upload(uid)]]
    const other = dice.pick(this.#phones).uid
    const chat = other === uid ? meTopic(uid) : p2pName(uid, other)
    const topic = dice.pick([meTopic(uid), chat, dice.pick(this.#groups.slice(-2))])
    if (kindOf(topic) === 'p2p') this.#chats.add(topic)
    // A member without D might only hide the message, and it would still name its file.
    const erase = { kind: 'erase', seq: 1 + dice.below(3), admin: 'root' } as const
    if (kindOf(topic) === 'grp' && dice.chance(12))
      return [[`erase ${erase.seq} of ${topic}`, () => void this.#order(topic, erase)]]
    return this.#commands(phone, topic).map(([what, command, where = topic]) => [
      `${sid} ${what} ${where}`,
      () => {
        if (kindOf(where) === 'grp' && !this.#groups.includes(where)) this.#groups.push(where)
        phone.request(where, command)
      },
    ])
  }

  #commands(phone: Phone, topic: TopicName): [string, Command, TopicName?][] {
    const dice = this.#dice
    const me = meTopic(phone.uid)
    if (!phone.isIn(me)) return [['enters', { kind: 'sub', get: list }, me]]
    const file = this.#fileOf(phone.uid)
    const path = file === undefined ? 'nothing' : fileUrl(file, 'png')
    const desc = { public: { fn: `${++this.#count}`, photo: dice.pick([path, path, 'none']) } }
    const chosen = [dice.pick(aliases), 'travel'].filter(() => dice.chance(65))
    if (kindOf(topic) === 'grp' && dice.chance(12)) {
      const create = { kind: 'sub', create: 'grp', desc, tags: chosen } as const
      return [[`makes, with ${chosen.join()},`, create, grpTopic(this.#count, 1)]]
    }
    if (!phone.isIn(topic)) return [['joins', { kind: 'sub' }]]
    const describe: [string, Command] = ['describes', { kind: 'set', desc }]
    const tag: [string, Command] = [`tags ${chosen.join()}`, { kind: 'set', tags: chosen }]
    if (topic === me) return [describe, tag, ['lists', { kind: 'get', query: list }]]
    const files = file && [file]
    const keys = { producer: '', n: 0, hash: this.#count, head: null, noecho: true }
    const write: Command = { kind: 'pub', ...keys, content: JSON.stringify(path), files }
    const delseq = [{ low: 1 + dice.below(2), hi: 3 + dice.below(3) }]
    const erase: [string, Command] = ['erases', { kind: 'del', what: 'msg', delseq, hard: true }]
    return [
      ['writes', write],
      ['writes', write],
      ['deletes', { kind: 'del', what: 'topic', hard: true }],
      ...(kindOf(topic) === 'grp' ? [describe, tag, tag] : [erase]),
    ]
  }

  #ofAccounts(uid: UserId): Move[] {
    const login = this.#dice.pick(loginNames)
    const rename: Move = [`${uid} becomes ${login}`, () => void this.#rename(uid, login)]
    if (this.#dice.chance(12))
      return [[`delete ${uid}`, () => void this.#order(uid, { kind: 'close', admin: 'root' })]]
    return [rename, rename, [`${login} signs up`, () => void this.#signUp(login)]]
  }

  /** Through any node. Undefined: no answer has come. */
  #order(entity: string, request: EntityRequest): Promise<unknown> {
    return this.#world.node(1 + this.#dice.below(3)).hub.ask(entity, request)
  }

  async #signUp(login: string): Promise<void> {
    const uid = userIdFromBigInt(BigInt(2_000 + ++this.#count))
    this.#uids.push(uid)
    const fields = { uid, login, at: this.#world.time.now(), tags: [`basic:${login}`] }
    const account = { ...fields, level: 'auth', defacs: newUserDefaults } as const
    await this.#order(loginNameOf(login), { kind: 'login-create', account, secret: '', key: uid })
  }

  async #rename(uid: UserId, login: string): Promise<void> {
    const card = (await this.#order(uid, { kind: 'card' })) as UserCard | undefined
    if (card?.state !== 'ok' || card.login === login) return
    const { level, serial } = card
    const move = { uid, level, serial, epoch: serial + 1, secret: `${++this.#count}`, by: 'other' }
    await this.#order(loginNameOf(login), { kind: 'login-move', ...move })
  }

  async #upload(uid: UserId): Promise<void> {
    const size = ++this.#count
    const id = fileIdFromBytes(Uint8Array.from({ length: 16 }, () => this.#dice.below(256)))
    const upload = { uid, isStored: false }
    this.#files.set(id, upload)
    if ((await this.#order(id, { kind: 'file-begin', uid })) !== 'ok') return
    const file = { size, type: 'image/png', hash: 'ff', at: 1 }
    upload.isStored = (await this.#order(id, { kind: 'file-commit', file })) === 'ok'
  }

  #fileOf(uid: UserId): FileId | undefined {
    const own = [...this.#files].filter(([, it]) => it.uid === uid && it.isStored)
    return own.length === 0 ? undefined : this.#dice.pick(own)[0]
  }

  #begin(uid: UserId, serial: number): Phone {
    return new Phone(this.#world, 1 + this.#dice.below(3), uid, `p${++this.#count}`, serial)
  }

  /** Somebody else gets the phone of a deleted account. */
  async #logIn(at: number): Promise<void> {
    for (const uid of [this.#phones[at]!.uid, ...this.#uids.toReversed()]) {
      const card = (await this.#order(uid, { kind: 'card' })) as UserCard | null | undefined
      if (card === undefined || !this.#phones[at]!.hasEnded) return
      if (card?.state !== 'ok') continue
      const phone = this.#begin(uid, card.serial)
      if (!phone.isRefused) this.#phones[at] = phone
      return
    }
  }

  async wrongs(): Promise<string[]> {
    const users = await this.#truths<AccountFacts | null>(this.#uids, { kind: 'account' })
    const groups = await this.#truths<TopicFacts | null>(this.#groups, { kind: 'topic' })
    const carriers: Carrier[] = [
      ...users.flatMap((it, i) =>
        it === null || it.state === 'del' ? [] : [{ ...it, name: meTopic(this.#uids[i]!) }],
      ),
      ...groups.flatMap((it, i) => (it === null ? [] : [{ ...it, name: this.#groups[i]! }])),
    ]
    return [
      ...(await this.#wrongNames(carriers)),
      ...(await this.#wrongTags(carriers)),
      ...(await this.#oldCards(carriers)),
      ...(await this.#wrongFiles(carriers)),
    ]
  }

  async #truths<T>(entities: readonly string[], ask: EntityRequest): Promise<T[]> {
    const answers = entities.map((entity) => this.#world.node(1).hub.ask(entity, ask))
    await pass(this.#world, 0)
    return (await Promise.all(answers)) as T[]
  }

  /** A claim of an alias may stay unused. Then the next who wants it must get it. */
  async #wrongNames(carriers: readonly Carrier[]): Promise<string[]> {
    const names = tags.filter((tag) => tag.includes(':'))
    const entities = names.map((name) => `nam:${name}`)
    const holders = await this.#truths<string | null>(entities, { kind: 'name-find' })
    const ask = (entity: string, request: EntityRequest) =>
      truthOf<string>(this.#world, entity, request)
    const found: string[] = []
    for (const [i, name] of names.entries()) {
      const have = carriers.filter((it) => it.tags.includes(name) || `basic:${it.login}` === name)
      const [said, holder] = [have.map((it) => it.name).join(), holders[i] ?? '']
      if (said === holder) continue
      if (said !== '' || !aliases.includes(name)) found.push(`${name}: ${holder}, not ${said}`)
      else if (this.#dice.chance(30) && !(await claimAlias(ask, name, grpTopic(0, 2), 1e6)))
        found.push(`${name} is stuck`)
    }
    return found
  }

  async #wrongTags(carriers: readonly Carrier[]): Promise<string[]> {
    const entities = tags.map((tag) => `tag:${tag}`)
    const indexed = await this.#truths<string[]>(entities, { kind: 'tag-find', limit: 100 })
    const sought = this.#dice.pick(tags.slice(0, 3))
    const frames = await this.#look(seeker, 1, fndTopic(seeker), [
      { kind: 'sub' },
      { kind: 'set', desc: { public: sought } },
      { kind: 'get', query: list },
    ])
    const hits = frames.flatMap(({ meta }) => meta?.sub ?? []).map((it) => it.user ?? it.topic)
    const finds = [...tags.map((tag, i) => [tag, indexed[i]!] as const), [sought, hits] as const]
    return finds.flatMap(([tag, names]) => {
      const have = carriers.filter((it) => it.tags.includes(tag)).map(({ name }) => name)
      const [is, should] = [names, have].map((it: string[]) => it.toSorted().join())
      return is === should ? [] : [`${tag} finds ${is}, not ${should}`]
    })
  }

  /** All phones fetch their lists anew. Neither these nor what they had kept may be old. */
  async #oldCards(carriers: readonly Carrier[]): Promise<string[]> {
    const phones = this.#phones.filter((phone) => phone.isIn(meTopic(phone.uid)))
    const kept = phones.map(({ cards }) => new Map(cards))
    for (const phone of phones) {
      phone.cards.clear()
      phone.request(meTopic(phone.uid), { kind: 'get', query: list })
    }
    const lists = await this.#truths<TopicName[] | null>(this.#uids, { kind: 'list' })
    // Who has left a chat of two tells it nothing until they are back.
    const hasLeft = (name: string, uid: UserId): boolean =>
      this.#uids.some((it, i) => it === name && !lists[i]?.includes(p2pName(it, uid)))
    return phones.flatMap(({ sid, uid, cards }, i) =>
      carriers
        .filter(({ name }) => cards.has(name) && !hasLeft(name, uid))
        .flatMap(({ name, public: card }) =>
          [kept[i]!.get(name), cards.get(name)]
            .filter((copy) => copy !== undefined && copy !== JSON.stringify(card))
            .map((copy) => `${sid} shows ${copy} of ${name}`),
        ),
    )
  }

  /** Sweeps without a grace. */
  async #wrongFiles(carriers: readonly Carrier[]): Promise<string[]> {
    const shown: Json[] = carriers.map((it) => it.public ?? null)
    for (const topic of [...this.#groups, ...this.#chats])
      shown.push(...(await this.#contents(topic)))
    const named = new Set(shown.flatMap((it) => [...shownFiles(it)]))
    const ids = [...this.#files.keys()]
    await this.#truths(ids, { kind: 'file-sweep', graceMs: 0 })
    const files = await this.#truths<FoundFile | 'coming' | null>(ids, { kind: 'file-find' })
    const found: string[] = []
    const users = [usageOfAll, ...this.#uids.map(usageOf)]
    const sums = new Map(users.map((user) => [user, 0]))
    for (const [i, id] of ids.entries()) {
      const file = files[i] === 'coming' ? null : files[i]!
      const isThere = file !== null
      if (isThere !== named.has(id)) found.push(`${id} ${isThere ? 'stays' : 'is lost'}`)
      for (const user of [usageOfAll, usageOf(this.#files.get(id)!.uid)])
        sums.set(user, sums.get(user)! + (file?.file.size ?? 0))
      if (!isThere) this.#files.delete(id)
    }
    const usages = await this.#truths<FileUsage>(users, { kind: 'file-usage' })
    const wrong = users.filter((user, i) => usages[i]!.bytes !== sums.get(user))
    return [...found, ...wrong.map((user) => `${user} is not ${sums.get(user)}`)]
  }

  /** The messages of a topic, as a member reads them. */
  async #contents(topic: TopicName): Promise<Json[]> {
    const asked = this.#uids.map((uid) => this.#order(topic, { kind: 'row', uid }))
    await pass(this.#world, 0)
    const rows = (await Promise.all(asked)) as (MeRow | null)[]
    const uid = this.#uids[rows.findIndex((row) => row !== null && row.seq > 0)]
    if (uid === undefined) return []
    const { serial } = await truthOf<UserCard>(this.#world, uid, { kind: 'card' })
    const get = { what: ['data'], data: { limit: 100 } } as const
    const read = { kind: 'sub', again: true, attachOnly: true, get } as const
    const frames = await this.#look(uid, serial, topic, [read])
    return frames.flatMap(({ data }) => data?.content ?? [])
  }

  /** What a short session gets. */
  async #look(uid: UserId, serial: number, topic: TopicName, commands: Command[]): Promise<any[]> {
    const client = new Client(this.#world, 1, uid, `look${++this.#count}`, serial)
    for (const command of commands) {
      const id = client.send(topic, command, clientTopicName(topic, uid))
      // No time passes, but an answer of many steps takes many turns.
      for (let turns = 0; turns < 10 && client.answer(id) === undefined; turns++)
        await pass(this.#world, 0)
    }
    client.gone()
    return client.got
  }
}

/**
 * People take login names, aliases and tags and give them up, change their cards and send files, while messages, topics and accounts
 * are deleted. In the end each name has the holder who says so, searches and cards are right, and just the named files stay and count.
 */
export const names: Tell = async ({ world, uids, clients }, dice) => {
  for (const client of clients) client.gone()
  await account(world, 1, seeker, 'seeker')
  return new Names(world, dice, uids)
}
