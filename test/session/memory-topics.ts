import { setTimeout as pause } from 'node:timers/promises'
import type { EntityResponse, EntityRequest, LoginRecord } from '../../src/chat/ask.ts'
import type { AuditEntry } from '../../src/chat/audit.ts'
import type { AuthLevel, UserCard } from '../../src/chat/command.ts'
import type { Env } from '../../src/chat/entity.ts'
import type { NewAccount } from '../../src/chat/fact.ts'
import { Invitations, invitationsName } from '../../src/chat/invitations.ts'
import { loginNameOf } from '../../src/chat/name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { ServerMessage } from '../../src/edge/server-message.ts'
import { acceptedMessage, ctrlMessage, dataMessage } from '../../src/edge/render.ts'
import { WorkDebts } from '../../src/edge/work-debts.ts'
import { realSystem } from '../../src/node/system.ts'
import { noMetrics } from '../../src/ports.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import type { Principal, Subscriber, TopicRequest, Topics } from '../../src/edge/topics.ts'

interface Conversation {
  seq: number
  readonly attached: Map<string, { readonly subscriber: Subscriber; readonly name: string }>
}

/** Says what the test wants to hear. */
export class SetPressure {
  all = { isLate: false, isWaitedFor: false }
  light(): void {}
  heavy(): void {}
}

/**
 * Topics in memory, obeying the port: answers come later and in order, `done` once after them. Seq out
 * of range and topics without a `{sub}` are answered as the rules do; there are no rights.
 */
export class MemoryTopics implements Topics {
  readonly pressure = new SetPressure()
  readonly debts: WorkDebts
  readonly requests: TopicRequest[] = []
  readonly askers: Subscriber[] = []
  readonly forgotten: string[] = []
  readonly easings: string[] = []
  readonly cards = new Map<string, UserCard>()
  readonly logins = new Map<string, LoginRecord>()
  readonly accounts: NewAccount[] = []
  readonly audit: AuditEntry[] = []
  readonly invitations = new Invitations(invitationsName, [])
  readonly #principals = new Set<Principal>()
  readonly #conversations = new Map<TopicName, Conversation>()
  /** Nobody answers questions. */
  isDown = false
  /** What becomes of orders while it is down. */
  whyDown: 'no-owner' | 'no-answer' = 'no-owner'
  /** Requests wait here, unanswered, until released. Null: they are answered. */
  held: (() => void)[] | null = null

  /** To make `turns` takes a while, so very many topics should share one. */
  constructor(debts?: WorkDebts) {
    const { pressure } = this
    this.debts = debts ?? new WorkDebts({ ...realSystem(() => {}), metrics: noMetrics, pressure })
  }

  /** Others wait from now on, and the payer owes more than the node pays while a test lasts. */
  async indebt(payer: string): Promise<void> {
    this.pressure.all = { isLate: true, isWaitedFor: true }
    for (; !this.debts.isInDebt(payer); await pause(2)) this.debts.charge(payer, 1e6)
  }

  request(from: Subscriber, request: TopicRequest, done: () => void): void {
    this.requests.push(request)
    this.askers.push(from)
    const run = (): void => {
      this.#answer(from, request)
      done()
    }
    if (this.held !== null) this.held.push(run)
    else setImmediate(run)
  }

  act(from: Subscriber, request: TopicRequest, done: () => void): void {
    this.request(from, request, done)
  }

  release(): void {
    const held = this.held ?? []
    this.held = null
    for (const run of held) run()
  }

  eased(sid: string): void {
    this.easings.push(sid)
  }

  hasLease = true

  isSure(): boolean {
    return this.hasLease
  }

  isRevoked(uid: UserId, serial: number): boolean {
    return serial < (this.cards.get(uid)?.serial ?? 0)
  }

  loggedIn(principal: Principal): boolean {
    this.#principals.add(principal)
    return true
  }

  /** As the owner of the user's partition does on every node. */
  revoke(uid: string, by = '', closed = false): void {
    const serial = (this.cards.get(uid)?.serial ?? 0) + 1
    this.change(uid, { serial, ...(closed ? { state: 'del' } : {}) })
    for (const principal of this.#principals) {
      if (principal.uid === uid) principal.revoked({ uid: principal.uid, serial, by, closed })
    }
  }

  forget(sid: string): void {
    this.forgotten.push(sid)
    for (const principal of this.#principals) {
      if (principal.sid === sid) this.#principals.delete(principal)
    }
    for (const topic of this.#conversations.values()) topic.attached.delete(sid)
  }

  isInChannel(): boolean {
    return false
  }

  isAttached(sid: string, topic: TopicName): boolean {
    return this.#conversations.get(topic)?.attached.has(sid) ?? false
  }

  /** Tells everybody attached to a topic the same frame. */
  broadcast(topic: TopicName, frame: ServerMessage): void {
    for (const { subscriber } of this.#of(topic).attached.values()) subscriber.deliver(frame)
  }

  async ask(entity: string, ask: EntityRequest): Promise<EntityResponse | undefined> {
    await new Promise((resolve) => setImmediate(resolve))
    if (this.isDown) return undefined
    if (ask.kind === 'audit-add') return this.audit.push(ask.entry) > 0
    if (entity === invitationsName) {
      return this.invitations.ask(ask, { now: Date.now() } as Env).response
    }
    // oxlint-disable-next-line switch-exhaustiveness-check -- sessions ask no more than this
    switch (ask.kind) {
      case 'card':
        return this.cards.get(entity) ?? null
      case 'login-find':
        return this.logins.get(entity) ?? null
      case 'login-create':
        if (this.logins.has(entity)) return 'taken'
        this.logins.set(entity, { uid: ask.account.uid, secret: ask.secret, level: 'auth' })
        // The account follows its name after a moment, as it does through the outbox.
        setTimeout(() => this.#begin(ask.account), 5)
        return 'ok'
      case 'account-create':
        this.#begin(ask.account)
        return 'ok'
      case 'login-change': {
        const known = this.logins.get(entity)
        if (known?.uid !== ask.uid) return 'denied'
        this.logins.set(entity, { ...known, secret: ask.secret })
        setTimeout(() => this.revoke(ask.uid, ask.by), 5)
        return 'ok'
      }
      case 'login-move':
        if (this.logins.has(entity)) return 'taken'
        this.logins.set(entity, { uid: ask.uid, secret: ask.secret, level: ask.level })
        // The name before stays, as it does until it hears of this through the outbox.
        setTimeout(() => {
          this.change(ask.uid, { login: entity.slice(loginNameOf('').length) })
          this.revoke(ask.uid, ask.by)
        }, 5)
        return 'ok'
      default:
        return null
    }
  }

  async order(entity: string, ask: EntityRequest): Promise<EntityResponse | Unanswered> {
    const answer = await this.ask(entity, ask)
    return answer === undefined ? new Unanswered(this.whyDown) : answer
  }

  change(uid: string, change: Partial<UserCard>): void {
    this.cards.set(uid, { ...this.cards.get(uid)!, ...change })
  }

  #begin(account: NewAccount): void {
    this.accounts.push(account)
    this.cards.set(account.uid, { ...cardOf(account.uid, account.level), serial: 1 })
  }

  #of(topic: TopicName): Conversation {
    let conversation = this.#conversations.get(topic)
    if (conversation === undefined) {
      conversation = { seq: 0, attached: new Map() }
      this.#conversations.set(topic, conversation)
    }
    return conversation
  }

  #answer(from: Subscriber, request: TopicRequest): void {
    const { id, topic, said, command } = request
    const conversation = this.#of(topic)
    const isAttached = conversation.attached.has(from.sid)
    const to = { id, topic: said === '' ? undefined : /^n(ew|ch)/.test(said) ? topic : said }
    const now = Date.now()
    const say = (code: number, text: string): void => {
      from.deliver(ctrlMessage(to, code, now, undefined, text))
    }
    switch (command.kind) {
      case 'sub':
        if (isAttached) return say(304, 'already subscribed')
        conversation.attached.set(from.sid, { subscriber: from, name: said })
        return say(200, 'ok')
      case 'leave':
        conversation.attached.delete(from.sid)
        return isAttached ? say(200, 'ok') : say(304, 'not joined')
      case 'pub': {
        if (!isAttached && topic !== 'sys') return say(409, 'must attach first')
        const seq = ++conversation.seq
        if (id !== undefined) from.deliver(acceptedMessage(to, seq, now))
        const { head, content, noecho } = command
        for (const { subscriber, name } of conversation.attached.values()) {
          if (noecho && subscriber.sid === from.sid) continue
          const data = { seq, from: from.uid, ts: now, head, content }
          subscriber.deliver(dataMessage(name, data, false))
        }
        return
      }
      case 'note':
        for (const { subscriber, name } of conversation.attached.values()) {
          if (subscriber.sid === from.sid) continue
          subscriber.deliver(
            new ServerMessage(JSON.stringify({ info: { topic: name, what: command.what } })),
          )
        }
        return
      case 'get':
        return say(204, 'no content')
      case 'del':
        if (command.what === 'user') this.revoke(command.user!, from.sid, true)
        if (command.delseq?.some(({ low }) => low > conversation.seq)) return say(400, 'malformed')
        return say(200, 'ok')
      case 'set':
        return say(200, 'ok')
    }
  }
}

export function cardOf(uid: UserId, level: AuthLevel): UserCard {
  const at = Date.now()
  const defacs = { auth: 0, anon: 0 }
  const none = { public: undefined, trusted: undefined }
  return { uid, state: 'ok', created: at, updated: at, defacs, ...none, serial: 7, level }
}
