import type { NodeIndex } from '../ids/node-index.ts'

/** Streams to other nodes. Each has a connection of its own, so that it delays nothing else. */
export interface BulkPort {
  openBulk(to: NodeIndex, header: unknown): BulkSink
}

/** Make one write at a time. Each promise settles; it rejects when the stream breaks. */
export interface BulkSink {
  /** `sum`: CRC-32 of the chunk, if you know it. */
  write(chunk: Uint8Array, sum?: number): Promise<void>
  /** Resolves when the receiver has used everything. */
  end(): Promise<void>
  abort(): void
}

/** The chunks of a stream that arrives. They throw if it breaks. */
export interface BulkChunks extends AsyncIterable<Uint8Array> {
  /** Breaks the stream, also while you wait for a chunk. One that has arrived whole can still be read. */
  abort(why: string): void
}
