import { tlsCureFor } from '../config/tls-cure.ts'
import { requestTo } from '../config/url-password.ts'
import { FairQueue, Pauses, Shares } from '../limits.ts'
import type { CodeMessage, CodeSender } from '../session/codes.ts'
import type { Logger, Metrics, Timers } from '../ports.ts'
import type { CodeSettings } from './settings.ts'
import { textFor } from './texts.ts'

/** Messages of one method that are neither taken nor given up; of one network address as many as are free. Above: refused, and the user is told to try again. */
const maxOpen = 1_000
/** Messages of one method on their way at the same time. The others wait, and network addresses take turns. */
const atOnce = 4
/** Pauses before the further attempts, ms. After the last one the message is given up. */
const pausesMs = [5_000, 30_000]
/** A server that does not answer for this long has not taken the message, ms. */
const answerMs = 20_000
/** Nor has a mail server that keeps talking for this long, ms. */
const mailMs = 60_000

interface Waiting {
  readonly message: CodeMessage
  /** The address of whoever asked for it. */
  readonly network: string
  readonly tries: number
}

/** Delivers one message. Rejects if it was not taken. */
type Deliver = (message: CodeMessage) => Promise<unknown>

/** One method: its mail server or webhook may be down or slow without the other one. */
interface Way {
  readonly deliver: Deliver
  readonly queue: FairQueue<string>
  /** Messages that are being made, or are neither taken nor given up. */
  open: number
  /** The same by network address. */
  readonly shares: Shares
}

/** Sends codes by the methods of the settings, a few at a time, and tries again when a server does not take them. */
export class CodePost implements CodeSender {
  readonly methods: readonly string[]
  readonly #ways: ReadonlyMap<string, Way>
  readonly #pauses: Pauses
  readonly #logger: Logger
  readonly #count: { readonly sent: { add(): void }; readonly failed: { add(): void } }

  constructor(
    settings: CodeSettings,
    deps: { readonly timers: Timers; readonly logger: Logger; readonly metrics: Metrics },
  ) {
    this.#pauses = new Pauses(deps.timers)
    this.#logger = deps.logger
    this.#count = {
      sent: deps.metrics.counter(
        'codes_sent_total',
        'Codes that a mail server or webhook has taken',
      ),
      failed: deps.metrics.counter('codes_failed_total', 'Attempts to send a code that failed'),
    }
    const ways: [string, Deliver][] = []
    if (settings.email !== undefined)
      ways.push(['email', byMail(settings, settings.email, deps.timers)])
    if (settings.tel !== undefined) ways.push(['tel', byWebhook(settings, settings.tel)])
    this.#ways = new Map(ways.map(([method, deliver]) => [method, wayOf(deliver)]))
    this.methods = [...this.#ways.keys()]
  }

  get open(): number {
    return [...this.#ways.values()].reduce((sum, way) => sum + way.open, 0)
  }

  hold(meth: string, network: string): (() => void) | null {
    const way = this.#ways.get(meth)
    if (way === undefined || !way.shares.admits(network, maxOpen - way.open)) return null
    enter(way, network)
    return () => leave(way, network)
  }

  send(message: CodeMessage, network: string): void {
    const way = this.#ways.get(message.meth)!
    enter(way, network)
    this.#enqueue(way, { message, network, tries: 0 })
  }

  hurry(): void {
    this.#pauses.endAll()
  }

  #enqueue(way: Way, waiting: Waiting): void {
    way.queue.add(waiting.network, (done) => void this.#attempt(way, waiting).then(done))
  }

  /** Never rejects. The log names neither the code nor the address, and so no texts of errors. */
  async #attempt(way: Way, { message, network, tries }: Waiting): Promise<void> {
    const isLast = this.#pauses.areOver
    try {
      await way.deliver(message)
      this.#count.sent.add()
      leave(way, network)
    } catch (error) {
      this.#count.failed.add()
      const { responseCode, status, originalCode, code, cause, name } = error as Failure
      // A number here is a relic of DOMException: `name` says more.
      const said = originalCode ?? (typeof code === 'string' ? code : cause?.code)
      const why = responseCode ?? status ?? said ?? name
      const facts = { method: message.meth, status: why, tries, cure: tlsCureFor(why) }
      if (isLast) this.#logger.warn(facts, 'the stop gives up a code that could not be sent')
      else this.#logger.warn(facts, 'a code could not be sent')
      const pauseMs = isLast ? undefined : pausesMs[tries]
      // From 500 on, a mail server says that it never will take this message.
      if (pauseMs === undefined || Number(responseCode) >= 500) leave(way, network)
      else
        this.#pauses.after(pauseMs, () =>
          this.#enqueue(way, { message, network, tries: tries + 1 }),
        )
    }
  }
}

function wayOf(deliver: Deliver): Way {
  return { deliver, queue: new FairQueue(atOnce, { set() {} }), open: 0, shares: new Shares() }
}

function enter(way: Way, network: string): void {
  way.open++
  way.shares.take(network)
}

function leave(way: Way, network: string): void {
  way.open--
  way.shares.leave(network)
}

/** What says why nobody took a message: the answer of a mail server or of a webhook, or what is wrong with the connection. */
interface Failure extends Error {
  readonly responseCode?: number
  readonly status?: number
  /** The code of Node, where `code` is only `ESOCKET`. */
  readonly originalCode?: string
  readonly code?: string | number
  readonly cause?: { readonly code?: string }
}

/** The connections are kept and used again. The package is loaded with the first mail. */
function byMail(
  { texts = {} }: CodeSettings,
  { smtp, from }: NonNullable<CodeSettings['email']>,
  timers: Timers,
): Deliver {
  const opened = import('nodemailer').then(({ createTransport }) => {
    const times = { connectionTimeout: answerMs, socketTimeout: answerMs }
    return createTransport({ url: smtp, pool: true, maxConnections: atOnce, ...times })
  })
  return async (message) => {
    const to = { name: '', address: message.val }
    const transport = await opened
    const late = new AbortController()
    const mail = { from, to, ...textFor(texts, message), signal: late.signal }
    return transport.sendMail(mail).finally(timers.after(mailMs, () => late.abort()))
  }
}

function byWebhook(
  { texts = {} }: CodeSettings,
  { webhook, headers = {} }: NonNullable<CodeSettings['tel']>,
): Deliver {
  return async (message) => {
    const { val: to, code, purpose, lang } = message
    const { text } = textFor(texts, message)
    const request = requestTo(webhook, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify({ to, text, code, purpose, lang }),
      redirect: 'error',
    })
    const answer = await fetch(request, { signal: AbortSignal.timeout(answerMs) })
    await answer.body?.cancel()
    const { ok, status } = answer
    if (!ok) throw Object.assign(new Error('the webhook refused it'), { status })
  }
}
