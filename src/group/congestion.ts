import { sometimes } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { RaftId, Term } from '../raft/entry.ts'
import { message } from '../raft/message.ts'
import type { Message } from '../raft/message.ts'
import type { GroupMessage } from '../wire/raft-frames.ts'
import type { Group } from './group.ts'
import type { GroupOptions } from './group-options.ts'
import type { PeerPort } from './peer-port.ts'

/**
 * The heartbeats of a node may fall behind by so many election timeouts. Above: its bytes no longer count. Requests run out
 * of time by then, and another node may have better links.
 */
const patience = 5
/** Answers begin when the heartbeat is so many ticks late, and are repeated after as many. */
const answerTicks = 2

export interface CongestionDeps {
  readonly node: RaftId
  readonly options: Pick<GroupOptions, 'electionTick'>
  readonly groups: ReadonlyMap<GroupId, Group>
  readonly peers: Pick<PeerPort, 'postHeartbeats' | 'bytesFrom'>
  /** Ticks of this node until now (ticker.ts). */
  readonly ticks: () => number
}

/** The link from one node. Times are ticks of this node. */
interface Inflow {
  /** When the next heartbeat of the node should have come. */
  readonly dueAt: number
  /** When it would have come if the earlier ones had not fallen behind. */
  readonly plannedAt: number
  /** How many bytes the link had brought at the last look. */
  bytes: number
  /** When the last of them were noticed; `dueAt` at the earliest. */
  bytesAt: number
  /** Until then the groups that follow the node do not count time. */
  heldTo: number
  answeredAt: number
}

/**
 * On a narrow link heartbeats wait behind appends. This notices it: the heartbeat of a node is overdue, but bytes of that
 * node keep coming. For so long its silence proves nothing. Groups that follow it do not count the time, and answer as if
 * they had got a heartbeat. Groups that are led here take it as answering. None of this confirms a read or an entry.
 */
export class Congestion {
  readonly #deps: CongestionDeps
  readonly #periodTicks: number
  readonly #patienceTicks: number
  readonly #inflows = new Map<RaftId, Inflow>()
  readonly #held = new Set<RaftId>()

  /** `periodTicks`: between two heartbeats of a node. */
  constructor(deps: CongestionDeps, periodTicks: number) {
    this.#deps = deps
    this.#periodTicks = periodTicks
    this.#patienceTicks = patience * deps.options.electionTick
  }

  /** The heartbeat of a node has come. */
  heard(node: RaftId): void {
    const dueAt = this.#deps.ticks() + this.#periodTicks
    const bytes = this.#deps.peers.bytesFrom?.(node) ?? 0
    // Each heartbeat makes up for its period. One tick more, and the floor, let a delay be forgotten that was no congestion.
    const next = (this.#inflows.get(node)?.plannedAt ?? dueAt) + this.#periodTicks + 1
    const plannedAt = Math.min(Math.max(next, dueAt - 2 * this.#patienceTicks), dueAt)
    const inflow = { dueAt, plannedAt, bytes, bytesAt: dueAt, heldTo: 0, answeredAt: dueAt }
    this.#inflows.set(node, inflow)
  }

  linkDown(node: RaftId): void {
    this.#inflows.delete(node)
  }

  /** Call it before the groups get their ticks. */
  tick(now: number): void {
    this.#held.clear()
    for (const [node, inflow] of this.#inflows)
      if (now - inflow.plannedAt <= this.#patienceTicks) this.#watch(node, inflow, now)
  }

  /** True if this tick does not count for the group, because the heartbeats of its leader wait on a congested link. */
  holds(group: Group): boolean {
    return this.#held.has(group.lead)
  }

  #watch(node: RaftId, inflow: Inflow, now: number): void {
    const bytes = this.#deps.peers.bytesFrom?.(node) ?? 0
    const hasGrown = bytes > inflow.bytes
    inflow.bytes = bytes
    if (hasGrown && now > inflow.bytesAt) {
      // Bytes come in lumps. A pause is counted, in case it is the end, and is given back when more have come.
      const pause = now - inflow.bytesAt
      inflow.heldTo = Math.min(Math.max(inflow.heldTo, now) + pause, now + this.#periodTicks)
      inflow.bytesAt = now
      if (now - inflow.answeredAt >= answerTicks) {
        inflow.answeredAt = now
        this.#answer(node)
      }
    }
    if (now < inflow.heldTo) this.#held.add(node)
  }

  #answer(node: RaftId): void {
    const { node: self, groups, peers } = this.#deps
    const answers: GroupMessage[] = []
    for (const group of groups.values()) {
      const { id, term } = group
      // A follower may be quiescent before its leader is.
      if (group.lead === node) answers.push({ group: id, message: answer(self, node, term) })
      else if (group.isLeader && !group.isQuiescent) group.receive(answer(node, self, term))
    }
    sometimes(answers.length > 0, 'group: heartbeats that waited on a congested link were answered')
    if (answers.length > 0) peers.postHeartbeats(node, answers)
  }
}

function answer(from: RaftId, to: RaftId, term: Term): Message {
  return message('heartbeat-response', { from, to, term })
}
