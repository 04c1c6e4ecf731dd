import { outcomeOf } from './call-outcome.ts'
import type { CallEnd } from './call-outcome.ts'
import type { Outcome } from '../operations.ts'
import { ClientSocket } from './web-socket.ts'
import { parseServerMessage } from './server-message.ts'
import type { Ctrl, DataFrame, Meta, ServerMessage } from './server-message.ts'

/** Where a node listens for clients, as seen by the harness (maybe behind a proxy). */
export interface ClientAddress {
  readonly node: string
  readonly host: string
  readonly port: number
  readonly apiKey: string
  /** Its clients connect by TLS. */
  readonly isTls?: boolean
  /** The code that new accounts bring. Missing: anybody may sign up. */
  readonly invitation?: string
  /** Base path of the API; `/` when missing. */
  readonly path?: string
}

/** How a call ended, with everything that was answered under its id. Never thrown, always told. */
export interface CallResult {
  readonly outcome: Outcome
  /** Code of the last ctrl; missing when there was none. */
  readonly code?: number
  readonly text?: string
  readonly params: Readonly<Record<string, unknown>>
  readonly topic?: string
  readonly metas: readonly Meta[]
  /** Why it is not ok, in a word or two. */
  readonly error?: string
}

export interface CallOptions {
  readonly deadlineMs: number
  /** Stands beside the verb in the message: {verb: {...}, extra: {...}}. */
  readonly extra?: Readonly<Record<string, unknown>>
  /** Whether the answers so far are all. Errors always are. Missing: the first answer is. */
  readonly complete?: (latest: Ctrl | Meta, ctrls: readonly Ctrl[]) => boolean
}

export interface ConnectionEvents {
  onData?: (frame: DataFrame) => void
  /** A ctrl that answers nothing: evicted, shutting down. */
  onNotice?: (ctrl: Ctrl) => void
  /** Why no connection came about. */
  onRefused?: (why: string) => void
  /** Once, when the connection is over, whoever ended it. */
  onClose?: (why: string) => void
  /** The server has sent what the protocol does not allow. */
  onViolation?: (says: string) => void
  /** A call is sent. */
  onCall?: (text: string) => void
}

/** Why a connection is over that was open until we closed it. */
export const closedByUs = 'closed by us'

/** Calls open at a time on one connection. Above: a call fails without being sent. */
const maxOpenCalls = 1_024

interface OpenCall {
  readonly verb: string
  readonly options: CallOptions
  readonly settle: (result: CallResult) => void
  readonly timer: NodeJS.Timeout
  readonly ctrls: Ctrl[]
  readonly metas: Meta[]
}

/** One WebSocket connection with numbered requests. Written from the protocol's description alone. */
export class Connection {
  readonly node: string
  /** What belongs in every `{acc}` that makes an account here. */
  readonly admission: object
  #socket: ClientSocket | undefined
  readonly #events: ConnectionEvents
  readonly #calls = new Map<string, OpenCall>()
  /** Ids of the publishes that have been answered. */
  readonly #published = new Set<string>()
  #nextId = 1
  #closed: string | undefined

  private constructor({ node, invitation }: ClientAddress, events: ConnectionEvents) {
    this.node = node
    this.admission = invitation === undefined ? {} : { cred: [{ meth: 'invite', val: invitation }] }
    this.#events = events
  }

  /** Undefined when there is no connection within the deadline; nothing was asked then. */
  static async open(
    address: ClientAddress,
    deadlineMs: number,
    events: ConnectionEvents = {},
  ): Promise<Connection | undefined> {
    const { host, port, apiKey, path = '/' } = address
    const scheme = address.isTls === true ? 'wss' : 'ws'
    const url = `${scheme}://${host}:${port}${path}v0/channels?apikey=${encodeURIComponent(apiKey)}`
    const connection = new Connection(address, events)
    try {
      connection.#socket = await ClientSocket.open(url, deadlineMs, {
        onMessage: (bytes) => connection.#receive(bytes.toString('utf8')),
        onClose: (why) => connection.#end(why),
      })
    } catch (error) {
      events.onRefused?.((error as Error).message)
      return undefined // whoever is refused asks again, or another node
    }
    return connection
  }

  get isOpen(): boolean {
    return this.#closed === undefined && this.#socket?.isOpen === true
  }

  /** Sends `{[verb]: {id, ...body}}` and waits for what ends the call. Never rejects. */
  call(verb: string, body: object, options: CallOptions): Promise<CallResult> {
    if (!this.isOpen) return Promise.resolve(ended({ kind: 'not-sent' }, 'not connected'))
    if (this.#calls.size >= maxOpenCalls)
      return Promise.resolve(ended({ kind: 'not-sent' }, 'too many calls open'))
    const id = String(this.#nextId++)
    return new Promise((settle) => {
      const timer = setTimeout(() => {
        this.#calls.delete(id)
        settle(ended({ kind: 'timeout' }, 'timeout'))
      }, options.deadlineMs)
      this.#calls.set(id, { verb, options, settle, timer, ctrls: [], metas: [] })
      const text = JSON.stringify({ [verb]: { id, ...body }, extra: options.extra })
      this.#socket?.send(text)
      this.#events.onCall?.(text)
    })
  }

  /** Sends what nobody answers. False: it was not sent. */
  tell(verb: string, body: object): boolean {
    if (!this.isOpen) return false
    this.#socket?.send(JSON.stringify({ [verb]: body }))
    return true
  }

  /** Ends it at once; open calls become unknown. May be called twice. */
  close(): void {
    this.#end(this.isOpen ? closedByUs : 'closed by the node')
    this.#socket?.destroy()
  }

  #receive(text: string): void {
    if (text === '0') return
    const message = parseServerMessage(text)
    if (!message) this.#events.onViolation?.(`a frame that is no message: ${text.slice(0, 100)}`)
    else if (message.data) this.#events.onData?.(message.data)
    else this.#answer(message)
  }

  #answer({ ctrl, meta }: ServerMessage): void {
    const answer = ctrl ?? meta
    if (ctrl && ctrl.id === undefined) this.#events.onNotice?.(ctrl)
    if (!answer || answer.id === undefined) return
    if (this.#published.has(answer.id)) {
      this.#events.onViolation?.(`a second answer to a publish: ${JSON.stringify(answer)}`)
    }
    const call = this.#calls.get(answer.id)
    if (!call) return
    if (call.verb === 'pub' && this.#events.onViolation) this.#published.add(answer.id)
    if (ctrl) call.ctrls.push(ctrl)
    if (meta) call.metas.push(meta)
    const refused = ctrl !== undefined && ctrl.code >= 400
    if (!refused && call.options.complete?.(answer, call.ctrls) === false) return
    this.#calls.delete(answer.id)
    clearTimeout(call.timer)
    call.settle(answered(call))
  }

  #end(why: string): void {
    if (this.#closed !== undefined) return
    this.#closed = why
    for (const { settle, timer } of this.#calls.values()) {
      clearTimeout(timer)
      settle(ended({ kind: 'closed' }, `connection lost: ${why}`))
    }
    this.#calls.clear()
    this.#events.onClose?.(why)
  }
}

function answered({ ctrls, metas }: OpenCall): CallResult {
  const last = ctrls.at(-1)
  // A meta alone is an answer, too: {get desc} has no ctrl.
  const named = last?.params?.['error']
  const outcome = outcomeOf({
    kind: 'answered',
    code: last?.code ?? 200,
    ...(typeof named === 'string' && { error: named }),
  })
  const topic = ctrls.find((ctrl) => ctrl.topic !== undefined)?.topic
  return {
    outcome,
    params: Object.assign({}, ...ctrls.map((ctrl) => ctrl.params ?? {})) as Record<string, unknown>,
    metas,
    ...(last && { code: last.code, text: last.text }),
    ...(topic !== undefined && { topic }),
    ...(outcome !== 'ok' && { error: refusalText(last, named) }),
  }
}

function refusalText(last: Ctrl | undefined, named: unknown): string {
  const why = typeof named === 'string' ? ` (${named})` : ''
  return `${last?.code} ${last?.text}${why}`
}

function ended(end: CallEnd, error: string): CallResult {
  return { outcome: outcomeOf(end), error, params: {}, metas: [] }
}
