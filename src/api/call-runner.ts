import { randomUUID } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import type { Json } from '../chat/command.ts'
import type { Logger } from '../ports.ts'
import { minted } from '../session/session-deps.ts'
import { appKeyIn } from './app-access.ts'
import { keyForTopic, keyIn, OnceOnly } from './once.ts'
import type { StoredUpload, WriteRequest } from './once.ts'
import type { Api, ApiCall, JsonText, Operation } from './operation.ts'
import { Problem } from './problem.ts'

type AddedHere = 'by' | 'id' | 'asAtFirst' | 'idempotencyKey'

/** A call that its app key may make, and that fits the schemas of its operation. */
export interface AdmittedCall extends Omit<ApiCall<unknown>, AddedHere> {
  /** Path and query, as they were sent. */
  readonly url: string
  readonly headers: IncomingHttpHeaders
  /** Throws a Problem if the app key was revoked while the body came. */
  confirm(): Promise<void> | undefined
}

/** Gives each call its id and carries it out: a write once for its idempotency key. */
export class CallRunner {
  readonly #api: Api
  readonly #logger: Logger
  readonly #once: OnceOnly

  constructor(api: Api, logger: Logger) {
    this.#api = api
    this.#logger = logger
    this.#once = new OnceOnly({ topics: api.hub, clock: api.clock, logger })
  }

  /** Throws a Problem. */
  async carryOut(one: Operation, call: AdmittedCall): Promise<Json | JsonText> {
    const api = this.#api
    const by = `app ${call.app.id}`
    const run = (id: string, more = {}) =>
      one.run(api, { ...call, by, id, ...more } as unknown as ApiCall<never>)
    const mint = (): string => this.#idFor(one)
    const write = writeOf(one, call)
    // Only its content tells whether a file came before, so it is stored first. One whose name nobody is told goes by itself.
    const kept = one.takesFile === true ? await run(mint()) : undefined
    await call.confirm()
    if (one.method === 'GET' || one.changesNothing === true) return run(mint())
    if (one.isKeyedByTopic === true) {
      const id = mint()
      return run(id, { idempotencyKey: keyForTopic(write, id) })
    }
    const attempt = async (id: string): Promise<Json> => {
      const params = await this.#once.withFirstUser(write, call.params, one, api.accounts)
      const asAtFirst = (what: string, own: string) => this.#once.asAtFirst(write, what, own)
      try {
        return (await run(id, { params, asAtFirst })) as Json
      } catch (error) {
        const isGone = error instanceof Problem && error.status === 404
        if (isGone && one.ifGone !== undefined) return one.ifGone
        throw error
      }
    }
    const done = await (kept === undefined
      ? this.#once.run(write, mint, attempt)
      : this.#once.firstUpload(write, kept as StoredUpload))
    if (done.repeated) call.repeated()
    return done.answer
  }

  #idFor({ mints }: Operation): string {
    if (mints === undefined) return randomUUID()
    const id = minted(() => this.#api.mint[mints](), this.#logger)
    if (id === null) throw new Problem('no-id')
    return id
  }
}

function writeOf({ method }: Operation, call: AdmittedCall): WriteRequest {
  const { app, url, headers, body, text } = call
  const hasPassword = (body as { readonly password?: string } | undefined)?.password !== undefined
  return {
    app: app.id,
    appSecret: hasPassword ? appKeyIn(headers.authorization)?.secret : undefined,
    idempotencyKey: method === 'GET' ? undefined : keyIn(headers),
    text: `${method} ${url}\n${text}`,
  }
}
