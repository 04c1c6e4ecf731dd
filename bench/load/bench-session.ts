import { ClientSocket } from '../../jepsen-lite/client/web-socket.ts'
import { Unanswered } from './unanswered.ts'

/**
 * A request was refused or got no answer. `code` is that of the ctrl, or `closed`, or `no-answer`.
 */
export class Refused extends Error {
  override readonly name = 'Refused'
  readonly code: string

  constructor(code: string | number) {
    super(`refused: ${code}`)
    this.code = String(code)
  }
}

interface Ctrl {
  readonly id?: string
  readonly code: number
  readonly topic?: string
  readonly params?: Record<string, unknown>
}

/** The answer to a request: a ctrl, or a meta instead of one. */
export interface Reply {
  readonly code: number
  readonly topic: string | undefined
  readonly params: Readonly<Record<string, unknown>>
  /** Only in a meta. */
  readonly desc: { readonly seq?: number } | undefined
}

interface Waiting {
  readonly resolve: (reply: Reply) => void
  readonly reject: (error: Error) => void
  readonly dueMs: number
}

const letterD = 100
const letterI = 105
const letterP = 112
/** The load needs only the id and the number of an answer to a publish, and shares the machine with the servers. */
const accepted =
  /^\{"ctrl":\{"id":"(\d+)","topic":"[^"]*","code":202,"text":"accepted","params":\{"seq":(\d+)\}/
const sweepMs = 250
const defaultDeadlineMs = 10_000
const connectDeadlineMs = 10_000

/**
 * A client connection (protocol.md) that has said `{hi}`. Servers write the kind of a message
 * first, so one byte of the frame tells `{"data"` from `{"pres"`, `{"info"` and answers to
 * requests.
 */
export class BenchSession {
  /** Gets the frames of `{data}`. Copy what you keep. */
  onData: ((frame: Buffer) => void) | undefined
  /** The same for `{info}`. */
  onInfo: ((frame: Buffer) => void) | undefined
  /** Hears each `{ctrl}` and `{meta}`, also behind the first answer to a request. `rows`: of a list. */
  onAnswer: ((code: number, rows: number) => void) | undefined
  /** Who has logged in; empty before that. */
  user = ''
  /** Topics to which this session is attached, or is being attached. */
  readonly attached = new Map<string, { ok: boolean; done: Promise<void> }>()
  readonly #waiting = new Unanswered<Waiting>(1)
  #socket!: ClientSocket
  #sweep: NodeJS.Timeout | undefined
  #closed = false

  static async open(url: string): Promise<BenchSession> {
    const session = new BenchSession()
    session.#socket = await ClientSocket.open(url, connectDeadlineMs, {
      onMessage: (frame) => session.#take(frame),
      onClose: () => session.#end(),
    })
    await session.ask((id) => `{"hi":{"id":"${id}","ver":"0.25","ua":"flotilla-bench/1.0"}}`)
    return session
  }

  get closed(): boolean {
    return this.#closed
  }

  /**
   * Sends the text that `text` makes with the id of the request. Rejects with Refused for codes
   * from 400 on.
   */
  ask(text: (id: string) => string, deadlineMs = defaultDeadlineMs): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (this.#closed) {
        reject(new Refused('closed'))
        return
      }
      const id = this.#waiting.add({ resolve, reject, dueMs: performance.now() + deadlineMs })
      this.#socket.send(text(String(id)))
      this.#sweep ??= setInterval(() => this.#expire(), sweepMs).unref()
    })
  }

  /** Sends a `{note}`, which has no answer. Typing has no `seq`. */
  note(topic: string, what: 'kp' | 'recv' | 'read', seq?: number): void {
    const about = seq === undefined ? '' : `,"seq":${seq}`
    this.#socket.send(`{"note":{"topic":"${topic}","what":"${what}"${about}}}`)
  }

  /** Makes a group, and attaches to it. `desc`: JSON. Returns its name. */
  async newTopic(desc = '{}'): Promise<string> {
    const set = `{"desc":${desc}}`
    const { topic } = await this.ask(
      (id) => `{"sub":{"id":"${id}","topic":"new${id}","set":${set}}}`,
    )
    if (topic === undefined) throw new Error('the answer to a new topic has no name')
    this.attached.set(topic, { ok: true, done: Promise.resolve() })
    return topic
  }

  /** As one who writes and does not read, so that what others write does not come to this session. */
  attachToWrite(topic: string): Promise<void> {
    return this.attach(topic, defaultDeadlineMs, 'JW')
  }

  /** Attaches once. If the server ended an attachment, the next call attaches again. */
  attach(topic: string, deadlineMs = defaultDeadlineMs, mode?: string): Promise<void> {
    const known = this.attached.get(topic)
    if (known !== undefined) return known.done
    const entry = { ok: false, done: Promise.resolve() }
    const set = mode === undefined ? '' : `,"set":{"sub":{"mode":"${mode}"}}`
    const text = (id: string) => `{"sub":{"id":"${id}","topic":"${topic}"${set}}}`
    entry.done = this.ask(text, deadlineMs).then(
      () => {
        entry.ok = true
      },
      (error: unknown) => {
        this.attached.delete(topic)
        throw error
      },
    )
    this.attached.set(topic, entry)
    return entry.done
  }

  /** Resolves with the seq of the stored message. */
  async publish(topic: string, content: string, deadlineMs = defaultDeadlineMs): Promise<number> {
    if (this.attached.get(topic)?.ok !== true) await this.attach(topic, deadlineMs)
    const text = (id: string) =>
      `{"pub":{"id":"${id}","topic":"${topic}","noecho":true,"content":"${content}"}}`
    try {
      const { code, params } = await this.ask(text, deadlineMs)
      if (typeof params['seq'] === 'number') return params['seq']
      throw new Refused(`${code}-without-seq`)
    } catch (error) {
      if (error instanceof Refused && error.code === '409') this.attached.delete(topic)
      throw error
    }
  }

  close(): void {
    this.#socket.close()
  }

  destroy(): void {
    this.#socket.destroy()
  }

  #take(frame: Buffer): void {
    const kind = frame[2]
    if (kind === letterD) {
      this.onData?.(frame)
      return
    }
    if (kind === letterI) return this.onInfo?.(frame)
    const text = frame.toString()
    if (kind === letterP) {
      if (text.includes('"what":"term"'))
        this.#detached((JSON.parse(text) as { pres: { src?: string } }).pres.src)
      return
    }
    const stored = accepted.exec(text)
    if (stored !== null) {
      const params = { seq: Number(stored[2]) }
      return this.#answer(stored[1], { code: 202, topic: undefined, params, desc: undefined })
    }
    const { ctrl, meta } = JSON.parse(text) as {
      ctrl?: Ctrl
      meta?: { id?: string; desc?: { seq?: number }; sub?: unknown[] }
    }
    this.onAnswer?.(ctrl?.code ?? 200, meta?.sub?.length ?? 0)
    if (ctrl !== undefined) {
      if (ctrl.code === 205) this.#detached(ctrl.topic)
      this.#answer(ctrl.id, {
        code: ctrl.code,
        topic: ctrl.topic,
        params: ctrl.params ?? {},
        desc: undefined,
      })
    } else if (meta !== undefined) {
      this.#answer(meta.id, { code: 200, topic: undefined, params: {}, desc: meta.desc })
    }
  }

  #answer(id: string | undefined, reply: Reply): void {
    const waiting = this.#waiting.take(Number(id))
    if (waiting === undefined) return
    if (reply.code < 400) waiting.resolve(reply)
    else waiting.reject(new Refused(reply.code))
  }

  #detached(topic: string | undefined): void {
    if (topic !== undefined) this.attached.delete(topic)
  }

  #expire(): void {
    const now = performance.now()
    const late = this.#waiting.takeAll(({ dueMs }) => dueMs <= now)
    for (const { reject } of late) reject(new Refused('no-answer'))
  }

  #end(): void {
    this.#closed = true
    clearInterval(this.#sweep)
    for (const { reject } of this.#waiting.takeAll()) reject(new Refused('closed'))
    this.attached.clear()
  }
}
