import { Socket } from 'node:net'

/** As much as Node reads at once, bytes. */
const chunkBytes = 64 * 1024
/** All sockets of the process are read into this, one after the other. */
const shared = Buffer.allocUnsafeSlow(chunkBytes)

/**
 * Calls `hear` with each chunk that `socket` reads, as a listener of `data` is called, but **the chunk is valid only
 * during that call**: copy what you keep. `pause` and `resume` work as always. Nobody else may read the socket.
 *
 * Node allocates 64 KiB for each read, and passes a copy through a stream. A plain TCP socket is spared both from its
 * second chunk on. All others, TLS for one, are read as usual.
 */
export function readChunks(socket: Socket, hear: (chunk: Buffer) => void): void {
  socket.on('data', (chunk: Buffer) => {
    hear(chunk)
    // What the stream still holds came before anything that is read from now on.
    if (socket.readableLength === 0 && !socket.isPaused()) setOnread(socket, hear)
  })
}

/** A copy of a part of a chunk, in memory of its own: one in Node's pool would keep 8 KiB, which no bound counts. */
export function keptCopy(bytes: Buffer): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}

/** What Node's option `onread` sets in a socket. */
interface Inside {
  readonly _handle?: { useUserBuffer?(buffer: Buffer): void } | null
  [field: symbol]: unknown
}

const fields = Object.getOwnPropertySymbols(new Socket())
const bufferField = fields.find(({ description }) => description === 'kBuffer')
const callbackField = fields.find(({ description }) => description === 'kBufferCb')

/**
 * Does what the option `onread` of `net.connect` does, which sockets that a server has accepted cannot be given
 * (nodejs.org/api/net.html#socketconnectoptions-connectlistener). Does nothing if this version of Node has other fields.
 */
function setOnread(socket: Socket, hear: (chunk: Buffer) => void): void {
  const inside = socket as unknown as Inside
  const handle = socket.constructor === Socket ? inside._handle : null
  if (bufferField === undefined || callbackField === undefined || !handle?.useUserBuffer) return
  if (inside[bufferField] !== null) return
  inside[bufferField] = shared
  inside[callbackField] = (bytes: number): boolean => {
    hear(shared.subarray(0, bytes))
    return !socket.isPaused()
  }
  handle.useUserBuffer(shared)
}
