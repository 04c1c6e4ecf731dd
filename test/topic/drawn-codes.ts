import type { AccountFacts } from '../../src/chat/admin-views.ts'
import type { LoginRecord } from '../../src/chat/ask.ts'
import { loginNameOf } from '../../src/chat/name.ts'
import { codeHeldMs } from '../../src/chat/proved-addresses.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { AccountEdges, base64, basic, byCode } from '../session/account-edge.ts'
import type { VirtualClient, VirtualEdge } from '../session/virtual-edge.ts'
import type { Dice } from './chaos-time.ts'
import { pass, perNode, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import type { World } from './world.ts'

/** A request of a client. `begun`, `ended`: places in the order of all requests and answers. */
interface Deed {
  readonly what: 'reset' | 'change' | 'login' | 'proof' | 'removal' | 'other'
  readonly line: VirtualClient
  readonly password?: string
  readonly code?: string
  /** So many mails had been sent before it. */
  readonly mails: number
  readonly begun: number
  ended: number
  /** 504 also while there is no answer. */
  status: number
  ms: number
}

interface User {
  readonly login: string
  /** Proved from the beginning. Codes for a password go there. */
  readonly address: string
  readonly deeds: Deed[]
  uid: UserId
  /** Where they have last logged in. */
  app: VirtualClient
}

const wrongCode = 'wrong'
const maxTries = 3
const email = (fields: object) => ({ meth: 'email', ...fields })
const setsPassword = ({ what }: Deed): boolean => what === 'reset' || what === 'change'
const acknowledged = ({ deeds }: User): Deed[] => deeds.filter(({ status }) => status === 200)

class CodeUsers implements Story {
  readonly #world: World
  readonly #dice: Dice
  readonly #all: AccountEdges
  readonly #edges: readonly VirtualEdge[]
  #users: User[] = []
  /** The address that all want. */
  #shared = ''
  #count = 0

  constructor(world: World, dice: Dice) {
    this.#world = world
    this.#dice = dice
    this.#all = new AccountEdges(world)
    this.#edges = perNode(world, (node) => this.#all.at(node))
  }

  get entities(): string[] {
    const own = this.#users.flatMap(({ uid, login }) => [uid, loginNameOf(login)])
    return [...own, `nam:email:${this.#shared}`]
  }

  #open(node = 1 + this.#dice.below(3)): VirtualClient {
    const line = this.#edges[node - 1]!.open(`line${this.#count++}@${node}`)
    Object.assign(line.session, { address: line.session.sid }) // no limit of a network address counts
    this.#world.node(node).sockets.add(() => line.cut())
    line.say({ hi: { ver: '0.25' } })
    return line
  }

  #send(
    { deeds }: User,
    said: Pick<Deed, 'what' | 'line' | 'password' | 'code'>,
    verb: string,
    body: object,
  ): Deed {
    const { time } = this.#world
    const [id, at, { session }] = [`deed${this.#count}`, time.monotonic(), said.line]
    const mails = this.#all.mails.length
    const deed = { ...said, mails, begun: this.#count++, ended: Infinity, status: 504, ms: 0 }
    const deliver = session.deliver.bind(session)
    session.deliver = (message) => {
      const { ctrl } = JSON.parse(message.json)
      if (ctrl?.id === id && !session.hasEnded)
        Object.assign(deed, { ended: this.#count++, status: ctrl.code, ms: time.monotonic() - at })
      return deliver(message)
    }
    deeds.push(deed)
    said.line.say({ [verb]: { id, ...body } })
    return deed
  }

  #codesTo(address: string, purpose: string): string[] {
    const mails = this.#all.mails.filter((it) => it.val === address && it.purpose === purpose)
    return mails.map(({ code }) => code)
  }

  #forgets(user: User, line = this.#open()): void {
    const secret = base64(`basic:email:${user.address}`)
    this.#send(user, { what: 'other', line }, 'login', { scheme: 'reset', secret })
  }

  #resets(user: User, code: string, line = this.#open()): Deed {
    const password = `secret${this.#count++}x`
    const body = byCode(code, user.address, password)
    return this.#send(user, { what: 'reset', line, password, code }, 'acc', body)
  }

  #logsIn(user: User, password: string, line = this.#open()): Deed {
    user.app = line
    const body = basic(`${user.login}:${password}`)
    const deed = this.#send(user, { what: 'login', line, password }, 'login', body)
    line.send('sub', { topic: 'me' })
    return deed
  }

  #adds(user: User, val: string): Deed {
    return this.#send(user, { what: 'other', line: user.app }, 'acc', { cred: [email({ val })] })
  }

  #proves(user: User, code: string): Deed {
    const cred = [email({ resp: code })]
    return this.#send(user, { what: 'proof', line: user.app, code }, 'acc', { cred })
  }

  /** While all links work: waits for all answers, and until `holds`. */
  async #quiet(holds = () => true): Promise<void> {
    const isOpen = ({ ended, line }: Deed) => ended === Infinity && !line.session.hasEnded
    for (let left = 100; !holds() || this.#users.some(({ deeds }) => deeds.some(isOpen)); left--) {
      if (left === 0) throw new Error('a request is never answered')
      await pass(this.#world, 0)
    }
  }

  /** Each round has its own users. Each has a code for a new password, and one for the shared address. */
  async prepare(): Promise<this> {
    const world = this.#world
    this.#shared = `shared${this.#count++}@b.com`
    this.#users = ['anna', 'benny'].map((name) => {
      const [login, app] = [`${name}${this.#count++}`, this.#open()]
      const user: User = { login, address: `${login}@b.com`, deeds: [], uid: '' as UserId, app }
      const said = { what: 'change', line: app, password: 'the first' } as const
      const cred = [email({ val: user.address })]
      this.#send(user, said, 'acc', {
        user: 'new',
        login: true,
        ...basic(`${login}:the first`),
        cred,
      })
      app.send('sub', { topic: 'me' })
      return user
    })
    await this.#quiet(() =>
      this.#users.every((it) => this.#codesTo(it.address, 'proof').length > 0),
    )
    for (const user of this.#users) this.#proves(user, this.#codesTo(user.address, 'proof')[0]!)
    await this.#quiet()
    for (const user of this.#users) {
      user.uid = user.app.session.uid
      this.#forgets(user)
      this.#adds(user, this.#shared)
      await this.#quiet(() => this.#codesTo(user.address, 'reset').length > 0)
    }
    for (const it of this.entities) world.groupOf(it).elect(1 + this.#dice.below(3))
    await pass(world, 0)
    return this
  }

  /** If the reset fails, the user waits until its session holds the code no more, and tries another node. Otherwise a thief tries the same code. */
  async #resetsTwice(user: User, code: string, line: VirtualClient): Promise<void> {
    const first = this.#resets(user, code, line)
    await pass(this.#world, 0)
    if (first.ended < Infinity) return void this.#resets(user, code, line)
    await pass(this.#world, limits.requestDeadlineMs)
    this.#world.time.advance(codeHeldMs - limits.requestDeadlineMs)
    this.#resets(user, code)
  }

  moves(): Move[] {
    const dice = this.#dice
    const user = this.#users[dice.chance(70) ? 0 : 1]!
    const { deeds, app } = user
    const node = 1 + dice.below(3)
    const lately = (all: string[]) => (dice.chance(70) ? all.at(-1)! : dice.pick(all))
    const isFree = (line: VirtualClient) =>
      !line.session.hasEnded && deeds.every((it) => it.line !== line || it.ended < Infinity)
    const move = (name: string, play: () => unknown): Move => [`${user.login} ${name}`, play]
    const anew = (name: string, play: (line: VirtualClient) => unknown) =>
      move(`${name} at ${node}`, () => play(this.#open(node)))
    const code = lately(this.#codesTo(user.address, 'reset'))
    const known = lately(deeds.filter(setsPassword).map(({ password }) => password!))
    const guesses = Array.from({ length: 1 + dice.below(maxTries) })
    const moves = [
      anew(`resets with ${code}`, (line) => this.#resets(user, code, line)),
      anew(`resets twice with ${code}`, (line) => this.#resetsTwice(user, code, line)),
      anew('asks for a code', (line) => this.#forgets(user, line)),
      move(`guesses ${guesses.length} times`, () =>
        guesses.map(() => this.#resets(user, wrongCode)),
      ),
      anew(`logs in with ${known}`, (line) => this.#logsIn(user, known, line)),
    ]
    const last = deeds.findLast(({ what, code }) => what === 'reset' && code !== wrongCode)
    if (last && isFree(last.line))
      moves.push(move('tries again', () => this.#resets(user, last.code!, last.line)))
    if (!isFree(app) || app.session.state !== 'auth') return moves
    const proof = dice.pick(this.#codesTo(this.#shared, 'proof').slice(-3))
    const password = `secret${this.#count++}x`
    const removal = { topic: 'me', what: 'cred', cred: email({ val: this.#shared }) }
    const prove = move(`proves with ${proof}`, () => this.#proves(user, proof))
    return [
      ...moves,
      prove,
      prove,
      prove,
      move('guesses at the address', () => this.#proves(user, wrongCode)),
      move('adds the address', () => this.#adds(user, this.#shared)),
      move('removes it', () => this.#send(user, { what: 'removal', line: app }, 'del', removal)),
      move(`changes to ${password}`, () =>
        this.#send(user, { what: 'change', line: app, password }, 'acc', basic(`:${password}`)),
      ),
    ]
  }

  /** Why the password should not have worked for a login that began at `at`. */
  #faultOf(user: User, password: string, at: number): string | null {
    const set = user.deeds.find((it) => setsPassword(it) && it.password === password)!
    // With 403 somebody else has set theirs at the same time.
    if (![200, 403, 504].includes(set.status)) return `was refused with ${set.status}`
    // A reset that nobody knows the outcome of may come behind a change, but nothing comes behind a reset.
    const later = acknowledged(user).find(
      (it) =>
        setsPassword(it) &&
        it.ended < at &&
        it.begun > set.ended &&
        (set.status === 200 || it.what === 'reset'),
    )
    return later ? `got ${set.status}, and was replaced by ${later.password}` : null
  }

  async #passwordWrongs(user: User): Promise<string[]> {
    const found: string[] = []
    const done = acknowledged(user)
    const name = loginNameOf(user.login)
    const { secret } = await truthOf<LoginRecord>(this.#world, name, { kind: 'login-find' })
    const now = { password: secret.split('$')[0], begun: Infinity }
    for (const { password, begun } of [...done.filter(({ what }) => what === 'login'), now]) {
      const fault = this.#faultOf(user, password!, begun)
      if (fault !== null) found.push(`${password} works, but ${fault}`)
    }
    for (const reset of done.filter(({ what }) => what === 'reset')) {
      const earlier = done.filter(({ ended }) => ended < reset.begun)
      if (earlier.some(({ line: { session } }) => session.state === 'auth' && !session.hasEnded))
        found.push(`a session outlives the reset to ${reset.password}`)
    }
    return found
  }

  #codeWrongs(user: User): string[] {
    const used = acknowledged(user).filter(({ code }) => code !== undefined)
    return used.flatMap((deed) => {
      const { what, code, begun } = deed
      const mail = this.#all.mails.findIndex((it) => it.code === code)
      const guesses = user.deeds.filter(
        (it) =>
          it.what === what &&
          it.code === wrongCode &&
          it.status === (what === 'reset' ? 401 : 406) &&
          it.mails > mail &&
          it.ended < begun,
      )
      if (mail < 0) return ['a wrong code works']
      if (guesses.length >= maxTries && !this.#all.longCodes.has(code!))
        return [`${code} works after ${guesses.length} wrong ones`]
      // Who has an address may prove it again with the same code, until they remove it.
      const first = used.find((it) => it !== deed && it.code === code && it.begun < begun)
      const isBetween = (it: Deed) =>
        it.what === 'removal' && it.begun > first!.ended && it.ended < begun
      const isTwice = first && (what === 'reset' || acknowledged(user).some(isBetween))
      return isTwice ? [`${code} works twice`] : []
    })
  }

  async #addressWrongs(): Promise<string[]> {
    const found: string[] = []
    const tag = `email:${this.#shared}`
    const holder = await truthOf<string | null>(this.#world, `nam:${tag}`, { kind: 'name-find' })
    for (const { uid, login, deeds } of this.#users) {
      const { tags } = await truthOf<AccountFacts>(this.#world, uid, { kind: 'account' })
      const mayBeDone = deeds.slice(2).filter(({ status }) => status === 200 || status === 504)
      const proofs = mayBeDone.filter(({ what }) => what === 'proof')
      const isKept = (proof: Deed) =>
        proof.status === 200 && !mayBeDone.some(({ what }) => what === 'removal')
      if (tags.includes(tag) && holder !== uid) found.push(`${login} has the address of ${holder}`)
      if (tags.includes(tag) ? proofs.length === 0 : proofs.some(isKept))
        found.push(`${login} ${tags.includes(tag) ? 'has' : 'lacks'} the address`)
    }
    return found
  }

  /** Whatever was broken off, the user gets in again, and gets the address unless somebody has it. */
  async #startsAnew(user: User): Promise<string[]> {
    const world = this.#world
    const answer = async (deed: Deed) => (await this.#quiet(), deed.status)
    const before = this.#all.mails.length
    this.#forgets(user)
    await pass(world, 0)
    if (this.#all.mails.length === before) return [] // the last code of this hour still works, or was long
    const reset = this.#resets(user, this.#all.mails.at(-1)!.code)
    const statuses = [await answer(reset), await answer(this.#logsIn(user, reset.password!))]
    const other = await truthOf<AccountFacts>(world, this.#users[1]!.uid, { kind: 'account' })
    const added = await answer(this.#adds(user, this.#shared))
    if (added === 200) statuses.push(await answer(this.#proves(user, this.#all.mails.at(-1)!.code)))
    else if (added !== 429 && !other.tags.includes(`email:${this.#shared}`)) statuses.push(added)
    return statuses.every((it) => it === 200) ? [] : [`a new start gets ${statuses.join()}`]
  }

  async wrongs(): Promise<string[]> {
    const found = await this.#addressWrongs()
    for (const user of this.#users) {
      found.push(...(await this.#passwordWrongs(user)), ...this.#codeWrongs(user))
      for (const { what, ms } of user.deeds)
        if (ms > limits.requestDeadlineMs + 200) found.push(`a ${what} is answered after ${ms} ms`)
    }
    found.push(...(await this.#startsAnew(this.#users[0]!)))
    for (const { line } of this.#users.flatMap(({ deeds }) => deeds)) line.cut()
    await this.prepare()
    return found
  }
}

/**
 * People reset and change their passwords, guess at codes, and all want one address. A code works once, and a short one not after
 * three wrong ones. A new password holds, and an address has one user (protocol.md 8.5, 8.6).
 */
export const codes: Tell = ({ world, clients }, dice) => {
  for (const client of clients) client.gone()
  return new CodeUsers(world, dice).prepare()
}
