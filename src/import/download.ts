import { Readable } from 'node:stream'
import type { ReadableStream } from 'node:stream/web'
import { setTimeout } from 'node:timers/promises'
import { FileMissing } from './archive.ts'

const attempts = 7
/** Doubles with each attempt, ms. */
const firstPauseMs = 1_000
/** If Slack asks for a longer one, the import ends, ms. */
const longestPauseMs = 600_000

interface Failure {
  readonly why: string
  /** How long Slack wants to be left alone. */
  readonly pauseMs?: number
}

/** Fetches a file of Slack. Rejects with FileMissing if it will never come, and with another error if it does not come now. */
export async function download(
  url: string,
  type: string,
  pause: (ms: number) => Promise<unknown> = setTimeout,
): Promise<Readable> {
  if (!URL.canParse(url)) throw new FileMissing('Slack does not give them out')
  for (let attempt = 1; ; attempt++) {
    const found = await tryOnce(url, type)
    if (found instanceof Readable) return found
    const { why, pauseMs = firstPauseMs * 2 ** (attempt - 1) } = found
    if (attempt === attempts || pauseMs > longestPauseMs) throw new Error(why)
    await pause(pauseMs)
  }
}

/** Without a valid key Slack sends the page for logging in. */
async function tryOnce(url: string, type: string): Promise<Readable | Failure> {
  const answer = await fetch(url).catch(() => undefined)
  if (answer === undefined) return { why: 'Slack cannot be reached' }
  const { ok, status, headers, body, redirected } = answer
  const isPage = headers.get('content-type')?.startsWith('text/html') === true
  const isLogin = isPage && (type !== 'text/html' || redirected)
  if (ok && body !== null && !isLogin) {
    return Readable.from(bytesOf(body as ReadableStream), { objectMode: false })
  }
  await body?.cancel().catch(() => undefined)
  const why = ok ? 'Slack asks for a login' : `Slack answered ${status}`
  if (status === 404 || status === 410) throw new FileMissing(why)
  if (status !== 408 && status !== 429 && status < 500) {
    throw new Error(`${why}; if the token of the export was revoked, a new export has another`)
  }
  const after = headers.get('retry-after') ?? ''
  const pauseMs = /^\d+$/.test(after) ? Number(after) * 1_000 : Date.parse(after) - Date.now()
  return pauseMs >= 0 ? { why, pauseMs } : { why }
}

/** If they break off, the error has a code, as those of connections have. So `ApiCalls` opens the file again. */
async function* bytesOf(body: ReadableStream): AsyncIterable<Uint8Array> {
  try {
    yield* body
  } catch (cause) {
    throw Object.assign(new Error('Slack broke off', { cause }), { code: 'ECONNRESET' })
  }
}
