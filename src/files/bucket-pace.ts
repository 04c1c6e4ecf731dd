/** An answer that brings less than this in `answerMs` drips, bytes. It counts as silent. */
export const stepBytes = 16 * 1024
/** S3 sends blanks for minutes while it puts parts together. So a POST may drip for so many times `answerMs`. */
const postSteps = 30
/** Largest answer that is no object, such as a page of a list or an error, bytes. Above: the request has failed. */
const maxTextBytes = 16 * 1024 * 1024

/** Longest time that the two tries of a request gain together for what they have sent, ms. */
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
function boundsOf({ ok, url }: Response, { method }: RequestInit, answerMs: number): BodyBounds {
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
function watched(answer: Response, bounds: BodyBounds, request: AbortController): Response {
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

type Input = Parameters<typeof fetch>[0]

/**
 * The line to a bucket. Buffers on the way take megabytes at once, and nobody sees them drain. So the more a request has handed
 * over, and the more others have sent beside it, the longer it may be silent, provided that the bucket answers a probe.
 */
export class SharedLine {
  /** Requests with large bodies. For each, how many there were at most in its time. */
  readonly #sending = new Set<{ crowd: number }>()
  readonly #answerMs: number
  readonly #byteMs: number

  constructor(patience: { readonly answerMs: number; readonly byteMs: number }) {
    this.#answerMs = patience.answerMs
    this.#byteMs = patience.byteMs
  }

  /**
   * Resolves when the answer begins, which is then {@link watched}. Throws {@link Silent} if that, or room for the next piece, comes
   * too late. Silence may be that of one connection, so it gets a second try. But not a POST: the bucket may be putting parts together.
   */
  async fetch(input: Input, init: RequestInit): Promise<Response> {
    const left = { tries: init.method === 'POST' ? 1 : 2, drainMs: maxDrainMs }
    for (;;) {
      const given = new AbortController()
      try {
        const answer = await this.#try(input, { ...init, signal: given.signal }, left)
        return watched(answer, boundsOf(answer, init, this.#answerMs), given)
      } catch (error) {
        given.abort()
        if (!(error instanceof Silent) || --left.tries <= 0) throw error
      }
    }
  }

  async #try(
    input: Input,
    init: RequestInit,
    left: { tries: number; drainMs: number },
  ): Promise<Response> {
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
    const drainMs = (): number => Math.min(left.drainMs, own.handed * own.crowd * this.#byteMs)
    const moreMs = async (): Promise<number> => {
      if (drainMs() === 0 || (await this.#answers(input))) return drainMs()
      left.tries = 0
      return 0
    }
    try {
      return await unlessSilent(send, this.#answerMs, moreMs)
    } finally {
      left.drainMs -= drainMs()
      this.#sending.delete(own)
    }
  }

  /** Any answer counts, so the probe needs no signature. */
  async #answers(input: Input): Promise<boolean> {
    const over = new AbortController()
    const init = { method: 'HEAD', redirect: 'manual', signal: over.signal } as const
    const [probe] = await Promise.allSettled([
      unlessSilent(() => fetch(input, init), this.#answerMs),
    ])
    over.abort()
    return probe.status === 'fulfilled'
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

/** Throws {@link Silent} if `work` neither ends nor calls `moved` for `ms`, and then for `moreMs`, which is asked each `ms`. */
async function unlessSilent<T>(
  work: (moved: () => void) => Promise<T>,
  ms: number,
  moreMs = async (): Promise<number> => 0,
): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  let movedAt = performance.now()
  let isOver = false
  const silentMs = (): number => performance.now() - movedAt
  const late = new Promise<never>((_, reject) => {
    const look = async (): Promise<void> => {
      const allowedMs = silentMs() < ms ? ms : ms + (await moreMs())
      const leftMs = allowedMs - silentMs()
      if (leftMs <= 0) reject(new Silent(`no answer within ${ms} ms`))
      else if (!isOver) timer = setTimeout(() => void look(), Math.min(leftMs, ms))
    }
    timer = setTimeout(() => void look(), ms)
  })
  try {
    return await Promise.race([work(() => (movedAt = performance.now())), late])
  } finally {
    isOver = true
    clearTimeout(timer)
  }
}
