import { codecNames } from '../wire/client-codec.ts'
import type { ClientCodec } from '../wire/client-codec.ts'

/** Short messages share a block of so many bytes. A longer one has its own. */
const blockBytes = 1_024
/** Before each message: its codec (1 byte), its length (4), and how many ms after the first of its block it came (4). */
const headBytes = 9

interface Block {
  readonly bytes: Buffer
  /** When its first message came, monotonic ms. */
  readonly at: number
  /** Where the first message begins that was not taken yet, and where the last one ends. */
  from: number
  end: number
}

/**
 * Copies of messages, in the order of arrival. One read of a socket can bring 10,000 short ones. With a buffer for each
 * they would take forty times as much memory as they did on the wire.
 */
export class WaitingMessages {
  readonly #blocks: Block[] = []
  #length = 0

  get length(): number {
    return this.#length
  }

  /** `at`: when it came, monotonic ms. */
  push(payload: Buffer, codec: ClientCodec, at: number): void {
    const size = headBytes + payload.length
    let block = this.#blocks.at(-1)
    if (block === undefined || block.end + size > block.bytes.length) {
      // Not from Node's pool, where it would keep 8 KiB.
      block = { bytes: Buffer.allocUnsafeSlow(Math.max(size, blockBytes)), at, from: 0, end: 0 }
      this.#blocks.push(block)
    }
    block.bytes[block.end] = codecNames.indexOf(codec)
    block.bytes.writeUInt32LE(payload.length, block.end + 1)
    block.bytes.writeFloatLE(at - block.at, block.end + 5)
    block.bytes.set(payload, block.end + headBytes)
    block.end += size
    this.#length++
  }

  /** Removes and returns the oldest. There must be one. */
  shift(): { readonly payload: Buffer; readonly codec: ClientCodec; readonly at: number } {
    const block = this.#blocks[0] as Block
    const { bytes, from } = block
    block.from += headBytes + bytes.readUInt32LE(from + 1)
    if (block.from === block.end) this.#blocks.shift()
    this.#length--
    const codec = codecNames[bytes[from] as number] as ClientCodec
    const at = block.at + bytes.readFloatLE(from + 5)
    return { payload: bytes.subarray(from + headBytes, block.from), codec, at }
  }
}
