import { sometimes } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Clock } from '../ports.ts'
import { members } from '../raft/confchange.ts'
import type { Index, RaftId } from '../raft/entry.ts'
import { none } from '../raft/entry.ts'
import { message } from '../raft/message.ts'
import type { Message } from '../raft/message.ts'
import type { LedQuietly, NodeHeartbeat } from '../wire/node-heartbeat.ts'
import { Congestion } from './congestion.ts'
import type { Group } from './group.ts'
import type { GroupOptions } from './group-options.ts'
import { confirmsRead } from './message-rules.ts'
import type { PeerPort } from './peer-port.ts'

/** What this node and another one tell each other. */
interface Pair {
  /** Groups that this node leads and the other one follows, with the first list that has them. 0: none has yet. */
  readonly led: Map<Group, number>
  /** `led` is not what the newest list says. */
  isChanged: boolean
  /** The newest list that this node sent, and the newest that the other one has confirmed. 0: none. */
  sent: number
  confirmed: number
  /** The tick in which the other node confirmed a list last. */
  confirmedAt: number
  /** The newest list of the other node. */
  theirs: { readonly list: number; readonly groups: readonly LedQuietly[] }
  /** The list that this node confirms with its next heartbeat. 0: none. */
  toConfirm: number
}

export interface QuiescenceDeps {
  readonly node: RaftId
  readonly clock: Clock
  readonly options: Pick<GroupOptions, 'tickMs' | 'electionTick' | 'heartbeatTick'>
  readonly groups: ReadonlyMap<GroupId, Group>
  readonly peers: Omit<PeerPort, 'post'>
  /** A number that this node has not used before, not even in an earlier run; each is larger than the last. */
  readonly nextNumber: () => number
  /** Ticks of this node until now (ticker.ts). */
  readonly ticks: () => number
}

/**
 * Groups in which nothing happens are quiescent: their cores get no ticks, and send no heartbeats. Instead
 * each node sends each other one a single heartbeat, which counts as that of every quiescent group that it
 * leads there. Whatever else comes to a group ends that, except a read of its leader. The core of a follower then first gets the ticks
 * since the last heartbeat. So for Raft nothing changes: each core is in a state in which it could be had it
 * got everything in time.
 */
export class Quiescence {
  /** Ticks between two heartbeats of this node. Two fit into the shortest election timeout. */
  readonly heartbeatTicks: number
  readonly congestion: Congestion
  readonly #deps: QuiescenceDeps
  readonly #pairs = new Map<RaftId, Pair>()
  /** Quiescent groups that follow, with the tick in which the node of their leader was heard last. */
  readonly #heardAt = new Map<Group, number>()
  /** Quiescent groups that are led here and were asked for a read, with the tick of the first one. */
  readonly #readAt = new Map<Group, number>()
  /** Where the log of each group that is led here ended when it was looked at last. */
  readonly #ends = new Map<Group, Index>()
  /** The tick in which groups are looked at next. */
  #lookAt = 0
  /** At the last look this node was a member of some group. */
  #isMember = false
  /** When the last heartbeats were sent, monotonic ms. */
  #sentAt = -Infinity

  constructor(deps: QuiescenceDeps) {
    this.#deps = deps
    this.heartbeatTicks = Math.floor((deps.options.electionTick - 1) / 2)
    this.congestion = new Congestion(deps, this.heartbeatTicks)
  }

  /**
   * Time has passed. Call it before the groups get their ticks. Returns true if heartbeats were sent, so that the
   * next ones are not due for a while.
   */
  tick(): boolean {
    const { options, clock, ticks } = this.#deps
    const now = ticks()
    // A node that says nothing for so long may be gone: the groups that need it count by themselves.
    const heard = now - 2 * this.heartbeatTicks
    for (const [group, at] of this.#heardAt) if (at <= heard) this.wake(group)
    // What confirms a heartbeat may have to wait for the next one of the other node.
    const confirmed = heard - this.heartbeatTicks
    for (const [node, pair] of this.#pairs) {
      if (pair.led.size > 0 && pair.confirmedAt <= confirmed) this.#giveUp(node, pair)
    }
    this.#watchReads(now)
    this.congestion.tick(now)
    // Otherwise leaders send heartbeats as seldom.
    if (this.heartbeatTicks <= options.heartbeatTick) return false
    if (now >= this.#lookAt) {
      this.#lookAt = now + options.electionTick
      this.#look()
      this.#isMember = isMemberOfAny(this.#deps)
    }
    // By the clock: a node that comes late to its ticks must not be silent for longer than that.
    const sinceSent = clock.monotonic() - this.#sentAt
    if (sinceSent < (this.heartbeatTicks - 0.5) * options.tickMs) return false
    this.#sentAt = clock.monotonic()
    for (const [node, pair] of this.#pairs) this.#send(node, pair)
    return true
  }

  /** Takes the heartbeat of another node. */
  receive(from: RaftId, { confirms, list, groups }: NodeHeartbeat): void {
    const pair = this.#pair(from)
    this.congestion.heard(from)
    if (confirms !== 0 && confirms <= pair.sent) this.#confirmed(pair, confirms)
    if (groups.length > 0) pair.theirs = { list, groups }
    if (list === 0 || list !== pair.theirs.list) return
    let isWhole = true
    for (const led of pair.theirs.groups) isWhole = this.#hear(from, led) && isWhole
    if (isWhole) pair.toConfirm = list
  }

  /** Call it before the group gets a message. False: a quiescent leader need not hear it, as it answers an old heartbeat. */
  admits(group: Group, m: Message): boolean {
    if (group.isQuiescent && m.term === group.term && !m.reject) {
      if (m.kind === 'heartbeat-response') return confirmsRead(m)
      if (confirmsRead(m) && m.from === group.lead && m.commit <= group.log.commit) return true
    }
    this.wake(group)
    return true
  }

  /** The group takes part in a read of its leader. That changes no log, so it may stay quiescent. */
  reads(group: Group): void {
    if (!group.isQuiescent) return
    if (!group.isLeader) this.#heardAt.set(group, this.#deps.ticks())
    else if (!this.#readAt.has(group)) this.#readAt.set(group, this.#deps.ticks())
  }

  /** Something comes to the group. Call it before, if the order matters. */
  wake(group: Group): void {
    if (!group.isQuiescent) return
    group.isQuiescent = false
    const heardAt = this.#heardAt.get(group)
    if (heardAt !== undefined) {
      this.#heardAt.delete(group)
      // Heartbeats of leaders would have come later than the last one of the node, too.
      const { options, ticks } = this.#deps
      const since = heardAt + this.heartbeatTicks - options.heartbeatTick + 1
      for (let missed = ticks() - since; missed > 0; missed--) group.tick()
      return
    }
    this.#withdraw(group)
  }

  /** The connection to the node broke. */
  linkDown(node: RaftId): void {
    const pair = this.#pairs.get(node)
    if (pair !== undefined) this.#giveUp(node, pair)
    this.#pairs.delete(node)
    this.congestion.linkDown(node)
    for (const group of this.#heardAt.keys()) if (group.lead === node) this.wake(group)
  }

  /** The group is closed. */
  forget(group: Group): void {
    group.isQuiescent = false
    this.#heardAt.delete(group)
    this.#readAt.delete(group)
    this.#ends.delete(group)
    this.#withdraw(group)
  }

  #pair(node: RaftId): Pair {
    let pair = this.#pairs.get(node)
    if (pair === undefined) {
      pair = {
        led: new Map(),
        isChanged: false,
        sent: 0,
        confirmed: 0,
        confirmedAt: this.#deps.ticks(),
        theirs: { list: 0, groups: [] },
        toConfirm: 0,
      }
      this.#pairs.set(node, pair)
    }
    return pair
  }

  /** A leader whose reads get no answer needs ticks: to ask again, and at last to give them up. */
  #watchReads(now: number): void {
    for (const [group, at] of this.#readAt) {
      if (group.isBusy && now - at < this.#deps.options.heartbeatTick) continue
      this.#readAt.delete(group)
      if (group.isBusy) this.wake(group)
    }
  }

  /** Lists groups whose logs have not grown for an election timeout. */
  #look(): void {
    for (const group of this.#deps.groups.values()) {
      if (group.isQuiescent || !group.isLeader) continue
      const last = group.log.lastIndex()
      const isCalm = this.#ends.get(group) === last && this.#isCalm(group)
      this.#ends.set(group, last)
      const followers = this.#followers(group)
      for (const node of followers) this.#pair(node) // from now on it gets the heartbeats of this node
      if (!isCalm) this.#withdraw(group)
      else {
        for (const node of followers) this.#list(node, group)
        this.#settle(group)
      }
    }
  }

  #list(node: RaftId, group: Group): void {
    const pair = this.#pair(node)
    if (pair.led.has(group)) return
    if (pair.led.size === 0) pair.confirmedAt = this.#deps.ticks()
    pair.led.set(group, 0)
    pair.isChanged = true
  }

  #withdraw(group: Group): void {
    for (const pair of this.#pairs.values()) if (pair.led.delete(group)) pair.isChanged = true
  }

  /** The node has confirmed nothing for too long. Its groups are led as before, by heartbeats of their own. */
  #giveUp(node: RaftId, pair: Pair): void {
    for (const group of pair.led.keys()) {
      sometimes(group.isQuiescent, 'group: the node of a quiescent follower fell silent')
      this.wake(group)
      this.#withdraw(group)
    }
  }

  #send(node: RaftId, pair: Pair): void {
    for (const group of pair.led.keys()) {
      if (!group.isQuiescent && !this.#isCalm(group)) this.#withdraw(group)
    }
    const { isChanged, toConfirm } = pair
    if (isChanged) {
      pair.isChanged = false
      pair.sent = pair.led.size === 0 ? 0 : this.#deps.nextNumber()
      for (const [group, list] of pair.led) if (list === 0) pair.led.set(group, pair.sent)
    }
    // A member sends one also if it has nothing to say, because one that is overdue shows congestion.
    if (pair.sent === 0 && toConfirm === 0 && !this.#isMember) return
    pair.toConfirm = 0
    const groups = isChanged ? [...pair.led.keys()].map(ledQuietly) : []
    this.#deps.peers.postNodeHeartbeat(node, { confirms: toConfirm, list: pair.sent, groups })
  }

  #confirmed(pair: Pair, list: number): void {
    pair.confirmed = list
    pair.confirmedAt = this.#deps.ticks()
    for (const group of pair.led.keys()) if (!group.isQuiescent) this.#settle(group)
  }

  /** Leaders: the group is quiescent once all followers know that they are led by the heartbeats of this node. */
  #settle(group: Group): void {
    const isKnown = (node: RaftId): boolean => {
      const pair = this.#pairs.get(node)
      const list = pair?.led.get(group) ?? 0
      return list !== 0 && list <= pair!.confirmed
    }
    const followers = this.#followers(group)
    if (!this.#isCalm(group) || !followers.every(isKnown)) return
    // So the first check of the quorum after this time finds that they were there, and from then on they have a
    // whole election timeout to answer.
    for (const from of followers) {
      const { term } = group
      group.receive(message('heartbeat-response', { from, to: this.#deps.node, term }))
    }
    group.isQuiescent = true
  }

  /** Followers: the leader's node has sent its heartbeat. Returns false if this node cannot follow. */
  #hear(from: RaftId, { group: id, term, commit }: LedQuietly): boolean {
    const group = this.#deps.groups.get(id)
    if (group === undefined || commit > group.log.lastIndex()) return false
    const isFollowing = group.lead === from && group.term === term && !group.isLeader
    if (!group.isQuiescent || !isFollowing) {
      this.wake(group)
      const mayRest = isFollowing && hasNothingToDo(group) && group.log.commit === commit
      const { node: to } = this.#deps
      group.receive(message('heartbeat', { from, to, term, commit }))
      group.isQuiescent = mayRest
    }
    if (group.isQuiescent) this.#heardAt.set(group, this.#deps.ticks())
    return true
  }

  /** Leaders: nothing happens, and all followers have everything. */
  #isCalm(group: Group): boolean {
    const last = group.log.lastIndex()
    if (!group.isLeader || this.#ends.get(group) !== last || !hasNothingToDo(group)) return false
    const { id, config, progress, transferee, confPending } = group.status()
    if (transferee !== none || confPending || config.outgoing.length > 0) return false
    if (!config.voters.includes(id)) return false
    return Object.values(progress).every((it) => it.state === 'replicate' && it.match === last)
  }

  #followers(group: Group): RaftId[] {
    const nodes = Object.keys(group.status().progress).map(Number)
    return nodes.filter((node) => node !== this.#deps.node)
  }
}

function isMemberOfAny({ node, groups }: QuiescenceDeps): boolean {
  return [...groups.values()].some((group) => members(group.status().config).includes(node))
}

/** All of the log is committed and applied here, and nothing is under way. */
function hasNothingToDo(group: Group): boolean {
  const { commit } = group.log
  return commit === group.log.lastIndex() && commit === group.appliedIndex && !group.isBusy
}

function ledQuietly({ id, term, log }: Group): LedQuietly {
  return { group: id, term, commit: log.commit }
}
