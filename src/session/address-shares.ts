import type { Server, Socket } from 'node:net'
import { Shares } from '../limits.ts'
import type { MemoryShare } from '../limits.ts'
import { beforeServing } from './before-serving.ts'

/** The memory that requests of clients take together. */
export class RequestMemory {
  readonly #memory: MemoryShare
  readonly #shares = new Shares()

  constructor(memory: MemoryShare) {
    this.#memory = memory
  }

  take(address: string, bytes: number): void {
    this.#memory.add(bytes)
    if (bytes > 0) this.#shares.take(address, bytes)
  }

  leave(address: string, bytes: number): void {
    this.#memory.add(-bytes)
    if (bytes > 0) this.#shares.leave(address, bytes)
  }

  /** True if this address must wait until some of its requests are answered. */
  isFullFor(address: string): boolean {
    return !this.#shares.admits(address, this.#memory.freeBytes)
  }
}

export interface ConnectionSharesDeps {
  /** Connections of all servers together. */
  readonly most: number
  /** So many more descriptors are there for files alone. */
  readonly spareFiles: number
  /** The client at the other end. Null: a proxy, which may bring any number. */
  readonly addressOf: (socket: Socket) => string | null
  readonly refused: () => void
}

/**
 * The connections that clients have to the servers of a node, whether they say anything on them or not, and the files that
 * their requests hold open. Together they are bounded, because each takes a descriptor, and one address cannot take them all.
 */
export class ConnectionShares {
  readonly #deps: ConnectionSharesDeps
  readonly #places = new Shares()
  #open = 0
  #files = 0
  #takesFiles = true

  constructor(deps: ConnectionSharesDeps) {
    this.#deps = deps
  }

  /** Counts the connections of this server. Call it before that listens. */
  guard(server: Server): void {
    beforeServing(server, (socket, serve) => {
      if (this.#takes(socket)) serve()
    })
  }

  /** How many files are on their way to or from clients. */
  get files(): number {
    return this.#files
  }

  /** The node stops: from now on there is no place for a file. */
  refuseFiles(): void {
    this.#takesFiles = false
  }

  /** Counts a file for the address while `use` runs. Null: there is no place for it, and `use` is not called. */
  async withFile<T>(address: string, use: () => T | Promise<T>): Promise<T | null> {
    const { most, spareFiles } = this.#deps
    if (!this.#takesFiles || !this.#places.admits(address, most + spareFiles - this.#open)) {
      this.#deps.refused()
      return null
    }
    this.#open++
    this.#files++
    this.#places.take(address)
    try {
      return await use()
    } finally {
      this.#open--
      this.#files--
      this.#places.leave(address)
    }
  }

  #takes(socket: Socket): boolean {
    const address = this.#deps.addressOf(socket)
    const free = this.#deps.most - this.#open
    const isTaken = address === null ? free > 0 : this.#places.admits(address, free)
    if (!isTaken) {
      this.#deps.refused()
      socket.destroy()
      return false
    }
    this.#open++
    if (address !== null) this.#places.take(address)
    socket.once('close', () => {
      this.#open--
      if (address !== null) this.#places.leave(address)
    })
    return true
  }
}
