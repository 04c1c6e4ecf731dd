/** Frames of goim's protocol. Numbers are big-endian (docs/goim.md). */

export const headerBytes = 16
/** Above: the connection is closed. */
export const maxBodyBytes = 4_096

export const goimOperations = {
  heartbeat: 2,
  heartbeatAnswer: 3,
  send: 4,
  message: 5,
  auth: 7,
  authAnswer: 8,
  batch: 9,
  changeRoom: 12,
  changeRoomAnswer: 13,
  subscribe: 14,
  subscribeAnswer: 15,
  unsubscribe: 16,
  unsubscribeAnswer: 17,
} as const

export interface GoimFrame {
  readonly version: number
  readonly operation: number
  /** Chosen by the client; 0 in everything that is pushed. */
  readonly sequence: number
  readonly body: Buffer
}

export const empty = Buffer.alloc(0)

export function writeFrame({ version, operation, sequence, body }: GoimFrame): Buffer {
  const bytes = Buffer.allocUnsafe(headerBytes + body.length)
  bytes.writeUInt32BE(bytes.length, 0)
  bytes.writeUInt16BE(headerBytes, 4)
  bytes.writeUInt16BE(version, 6)
  bytes.writeInt32BE(operation, 8)
  bytes.writeInt32BE(sequence, 12)
  bytes.set(body, headerBytes)
  return bytes
}

/** `bytes`: one frame, as a reader gives it. */
export function readFrame(bytes: Buffer): GoimFrame {
  return {
    version: bytes.readUInt16BE(6),
    operation: bytes.readInt32BE(8),
    sequence: bytes.readInt32BE(12),
    body: bytes.subarray(bytes.readUInt16BE(4)),
  }
}

/** Finds the frames in a stream that may be cut anywhere. */
export class GoimFrameReader {
  #rest: Buffer = empty

  /** Null: the stream breaks the protocol. Nothing that comes later can be read. */
  take(bytes: Buffer): Buffer[] | null {
    const all = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes])
    const frames: Buffer[] = []
    let at = 0
    while (all.length - at >= headerBytes) {
      const length = all.readUInt32BE(at)
      const header = all.readUInt16BE(at + 4)
      if (header < headerBytes || length < header || length > headerBytes + maxBodyBytes)
        return null
      if (all.length - at < length) break
      frames.push(all.subarray(at, at + length))
      at += length
    }
    // A copy, because the bytes may be part of a larger buffer.
    this.#rest = at === all.length ? empty : Buffer.from(all.subarray(at))
    return frames
  }

  /** True between two frames. */
  get isWhole(): boolean {
    return this.#rest.length === 0
  }
}
