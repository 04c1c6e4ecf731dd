import type { AccountFacts } from '../../src/chat/admin-views.ts'
import { uniqueNameKey } from '../../src/ids/routing-key.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import type { ProvedLogin } from '../../src/session/login-providers.ts'
import { refusal } from '../../src/session/refusal.ts'
import type { Refusal } from '../../src/session/refusal.ts'
import { VirtualEdge } from '../session/virtual-edge.ts'
import type { VirtualClient } from '../session/virtual-edge.ts'
import type { Dice } from './chaos-time.ts'
import { pass, perNode, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { Operator, whenDone } from './operator.ts'
import type { World, WorldNode } from './world.ts'

/** Somebody whom another system knows. */
interface Identity {
  /** `jwt` stands for OpenID Connect, too: both prove an external id. */
  readonly scheme: 'jwt' | 'rest'
  readonly name: string
  /** What the login service has stored. It refuses a second id. */
  linked?: UserId
  /** Operators may have deleted an account of theirs. */
  isDeleted?: boolean
}

interface Login {
  readonly who: Identity
  readonly line: VirtualClient
  readonly at: number
}

const tagOf = ({ name }: Identity): string => `email:${name}@example.org`
const externalIdOf = ({ name }: Identity): string => `shop:${name}`

class Providers implements Story {
  readonly #world: World
  readonly #dice: Dice
  readonly #edges: readonly VirtualEdge[]
  #people: Identity[] = []
  #logins: Login[] = []
  /** The ids of this round, with the nodes that have made them. */
  #minted = new Map<UserId, WorldNode>()
  /** A node has not heard whether the service has stored these. */
  readonly #inDoubt = new Set<UserId>()
  #isQuiet = false
  #count = 0

  constructor(world: World, dice: Dice) {
    this.#world = world
    this.#dice = dice
    this.#edges = perNode(world, (node) => {
      const user = (): UserId => {
        const uid = userIdFromBigInt(BigInt(5_000 + this.#count++))
        this.#minted.set(uid, node)
        return uid
      }
      const check = (_: string, secret: Buffer) => this.#check(node, String(secret))
      const edge = new VirtualEdge(world, node)
      Object.assign(edge.deps, { mint: { user }, providers: { schemes: ['jwt', 'rest'], check } })
      return edge
    })
    this.#prepare()
  }

  get entities(): string[] {
    const next = userIdFromBigInt(BigInt(5_001 + this.#count))
    const names = this.#people.map((it) => uniqueNameKey(externalIdOf(it)))
    return [...names, next, ...[...this.#minted.keys()].slice(-2)]
  }

  #prepare(): void {
    const schemes = ['jwt', 'jwt', 'rest', 'rest'] as const
    this.#people = schemes.map((scheme) => ({ scheme, name: `name${this.#count++}` }))
    this.#logins = []
    this.#minted = new Map()
    this.#isQuiet = false
  }

  async #check(node: WorldNode, name: string): Promise<ProvedLogin> {
    const who = this.#people.find((it) => it.name === name)!
    const slowly = () =>
      new Promise<void>((go) => node.timers.after(this.#dice.pick([0, 0, 50, 2_500]), go))
    const { linked } = who
    if (!this.#isQuiet) await slowly()
    if (who.scheme === 'jwt')
      return { externalId: externalIdOf(who), profile: {}, isDisabled: false }
    if (linked !== undefined) return { uid: linked, isDisabled: false }
    const link = async (uid: UserId): Promise<Refusal | null> => {
      const fate = this.#isQuiet
        ? 'well'
        : this.#dice.pick(['well', 'well', 'well', 'down', 'mute'])
      if (fate !== 'down') who.linked ??= uid
      if (!this.#isQuiet) await slowly()
      if (fate === 'well') return who.linked === uid ? null : refusal('taken')
      this.#inDoubt.add(uid)
      return refusal('provider-away')
    }
    return { profile: { tags: [tagOf(who)] }, isDisabled: false, link }
  }

  moves(): Move[] {
    const dice = this.#dice
    const [who, node] = [dice.pick(this.#people), 1 + dice.below(3)]
    const once: Move = [`${who.name} logs in at ${node}`, () => this.#logIn(who, node)]
    const twice = (): void => [node, (node % 3) + 1].forEach((it) => this.#logIn(who, it))
    const remove = async (): Promise<void> => {
      who.isDeleted = true
      const { people } = new Operator(this.#world, node)
      await people.deleteUser(who.linked ?? externalIdOf(who), dice.chance(50), { admin: 'root' })
    }
    return [
      once,
      once,
      [`${who.name} logs in at ${node} and the next`, twice],
      [`delete ${who.name} at ${node}`, () => void remove()],
    ]
  }

  #logIn(who: Identity, node: number): VirtualClient {
    const line = this.#edges[node - 1]!.open(`line${this.#count++}`)
    this.#world.node(node).sockets.add(() => line.cut())
    line.say({ hi: { id: '0', ver: '0.25' } })
    line.send('login', { scheme: who.scheme, secret: Buffer.from(who.name).toString('base64') })
    this.#logins.push({ who, line, at: this.#world.node(node).clock.now() })
    return line
  }

  async wrongs(): Promise<string[]> {
    await pass(this.#world, 9_000) // the longest pause of a node that ends an unused account
    this.#isQuiet = true
    const found: string[] = []
    for (const who of this.#people) {
      const wrongs = [...this.#wrongAnswers(who), ...(await this.#wrongAccounts(who))]
      found.push(...wrongs.map((it) => `${who.scheme} ${who.name} ${it}`))
    }
    for (const { line } of this.#logins) line.cut()
    this.#prepare()
    return found
  }

  /** Apps forget their secret after a 4xx. Only the service's refusal of a second id and a deletion excuse one. */
  #wrongAnswers(who: Identity): string[] {
    return this.#logins.flatMap(({ who: other, line, at }) => {
      if (other !== who) return []
      if (line.answer('1') === undefined) return line.session.hasEnded ? [] : ['has no answer']
      const { code, ts } = line.answer('1')
      if (Date.parse(ts) - at > limits.requestDeadlineMs + 200) return ['is answered late']
      const isExcused = who.isDeleted === true || (code === 409 && who.scheme === 'rest')
      return code >= 400 && code < 500 && !isExcused ? [`is answered ${code}`] : []
    })
  }

  async #wrongAccounts(who: Identity): Promise<string[]> {
    const world = this.#world
    const last = this.#logIn(who, 1 + this.#dice.below(3))
    await pass(world, 100)
    const { code, params } = last.answer('1') ?? {}
    // The service still names the deleted account (docs/operating/own-logins.md).
    if (code === 404 && who.scheme === 'rest' && who.isDeleted === true) return []
    if (code !== 200) return [`is locked out with ${code}`]
    const found: string[] = []
    const admitted = this.#logins.flatMap((it) =>
      it.who === who ? (it.line.answer('1')?.params?.user ?? []) : [],
    )
    for (const [uid, node] of this.#minted) {
      const it = await truthOf<AccountFacts | null>(world, uid, { kind: 'account' })
      if (uid === params.user || it === null) continue
      if (admitted.includes(uid) && !(it.state === 'del' && who.isDeleted === true))
        found.push(`was let in as ${uid}, too`)
      const isTheirs = it.externalId === externalIdOf(who) || it.tags.includes(tagOf(who))
      const isExcused = who.scheme === 'rest' && (node.isDead || this.#inDoubt.has(uid))
      if (isTheirs && !isExcused) found.push(`has a second account ${uid}`)
    }
    const name = who.scheme === 'rest' ? tagOf(who) : externalIdOf(who)
    const shown = await whenDone(world, new Operator(world, 1).people.account(name))
    if (shown.ok && shown.value.uid !== params.user) found.push('is mistaken by operators')
    return shown.ok || shown.error !== 'no-such-user' ? found : [...found, 'is not found']
  }
}

/**
 * People log in through other systems for the first time, at two nodes at once, while operators delete their accounts. Each has one
 * account and gets in again, and operators who name them meet no other (internals/providers.md).
 */
export const providers: Tell = async ({ world, clients }, dice) => {
  for (const client of clients) client.gone()
  return new Providers(world, dice)
}
