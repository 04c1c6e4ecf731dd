import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { makeOwnCertificates } from '../../src/cli/cluster/own-certificates.ts'
import { openSpanSource, PublishSpans } from '../../src/node/publish-spans.ts'
import { realClock } from '../../src/node/system.ts'
import { silentLogger } from '../../src/ports.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'

const publish = (call: number): TopicMessage =>
  [topicKinds.publish, call, 'grpA', 'usrA', 'auth', `session${call}`] as unknown as TopicMessage

const quiet = { clock: realClock, logger: silentLogger }

interface Span {
  readonly node: string
  readonly attributes: readonly { key: string; value: { stringValue: string } }[]
  readonly name: string
  readonly traceId: string
  readonly spanId: string
  readonly parentSpanId?: string
  readonly startTimeUnixNano: string
  readonly endTimeUnixNano: string
}

/** A collector, and the spans that it has got. */
async function collecting(): Promise<{ url: string; got: Span[] }> {
  const got: Span[] = []
  const take = async (request: IncomingMessage): Promise<void> => {
    const { resourceSpans } = (await json(request)) as any
    const [{ resource, scopeSpans }] = resourceSpans
    const node = resource.attributes.find((it: any) => it.key === 'service.instance.id')
    for (const span of scopeSpans[0].spans) got.push({ ...span, node: node.value.stringValue })
  }
  const collector = createServer((request, response) => {
    void take(request).then(() => response.end('{}'))
  }).listen(0, '127.0.0.1')
  onTestFinished(() => collector.close().closeAllConnections())
  await once(collector, 'listening')
  return { url: `http://127.0.0.1:${(collector.address() as AddressInfo).port}/v1/traces`, got }
}

const took = (span: Span): number =>
  Number(BigInt(span.endTimeUnixNano) - BigInt(span.startTimeUnixNano)) / 1e6

const errorOf = ({ attributes }: Span): string | undefined =>
  attributes.find(({ key }) => key === 'error.type')?.value.stringValue

/** Node 1 owns the group, and its two members are on node 2. `sent` ends the tracing, and gives the spans by their nodes. */
async function traced(every = 1) {
  const { url, got } = await collecting()
  const sources = await Promise.all([1, 2, 3].map((i) => openSpanSource([url], `n${i}`, quiet)))
  const scene = await Scene.make(
    {
      nodes: 3,
      owner: 1,
      place: () => 2,
      spansOf: (node, clock) => new PublishSpans(sources[node - 1]!, every, clock),
    },
    2,
  )
  const sent = async (): Promise<Span[]> => {
    await Promise.all(sources.map((source) => source.close()))
    return got.sort((a, b) => a.node.localeCompare(b.node))
  }
  return { world: scene.world, client: scene.client(0), sent }
}

test('a collector gets one trace of the node of the client and of the owner', async () => {
  const { url, got } = await collecting()
  let ms = 1_000
  const clock = { now: () => ms, monotonic: () => ms }
  const edge = new PublishSpans(await openSpanSource([url], 'n1', quiet), 2, clock)
  const owner = new PublishSpans(await openSpanSource([url], 'n2', quiet), 2, clock)
  for (const call of [4, 5]) {
    ms = 1_001
    owner.received(1, publish(call))
    ms = 1_003
    owner.posted(1, [topicKinds.accepted, call, 9, 0])
    ms = 1_004
    edge.ended({ at: 1_000, topic: group, sid: `session${call}`, call }, 9)
  }
  await Promise.all([edge.close(), owner.close()])

  const names = got.map(({ node, name }) => `${node} ${name}`)
  expect(names.sort()).toEqual(['n1 publish', 'n2 replicate']) // one of two publishes
  const [whole, part] = got.sort((a, b) => a.node.localeCompare(b.node)) as [Span, Span]
  expect([part.traceId, part.parentSpanId]).toEqual([whole.traceId, whole.spanId])
  expect(whole.parentSpanId ?? '').toBe('')
  expect([took(whole), took(part)]).toEqual([4, 2])
})

test('the span of a publish includes its wait for a new owner', async () => {
  const { world, client, sent } = await traced()
  world.groupOf(group).commits = false
  const id = client.publish(group, 'hello')
  await world.settle(1_000)
  world.kill(1)
  world.groupOf(group).commits = true
  world.groupOf(group).elect(3)
  await world.settle()
  expect(client.answer(id)).toMatchObject({ code: 202 })
  const spans = await sent()
  expect(spans).toMatchObject([
    { node: 'n2', name: 'publish' },
    { node: 'n3', name: 'replicate', traceId: spans[0]!.traceId, parentSpanId: spans[0]!.spanId },
  ])
  expect(spans[0]).not.toHaveProperty('status.code', 2)
  expect(took(spans[0]!)).toBeGreaterThanOrEqual(1_000)
})

test('a publish without an answer in time is an error, also if it is stored later', async () => {
  const { world, client, sent } = await traced()
  const log = world.groupOf(group)
  log.commits = false
  const id = client.publish(group, 'hello')
  await world.settle(4_100)
  log.commits = true
  log.commit()
  await world.settle()
  expect(client.answer(id)).toMatchObject({ code: 504 })
  const spans = await sent()
  expect(spans).toMatchObject([
    { name: 'replicate', parentSpanId: spans[1]!.spanId },
    { name: 'publish', status: { code: 2 } },
  ])
  expect(errorOf(spans[1]!)).toBe('no-answer')
})

test('publishes that find no owner are errors, and one of so many is traced', async () => {
  const { world, client, sent } = await traced(3)
  world.kill(1)
  for (let i = 0; i < 6; i++) client.publish(group, 'hello')
  await world.settle(4_100)
  const spans = await sent()
  expect(spans.map(errorOf)).toEqual(['no-owner', 'no-owner'])
  expect(spans[0]!.traceId).not.toBe(spans[1]!.traceId)
})

test('a publish that the owner refuses is an error', async () => {
  const { world, client, sent } = await traced()
  world.isFull = true
  client.publish(group, 'hello')
  await world.settle()
  world.isFull = false
  await client.ask(group, { kind: 'set', sub: { mode: 'JRO' } })
  const id = client.publish(group, 'hello')
  await world.settle()
  expect(client.answer(id)).toMatchObject({ code: 403 })
  expect((await sent()).map(errorOf)).toEqual(['disk-full', 'denied'])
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

test('the log says once that a collector is too slow, though it takes all that is sent', async () => {
  const { url, got } = await collecting()
  const warnings: object[] = []
  const logger = { ...silentLogger, warn: (facts: object) => void warnings.push(facts) }
  const source = await openSpanSource([url], 'n1', { ...quiet, logger })
  const make = (count: number): void => {
    for (let span = 0; span < count; span++) source.tracer.startSpan('publish').end()
  }
  // One batch is under way, and the others wait.
  make(512 + 2_048)
  expect(warnings).toEqual([])
  make(2)
  await source.close()
  expect(got).toHaveLength(512 + 2_048)
  expect(warnings).toEqual([{ collector: url, why: '2048 spans wait for it already' }])
})

function withVariables(variables: Record<string, string>): void {
  onTestFinished(() => void vi.unstubAllEnvs())
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
}

async function sendOneSpan(url: string): Promise<void> {
  const source = await openSpanSource([url], 'n1', quiet)
  source.tracer.startSpan('publish').end()
  await source.close()
}

test('spans go to the collector, whatever proxy the environment names', async () => {
  const [collector, proxy] = [await collecting(), await collecting()]
  const { origin } = new URL(proxy.url)
  withVariables({ HTTP_PROXY: origin, http_proxy: origin, NO_PROXY: '', no_proxy: '' })
  await sendOneSpan(collector.url)
  expect([collector.got.length, proxy.got.length]).toEqual([1, 0])
})

test.for(['OTLP', 'OTLP_TRACES'])('by TLS, too, with the certificates of %s', async (kind) => {
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-spans-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  await makeOwnCertificates(folder, Date.now())
  const file = (name: string): string => join(folder, `tls/${name}.pem`)
  const [ca, cert, key] = ['ca', 'node', 'node-key'].map((name) => readFileSync(file(name)))
  let batches = 0
  const collector = createTlsServer({ ca, cert, key, requestCert: true }, (request, response) => {
    batches++
    request.resume().once('end', () => response.end('{}'))
  }).listen(0, '127.0.0.1')
  onTestFinished(() => collector.close().closeAllConnections())
  await once(collector, 'listening')
  const { origin } = new URL((await collecting()).url)
  withVariables({ HTTPS_PROXY: origin, https_proxy: origin, NO_PROXY: '', no_proxy: '' })
  withVariables({
    [`OTEL_EXPORTER_${kind}_CERTIFICATE`]: file('ca'),
    [`OTEL_EXPORTER_${kind}_CLIENT_CERTIFICATE`]: file('node'),
    [`OTEL_EXPORTER_${kind}_CLIENT_KEY`]: file('node-key'),
  })
  await sendOneSpan(`https://127.0.0.1:${(collector.address() as AddressInfo).port}/`)
  expect(batches).toBe(1)
})

test('a certificate that cannot be read is named', async () => {
  withVariables({ OTEL_EXPORTER_OTLP_CERTIFICATE: join(import.meta.dirname, 'missing.pem') })
  await expect(openSpanSource(['https://127.0.0.1/'], 'n1', quiet)).rejects.toThrow(
    'OTEL_EXPORTER_OTLP_CERTIFICATE',
  )
})
