import { createServer } from 'node:http'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { S3Settings } from '../../src/files/bucket.ts'
import { S3Store } from '../../src/files/s3-store.ts'
import type { S3StoreDeps } from '../../src/files/s3-store.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'

/** What an S3 server of a test does with a request. */
export type Answer = (request: IncomingMessage, response: ServerResponse) => void

const closing: (() => void)[] = []

export function closeServers(): void {
  for (const close of closing.splice(0)) close()
}

/** The last answer is for all further requests. */
export async function serverOf(...answers: readonly Answer[]): Promise<string> {
  let count = 0
  const server = createServer((request, response) => {
    const answer = answers[Math.min(count++, answers.length - 1)]!
    request.resume().on('end', () => answer(request, response))
  })
  return listening(server)
}

export async function listening(server: Server): Promise<string> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  closing.push(() => {
    server.closeAllConnections()
    server.close()
  })
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/files`
}

export const says =
  (status: number, code: string): Answer =>
  (_, response) =>
    response
      .writeHead(status, { 'content-type': 'application/xml' })
      .end(`<?xml version="1.0"?><Error><Code>${code}</Code><Message>no</Message></Error>`)
export const takes: Answer = (_, response) => response.writeHead(200, { etag: '"e"' }).end()

/** An empty bucket of the cluster `owner`. */
export const emptyOf =
  (owner: () => string): Answer =>
  ({ url }, response) =>
    response
      .setHeader('etag', '"e"')
      .end(url!.includes('list-type') ? '<ListBucketResult></ListBucketResult>' : owner())

export function storeOf(
  settings: S3Settings,
  disks = ['us'],
  logger = silentLogger,
  ask: S3StoreDeps['ask'] = async () => null,
  metrics = noMetrics,
): S3Store {
  return new S3Store({
    settings,
    clusterId: 'us',
    incarnations: () => disks,
    partitionOf: () => 1,
    held: () => [1],
    ownedInTerm: () => 1,
    ask,
    clock: { now: Date.now, monotonic: () => 1 },
    logger,
    metrics,
  })
}
