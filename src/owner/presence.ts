import type { SessionId } from '../chat/command.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { UserId } from '../ids/user-id.ts'
import { SmallMap } from '../small-map.ts'
import type { Interest, Watcher } from '../wire/topic-messages.ts'

/** What one node has reported about its sessions. */
interface Edge {
  readonly sids: SmallMap<SessionId, UserId>
  readonly watchers: SmallMap<UserId, Watching>
  /** Nobody there may read the messages, so their numbers are enough. */
  numbersOnly: boolean
}

export interface Watching {
  readonly userAgent: string
  readonly isHidden: boolean
}

/**
 * Who is at a topic, by node: attached sessions, and watchers. This only keeps books. It is never
 * in the Raft log; every edge reports to a new owner. What a node reported before its link broke,
 * or before its latest report, are *ghosts*. They count until they expire or are reported again. So
 * it makes no difference whether the node returns with the same sessions, with fewer, or with none
 * after a restart.
 */
export class Presence {
  readonly #edges = new SmallMap<NodeIndex, Edge>()
  #ghosts: ReadonlyMap<NodeIndex, Edge> = noGhosts
  /** The attached sessions of each user, over all nodes. Most have one, and a set would cost memory. */
  readonly #sessions = new SmallMap<UserId, SessionId | Set<SessionId>>()
  /** Those of them who read a channel. Nobody is told when they come and go. */
  #readers: Set<UserId> | null = null
  /** Those of them whom only a report has named. They may be readers, until the rules have told. Null: none. */
  #unknown: Set<UserId> | null = null

  /** Nodes that get the topic's stream. */
  get nodes(): Iterable<NodeIndex> {
    return this.#edges.keys()
  }

  isStreamedTo(node: NodeIndex): boolean {
    return this.#edges.has(node)
  }

  /** Sessions and watchers that get the topic's messages. */
  get listeners(): number {
    let count = 0
    for (const { sids, watchers, numbersOnly } of this.#edges.values()) {
      if (!numbersOnly) count += sids.size + watchers.size
    }
    return count
  }

  /** True if the node wants no more than the numbers of messages. */
  takesNumbersOnly(node: NodeIndex): boolean {
    return this.#edges.get(node)?.numbersOnly === true
  }

  /** A node says whether the numbers of messages are enough for it. */
  setNumbersOnly(node: NodeIndex, isEnough: boolean): void {
    const edge = this.#edges.get(node)
    if (edge !== undefined) edge.numbersOnly = isEnough
  }

  /** Somebody may be allowed to read now who was not before. */
  rightsChanged(): void {
    for (const edge of this.#edges.values()) edge.numbersOnly = false
  }

  get isEmpty(): boolean {
    return this.#edges.size === 0
  }

  listen(node: NodeIndex): void {
    this.#edge(node)
  }

  /** Returns true if no session of the user was attached anywhere before. */
  attach(node: NodeIndex, sid: SessionId, uid: UserId, reader = false): boolean {
    const first = !this.attached(uid)
    this.#enter(this.#edge(node), node, sid, uid)
    this.reads(uid, reader)
    return first
  }

  /** Returns false if the node has no such session. */
  detach(node: NodeIndex, sid: SessionId): boolean {
    const [edge, ghost] = [this.#edges.get(node), this.#ghosts.get(node)]
    const uid = edge?.sids.get(sid) ?? ghost?.sids.get(sid)
    if (uid === undefined) return false
    edge?.sids.delete(sid)
    ghost?.sids.delete(sid)
    this.#forget(uid, sid)
    return true
  }

  /** Detaches all sessions of a user who was evicted or has left for good. */
  evict(uid: UserId): void {
    const own = this.#sessions.get(uid)
    if (own === undefined) return
    for (const { sids } of [...this.#edges.values(), ...this.#ghosts.values()]) {
      for (const sid of own instanceof Set ? own : [own]) sids.delete(sid)
    }
    this.#sessions.delete(uid)
    this.reads(uid, false)
  }

  /**
   * A user has a session on `me` there, or others may see something else of them. Returns what the
   * node said before.
   */
  watch(node: NodeIndex, [uid, userAgent, visibility]: Watcher): Watching | undefined {
    const before = this.#edges.get(node)?.watchers.get(uid)
    this.#ghosts.get(node)?.watchers.delete(uid)
    this.#edge(node).watchers.set(uid, { userAgent, isHidden: visibility === 'hidden' })
    return before
  }

  hasSessions(node: NodeIndex): boolean {
    return (this.#edges.get(node)?.sids.size ?? 0) > 0
  }

  watches(node: NodeIndex, uid: UserId): boolean {
    return this.#edges.get(node)?.watchers.has(uid) === true
  }

  unwatch(node: NodeIndex, uid: UserId): void {
    this.#edges.get(node)?.watchers.delete(uid)
    this.#ghosts.get(node)?.watchers.delete(uid)
  }

  holds(node: NodeIndex, sid: SessionId): boolean {
    return this.#edges.get(node)?.sids.has(sid) === true
  }

  /** True if the user has any session that gets the topic's stream or news. */
  isHere(uid: UserId): boolean {
    if (this.attached(uid)) return true
    for (const { watchers } of this.#edges.values()) if (watchers.has(uid)) return true
    return false
  }

  attached(uid: UserId): boolean {
    return this.#sessions.has(uid)
  }

  /**
   * The program with which somebody is on `me`, for others to see; undefined: nobody sees them there. Empty: no
   * node has said it yet.
   */
  agentOf(uid: UserId): string | undefined {
    let agent: string | undefined
    for (const edges of [this.#edges, this.#ghosts]) {
      for (const { watchers } of edges.values()) {
        const watching = watchers.get(uid)
        if (watching?.isHidden === false) agent ||= watching.userAgent
      }
    }
    return agent
  }

  /** Notes whether an attached user reads a channel. */
  reads(uid: UserId, reader: boolean): void {
    if (reader && this.attached(uid)) (this.#readers ??= new Set()).add(uid)
    else this.#readers?.delete(uid)
    if (this.#unknown?.delete(uid) === true && this.#unknown.size === 0) this.#unknown = null
  }

  /** True if the user is attached, and known not to read a channel. */
  isAttachedMember(uid: UserId): boolean {
    return this.attached(uid) && !this.isReader(uid) && this.#unknown?.has(uid) !== true
  }

  isReader(uid: UserId): boolean {
    return this.#readers?.has(uid) === true
  }

  /** How many sessions are attached, over all nodes. */
  get sessions(): number {
    let count = 0
    for (const edges of [this.#edges, this.#ghosts]) {
      for (const { sids } of edges.values()) count += sids.size
    }
    return count
  }

  /** True if anybody is attached, apart from readers of a channel. */
  get active(): boolean {
    return this.#sessions.size > (this.#readers?.size ?? 0)
  }

  /** How many users are attached, apart from those who read a channel, or may do so. */
  get attachedMembers(): number {
    return this.#sessions.size - (this.#readers?.size ?? 0) - (this.#unknown?.size ?? 0)
  }

  /** Users who are attached, readers included. */
  get users(): Iterable<UserId> {
    return this.#sessions.keys()
  }

  /**
   * The link to the node broke, so what it reported turns into ghosts. Returns true if there are
   * any.
   */
  orphan(node: NodeIndex): boolean {
    const edge = this.#edges.get(node)
    this.#edges.delete(node)
    const ghost = this.#ghosts.get(node) ?? edge ?? newEdge()
    if (edge !== undefined && edge !== ghost) {
      for (const [sid, uid] of edge.sids) ghost.sids.set(sid, uid)
      for (const [uid, watching] of edge.watchers) ghost.watchers.set(uid, watching)
    }
    if (ghost.sids.size === 0 && ghost.watchers.size === 0) return this.#dropGhosts(node)
    this.#ghosts = new Map(this.#ghosts).set(node, ghost)
    return true
  }

  /** Removes the ghosts of a node. Returns the users to whom they belonged. */
  expire(node: NodeIndex): ReadonlySet<UserId> {
    const ghost = this.#ghosts.get(node)
    this.#dropGhosts(node)
    const users = new Set(ghost?.sids.values() ?? [])
    for (const [sid, uid] of ghost?.sids ?? []) this.#forget(uid, sid)
    for (const uid of ghost?.watchers.keys() ?? []) users.add(uid)
    return users
  }

  /**
   * Replaces the report of a node. Returns true if it left out some sessions, which are ghosts now.
   */
  retell(node: NodeIndex, sids: Interest[3], watchers: readonly Watcher[]): boolean {
    this.orphan(node)
    const edge = this.#edge(node)
    for (const [sid, uid] of sids) {
      if (!this.attached(uid)) (this.#unknown ??= new Set()).add(uid)
      this.#enter(edge, node, sid, uid)
    }
    for (const watcher of watchers) this.watch(node, watcher)
    const ghost = this.#ghosts.get(node)
    if (ghost === undefined) return false
    if (ghost.sids.size > 0 || ghost.watchers.size > 0) return true
    this.#dropGhosts(node)
    return false
  }

  /** Stops the stream to a node where nobody listens. */
  trim(node: NodeIndex): void {
    const edge = this.#edges.get(node)
    if (edge?.sids.size === 0 && edge.watchers.size === 0) this.#edges.delete(node)
  }

  /** Returns false if the node had none. */
  #dropGhosts(node: NodeIndex): boolean {
    if (!this.#ghosts.has(node)) return false
    const others = [...this.#ghosts].filter(([other]) => other !== node)
    this.#ghosts = others.length === 0 ? noGhosts : new Map(others)
    return true
  }

  #enter(edge: Edge, node: NodeIndex, sid: SessionId, uid: UserId): void {
    const ghost = this.#ghosts.get(node)
    const before = edge.sids.get(sid) ?? ghost?.sids.get(sid)
    if (before !== undefined && before !== uid) this.#forget(before, sid)
    ghost?.sids.delete(sid)
    edge.sids.set(sid, uid)
    const own = this.#sessions.get(uid) ?? sid
    if (own instanceof Set) own.add(sid)
    else this.#sessions.set(uid, own === sid ? sid : new Set([own, sid]))
  }

  #forget(uid: UserId, sid: SessionId): void {
    const own = this.#sessions.get(uid)
    if (own instanceof Set) own.delete(sid)
    if (own instanceof Set && own.size > 0) return
    this.#sessions.delete(uid)
    this.reads(uid, false)
  }

  /** Somebody comes there, who may be allowed to read. */
  #edge(node: NodeIndex): Edge {
    let edge = this.#edges.get(node)
    if (edge === undefined) this.#edges.set(node, (edge = newEdge()))
    edge.numbersOnly = false
    return edge
  }
}

/** Nearly all topics share it, nearly always. */
const noGhosts: ReadonlyMap<NodeIndex, Edge> = new Map()

function newEdge(): Edge {
  return { sids: new SmallMap(), watchers: new SmallMap(), numbersOnly: false }
}
