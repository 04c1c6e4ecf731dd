import { SignUpInvitations } from '../../src/admin/sign-up-invitations.ts'
import type { NewInvitation } from '../../src/admin/sign-up-invitations.ts'
import type { LoginRecord } from '../../src/chat/ask.ts'
import { invitationsName } from '../../src/chat/invitations.ts'
import { loginNameOf } from '../../src/chat/name.ts'
import { AskedTopics } from '../../src/hooks/asked-topics.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { defaultSessionOptions } from '../../src/session/session-options.ts'
import { SignUpPolicy } from '../../src/session/sign-up.ts'
import { VirtualEdge } from '../session/virtual-edge.ts'
import type { VirtualClient } from '../session/virtual-edge.ts'
import type { Dice } from './chaos-time.ts'
import { pass, perNode, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { whenDone } from './operator.ts'
import type { World } from './world.ts'

interface Code extends NewInvitation {
  isRevoked?: boolean
  isInDoubt?: boolean
}

interface SignUp {
  readonly login: string
  readonly code: Code
  readonly password: string
  readonly line: VirtualClient
  readonly at: number
  readonly wasRevoked: boolean
}

class Invitations implements Story {
  readonly #world: World
  readonly #dice: Dice
  readonly #edges: readonly VirtualEdge[]
  #codes: Code[] = []
  #logins: string[] = []
  #signUps: SignUp[] = []
  #count = 0

  constructor(world: World, dice: Dice) {
    this.#world = world
    this.#dice = dice
    const options = {
      ...defaultSessionOptions,
      signUp: 'invitation',
      accountsPerAddress: 0,
    } as const
    const passwords = {
      hash: async (password: string) => password,
      check: async ({ password }: { password: string }, stored: string) => password === stored,
    }
    const mint = { user: () => userIdFromBigInt(BigInt(5_000 + this.#count++)) }
    this.#edges = perNode(world, (node) => {
      const edge = new VirtualEdge(world, node)
      const topics = new AskedTopics(node.hub, null as never, node.clock) // as with a hook
      const signUp = new SignUpPolicy(options, topics)
      Object.assign(edge.deps, { topics, options, passwords, mint, signUp })
      return edge
    })
  }

  get entities(): string[] {
    return [invitationsName, ...this.#logins.map(loginNameOf)]
  }

  #operator(node = 1): SignUpInvitations {
    const { hub, clock } = this.#world.node(node)
    return new SignUpInvitations({ topics: hub, clock })
  }

  /** Each round has its own codes and names. */
  async prepare(): Promise<this> {
    this.#signUps = []
    this.#logins = Array.from({ length: 4 }, () => `name${this.#count++}`)
    const made = [1, 1, 2].map((uses) =>
      this.#operator().create({ uses, validForMs: 1e9, note: '' }, ''),
    )
    const answers = await whenDone(this.#world, Promise.all(made))
    this.#codes = answers.flatMap((it) => (it.ok ? [it.value] : []))
    return this
  }

  moves(): Move[] {
    const dice = this.#dice
    const [code, node] = [dice.pick(this.#codes), 1 + dice.below(3)]
    const revoke = async (): Promise<void> => {
      code.isInDoubt = true
      const answer = await this.#operator(node).revoke(code.id, '')
      code.isRevoked = answer.ok
    }
    const which = this.#codes.indexOf(code)
    if (!code.isInDoubt && dice.chance(10))
      return [[`revoke ${which} at ${node}`, () => void revoke()]]
    const fresh = { login: dice.pick(this.#logins), code, password: `secret${this.#count++}` }
    const who = this.#signUps.length > 0 && dice.chance(30) ? dice.pick(this.#signUps) : fresh
    const name = `${who.login} ${who.password} signs up with ${this.#codes.indexOf(who.code)} at ${node}`
    return [[name, () => this.#signUp(who, node)]]
  }

  #signUp(
    { login, code, password }: Pick<SignUp, 'login' | 'code' | 'password'>,
    node: number,
  ): void {
    const line = this.#edges[node - 1]!.open(`line${this.#count++}`)
    this.#world.node(node).sockets.add(() => line.cut())
    const secret = Buffer.from(`${login}:${password}`).toString('base64')
    line.say({ hi: { id: '0', ver: '0.25' } })
    line.send('acc', {
      user: 'new',
      scheme: 'basic',
      secret,
      cred: [{ meth: 'invite', val: code.code }],
    })
    const at = this.#world.node(node).clock.now()
    this.#signUps.push({ login, code, password, line, at, wasRevoked: code.isRevoked === true })
  }

  async wrongs(): Promise<string[]> {
    const world = this.#world
    await pass(world, 9_000) // the longest pause of a node that gives an invitation back
    const found: string[] = []
    const accounts = new Map<string, Code>()
    for (const { login, code, password, line, at, wasRevoked } of this.#signUps) {
      const held = await truthOf<LoginRecord | null>(world, loginNameOf(login), {
        kind: 'login-find',
      })
      const isMade = held?.secret === password
      if (isMade) accounts.set(held.uid, code)
      if (line.session.hasEnded && line.answer('1') === undefined) continue // its node has died
      const { code: status, params, ts } = line.answer('1')
      line.cut()
      const wrong = (what: string) =>
        found.push(`${login} ${password} is answered ${status} ${what}`)
      const ms = Date.parse(ts) - at
      if (ms > limits.requestDeadlineMs + 200) wrong(`after ${ms} ms`)
      if (status === 201 && (wasRevoked || !isMade || held.uid !== params.user)) wrong('wrongly')
      const isOnly = this.#signUps.filter((it) => it.password === password).length === 1
      if (isOnly && isMade && status >= 400 && status !== 504) wrong('and has an account')
    }
    const list = await whenDone(world, this.#operator().list())
    for (const [which, code] of this.#codes.entries()) {
      const made = [...accounts].filter(([, it]) => it === code).map(([uid]) => uid)
      const listed = list.ok ? list.value.find(({ id }) => id === code.id)?.usedBy : []
      if (made.length > code.uses) found.push(`${which} has made ${made.length} accounts`)
      if (listed === undefined) continue
      if (code.isRevoked) found.push(`${which} is back`)
      if (made.some((uid) => !listed.includes(uid))) found.push(`${which} hides somebody`)
      // Where nobody knows whether there is an account, or the node has died, the invitation stays used (docs/internals/session.md).
      const unknown = this.#signUps.filter(
        (it) => it.code === code && (it.line.answer('1')?.code ?? 504) === 504,
      )
      if (listed.length > made.length + unknown.length) found.push(`${which} is used for nothing`)
    }
    await this.prepare()
    return found
  }
}

/**
 * People sign up with invitations for one or two, take each other's names and try again, while operators revoke. No invitation makes
 * more accounts than it may or is used up for nothing, and each answer is true and comes in time (internals/session.md).
 */
export const invitations: Tell = ({ world, clients }, dice) => {
  for (const client of clients) client.gone()
  return new Invitations(world, dice).prepare()
}
