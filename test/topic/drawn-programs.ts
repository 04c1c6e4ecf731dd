import { Accounts } from '../../src/api/accounts.ts'
import { operations } from '../../src/api/api-server.ts'
import { CallRunner } from '../../src/api/call-runner.ts'
import type { Api } from '../../src/api/operation.ts'
import { Problem } from '../../src/api/problem.ts'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { silentLogger } from '../../src/ports.ts'
import type { Dice } from './chaos-time.ts'
import { pass } from './drawn-links.ts'
import type { Move, Tell } from './drawn-links.ts'
import { whenDone } from './operator.ts'
import type { World } from './world.ts'

const app = { id: 'shop', scopes: ['users', 'groups', 'send'] }

/** The server's API of all nodes, without HTTP and app keys. */
export class Apis {
  readonly #world: World
  #count = 5_000

  constructor(world: World) {
    this.#world = world
  }

  /** `line`: as `PUT /v1/groups/grp…/writers`. Rejects with a Problem. */
  async call(node: number, line: string, body = {}, idempotencyKey?: string): Promise<any> {
    const { hub, clock } = this.#world.node(node)
    const mint = {
      user: () => userIdFromBigInt(BigInt(this.#count++)),
      group: () => grpTopic(9, this.#count++),
      session: () => makeProducerId(clock.now(), this.#count++),
    }
    const tokens = { issue: () => '' }
    const api = {
      hub,
      topics: hub,
      accounts: new Accounts(hub),
      mint,
      clock,
      tokens,
      sessions: { push: async () => ({ sessions: 0, silentNodes: 0 }) },
      tokenLifetimeS: 1,
      minLoginLength: 4,
      minPasswordLength: 8,
      maxTagCount: 16,
      hash: async () => 'hash',
    } as never as Api
    const [path = '', search] = line.split('?')
    const query = Object.fromEntries(new URLSearchParams(search))
    const [one, params] = operations.flatMap((it) => {
      const pattern = `^${it.method} ${it.path.replaceAll(/\{(\w+)\}/g, '(?<$1>[^/]+)')}$`
      const found = new RegExp(pattern).exec(path)
      return found === null ? [] : [[it, found.groups] as const]
    })[0]!
    const text = JSON.stringify(body)
    const headers = { 'idempotency-key': idempotencyKey }
    const sent = { url: line, headers, params: params ?? {}, query, body, text }
    const call = { app, ...sent, repeated() {}, confirm() {} }
    return new CallRunner(api, silentLogger).carryOut(one, call as never)
  }
}

interface Customer {
  readonly name: string
  readonly uid: string
  state: 'ok' | 'susp'
  fn: string
  /** In this round. Their topics may not have heard of it yet (api.md). */
  isResumed?: boolean
}

/** A call, and what the program notes when it has the answer. */
type Step = readonly [line: string, body: object, done?: (answer: any) => unknown]

/** A back end that keeps some users and a group. It makes one call at a time, and repeats it under its key until it has an answer. */
class Program {
  isBusy = false
  readonly found: string[] = []
  readonly #world: World
  readonly #dice: Dice
  readonly #apis: Apis
  readonly #word: string
  readonly #users = new Set<Customer>()
  readonly #deleted: Customer[] = []
  #group?: { topic: string; owner: Customer; members: Set<Customer>; fn: string; last: number }
  /** It has changed the group in this round. An attempt that is held up would do that again under another owner (api.md). */
  #hasManaged = false
  #count = 0

  constructor(world: World, dice: Dice, apis: Apis, word: string) {
    this.#world = world
    this.#dice = dice
    this.#apis = apis
    this.#word = word
  }

  move(): Move {
    const step = this.#dice.pick(this.#steps())
    return [`${step[0]} ${JSON.stringify(step[1])}`, () => this.#carryOut(step)]
  }

  #steps(): Step[] {
    const [users, group, fn] = [this.#users, this.#group, `fn${this.#count++}`]
    const name = `${this.#word}:${this.#dice.below(4)}`
    const user = [...users].find((it) => it.name === name)
    const add = ({ user: uid }: any) => users.add({ name, uid, state: 'ok', fn })
    if (user === undefined) return [['POST /v1/users', { externalId: name, public: { fn } }, add]]
    const { uid } = user
    const who = this.#dice.pick([uid, name])
    const path = `/v1/users/${who}`
    const resume = () => Object.assign(user, { state: 'ok', isResumed: true })
    if (user.state === 'susp') return [[`POST ${path}/resume`, {}, resume]]
    const steps: Step[] = [
      [`POST /v1/users/${name}/tokens`, {}],
      [`PATCH ${path}`, { public: { fn } }, () => (user.fn = fn)],
    ]
    if (group === undefined) {
      const members = new Set([...users].filter(({ state }) => state === 'ok'))
      const body = { owner: uid, members: [...members].map((it) => it.uid), public: { fn } }
      const note = ({ topic }: any) => (this.#group = { topic, owner: user, members, fn, last: 0 })
      return [...steps, ['POST /v1/groups', body, note]]
    }
    const [at, { members }] = [`/v1/groups/${group.topic}`, group]
    const send = { from: name, content: fn }
    steps.push(
      [`PATCH ${at}`, { public: { fn } }, () => (group.fn = fn)],
      members.has(user)
        ? [`POST /v1/topics/${group.topic}/messages`, send, () => group.last++]
        : [`PUT ${at}/members/${who}`, {}, () => members.add(user)],
    )
    if (user === group.owner) return steps
    if (members.has(user))
      steps.push([`DELETE ${at}/members/${who}`, {}, () => members.delete(user)])
    if (members.has(user) && !this.#hasManaged)
      steps.push([`PUT ${at}/owner/${who}`, {}, () => (group.owner = user)])
    const remove = () => [users.delete(user), members.delete(user), this.#deleted.push(user)]
    return [
      ...steps,
      [`POST ${path}/suspend`, {}, () => (user.state = 'susp')],
      [`DELETE /v1/users/${name}`, {}, remove],
    ]
  }

  /** It has little patience, so an attempt may still be under way when the next one is answered. */
  #carryOut([line, body, done]: Step): void {
    const key = `${this.#word} ${this.#count++}`
    let isOpen = true
    const end = (note: () => unknown): void => {
      if (!isOpen) return
      isOpen = this.isBusy = false
      note()
    }
    const attempt = (): void => {
      if (!isOpen) return
      this.#world.time.after(this.#dice.pick([100, 1_000]), attempt)
      const node = this.#dice.pick(this.#world.nodes)
      this.#apis.call(node.index, line, body, key).then(
        (answer) => node.isDead || end(() => done?.(answer)),
        (error: unknown) => {
          if (node.isDead) return
          if (!(error instanceof Problem)) throw error
          // The name of a deleted user is free a moment later (api.md).
          const isOld = ({ name, uid }: Customer): boolean =>
            error.message.endsWith(uid) ||
            error.message.startsWith(`${name} was taken a moment ago`)
          const isEarly = ({ uid, name, isResumed }: Customer): boolean =>
            isResumed === true && [uid, name].some((who) => line.endsWith(`/owner/${who}`))
          if (error.status === 422 && [...this.#users].some(isEarly)) return
          if (error.status < 500 && !this.#deleted.some(isOld))
            end(() => this.found.push(`${line}: ${error.status} ${error.message}`))
        },
      )
    }
    this.isBusy = true
    this.#hasManaged ||= line.includes('/groups/') && !line.includes('/owner/')
    attempt()
  }

  async wrongs(): Promise<string[]> {
    const compare = async (path: string, view: (it: any) => unknown[], noted: unknown[]) => {
      const asked = this.#apis.call(1, `GET ${path}`).then(view, (error) => [error.message])
      const truth = (await whenDone(this.#world, asked)).join()
      if (truth !== noted.join()) this.found.push(`${path} is ${truth}, and not ${noted.join()}`)
    }
    this.#hasManaged = false
    for (const user of this.#users) user.isResumed = false
    for (const { name, uid, state, fn } of this.#users)
      await compare(`/v1/users/${name}`, (it) => [it.user, it.state, it.public.fn], [
        uid,
        state,
        fn,
      ])
    if (this.#group === undefined) return this.found
    const { topic, owner, members, fn, last } = this.#group
    await compare(
      `/v1/groups/${topic}`,
      (it) => [it.owner, it.public.fn, it.last, it.members.toSorted()],
      [owner.uid, fn, last, [...members].map(({ uid }) => uid).sort()],
    )
    return this.found
  }
}

/**
 * Programs make, change and delete users and groups, and repeat each call under its key, through any node. Each call finds what
 * the one before has done, and none is carried out a second time behind a later one (api.md).
 */
export const programs: Tell = async ({ world, uids }, dice) => {
  const apis = new Apis(world)
  const all = ['one', 'two'].map((word) => new Program(world, dice, apis, word))
  return {
    entities: [...uids, 'nam:one:0', 'nam:one:1', 'nam:two:0', 'nam:two:1'],
    moves() {
      const free = all.filter(({ isBusy }) => !isBusy)
      return free.length > 0 ? [dice.pick(free).move()] : [['wait', () => pass(world, 300)]]
    },
    async wrongs() {
      const found: string[] = []
      for (const program of all) found.push(...(await program.wrongs()))
      return found
    },
  }
}
