import { effective } from '../chat/access-mode.ts'
import type { TopicFacts } from '../chat/admin-views.ts'
import type { MeRow } from '../chat/ask.ts'
import type { UserCard } from '../chat/command.ts'
import { nameAndLinkOf } from '../chat/short-card.ts'
import { weightOf } from '../edge/list-rows.ts'
import { parseTopicName } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { askAgain, isPassing } from '../session/translated-client.ts'
import type { TranslatedClient } from '../session/translated-client.ts'
import { askEach } from './accounts.ts'
import { bodies, decodeBody, encodeBody } from './bodies.ts'
import type { BodyOf } from './bodies.ts'
import { FirstMembers } from './first-members.ts'
import type { KimHistory } from './history.ts'
import { failed, kimResultOf } from './results.ts'
import type { KimClientDeps, KimResult } from './results.ts'
import { flags, statuses, writePacket } from './packets.ts'

/** KIM's commands for groups, as requests about topics. Who may do what is decided there. */
export class Groups {
  readonly #client: TranslatedClient
  readonly #deps: KimClientDeps
  readonly #history: KimHistory
  readonly #uid: UserId
  readonly #firstMembers: FirstMembers
  /** Groups of which the client is yet to be told. Others can make news of one as often as they like. */
  readonly #toWelcome = new Set<string>()

  constructor(client: TranslatedClient, deps: KimClientDeps, history: KimHistory, uid: UserId) {
    this.#client = client
    this.#deps = deps
    this.#history = history
    this.#uid = uid
    this.#firstMembers = new FirstMembers(client, deps.timers)
  }

  /** Null: it is no command for groups. */
  carryOut(command: string, body: Buffer): Promise<KimResult | null> | null {
    const run = Object.hasOwn(this.#handlers, command) ? this.#handlers[command] : undefined
    return run === undefined ? null : run(body)
  }

  readonly #handlers: { readonly [command: string]: (body: Buffer) => Promise<KimResult | null> } =
    {
      'chat.group.create': async (body) => {
        const read = decodeBody(bodies.newGroup, body)
        return read === null ? unreadable : this.#create(read)
      },
      'chat.group.detail': async (body) => {
        const read = decodeBody(bodies.group, body)
        return read === null ? unreadable : this.#detail(read.groupId)
      },
      'chat.group.join': (body) => this.#change(body, true),
      'chat.group.quit': (body) => this.#change(body, false),
    }

  /**
   * The group, if the user is a full member. Null: they were banned, read it as a channel or visit it, or there is none;
   * undefined: no answer came.
   */
  async own(groupId: string): Promise<TopicName | null | undefined> {
    const topic = groupId.startsWith('grp') ? parseTopicName(groupId) : null
    if (topic === null) return null
    await this.#client.paysForQuestions(1)
    const answer = await this.#deps.topics.ask(topic, { kind: 'row', uid: this.#uid, bare: true })
    if (answer === undefined || answer === null) return answer
    const { acs, chan, visits } = answer as MeRow
    const isIn = effective(acs.want, acs.given) !== 0 && chan !== true && visits !== true
    return isIn ? topic : null
  }

  async #create({
    name,
    avatar,
    introduction,
    members,
  }: BodyOf<typeof bodies.newGroup>): Promise<KimResult | null> {
    const users = await this.#usersOf(members)
    if (users.includes(undefined)) return kimResultOf(503, false)
    if (users.includes(null))
      return failed(statuses.noDestination, 'one of the members does not exist')
    if (!this.#firstMembers.hasRoomFor(users.length)) return kimResultOf(429, false)
    const shown = {
      fn: name,
      ...(introduction === '' ? {} : { note: introduction }),
      ...(avatar === '' ? {} : { photo: { ref: avatar } }),
    }
    const made = await this.#client.ask('sub', { topic: 'new', set: { desc: { public: shown } } })
    const { code, topic } = made
    if (code >= 300 || topic === undefined) return kimResultOf(code, true)
    this.#history.made(topic)
    for (const user of new Set(users)) {
      if (user !== this.#uid) await this.#firstMembers.invite(topic, user as UserId)
    }
    return { status: statuses.ok, body: encodeBody(bodies.group, { groupId: topic }) }
  }

  /** Some after the other, because a packet may name tens of thousands. Nobody is looked for once one was not found. */
  async #usersOf(accounts: readonly string[]): Promise<(UserId | null | undefined)[]> {
    let areFound = true
    const pay = (some: readonly string[]) =>
      this.#client.paysForQuestions(areFound ? some.length : 0)
    const users = await askEach(new Set(accounts), pay, async (account) => {
      if (!areFound) return []
      const user = await this.#deps.accounts.userOf(account)
      if (!user) areFound = false
      return [user]
    })
    return users.flat()
  }

  async #detail(groupId: string): Promise<KimResult | null> {
    const topic = await this.own(groupId)
    if (topic === undefined) return kimResultOf(503, false)
    const facts = topic === null ? null : await this.#deps.topics.ask(topic, asMembersSee)
    if (facts === undefined) return kimResultOf(503, false)
    if (facts === null)
      return failed(statuses.noDestination, 'there is no such group, or you are no member')
    const { owner, created, members, public: shown } = facts as TopicFacts
    await this.#client.paysForAnswer(weightOf(shown ?? null))
    const detail = {
      id: groupId,
      ...shownOf(shown),
      owner: owner === '' ? '' : await this.#deps.accounts.nameOf(owner),
      members: await askEach(
        members,
        (some) => this.#client.paysForQuestions(3 * some.length),
        (uid) => this.#memberOf(topic as TopicName, uid),
      ),
      createdAt: secondsOf(created),
    }
    return { status: statuses.ok, body: encodeBody(bodies.groupDetail, detail) }
  }

  async #memberOf(
    topic: TopicName,
    uid: UserId,
  ): Promise<{ account: string; alias: string; avatar: string; joinTime: bigint }> {
    const { topics, accounts } = this.#deps
    const [card, row, account] = await Promise.all([
      topics.ask(uid, { kind: 'card', short: true }) as Promise<UserCard | null | undefined>,
      topics.ask(topic, { kind: 'row', uid, bare: true }) as Promise<MeRow | null | undefined>,
      accounts.nameOf(uid),
    ])
    const { fn, photo } = nameAndLinkOf(card?.public) // an older owner sends all of it
    return { account, alias: fn, avatar: photo.ref, joinTime: secondsOf(row?.joined ?? 0) }
  }

  /** Joins or leaves, or lets somebody else in or out. To be there, or away, already is no error. */
  async #change(body: Buffer, joins: boolean): Promise<KimResult | null> {
    const read = decodeBody(bodies.groupMember, body)
    if (read === null) return unreadable
    const { account, groupId: topic } = read
    const user = account === '' ? this.#uid : await this.#deps.accounts.userOf(account)
    if (user === undefined) return kimResultOf(503, false)
    if (user === null || !topic.startsWith('grp')) {
      return failed(statuses.noDestination, 'there is no such account or group')
    }
    if (user === this.#uid && joins) return kimResultOf(await this.#history.join(topic), true)
    if (user === this.#uid) this.#history.left(topic)
    else {
      // Only a session that is attached may let others in or out.
      const entered = await this.#history.attach(topic)
      if (entered >= 300) return kimResultOf(entered, false)
    }
    const { code } =
      user === this.#uid
        ? await this.#client.ask('leave', { topic, unsub: true })
        : await this.#client.ask(joins ? 'set' : 'del', {
            topic,
            ...(joins ? { sub: { user } } : { what: 'sub', user }),
          })
    return code === 304 ? { status: statuses.ok } : kimResultOf(code, true)
  }

  /**
   * Somebody has let the user into a group, perhaps one that they made just now. Behind the `pushes` so far this tells the
   * client, and attaches. Later pushes wait for the result: the client hears of a group before it hears what is said there.
   */
  welcome(topic: string, pushes: Promise<void>): Promise<void> {
    if (this.#history.isAttached(topic) || this.#toWelcome.has(topic)) return pushes
    this.#toWelcome.add(topic)
    return pushes.then(() => this.#tellIfDue(topic))
  }

  /** No command lists a user's groups, so this goes on until the owner answers. Pushes wait only for the first attempt (P11). */
  async #tellIfDue(topic: string): Promise<void> {
    if (!this.#toWelcome.delete(topic)) return
    const isSettled = await this.#tell(topic)
    if (isSettled || this.#toWelcome.has(topic)) return
    this.#toWelcome.add(topic)
    askAgain(this.#client, this.#deps.timers, () => void this.#tellIfDue(topic))
  }

  /** False: the owner does not answer now. */
  async #tell(topic: string): Promise<boolean> {
    const name = await this.own(topic)
    if (!name) return name === null
    const entered = await this.#history.attach(topic)
    if (entered >= 300) return !isPassing(entered)
    const ask = { ...asMembersSee, short: true }
    const facts = (await this.#deps.topics.ask(name, ask)) as TopicFacts | null | undefined
    if (!facts) return facts === null
    this.#toWelcome.delete(topic) // this covers the news that have come meanwhile
    const names = await this.#deps.accounts.namesOf(facts.members, this.#client)
    const body = encodeBody(bodies.groupMade, { groupId: topic, members: [...names.values()] })
    this.#client.send(
      writePacket({ command: 'chat.group.create', flag: flags.push, dest: topic }, body),
    )
    return true
  }
}

const asMembersSee = { kind: 'topic', withoutReaders: true } as const
const unreadable = failed(statuses.malformed, 'the body cannot be read')

/** What a group shows of itself, as Tinode's clients write it. */
function shownOf(shown: unknown): { name: string; avatar: string; introduction: string } {
  const { fn, note, photo } = (shown ?? {}) as {
    fn?: unknown
    note?: unknown
    photo?: { ref?: unknown }
  }
  const text = (value: unknown): string => (typeof value === 'string' ? value : '')
  return { name: text(fn), avatar: text(photo?.ref), introduction: text(note) }
}

function secondsOf(ms: number): bigint {
  return BigInt(Math.floor(ms / 1_000))
}
