import { createHash } from 'node:crypto'
import type { Context, Tracer } from '@opentelemetry/api'
import type { SpanExporter } from '@opentelemetry/sdk-trace-base'
import { shownUrl } from '../config/url-password.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { SeldomLines } from '../limits.ts'
import type { Clock, Logger } from '../ports.ts'
import { allowEarlyAnswers } from '../tcp/early-answer.ts'
import { withEachAttempt } from '../tcp/name-lookups.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { TopicMessage } from '../wire/topic-messages.ts'

/** Publishes without an acknowledgement whose beginning is remembered. Above: the oldest is forgotten. */
const maxOpen = 10_000
const packages = [
  '@opentelemetry/api',
  '@opentelemetry/sdk-trace-base',
  '@opentelemetry/exporter-trace-otlp-http',
  '@opentelemetry/resources',
]

interface Began {
  readonly at: number
  readonly topic: string
  readonly ids: SpanIds
}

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
 * Sends spans of some publishes to an OpenTelemetry collector: one from the client's node until the message is
 * acknowledged, and in it one of the owner until it is committed. Both nodes derive the ids from what the
 * publish carries anyway, and choose the same publishes, so nothing is added to any message.
 */
export class PublishSpans {
  readonly #source: SpanSource
  readonly #every: number
  readonly #clock: Clock
  /** By role of this node, node of the client, and number of the call. */
  readonly #open = new Map<string, Began>()

  /** One of `every` publishes is traced. */
  constructor(source: SpanSource, every: number, clock: Clock) {
    this.#source = source
    this.#every = every
    this.#clock = clock
  }

  posted(self: NodeIndex, to: NodeIndex, m: TopicMessage): void {
    if (m[0] === topicKinds.publish) this.#begin(`edge ${self} ${m[1]}`, m[1], m[2], m[5])
    else if (m[0] === topicKinds.accepted) this.#end(`owner ${to} ${m[1]}`, m[1], m[2])
  }

  received(self: NodeIndex, from: NodeIndex, m: TopicMessage): void {
    if (m[0] === topicKinds.publish) this.#begin(`owner ${from} ${m[1]}`, m[1], m[2], m[5])
    else if (m[0] === topicKinds.accepted) this.#end(`edge ${self} ${m[1]}`, m[1], m[2])
  }

  /** Sends what is left. */
  close(): Promise<void> {
    return this.#source.close()
  }

  #begin(key: string, call: number, topic: string, sid: string): void {
    if (call % this.#every !== 0) return
    const hash = createHash('sha256').update(`${sid} ${call}`).digest('hex')
    const ids = { traceId: hash.slice(0, 32), spanId: hash.slice(32, 48) }
    this.#open.set(key, { at: this.#clock.now(), topic, ids })
    if (this.#open.size <= maxOpen) return
    const [oldest] = this.#open.keys()
    if (oldest !== undefined) this.#open.delete(oldest)
  }

  #end(key: string, call: number, seq: number): void {
    if (call % this.#every !== 0) return
    const began = this.#open.get(key)
    if (began === undefined) return
    this.#open.delete(key)
    const isEdge = key.startsWith('edge')
    const attributes = {
      'messaging.system': 'flotilla',
      'messaging.destination.name': began.topic,
      'messaging.message.id': String(seq),
    }
    this.#source.tracer
      .startSpan(
        isEdge ? 'publish' : 'replicate',
        { startTime: began.at, attributes },
        this.#source.context(began.ids, isEdge ? 'root' : 'child'),
      )
      .end(this.#clock.now())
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
    import('@opentelemetry/sdk-trace-base'),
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
  const provider = new sdk.BasicTracerProvider({
    resource: resourceFromAttributes({ 'service.name': 'flotilla', 'service.instance.id': node }),
    spanProcessors: collectors.map(
      (url) => new sdk.BatchSpanProcessor(logging(new OTLPTraceExporter({ url }), url, deps)),
    ),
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

/** OpenTelemetry itself drops spans without a word. */
function logging(exporter: SpanExporter, url: string, { clock, logger }: SpanDeps): SpanExporter {
  const lines = new SeldomLines(clock)
  return {
    export: (spans, done) =>
      exporter.export(spans, (result) => {
        if (result.error !== undefined && lines.isDue(url)) {
          const { message: why, code } = withEachAttempt(result.error) as NodeJS.ErrnoException
          const says = 'spans are lost. Look at the collector, and at its URL in trace-collectors'
          logger.warn({ collector: shownUrl(url), why, code }, says)
        }
        done(result)
      }),
    shutdown: () => exporter.shutdown(),
  }
}
