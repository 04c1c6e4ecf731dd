import type { AdminCall, AdminReply } from '../../src/admin/admin-call.ts'
import { People } from '../../src/admin/people.ts'
import { peopleRoutes } from '../../src/admin/people-routes.ts'
import { actAs } from '../../src/api/acting.ts'
import { Problem } from '../../src/api/problem.ts'
import type { Command } from '../../src/chat/command.ts'
import { loginNameOf } from '../../src/chat/name.ts'
import { newUserDefaults } from '../../src/chat/rights.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { Dice } from '../topic/chaos-time.ts'
import { perNode } from '../topic/drawn-links.ts'
import type { World } from '../topic/world.ts'

/** The admin endpoints about people, without HTTP. */
function endpointsOf(people: People): (call: AdminCall) => Promise<AdminReply> {
  const routes: any[] = []
  const app = { route: (it: unknown) => routes.push(it) }
  peopleRoutes(app as never, { people: () => people, refuse: () => null })
  return async ({ method, path, body, key, operator }) => {
    const { pathname, searchParams } = new URL(path, 'http://node')
    const match = ({ url }: any) =>
      new RegExp(`^${url.replaceAll(/:(\w+)/g, '(?<$1>[^/]+)')}$`).exec(
        decodeURIComponent(pathname),
      )
    const route = routes.find((it) => it.method === method && match(it) !== null)
    const answer = { code: 200, body: { alive: true } as unknown }
    const reply = {
      type: () => reply,
      code: (code: number) => ((answer.code = code), reply),
      send: (it: unknown) => void (answer.body = typeof it === 'string' ? JSON.parse(it) : it),
    }
    const headers = { 'idempotency-key': key, 'x-flotilla-operator': operator }
    const query = Object.fromEntries(searchParams)
    await route?.handler({ params: match(route)?.groups ?? {}, query, headers, body }, reply)
    return answer as AdminReply
  }
}

/** Where the operator of a story gives commands, one at a time. Answers to changes are lost. */
export class Terminal {
  /** One for each node. */
  readonly people: readonly People[]
  lostPercent = 40
  /** What happens before a command notices that its answer is lost. */
  beforeLoss = async (): Promise<unknown> => null
  /** What happens before a command gets its answer. */
  beforeAnswer = async (_call: AdminCall, _reply: AdminReply): Promise<unknown> => null
  readonly #world: World
  readonly #dice: Dice
  readonly #run: (words: string[]) => Promise<unknown>
  #operator = ''
  #count = 0

  /** `run` carries out a command line, and resolves with what it has printed. */
  constructor(world: World, dice: Dice, run: (words: string[]) => Promise<unknown>) {
    this.#world = world
    this.#dice = dice
    this.#run = run
    const own = { newUser: () => this.newId(), hash: async (password: string) => password }
    this.people = perNode(
      world,
      ({ hub, clock }) =>
        new People({ topics: hub, inspection: hub.inspection, clock, ...own } as never),
    )
  }

  /** `operator`: for the audit log. */
  run(line: string, operator: string): Promise<unknown> {
    this.#operator = operator
    return this.#run(line.split(' '))
  }

  pause(ms: number): Promise<void> {
    return new Promise((go) => this.#world.time.after(ms, go))
  }

  /** In place of `adminCall`. An address is the index of a node. */
  async call(address: string, call: AdminCall): Promise<AdminReply> {
    const node = this.#world.node(Number(address))
    const operator = this.#operator
    const reply = await new Promise<AdminReply>((resolve, reject) => {
      const lose = (): void => reject(new Error('no answer'))
      node.sockets.add(lose)
      this.#world.time.after(call.timeoutMs, lose)
      const isLost = call.method !== 'GET' && this.#dice.chance(this.lostPercent)
      void endpointsOf(this.people[node.index - 1]!)({ ...call, operator }).then((it) =>
        isLost ? this.beforeLoss().then(lose) : resolve(it),
      )
    })
    await this.beforeAnswer(call, reply)
    return reply
  }

  newId(): UserId {
    return userIdFromBigInt(BigInt(5_000 + this.#count++))
  }

  /** `more`: what the account has besides its name. */
  async signUp(uid: UserId, login: string, more: object = {}): Promise<void> {
    const { hub, clock } = this.#world.node(1)
    const fields = { uid, login, at: clock.now(), tags: [], ...more }
    const account = { ...fields, level: 'auth', defacs: newUserDefaults } as const
    await hub.order(loginNameOf(login), { kind: 'login-create', account, secret: '', key: uid })
    await this.pause(20)
  }

  async act(uid: UserId, topic: TopicName, command: Command): Promise<void> {
    const user = { uid, serial: 1, level: 'auth' } as const
    await actAs(this.#world.node(1).hub, user, `s${this.#count++}`, topic, command).catch(
      (error) => {
        if (!(error instanceof Problem)) throw error
      },
    )
  }
}
