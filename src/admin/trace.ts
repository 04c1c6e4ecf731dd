import type { NodeIndex } from '../ids/node-index.ts'

/**
 * Where a publish was, in this order: its node took it from the client, the owner had it, the owner heard that it is
 * committed, its node could answer the client, and a node sent it to those who read the topic there.
 */
export type Hop = 'forwarded' | 'arrived' | 'committed' | 'acknowledged' | 'delivered'

export interface HopNote {
  readonly hop: Hop
  /** The node of the client, and its number for the publish. 0 for `delivered`. */
  readonly edge: NodeIndex
  readonly call: number
  /** The number of the message; 0 before it has one. */
  readonly seq: number
  /** ms since 1970 by the clock of the cluster, with fractions. */
  readonly at: number
}

/** No attempt has this number. A note `forwarded` with it stands for a publish whose client got an error. */
export const failedCall = 0

/** What one node has noted. Null: it does not answer. */
export interface NodeNotes {
  readonly name: string
  readonly notes: readonly HopNote[] | null
}

export interface TracedMessage {
  readonly seq: number
  /** `ms`: since the first hop. Clocks of different machines may differ by some ms. */
  readonly hops: readonly { readonly node: string; readonly hop: Hop; readonly ms: number }[]
}

export interface TraceReport {
  readonly messages: readonly TracedMessage[]
  /** Publishes whose clients got an error. Missing: the node that was asked is of 0.3.36 or older. */
  readonly failed?: number
}

export function traceReport(nodes: readonly NodeNotes[]): TraceReport {
  const all = nodes.flatMap(({ notes }) => notes ?? [])
  const failed = all.filter(({ hop, call }) => hop === 'forwarded' && call === failedCall)
  return { messages: tracedMessages(nodes), failed: failed.length }
}

/** Puts together what all nodes have noted. Messages whose acknowledgement nobody has noted are left out. */
export function tracedMessages(nodes: readonly NodeNotes[]): TracedMessage[] {
  const all = nodes.flatMap(({ name, notes }) => (notes ?? []).map((note) => ({ name, ...note })))
  const seqs = new Map(
    all.flatMap(({ hop, edge, call, seq }) =>
      hop === 'acknowledged' ? [[`${edge}:${call}`, seq] as const] : [],
    ),
  )
  const messages = new Map<number, (typeof all)[number][]>(
    [...seqs.values()].map((seq) => [seq, []]),
  )
  for (const note of all) {
    const seq = note.hop === 'delivered' ? note.seq : seqs.get(`${note.edge}:${note.call}`)
    if (seq !== undefined) messages.get(seq)?.push(note)
  }
  return [...messages]
    .sort(([a], [b]) => a - b)
    .map(([seq, notes]) => {
      const first = Math.min(...notes.map(({ at }) => at))
      const hops = notes
        .sort((a, b) => order.indexOf(a.hop) - order.indexOf(b.hop) || a.at - b.at)
        .map(({ name, hop, at }) => ({ node: name, hop, ms: at - first }))
      return { seq, hops }
    })
}

const order: readonly Hop[] = ['forwarded', 'arrived', 'committed', 'acknowledged', 'delivered']
