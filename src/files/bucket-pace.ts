/** An answer that brings less than this in `answerMs` drips, bytes. It counts as silent. */
const stepBytes = 16 * 1024
/** S3 sends blanks for minutes while it puts parts together. So a POST may drip for so many times `answerMs`. */
const postSteps = 30
/** Largest answer that is no object, such as a page of a list or an error, bytes. Above: the request has failed. */
const maxTextBytes = 16 * 1024 * 1024

/** Longest time that a request gains for what it has sent, ms. */
const maxDrainMs = 180_000

export const tooLong = 'the answer is too long'

/** A bucket takes nothing, or gives too little. */
export class Silent extends Error {
  override readonly name = 'Silent'
}

interface BodyBounds {
  /** For any piece, and for `stepBytes`, ms. */
  readonly pieceMs: number
  readonly stepMs: number
  readonly maxBytes: number
}

/** Whoever asks for an object knows how long that may be. */
export function boundsOf(
  { ok, url }: Response,
  { method }: RequestInit,
  answerMs: number,
): BodyBounds {
  const isObject = ok && method === 'GET' && new URL(url).search === ''
  return {
    pieceMs: answerMs,
    stepMs: method === 'POST' ? postSteps * answerMs : answerMs,
    maxBytes: isObject ? Infinity : maxTextBytes,
  }
}

/**
 * The same answer, whose body fails if it stalls, drips or is too long, whoever reads it. The time runs only while somebody
 * waits for a piece, so a slow reader does no harm.
 */
export function watched(answer: Response, bounds: BodyBounds, request: AbortController): Response {
  if (answer.body === null) return answer
  const pieces: ReadableStreamDefaultReader<Uint8Array> = answer.body.getReader()
  let bytes = 0
  let step = { endsAt: stepBytes, leftMs: bounds.stepMs }
  const pull = async (body: ReadableStreamDefaultController): Promise<void> => {
    try {
      if (step.leftMs <= 0) throw new Silent('the answer drips')
      const began = performance.now()
      const { done, value } = await unlessSilent(() => pieces.read(), bounds.pieceMs)
      if (done) return body.close()
      if ((bytes += value.length) > bounds.maxBytes) throw new Error(tooLong)
      if (bytes < step.endsAt) step.leftMs -= performance.now() - began
      else step = { endsAt: bytes + stepBytes, leftMs: bounds.stepMs }
      body.enqueue(value)
    } catch (error) {
      request.abort()
      throw error
    }
  }
  const body = new ReadableStream({ pull, cancel: () => request.abort() }, { highWaterMark: 0 })
  return new Response(body, { status: answer.status, headers: answer.headers })
}

/**
 * The requests with large bodies that share the line to a bucket. Buffers on the way take megabytes at once, and nobody sees them
 * drain. So the more a request has handed over, and the more others have sent beside it, the longer it may be silent.
 */
export class SharedLine {
  /** For each, how many there were at most in its time. */
  readonly #sending = new Set<{ crowd: number }>()
  readonly #answerMs: number
  readonly #byteMs: number

  constructor(patience: { readonly answerMs: number; readonly byteMs: number }) {
    this.#answerMs = patience.answerMs
    this.#byteMs = patience.byteMs
  }

  /** Resolves when the answer begins. Throws {@link Silent} if that, or room for the next piece, comes too late. */
  async fetch(input: Parameters<typeof fetch>[0], init: RequestInit): Promise<Response> {
    const { body } = init
    if (!(body instanceof Uint8Array) || body.length <= stepBytes)
      return unlessSilent(() => fetch(input, init), this.#answerMs)
    const own = { crowd: 0, handed: 0 }
    this.#sending.add(own)
    for (const each of this.#sending) each.crowd = Math.max(each.crowd, this.#sending.size)
    const send = (moved: () => void): Promise<Response> =>
      fetch(
        input,
        sentInSteps(init, body, () => ((own.handed += stepBytes), moved())),
      )
    const drainMs = (): number => Math.min(maxDrainMs, own.handed * own.crowd * this.#byteMs)
    return unlessSilent(send, this.#answerMs, drainMs).finally(() => this.#sending.delete(own))
  }
}

/** The same request. `moved` is called whenever the line has room for another piece of its body. */
function sentInSteps(init: RequestInit, whole: Uint8Array, moved: () => void): RequestInit {
  let at = 0
  const pull = (body: ReadableStreamDefaultController): void => {
    moved()
    body.enqueue(whole.subarray(at, (at += stepBytes)))
    if (at >= whole.length) body.close()
  }
  const headers = new Headers(init.headers)
  headers.set('content-length', String(whole.length)) // S3 takes no body without it
  return { ...init, headers, body: new ReadableStream({ pull }), duplex: 'half' }
}

/** Throws {@link Silent} if `work` neither ends nor calls `moved` for `ms`, and then for `moreMs`, which may grow meanwhile. */
async function unlessSilent<T>(
  work: (moved: () => void) => Promise<T>,
  ms: number,
  moreMs = (): number => 0,
): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  let movedAt = performance.now()
  const late = new Promise<never>((_, reject) => {
    const look = (): void => {
      const leftMs = movedAt + ms + moreMs() - performance.now()
      if (leftMs > 0) timer = setTimeout(look, leftMs)
      else reject(new Silent(`no answer within ${ms} ms`))
    }
    timer = setTimeout(look, ms)
  })
  try {
    return await Promise.race([work(() => (movedAt = performance.now())), late])
  } finally {
    clearTimeout(timer)
  }
}
