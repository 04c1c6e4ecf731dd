import { request } from 'node:http'
import { request as requestTls } from 'node:https'
import { buffer } from 'node:stream/consumers'
import { allowEarlyAnswers } from '../../src/tcp/early-answer.ts'
import type { ClientAddress } from './connection.ts'
import { tlsOptions } from './trust.ts'

export interface HttpQuestion {
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  /** It is posted. Missing: a GET. */
  readonly form?: FormData
  /** For the whole answer. */
  readonly deadlineMs: number
}

export interface HttpAnswer {
  readonly status: number
  readonly body: Buffer
}

/** Asks a node at its address for clients; `fetch` cannot be told whom to trust. Rejects unless the answer is whole. */
export async function askByHttp(
  { host, port, isTls }: ClientAddress,
  { path, headers, form, deadlineMs }: HttpQuestion,
): Promise<HttpAnswer> {
  const encoded = form && new Response(form)
  const bytes = encoded && Buffer.from(await encoded.arrayBuffer())
  const options = {
    host,
    port,
    path,
    method: form ? 'POST' : 'GET',
    headers: { ...headers, ...(encoded && Object.fromEntries(encoded.headers)) },
    signal: AbortSignal.timeout(deadlineMs),
  }
  return new Promise((resolve, reject) => {
    const asking = isTls === true ? requestTls({ ...options, ...tlsOptions() }) : request(options)
    allowEarlyAnswers()
    asking.on('error', reject)
    asking.once('response', (answer) => {
      buffer(answer).then((body) => resolve({ status: answer.statusCode ?? 0, body }), reject)
    })
    asking.end(bytes)
  })
}
