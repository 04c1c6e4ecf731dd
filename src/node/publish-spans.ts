import { createHash } from 'node:crypto'
import type { Context, SpanStatusCode, Tracer } from '@opentelemetry/api'
import type { BatchSpanProcessor, SpanExporter, SpanProcessor } from '@opentelemetry/sdk-trace'
import { shownUrl } from '../config/url-password.ts'
import type { SpanPort, TracedPublish } from '../edge/outgoing-publish.ts'
import type { ErrorCode } from '../errors.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { SeldomLines } from '../limits.ts'
import type { Clock, Logger } from '../ports.ts'
import { allowEarlyAnswers } from '../tcp/early-answer.ts'
import { withEachAttempt } from '../tcp/name-lookups.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { TopicMessage } from '../wire/topic-messages.ts'
import { collectorAgent } from './collector-agent.ts'

/** Publishes without an acknowledgement whose beginning is remembered. Above: the oldest is forgotten. */
const maxOpen = 10_000
/** Spans that wait for one collector. Above: new ones are lost, and the log says so. */
const maxWaiting = 2_048
/** Its package is loaded only when it is needed. */
const errorStatus: SpanStatusCode.ERROR = 2
const packages = [
  '@opentelemetry/api',
  '@opentelemetry/sdk-trace',
  '@opentelemetry/exporter-trace-otlp-http',
  '@opentelemetry/resources',
]

interface SpanIds {
  readonly traceId: string
  readonly spanId: string
}

interface SpanDeps {
  readonly clock: Clock
  readonly logger: Logger
}

/** What makes spans: OpenTelemetry's tracer, whose next root span gets the ids that `begin` is given. */
export interface SpanSource {
  readonly tracer: Tracer
  /** A context for a span with these ids, or for a child of it. */
  context(ids: SpanIds, as: 'root' | 'child'): Context
  close(): Promise<void>
}

/**
 * Sends spans of some publishes to an OpenTelemetry collector: one from the client's node until the client has its
 * answer, and in it one of the owner until the message is committed. Both nodes derive the ids from what an
 * attempt carries anyway, and choose the same attempts, so nothing is added to any message.
 */
export class PublishSpans implements SpanPort {
  readonly #source: SpanSource
  readonly #every: number
  readonly #clock: Clock
  /** What this node has got as an owner, by node of the client and number of the call. */
  readonly #open = new Map<string, TracedPublish>()
  /** Publishes that ended without any attempt. They have no number, so they are chosen by this one. */
  #unsent = 0

  /** One of `every` publishes is traced. */
  constructor(source: SpanSource, every: number, clock: Clock) {
    this.#source = source
    this.#every = every
    this.#clock = clock
  }

  ended(publish: TracedPublish, result: number | ErrorCode): void {
    const call = publish.call === 0 ? -++this.#unsent : publish.call
    if (call % this.#every === 0) this.#span('root', { ...publish, call }, result)
  }

  received(from: NodeIndex, m: TopicMessage): void {
    if (m[0] !== topicKinds.publish || m[1] % this.#every !== 0) return
    this.#open.set(`${from} ${m[1]}`, { at: this.#clock.now(), topic: m[2], sid: m[5], call: m[1] })
    if (this.#open.size <= maxOpen) return
    const [oldest] = this.#open.keys()
    if (oldest !== undefined) this.#open.delete(oldest)
  }

  posted(to: NodeIndex, m: TopicMessage): void {
    if (m[0] !== topicKinds.accepted || m[1] % this.#every !== 0) return
    const key = `${to} ${m[1]}`
    const publish = this.#open.get(key)
    if (publish === undefined) return
    this.#open.delete(key)
    this.#span('child', publish, m[2])
  }

  /** Sends what is left. */
  close(): Promise<void> {
    return this.#source.close()
  }

  #span(as: 'root' | 'child', publish: TracedPublish, result: number | ErrorCode): void {
    const hash = createHash('sha256').update(`${publish.sid} ${publish.call}`).digest('hex')
    const ids = { traceId: hash.slice(0, 32), spanId: hash.slice(32, 48) }
    const attributes = {
      'messaging.system': 'flotilla',
      'messaging.destination.name': publish.topic,
    }
    const span = this.#source.tracer.startSpan(
      as === 'root' ? 'publish' : 'replicate',
      { startTime: publish.at, attributes },
      this.#source.context(ids, as),
    )
    if (typeof result === 'number') span.setAttribute('messaging.message.id', String(result))
    else span.setAttribute('error.type', result).setStatus({ code: errorStatus })
    span.end(this.#clock.now())
  }
}

/** Loads OpenTelemetry, which sends to `collectors` (URLs). Rejects with the cure if it is not installed. */
export async function openSpanSource(
  collectors: readonly string[],
  node: string,
  deps: SpanDeps,
): Promise<SpanSource> {
  const [api, sdk, { OTLPTraceExporter }, { resourceFromAttributes }] = await Promise.all([
    import('@opentelemetry/api'),
    import('@opentelemetry/sdk-trace'),
    import('@opentelemetry/exporter-trace-otlp-http'),
    import('@opentelemetry/resources'),
  ]).catch((cause: unknown) => {
    const cure = `install them: npm install ${packages.join(' ')}`
    throw new Error(`trace-collectors needs packages of OpenTelemetry that are not here; ${cure}`, {
      cause,
    })
  })
  let next: SpanIds | null = null
  const random = new sdk.RandomIdGenerator()
  const provider = new sdk.TracerProvider({
    resource: resourceFromAttributes({ 'service.name': 'flotilla', 'service.instance.id': node }),
    spanProcessors: collectors.map((url) => {
      const agent = collectorAgent(url)
      const exporter = new OTLPTraceExporter({ url, httpAgentOptions: () => agent })
      return sending(sdk.BatchSpanProcessor, exporter, url, deps)
    }),
    idGenerator: {
      generateTraceId: () => next?.traceId ?? random.generateTraceId(),
      generateSpanId: () => next?.spanId ?? random.generateSpanId(),
    },
  })
  allowEarlyAnswers()
  return {
    tracer: provider.getTracer('flotilla'),
    context: (ids, as) => {
      next = as === 'root' ? ids : null
      if (as === 'root') return api.ROOT_CONTEXT
      const parent = { ...ids, traceFlags: api.TraceFlags.SAMPLED, isRemote: true }
      return api.trace.setSpanContext(api.ROOT_CONTEXT, parent)
    },
    close: () => provider.shutdown(),
  }
}

/** The way to one collector. OpenTelemetry itself drops spans without a word, so this counts those that wait. */
function sending(
  Batches: typeof BatchSpanProcessor,
  exporter: SpanExporter,
  url: string,
  { clock, logger }: SpanDeps,
): SpanProcessor {
  const lines = new SeldomLines(clock)
  const lost = (facts: object): void => {
    const says = 'spans are lost. Look at the collector, and at its URL in trace-collectors'
    logger.warn({ collector: shownUrl(url), ...facts }, says)
  }
  let waiting = 0
  const logging: SpanExporter = {
    export: (spans, done) => {
      waiting -= spans.length
      exporter.export(spans, (result) => {
        if (result.error !== undefined && lines.isDue('failed')) {
          const { message: why, code } = withEachAttempt(result.error) as NodeJS.ErrnoException
          lost({ why, code })
        }
        done(result)
      })
    },
    shutdown: () => exporter.shutdown(),
  }
  const batches = new Batches({ exporter: logging, maxQueueSize: maxWaiting })
  return {
    onStart: () => {},
    onEnd: (span) => {
      if (waiting < maxWaiting) {
        waiting++
        batches.onEnd(span)
      } else if (lines.isDue('full')) lost({ why: `${maxWaiting} spans wait for it already` })
    },
    forceFlush: () => batches.forceFlush(),
    shutdown: () => batches.shutdown(),
  }
}
