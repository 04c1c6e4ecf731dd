import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Cancel, Timers } from '../ports.ts'

/** A request body must bring this many bytes in each window of `stallMs`. Below: HTTP 408. */
const minBodyBytes = 64 * 1024
/** After the answer, the rest of a body is read and dropped: so many bytes, for so long. Then the connection is cut. */
const shortLinger = { ms: 10_000, bytes: 64 * 1024 * 1024 }
/** Node 26.0 obeys all headers of a request, but shows only so many. 26.15 refuses more with 431. */
const maxShownHeaders = 1_000

/**
 * Limits how slow a body or a response may be, not how long it takes. Only the pace of the client
 * counts: the time does not run while the handler has bytes to read, or has nothing to write yet.
 * `tooSlow` is called at most once.
 */
export function watchTransfer(
  request: IncomingMessage,
  response: ServerResponse,
  timers: Timers,
  stallMs: number,
  tooSlow: () => void,
  linger = shortLinger,
): void {
  const { socket } = request // a request that is destroyed may lose it
  // The `timeout` of the server cuts a client that takes nothing of this response, but not one that waits for it.
  response.on('timeout', () => {
    if (response.writableLength > 0) socket.destroy()
  })
  if (!hasBody(request)) return
  let heard = socket.bytesRead
  let cancel: Cancel = () => {}
  const look = (): void => {
    if (socket.destroyed) return // with an upgrade behind it, the request does not hear of that
    const isOurTurn = request.readableLength > 0
    if (!isOurTurn && socket.bytesRead - heard < minBodyBytes) return tooSlow()
    heard = socket.bytesRead
    cancel = timers.after(stallMs, look)
  }
  cancel = timers.after(stallMs, look)
  request.once('close', () => cancel())
  response.once('prefinish', () => {
    if (request.complete) return
    const end = socket.bytesRead + linger.bytes
    request.on('data', () => {
      if (socket.bytesRead > end) request.pause()
    })
    request.read(0) // or Node would read all of it, because nobody else did
  })
  // A client that is still sending would lose an early answer if the connection were cut at once.
  response.once('finish', () => {
    cancel()
    if (request.complete) return
    cancel = timers.after(linger.ms, () => socket.destroy())
    // Node forgets a request that has its answer. A handler that still reads it would wait for ever.
    const breakOff = (): void => void request.destroy()
    socket.once('close', breakOff)
    request.once('close', () => socket.off('close', breakOff))
  })
}

export function hasBody({ headers, rawHeaders }: IncomingMessage): boolean {
  if (rawHeaders.length >= 2 * maxShownHeaders) return true // a later one may announce it
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0
}

/**
 * Many clients name a type although they send no body: axios and `curl -d ''` that of a form. Others name an empty one. Fastify
 * would refuse both, so this goes before it looks.
 */
export function dropIdleType(request: IncomingMessage): void {
  const { headers } = request
  if (!hasBody(request) || headers['content-type'] === '') delete headers['content-type']
}
