import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { WebSocket } from 'ws'
import { tlsOptions } from './trust.ts'

export interface SocketEvents {
  /** One whole message. The buffer is only lent: copy what must stay. */
  onMessage(bytes: Buffer): void
  /** Once, when the connection is over, whoever ended it. */
  onClose(why: string): void
}

/**
 * The WebSocket under every client of the harness and of the benchmarks. It does as little as it may
 * for each message, so that the load process is not what is measured: the mask is zero, texts are not
 * validated, and all that is sent in one turn goes in one write.
 */
export class ClientSocket {
  readonly #socket: WebSocket
  readonly #tcp: Socket
  #unsent: string[] = []

  private constructor(socket: WebSocket, tcp: Socket) {
    this.#socket = socket
    this.#tcp = tcp
  }

  /** `url`: ws://HOST:PORT/… or wss://… Rejects when the server refuses, or does not answer within the deadline. */
  static open(url: string, deadlineMs: number, events: SocketEvents): Promise<ClientSocket> {
    const { protocol, hostname, port } = new URL(url)
    const to = { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port), noDelay: true }
    const tcp = protocol === 'wss:' ? connectTls({ ...to, ...tlsOptions() }) : connect(to)
    // Whether it is encrypted is the connection's affair: `ws` is given one that is open.
    const socket = new WebSocket(url.replace(/^wss:/, 'ws:'), {
      createConnection: () => tcp,
      perMessageDeflate: false,
      skipUTF8Validation: true,
      generateMask: () => undefined,
    })
    return new Promise((resolve, reject) => {
      let why = 'closed before the upgrade'
      const timer = setTimeout(() => {
        why = `no upgrade within ${deadlineMs} ms`
        socket.terminate()
      }, deadlineMs)
      socket.on('error', (error) => (why = error.message))
      socket.once('close', () => {
        clearTimeout(timer)
        reject(new Error(why))
      })
      socket.once('open', () => {
        clearTimeout(timer)
        socket.on('message', (bytes: Buffer) => events.onMessage(bytes))
        socket.once('close', (code) =>
          events.onClose(code === closedWithoutWords ? why : `closed (${code})`),
        )
        why = `closed (${closedWithoutWords})`
        resolve(new ClientSocket(socket, tcp))
      })
    })
  }

  get isOpen(): boolean {
    return this.#socket.readyState === WebSocket.OPEN
  }

  send(text: string): void {
    if (this.#unsent.push(text) === 1) queueMicrotask(() => this.#flush())
  }

  /** Politely: a close frame, then the end. */
  close(): void {
    this.#flush()
    this.#socket.close()
  }

  #flush(): void {
    const texts = this.#unsent
    this.#unsent = []
    if (texts.length > 0 && this.isOpen) this.#tcp.write(framesOf(texts))
  }

  destroy(): void {
    this.#socket.terminate()
  }
}

/** A text frame for each, masked with zeroes (RFC 6455, 5.2). `ws` would make two buffers for each. */
function framesOf(texts: readonly string[]): Buffer {
  const lengths = texts.map((text) => Buffer.byteLength(text))
  const frames = Buffer.allocUnsafe(lengths.reduce((sum, length) => sum + 14 + length, 0))
  let at = 0
  for (const [i, length] of lengths.entries()) {
    frames[at++] = 0x81
    frames[at++] = 0x80 | (length < 126 ? length : length < 0x10000 ? 126 : 127)
    if (length >= 0x10000) at = frames.writeBigUInt64BE(BigInt(length), at)
    else if (length >= 126) at = frames.writeUInt16BE(length, at)
    at = frames.writeUInt32BE(0, at)
    at += frames.write(texts[i] as string, at)
  }
  return frames.subarray(0, at)
}

/** What `ws` tells when no close frame came. */
const closedWithoutWords = 1006
