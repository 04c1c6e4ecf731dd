import { ClientSocket } from '../../../jepsen-lite/client/web-socket.ts'
import { Unanswered } from '../../load/unanswered.ts'
import type { Connection } from '../system.ts'

interface Waiting {
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

/** The letter that tells `{"a":` from `{"s":` (ceiling-clients.ts). */
const answer = 'a'.charCodeAt(0)
const connectDeadlineMs = 10_000

/** A client of the ceiling, over the same WebSocket as those of Flotilla. */
export class CeilingConnection implements Connection {
  readonly #waiting = new Unanswered<Waiting>()
  #socket!: ClientSocket
  #onBody: (bytes: Buffer) => void = () => {}

  static async open(port: number): Promise<CeilingConnection> {
    const connection = new CeilingConnection()
    connection.#socket = await ClientSocket.open(`ws://127.0.0.1:${port}/`, connectDeadlineMs, {
      onMessage: (frame) => connection.#take(frame),
      onClose: () => connection.#end(),
    })
    return connection
  }

  publish(body: string): Promise<void> {
    return this.#ask((i) => `{"i":${i},"d":"${body}"}`)
  }

  subscribe(onBody: (bytes: Buffer) => void): Promise<void> {
    this.#onBody = onBody
    return this.#ask((i) => `{"i":${i},"sub":1}`)
  }

  close(): void {
    this.#socket.destroy()
  }

  #ask(text: (i: number) => string): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#socket.send(text(this.#waiting.add({ resolve, reject })))
    })
  }

  #take(frame: Buffer): void {
    if (frame[2] !== answer) {
      this.#onBody(frame)
      return
    }
    const i = Number(frame.toString('latin1', '{"a":'.length, frame.length - 1))
    this.#waiting.take(i)?.resolve()
  }

  #end(): void {
    for (const { reject } of this.#waiting.takeAll()) reject(new Error('closed'))
  }
}
