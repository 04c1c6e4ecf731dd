import type { RaftId } from '../raft/entry.ts'
import type { Message } from '../raft/message.ts'
import { isPlainHeartbeat } from '../wire/raft-frames.ts'
import type { GroupMessage } from '../wire/raft-frames.ts'
import type { PeerPort } from './peer-port.ts'

/** Answers wait for so many ticks at most, which is how often a leader sends heartbeats. */
const maxWaitTicks = 2

/**
 * Gathers the heartbeats of a turn, so that two nodes exchange one frame and not one for each
 * group. Answers that confirm no read may wait for the next heartbeats to the same node: each write
 * to a socket wakes two processes, and that is most of what an idle node costs.
 */
export class Beats {
  readonly #peers: PeerPort
  #asks = new Map<RaftId, GroupMessage[]>()
  #answers = new Map<RaftId, GroupMessage[]>()
  /** Nodes that get their answers with this flush. */
  readonly #due = new Set<RaftId>()
  #ticks = 0

  constructor(peers: PeerPort) {
    this.#peers = peers
  }

  /** Takes a heartbeat. Returns false for other messages, which travel alone. */
  take(group: number, message: Message): boolean {
    if (!isPlainHeartbeat(message)) return false
    const to = message.kind === 'heartbeat' ? this.#asks : this.#answers
    if (message.kind === 'heartbeat' || message.context !== 0) this.#due.add(message.to)
    const list = to.get(message.to)
    if (list === undefined) to.set(message.to, [{ group, message }])
    else list.push({ group, message })
    return true
  }

  /** A unit of time has passed. Returns true if answers have waited long enough. */
  tick(): boolean {
    if (++this.#ticks % maxWaitTicks !== 0) return false
    for (const to of this.#answers.keys()) this.#due.add(to)
    return this.#answers.size > 0
  }

  /** Sends what is due. Called at the end of a turn. */
  flush(): void {
    if (this.#due.size === 0) return
    for (const to of this.#due) {
      this.#send(this.#asks, to)
      this.#send(this.#answers, to)
    }
    this.#due.clear()
  }

  #send(lists: Map<RaftId, GroupMessage[]>, to: RaftId): void {
    const beats = lists.get(to)
    if (beats === undefined) return
    lists.delete(to)
    this.#peers.postHeartbeats(to, beats)
  }
}
