import { R } from '../chat/access-mode.ts'
import type { Json } from '../chat/command.ts'
import type { Hub } from '../edge/hub.ts'
import { lruCache } from '../edge/lru-cache.ts'
import { passing } from '../edge/news-key.ts'
import { ServerMessage } from '../edge/server-message.ts'
import type { Subscriber } from '../edge/topics.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Timers } from '../ports.ts'
import type { Session } from './session.ts'
import type { SessionTable } from '../session/session-table.ts'

/** What is pushed: `{info}` with `what: "data"`, which clients get and nobody stores. */
export interface PushContent {
  /** Of the push. No session gets one a second time under the same id. */
  readonly id?: string
  /** What it is about, in the words of the app. */
  readonly event: string
  readonly payload: Json
}

/** Whom a push is for. Devices are named as in `{hi dev}`. */
export type PushTarget =
  | { readonly users: readonly UserId[] }
  | { readonly devices: readonly string[] }
  | { readonly topic: TopicName }

/** How often a push to all goes on, ms. */
const stepMs = 20
/** Pushes to all that are under way on a node. Above: refused. */
const maxRunning = 16
/** Pushes whose ids are known. Above: the oldest is forgotten. */
const maxKnown = 10_000

/** The sessions that are connected to this node now: how many, and what is pushed to them. */
export class LiveSessions {
  readonly #hub: Pick<Hub, 'attachedTo' | 'attachedCounts'>
  readonly #table: SessionTable
  readonly #timers: Timers
  readonly #now: () => number
  /** How many sessions got each push, by its id. */
  readonly #known = lruCache<string, number>(maxKnown)
  #running = 0

  constructor(deps: {
    hub: Pick<Hub, 'attachedTo' | 'attachedCounts'>
    table: SessionTable
    timers: Timers
    now(): number
  }) {
    this.#hub = deps.hub
    this.#table = deps.table
    this.#timers = deps.timers
    this.#now = () => deps.now()
  }

  get size(): number {
    return this.#table.size
  }

  /** The different addresses from which they come; an IPv6 network counts as one. */
  get addresses(): number {
    return new Set(this.#table.all().map(({ address }) => address)).size
  }

  /** Sessions that read a group now. */
  countAt(topic: TopicName): number {
    return this.#hub.attachedTo(topic).length
  }

  /** The groups that most sessions read: at most `limit`, or all with `atLeast` sessions. */
  top(limit: number, atLeast: number): (readonly [TopicName, number])[] {
    const counts = this.#hub.attachedCounts().filter(([name, n]) => kindOf(name) === 'grp' && n > 0)
    const sorted = counts.sort(([, a], [, b]) => b - a)
    return atLeast > 0 ? sorted.filter(([, n]) => n >= atLeast) : sorted.slice(0, limit)
  }

  /** Returns how many sessions got it. Whoever reads too slowly does not. */
  push(target: PushTarget, content: PushContent): number {
    const { id = '' } = content
    const known = this.#known.get(id)
    if (known !== undefined) return known
    const count = this.#give(target, content)
    if (id !== '') this.#known.set(id, count)
    return count
  }

  #give(target: PushTarget, content: PushContent): number {
    if ('topic' in target) {
      const frames = new Map<string, ServerMessage>()
      return this.#hub.attachedTo(target.topic, R).filter(({ subscriber, asChan }) => {
        const name = asChan ? `chn${target.topic.slice(3)}` : target.topic
        let frame = frames.get(name)
        if (frame === undefined) frames.set(name, (frame = frameOf(name, content)))
        return give(subscriber, frame)
      }).length
    }
    const frame = frameOf('me', content)
    const sessions =
      'users' in target
        ? target.users.flatMap((uid) => this.#table.of(uid))
        : this.#loggedIn().filter(({ device }) => target.devices.includes(device))
    return sessions.filter((session) => give(session, frame)).length
  }

  /** Pushes to everybody who is logged in, `perSecond` at most; 0: at once. False: too many pushes are under way. */
  pushToAll(content: PushContent, perSecond: number): boolean {
    const { id = '' } = content
    if (this.#known.has(id)) return true
    if (perSecond > 0 && this.#running >= maxRunning) return false
    const frame = frameOf('me', content)
    const sessions = this.#loggedIn()
    if (id !== '') this.#known.set(id, sessions.length)
    if (perSecond === 0) {
      for (const session of sessions) give(session, frame)
      return true
    }
    this.#running++
    const began = this.#now()
    let next = 0
    const cancel = this.#timers.every(stepMs, () => {
      const due = Math.floor(((this.#now() - began) * perSecond) / 1_000)
      const until = Math.min(due, sessions.length)
      for (; next < until; next++) give(sessions[next] as Subscriber, frame)
      if (next < sessions.length) return
      cancel()
      this.#running--
    })
    return true
  }

  /** A client names its device before it logs in, and also if it cannot log in. */
  #loggedIn(): Session[] {
    return this.#table.all().filter(({ state }) => state === 'auth')
  }
}

function frameOf(topic: string, { event, payload }: PushContent): ServerMessage {
  return new ServerMessage(JSON.stringify({ info: { topic, what: 'data', event, payload } }))
}

function give(to: Subscriber, frame: ServerMessage): boolean {
  if (!to.isSlow) return to.deliver(frame)
  to.keep(passing, () => frame)
  return false
}
