import { People } from '../../src/admin/people.ts'
import type { PeopleDeps } from '../../src/admin/people.ts'
import type { EntityRequest, LoginRecord } from '../../src/chat/ask.ts'
import type { UserCard } from '../../src/chat/command.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { checkSecret } from '../../src/session/check-secret.ts'
import type { Person } from '../../src/session/check-secret.ts'
import { Codes } from '../../src/session/codes.ts'
import { forRequest } from '../../src/session/deadline.ts'
import { Owed } from '../../src/session/owed.ts'
import type { SessionDeps } from '../../src/session/session-deps.ts'
import type { Session } from '../../src/session/session.ts'
import { defaultSessionOptions } from '../../src/session/session-options.ts'
import { SignUpPolicy } from '../../src/session/sign-up.ts'
import { acc } from '../../src/session/verbs/acc.ts'
import { anna, carl, dora, World } from '../chat/world.ts'

const base64 = (text: string): string => Buffer.from(text).toString('base64')

/** Anna has a login name, the password `first`, an address, and a code for a new password. */
export async function annasWorld(login = 'anna', shadowed = true): Promise<World> {
  const w = Object.assign(new World(), { shadowed })
  const [defacs, tags] = [{ auth: 0, anon: 0 }, [`basic:${login}`]]
  const account = { uid: anna, level: 'auth', at: w.now, login, defacs, tags } as const
  w.ask(`nam:basic:${login}`, { kind: 'login-create', account, secret: 'first', key: 'k' })
  await new Promise<void>((sent) => {
    const { codes } = nodeOf(w, undefined, sent)
    void codes
      .begin(anna, { meth: 'email', val: 'a@b.com' }, { lang: '', address: '' })
      .then(() => codes.confirm({ uid: anna, serial: 1 }, 'email', '123456'))
      .then(() => codes.beginReset('basic:email:a@b.com', '192.0.2.7', ''))
  })
  return w
}

/** Carl is an administrator. */
export function addRoot(w: World): void {
  const [defacs, login] = [{ auth: 0, anon: 0 }, 'carl']
  const account = { uid: carl, level: 'root', at: w.now, login, defacs, tags: [] } as const
  w.ask('nam:basic:carl', { kind: 'login-create', account, secret: 'his own', key: 'k' })
}

export const cardIn = (w: World) => w.ask(anna, { kind: 'card' }) as UserCard

export const passwordIn = (w: World, login: string) =>
  (w.ask(`nam:basic:${login}`, { kind: 'login-find' }) as LoginRecord | null)?.secret

/** `onTheWay`: each request to an entity waits for it, and is lost if it says so. */
function depsOf(w: World, onTheWay: (request: EntityRequest) => unknown, sent: () => void) {
  const order = async (name: string, request: EntityRequest) =>
    (await onTheWay(request)) === 'lost' ? new Unanswered('no-owner') : w.ask(name, request)
  const topics = { ask: order, order, debts: { isInDebt: () => false, charge() {} } } as never
  // Time passes only in pauses, and fast, so whoever waits for a late fact soon gives up.
  let passed = 0
  const clock = { now: () => w.now, monotonic: () => passed }
  const after = (ms: number, then: () => void) => {
    if (ms < 100) queueMicrotask(() => ((passed += 500), then()))
    return () => {}
  }
  /** The addresses to which codes went. */
  const mailed: string[] = []
  const sender = {
    methods: ['email'],
    send({ purpose, val }: { purpose: string; val: string }) {
      mailed.push(val)
      if (purpose === 'reset') sent()
      return true
    },
  }
  const fixed = { logger: silentLogger, required: [], fixedCode: '123456' }
  const owed = new Owed({ owed: noMetrics.gauge('owed', '') })
  const codes = new Codes({ topics, clock, sender, owed, ...fixed })
  const options = defaultSessionOptions
  const signUp = new SignUpPolicy(options, topics)
  const forNew = { signUp, mint: { user: () => dora }, metrics: { accounts: { add() {} } } }
  return { topics, clock, timers: { after }, codes, mailed, options, owed, ...forNew }
}

/** A node with a session of Anna's and an operator. Passwords are stored as they are. */
export function nodeOf(
  w: World,
  onTheWay: (request: EntityRequest) => unknown = () => {},
  sent = (): void => {},
) {
  const hash = async (password: string) => password
  const check = async (guess: { password: string }, stored?: string) => guess.password === stored
  /** The serials of the tokens that the session got. */
  const tokens: number[] = []
  const issue = ({ serial }: Person) => String(tokens.push(serial))
  const deps = { ...depsOf(w, onTheWay, sent), tokens: { issue }, passwords: { hash, check } }
  const { topics, codes } = deps
  const who = { uid: anna, level: 'auth', serial: 1, login: 'anna' }
  const session = { deps, reply() {}, state: 'auth', sid: 'phone', ...who }
  const say = async (from: object, body: Parameters<typeof acc.run>[1]) =>
    (await acc.run(from as Session, body, {} as never, '')) ?? 'ok'
  const operator = new People({ topics, hash, deliveries: {} } as unknown as PeopleDeps)
  const code = { scheme: 'basic', tmpscheme: 'code', tmpsecret: base64('123456:email:a@b.com') }
  return {
    session,
    tokens,
    codes,
    mailed: deps.mailed,
    operator,
    /** Dora signs up, and her codes are sent. */
    signUp: async (...addresses: string[]) => {
      const cred = addresses.map((val) => ({ meth: 'email', val }))
      await say(session, { user: 'new', scheme: 'basic', secret: base64('dora:secret12'), cred })
      await new Promise(setImmediate)
    },
    signUpAs: (secret: string) =>
      say(session, { user: 'new', scheme: 'basic', secret: base64(secret) }),
    change: (secret: string) => say(session, { scheme: 'basic', secret: base64(secret) }),
    prove: (resp: string) => say(session, { cred: [{ meth: 'email', resp }] }),
    logIn: (secret: string) =>
      checkSecret(forRequest(deps as unknown as SessionDeps), 'basic', Buffer.from(secret), ''),
    /** → the new password, or the refusal. */
    resets: {
      async code(password = 'hers again', sid = 'phone') {
        const answer = await say(
          { ...session, sid, state: 'hi' },
          { ...code, secret: base64(`:${password}`) },
        )
        return answer === 'ok' ? password : answer
      },
      async administrator() {
        const answer = await operator.resetPassword(anna, 'operator')
        return answer.ok ? answer.value.password : answer
      },
      async root() {
        const root = { ...session, uid: carl, level: 'root', login: 'carl', sid: 'desk' }
        const answer = await say(root, {
          user: anna,
          scheme: 'basic',
          secret: base64(':from root'),
        })
        return answer === 'ok' ? 'from root' : answer
      },
    },
  }
}
