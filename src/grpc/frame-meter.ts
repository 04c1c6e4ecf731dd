import type { Socket } from 'node:net'
import { work } from '../edge/work-debts.ts'
import { ReadMeter } from '../session/read-meter.ts'
import type { ReadMeterDeps } from '../session/read-meter.ts'
import { holdReading } from '../tcp/hold-reading.ts'

/** How often `look` is called, ms. What has come since the last call cannot have taken longer. */
export const lookMs = 100
/** What a connection may cost while it is held, ms: more than all calls that it may open at once. Above: it is cut. */
const maxOverdraftMs = 600

/**
 * Charges a connection for what its sessions and files do not pay for (P10). Node reads HTTP/2 inside, where nobody can
 * time a read. So this has prices, and counts the bytes that no call has got.
 * Charge nothing here of which an honest client causes much: by TLS, a connection cannot be made to wait, only be cut.
 */
export class FrameMeter {
  readonly socket: Socket
  readonly #sender: { readonly payer: string; readonly isShared: boolean; readonly isHttp2: true }
  readonly #debts: ReadMeterDeps['debts']
  readonly #meter: ReadMeter
  /** Bytes that calls have got, or that were charged. */
  #countedBytes = 0

  /** `isShared`: as in ConnectionServerDeps. */
  constructor(socket: Socket, address: string, isShared: boolean, deps: ReadMeterDeps) {
    this.socket = socket
    // Not a user, and apart from files: the debt of one call must not hold up the others of its connection.
    this.#sender = { payer: `grpc ${address}`, isShared, isHttp2: true }
    this.#debts = deps.debts
    this.#meter = new ReadMeter(socket, this.#sender, deps)
  }

  /** A new connection waits for the debts of its address, or a flood would go on by connecting again. */
  whenPaid(then: () => void): void {
    if (this.#sender.isShared) return then()
    const release = holdReading(this.socket)
    const isGone = (): boolean => this.socket.destroyed
    const goOn = (): void => {
      release?.()
      if (!isGone()) then()
    }
    this.#debts.whenPaid(this.#sender.payer, goOn, isGone)
  }

  /** Each call is charged as that of a stranger. */
  called(): void {
    this.add(work.strangerRequest)
  }

  /** Takes that back: the call has become a session or a file, and those pay for themselves. */
  admitted(): void {
    this.add(-work.strangerRequest)
  }

  /** A call has got a frame with so many bytes. */
  delivered(bytes: number): void {
    this.#countedBytes += bytes
    this.add(work.frame)
  }

  look(): void {
    const bytes = this.socket.bytesRead - this.#countedBytes
    if (bytes <= 0) return
    this.#countedBytes += bytes
    this.add(Math.min(bytes * work.frameByte, lookMs))
  }

  add(ms: number): void {
    this.#meter.add(ms)
    // After a write that had to wait, as all by TLS do, Node reads on by itself.
    if (this.#meter.overdraftMs > maxOverdraftMs && !this.#sender.isShared) this.socket.destroy()
  }
}
