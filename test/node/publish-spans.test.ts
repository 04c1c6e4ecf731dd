import { once } from 'node:events'
import { createServer } from 'node:http'
import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { openSpanSource, PublishSpans } from '../../src/node/publish-spans.ts'
import { realClock } from '../../src/node/system.ts'
import { silentLogger } from '../../src/ports.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'

const publish = (call: number): TopicMessage =>
  [topicKinds.publish, call, 'grpA', 'usrA', 'auth', `session${call}`] as unknown as TopicMessage

const quiet = { clock: realClock, logger: silentLogger }

interface Span {
  readonly name: string
  readonly traceId: string
  readonly spanId: string
  readonly parentSpanId?: string
  readonly startTimeUnixNano: string
  readonly endTimeUnixNano: string
}

test('a collector gets one trace of the node of the client and of the owner', async () => {
  const got = new Map<string, Span>()
  const take = async (request: IncomingMessage): Promise<void> => {
    const { resourceSpans } = (await json(request)) as any
    const [{ resource, scopeSpans }] = resourceSpans
    const node = resource.attributes.find((it: any) => it.key === 'service.instance.id')
    for (const span of scopeSpans[0].spans) got.set(`${node.value.stringValue} ${span.name}`, span)
  }
  const collector = createServer((request, response) => {
    void take(request).then(() => response.end('{}'))
  }).listen(0, '127.0.0.1')
  await once(collector, 'listening')
  const url = `http://127.0.0.1:${(collector.address() as AddressInfo).port}/v1/traces`
  let ms = 1_000
  const clock = { now: () => ms, monotonic: () => ms }
  const edge = new PublishSpans(await openSpanSource([url], 'n1', quiet), 2, clock)
  const owner = new PublishSpans(await openSpanSource([url], 'n2', quiet), 2, clock)
  for (const call of [4, 5]) {
    edge.posted(1, 2, publish(call))
    ms = 1_001
    owner.received(2, 1, publish(call))
    ms = 1_003
    owner.posted(2, 1, [topicKinds.accepted, call, 9, 0])
    ms = 1_004
    edge.received(1, 2, [topicKinds.accepted, call, 9, 0])
    ms = 1_000
  }
  await Promise.all([edge.close(), owner.close()])
  collector.close()

  expect([...got.keys()].sort()).toEqual(['n1 publish', 'n2 replicate']) // one of two publishes
  const [whole, part] = [got.get('n1 publish')!, got.get('n2 replicate')!]
  expect([part.traceId, part.parentSpanId]).toEqual([whole.traceId, whole.spanId])
  expect(whole.parentSpanId ?? '').toBe('')
  const took = (span: Span): number =>
    Number(BigInt(span.endTimeUnixNano) - BigInt(span.startTimeUnixNano)) / 1e6
  expect([took(whole), took(part)]).toEqual([4, 2])
})

test('a collector may answer before it has read the spans, and then reset the connection', async () => {
  const collector = createServer(({ socket }) => {
    socket.write('HTTP/1.1 401 Unauthorized\r\ncontent-length: 0\r\n\r\n')
    socket.resetAndDestroy()
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void collector.close())
  await once(collector, 'listening')
  const url = `http://127.0.0.1:${(collector.address() as AddressInfo).port}/v1/traces`
  const uncaught: unknown[] = []
  const hear = (error: unknown): void => void uncaught.push(error)
  process.on('uncaughtException', hear)
  onTestFinished(() => void process.off('uncaughtException', hear))

  for (let batch = 0; batch < 2; batch++) {
    const source = await openSpanSource([url], 'n1', quiet)
    // Within one machine the kernel takes megabytes at once. Between two, 500 usual spans are enough.
    source.tracer.startSpan('x'.repeat(16 * 1024 * 1024)).end()
    await expect(source.close()).rejects.toThrow('Unauthorized')
  }
  expect(uncaught).toEqual([])
})

test('the log says once why a collector takes no spans, and not its password', async () => {
  const collector = createServer((_, response) => response.writeHead(404).end())
  onTestFinished(() => collector.close().closeAllConnections())
  await once(collector.listen(0, '127.0.0.1'), 'listening')
  const host = `127.0.0.1:${(collector.address() as AddressInfo).port}`
  const warnings: object[] = []
  const logger = { ...silentLogger, warn: (facts: object) => void warnings.push(facts) }
  const source = await openSpanSource([`http://chat:word@${host}`], 'n1', { ...quiet, logger })
  // A batch has 512.
  for (let span = 0; span < 1_500; span++) source.tracer.startSpan('publish').end()
  await expect(source.close()).rejects.toThrow('Not Found')
  expect(warnings).toEqual([
    { collector: `http://[redacted]@${host}`, why: 'Not Found', code: 404 },
  ])
})
