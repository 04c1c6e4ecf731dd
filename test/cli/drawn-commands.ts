import type { AccountFacts, TopicFacts } from '../../src/chat/admin-views.ts'
import { appKeysName } from '../../src/chat/app-keys.ts'
import type { LoginRecord } from '../../src/chat/ask.ts'
import { auditName } from '../../src/chat/audit.ts'
import type { AuditEntry } from '../../src/chat/audit.ts'
import { invitationsName } from '../../src/chat/invitations.ts'
import { loginNameOf } from '../../src/chat/name.ts'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { grpTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { Dice } from '../topic/chaos-time.ts'
import { pass, truthOf } from '../topic/drawn-links.ts'
import type { Move, Story } from '../topic/drawn-links.ts'
import { whenDone } from '../topic/operator.ts'
import type { World } from '../topic/world.ts'
import type { Terminal } from './drawn-terminal.ts'

/** A command, and what it has printed or why it has failed. Each has an operator of its own in the audit log. */
interface Given {
  readonly line: string
  readonly operator: string
  printed?: any
  failed?: CommandFailed
}

const admin = 'another'
/** Each attempt does these anew (admin-endpoints.md), so each may have an entry. */
const madeAnew = ['set password', 'create app key', 'create invitation']
const lookedAnew = ['read messages', 'delete reactions and scheduled']

/**
 * An operator gives commands, which repeat their requests at one node after the other. Answers are lost. Before the repetition
 * somebody else undoes the change, or gives the name to a new user.
 */
export class DrawnCommands implements Story {
  readonly #world: World
  readonly #dice: Dice
  readonly #terminal: Terminal
  #given: Given[] = []
  #isBusy = false
  #count = 0
  /** What this round has. The first user has `name` at first, and the second owns the group. */
  #users: UserId[] = []
  #made!: { name: string; group: TopicName; chat: TopicName; key: string; invitation: string }
  /** The number of the last entry of the audit log that was looked at. */
  #seen = 0

  constructor(world: World, dice: Dice, terminal: Terminal) {
    this.#world = world
    this.#dice = dice
    this.#terminal = terminal
    terminal.beforeLoss = () => this.#meddle()
  }

  get entities(): string[] {
    const { name, group, chat } = this.#made
    return [...this.#users, loginNameOf(name), group, chat, appKeysName, invitationsName]
  }

  moves(): Move[] {
    if (this.#isBusy) {
      const wait: Move = ['wait', () => pass(this.#world, 100)]
      return [wait, wait, wait, ['meddle', () => void this.#meddle()]]
    }
    const { name, group, chat, key, invitation } = this.#made
    return [
      ...['suspend', 'resume', 'log-out', 'reset-password'].map((it) => `users ${it} ${name}`),
      `users reset-password ${name} --login other${this.#count++}`,
      `users delete ${name} --yes`,
      `admin grant ${name}`,
      `admin withdraw ${name}`,
      `admin create root${this.#count++}`,
      'admin reports',
      `topic give ${group} ${name}`,
      `topic remove-message ${group} 1`,
      `topic remove-all-of ${group} ${name}`,
      `topic delete ${this.#dice.pick([chat, chat, group])} --yes`,
      `app new --as ${name}`,
      `app revoke ${key}`,
      'invite new',
      `invite revoke ${invitation}`,
    ].map((line) => [line, () => void this.#give(line)])
  }

  async #give(line: string): Promise<void> {
    const given: Given = { line, operator: `c${this.#count++}` }
    this.#given.push(given)
    this.#isBusy = true
    try {
      given.printed = await this.#terminal.run(line, given.operator)
    } catch (error) {
      if (!(error instanceof CommandFailed)) throw error
      given.failed = error
    }
    this.#isBusy = false
  }

  /** What another operator and the users do meanwhile. It may fail. */
  #meddle(): Promise<unknown> {
    const dice = this.#dice
    const people = dice.pick(this.#terminal.people)
    const { name, group, chat } = this.#made
    const second = this.#users[1]!
    const undo = () =>
      Promise.all([
        people.setState(name, dice.pick(['ok', 'ok', 'susp']), { admin }),
        people.setLevel(name, dice.pick(['auth', 'root']), { admin }),
        people.giveTopic(group, second, { admin }),
        this.#terminal.act(second, chat, { kind: 'sub' }),
      ])
    const passOn = async (): Promise<void> => {
      if (dice.chance(50)) await people.deleteUser(name, false, { admin })
      else await people.resetPassword(name, admin, `moved${this.#count++}`)
      await this.#terminal.pause(20)
      await this.#join(await this.#signUp(name), group)
    }
    return Promise.race([dice.pick([undo, passOn])(), this.#terminal.pause(2_000)])
  }

  async #signUp(login: string): Promise<UserId> {
    const uid = this.#terminal.newId()
    this.#users.push(uid)
    await this.#terminal.signUp(uid, login)
    return uid
  }

  async #join(uid: UserId, group: TopicName): Promise<void> {
    await this.#terminal.act(uid, group, { kind: 'sub' })
    const message = { producer: '', n: 0, hash: 1, head: null, content: '1', noecho: true }
    await this.#terminal.act(uid, group, { kind: 'pub', ...message })
  }

  /** Each round has its own users and things. */
  async prepare(): Promise<this> {
    const [people, name] = [this.#terminal.people[0]!, `name${this.#count++}`]
    const group = grpTopic(9, this.#count++)
    const make = async (): Promise<void> => {
      const [first, second] = await Promise.all([name, `${name}b`].map((it) => this.#signUp(it)))
      const chat = p2pName(first!, second!)
      await this.#terminal.act(second!, group, { kind: 'sub', create: 'grp' })
      await this.#terminal.act(second!, chat, { kind: 'sub' })
      await this.#join(first!, group)
      const made: any[] = await Promise.all([
        people.apps.create({ note: '', scopes: ['send'], as: '', perSecond: 1 }, admin),
        people.invitations.create({ uses: 1, validForMs: 1e9, note: '' }, admin),
      ])
      this.#made = { name, group, chat, key: made[0].value.id, invitation: made[1].value.id }
    }
    this.#given = []
    this.#users = []
    await whenDone(this.#world, make())
    return this
  }

  async wrongs(): Promise<string[]> {
    const world = this.#world
    while (this.#isBusy) await pass(world, 500)
    await pass(world, 300)
    const ask = { kind: 'audit-list', skip: 0, limit: 100 } as const
    const page = await whenDone(world, world.node(1).hub.order(auditName(world.time.now()), ask))
    const log = (page as AuditEntry[]).filter((it) => it.number! > this.#seen).reverse()
    this.#seen = log.at(-1)!.number!
    const found = await this.#wrongLog(log)
    for (const given of this.#given) {
      const own = log.filter(({ by }) => by === `operator ${given.operator}`)
      const wrongs = [...wrongDeeds(given, own), ...(await this.#wrongResult(given, log))]
      const said = given.failed?.message ?? JSON.stringify(given.printed)
      const did = own.map(({ what, whom, detail }) => [what, whom, detail].join(' ')).join('; ')
      found.push(...wrongs.map((it) => `${given.line} ${it}. It said ${said}, and did: ${did}`))
    }
    await this.prepare()
    return found
  }

  /** What a command has printed holds, unless somebody has changed it since. */
  async #wrongResult({ line, operator, printed }: Given, log: AuditEntry[]): Promise<string[]> {
    if (printed === undefined) return []
    const isLogged = (what: string, whom: string) =>
      log.some((it) => it.what === what && it.whom === whom)
    if (printed.revoked !== undefined) {
      const what = line.startsWith('app') ? 'revoke app key' : 'revoke invitation'
      return isLogged(what, printed.revoked) ? [] : ['has revoked nothing']
    }
    if (printed.deleted !== undefined) {
      // It may have gone with a user, and then it has no entry.
      const isThere = (await truthOf(this.#world, printed.deleted, { kind: 'topic' })) !== null
      return isThere && !isLogged('delete topic', printed.deleted) ? ['has deleted nothing'] : []
    }
    if (printed.password === undefined) return []
    const ends = ['create user', 'set password', 'delete user']
    const last = log.findLast(({ what, whom }) => whom === printed.uid && ends.includes(what))
    if (last?.by !== `operator ${operator}`) return []
    const name = loginNameOf(printed.login)
    const held = await truthOf<LoginRecord | null>(this.#world, name, { kind: 'login-find' })
    return held?.secret === printed.password ? [] : ['has shown a password that does not work']
  }

  /** Who reads the log from its beginning knows how things are. */
  async #wrongLog(log: AuditEntry[]): Promise<string[]> {
    const found: string[] = []
    const last = (whom: string, ...whats: string[]) =>
      log.findLast((it) => it.whom === whom && whats.includes(it.what))
    const states: Record<string, string> = { suspend: 'susp', 'delete user': 'del' }
    for (const uid of this.#users) {
      const is = await truthOf<AccountFacts | null>(this.#world, uid, { kind: 'account' })
      const state = states[last(uid, 'suspend', 'resume', 'delete user')?.what ?? ''] ?? 'ok'
      const level = last(uid, 'set level')?.detail ?? 'auth'
      if (is !== null && (is.state !== state || is.level !== level))
        found.push(`${uid} is ${is.state} ${is.level}, and by the log ${state} ${level}`)
    }
    const { group } = this.#made
    const is = await truthOf<TopicFacts | null>(this.#world, group, { kind: 'topic' })
    const owner = last(group, 'give topic')?.detail ?? this.#users[1]!
    const logged = last(group, 'delete topic') === undefined ? owner : undefined
    // The group of a deleted owner goes, or passes on, without an entry.
    if (is?.owner !== logged && !log.some(({ what }) => what === 'delete user'))
      found.push(`the group is of ${is?.owner}, and by the log of ${logged}`)
    return found
  }
}

/** `own`: what the audit log has of the command. */
function wrongDeeds({ printed, failed }: Given, own: readonly AuditEntry[]): string[] {
  const found: string[] = []
  const objectOf = ({ what, whom, detail }: AuditEntry) =>
    what.startsWith('create') && madeAnew.includes(what) ? detail : whom
  if (new Set(own.map(objectOf)).size > 1) found.push('has met two objects')
  const once = own.filter(({ what }) => ![...madeAnew, ...lookedAnew].includes(what))
  if (once.length > 1) found.push('was carried out twice')
  if (printed?.changed !== undefined && printed.changed !== once.length > 0)
    found.push('is wrong about its change')
  const isRefused = failed?.exit === 'refused' && !failed.message.startsWith('no node can')
  if (failed?.message.includes('something else answers')) found.push('has not understood a node')
  if (isRefused && once.length > 0) found.push('was refused, and carried out')
  return found
}
