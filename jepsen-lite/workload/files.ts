import { createHash } from 'node:crypto'
import { askByHttp } from '../client/http.ts'
import type { HttpAnswer } from '../client/http.ts'
import type { Outcome } from '../operations.ts'
import type { Prng } from '../prng.ts'
import { sleep } from '../sleep.ts'
import { nodesLeft } from './final-reads.ts'
import { paceOf } from './pace.ts'
import { makeSeats } from './seats.ts'
import type { Seat } from './seats.ts'
import type { Prepared, Workload, WorkloadContext } from './workload.ts'

/** Of one file, in messages. */
const cost = 20

/**
 * W11: files. Uploads of all sizes to any node, downloads from any other. An acknowledged file must be whole from
 * every node, for ever; one that was not acknowledged has no name, so nobody can meet half of it.
 */
export const files: Workload = {
  name: 'files',
  says: 'W11: clients upload files to all nodes and fetch them from all others.',
  mustSucceed: ['upload', 'fetch'],
  cost,
  withoutLoad: {
    'hot-topic': 'files belong to no topic',
    'large-messages': 'nobody sends messages; files are of all sizes anyway',
  },
  prepare,
}

const accounts = 3
/** Mostly pictures, now and then something that takes a while. Bytes. */
const sizes = [0, 1, 4_000, 60_000, 262_144, 300_000, 2_500_000]
const mix = { upload: 1, fetch: 3 }
/** A transfer may take longer than a call. */
const deadlineTimes = 3

type Kind = keyof typeof mix

async function prepare(context: WorkloadContext): Promise<Prepared> {
  const { prng, lanes, load } = context
  const seats = await makeSeats(context, accounts)
  const known: string[] = []
  const clients = Array.from({ length: load.lanes }, (_, i) => {
    const own = prng.split(`files ${i}`)
    const client = new FileClient(context, `f${i}`, seats[i % accounts] as Seat, own, known)
    return { client, pace: paceOf<Kind>(context, { prng: own, lane: i, mix, perStep: cost }) }
  })
  return {
    async run(until) {
      await Promise.all(
        clients.map(async ({ client, pace }) => {
          while (performance.now() < until.at) {
            const kind = await pace.step(until.at)
            if (kind === 'upload' || (kind === 'fetch' && known.length === 0)) await client.upload()
            else if (kind === 'fetch') await client.fetch(client.prng.pick(known))
          }
        }),
      )
    },
    async finish(deadlineMs) {
      const until = performance.now() + deadlineMs
      const left = known.flatMap((url) => nodesLeft(context).map((node) => ({ url, node })))
      await Promise.all(
        clients.slice(0, lanes).map(async ({ client }) => {
          for (let next = left.pop(); next !== undefined; next = left.pop())
            while (!(await client.fetch(next.url, next.node)) && performance.now() < until)
              await sleep(retryMs, until)
        }),
      )
    },
  }
}

/** Before a node is asked for a file again in the end, ms. */
const retryMs = 50

interface Answer {
  readonly outcome: Outcome
  readonly told?: unknown
  readonly error?: string
}

/** One lane: one transfer at a time, over a connection of its own. */
class FileClient {
  readonly prng: Prng
  readonly #context: WorkloadContext
  readonly #name: string
  readonly #seat: Seat
  readonly #known: string[]
  #life = 0

  constructor(context: WorkloadContext, name: string, seat: Seat, prng: Prng, known: string[]) {
    this.#context = context
    this.#name = name
    this.#seat = seat
    this.prng = prng
    this.#known = known
  }

  async upload(): Promise<void> {
    const bytes = this.#content()
    const said = describe(bytes)
    const node = this.prng.pick(this.#context.world.nodes)
    await this.#operate('upload', node, said, async () => {
      const form = new FormData()
      form.append('file', new Blob([bytes]), 'x')
      const answer = await this.#ask(node, '/v0/file/u/', form)
      const { ctrl } = JSON.parse(answer.body.toString()) as { ctrl: { params?: { url?: string } } }
      const url = ctrl.params?.url
      if (answer.status !== 200 || url === undefined) return refused(answer.status)
      this.#known.push(url)
      return { outcome: 'ok', told: { ...said, url } }
    })
  }

  /** True: the node gave an answer, whatever it was. */
  async fetch(url: string, node = this.prng.pick(this.#context.world.nodes)): Promise<boolean> {
    const outcome = await this.#operate('fetch', node, { url }, async () => {
      const answer = await this.#ask(node, url)
      if (answer.status === 404) return { outcome: 'ok', told: { url, absent: true } }
      if (answer.status !== 200) return refused(answer.status)
      return { outcome: 'ok', told: { url, ...describe(answer.body) } }
    })
    return outcome === 'ok'
  }

  async #operate(
    f: string,
    node: string,
    value: unknown,
    act: () => Promise<Answer>,
  ): Promise<Outcome> {
    const { history } = this.#context
    const at = { process: `${this.#name}/${this.#life}`, f, key: 'files', node }
    history.record({ ...at, type: 'invoke', value })
    const broken = (error: unknown): Answer => {
      // A fetch changes nothing, so one that broke off certainly did nothing.
      return { outcome: f === 'fetch' ? 'fail' : 'info', error: String(error) }
    }
    const { outcome, told = value, error } = await act().catch(broken)
    history.record({ ...at, type: outcome, value: told, ...(error !== undefined && { error }) })
    if (outcome === 'info') this.#life++
    if (outcome !== 'ok') await sleep(this.prng.between(20, 250))
    return outcome
  }

  #ask(node: string, path: string, form?: FormData): Promise<HttpAnswer> {
    const address = this.#context.world.clientAddress(node)
    return askByHttp(address, {
      path,
      headers: { 'X-Tinode-APIKey': address.apiKey, 'X-Tinode-Auth': `Token ${this.#seat.token}` },
      ...(form && { form }),
      deadlineMs: this.#context.callDeadlineMs * deadlineTimes,
    })
  }

  /** Another one each time: what is found later can only be this one. */
  #content(): Uint8Array<ArrayBuffer> {
    const bytes = new Uint8Array(this.prng.pick(sizes))
    for (let at = 0; at < bytes.length; at += 1_000) bytes[at] = this.prng.below(256)
    return bytes
  }
}

function describe(bytes: Uint8Array): { readonly size: number; readonly hash: string } {
  return { size: bytes.length, hash: createHash('sha256').update(bytes).digest('hex').slice(0, 16) }
}

/** 504 and 500: nobody knows. All else was certainly not done. */
function refused(status: number): Answer {
  const isUnknown = status === 504 || status === 500
  return { outcome: isUnknown ? 'info' : 'fail', error: `HTTP ${status}` }
}
