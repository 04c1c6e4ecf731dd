import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { Codes } from '../../src/session/codes.ts'
import type { CodeMessage } from '../../src/session/codes.ts'
import { defaultSessionOptions } from '../../src/session/session-options.ts'
import { SignUpPolicy } from '../../src/session/sign-up.ts'
import type { World, WorldNode } from '../topic/world.ts'
import { VirtualEdge } from './virtual-edge.ts'

export const base64 = (text: string): string => Buffer.from(text).toString('base64')
export const basic = (secret: string) => ({ scheme: 'basic', secret: base64(secret) })
/** The body of an `{acc}` that sets a forgotten password. */
export const byCode = (code: string, address: string, password: string) => ({
  ...basic(`:${password}`),
  tmpscheme: 'code',
  tmpsecret: base64(`${code}:email:${address}`),
})

/** Makes edges of one world that know accounts and codes. A password is stored as it is, with a salt behind it. */
export class AccountEdges {
  /** All that any of them has sent. */
  readonly mails: CodeMessage[] = []
  /** Those of their codes that the account has taken as long ones. */
  readonly longCodes = new Set<string>()
  readonly #world: World
  readonly #required: readonly string[]
  #count = 0

  constructor(world: World, required: readonly string[] = []) {
    this.#world = world
    this.#required = required
  }

  at(node: WorldNode): VirtualEdge {
    const edge = new VirtualEdge(this.#world, node)
    const options = { ...defaultSessionOptions, accountsPerAddress: 0 }
    const passwords = {
      hash: async (password: string) => `${password}$${this.#count++}`,
      check: async ({ password }: { password: string }, stored = '') =>
        stored.startsWith(`${password}$`),
    }
    const mint = { user: () => userIdFromBigInt(BigInt(5_000 + this.#count++)) }
    const sender = { methods: ['email'], send: (mail: CodeMessage) => this.mails.push(mail) > 0 }
    let drawn = ''
    const next = () => (drawn = String(this.#count++))
    const { topics } = edge.deps
    const order: typeof topics.order = async (...request) => {
      const code = drawn
      const answer = await topics.order(...request)
      if (answer === 'long') this.longCodes.add(code)
      return answer
    }
    const codes = new Codes({
      ...edge.deps,
      topics: { ask: (...request) => topics.ask(...request), order },
      sender,
      required: this.#required,
      // No two requests get the same, and a seed always gets the same.
      get fixedCode() {
        return next()
      },
    })
    const signUp = new SignUpPolicy(options, node.hub)
    Object.assign(edge.deps, { options, passwords, mint, codes, signUp })
    return edge
  }
}
