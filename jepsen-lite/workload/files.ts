import type { Outcome } from '../operations.ts'
import type { Prng } from '../prng.ts'
import { sleep } from '../sleep.ts'
import { drawContent, fetchFile, sizeAndHash, uploadFile } from './file-transfer.ts'
import type { Transfer } from './file-transfer.ts'
import { nodesLeft } from './final-reads.ts'
import type { Answer } from './lane.ts'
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
    const bytes = drawContent(this.prng, this.prng.pick(sizes))
    const node = this.prng.pick(this.#context.world.nodes)
    await this.#operate('upload', node, sizeAndHash(bytes), async (transfer) => {
      const answer = await uploadFile(transfer, bytes)
      if (answer.url !== undefined) this.#known.push(answer.url)
      return answer
    })
  }

  /** True: the node gave an answer, whatever it was. */
  async fetch(url: string, node = this.prng.pick(this.#context.world.nodes)): Promise<boolean> {
    const outcome = await this.#operate('fetch', node, { url }, (it) => fetchFile(it, url))
    return outcome === 'ok'
  }

  async #operate(
    f: string,
    node: string,
    value: unknown,
    act: (transfer: Transfer) => Promise<Answer>,
  ): Promise<Outcome> {
    const { history, world, callDeadlineMs } = this.#context
    const at = { process: `${this.#name}/${this.#life}`, f, key: 'files', node }
    history.record({ ...at, type: 'invoke', value })
    const transfer = { address: world.clientAddress(node), token: this.#seat.token, callDeadlineMs }
    const { outcome, told = value, error } = await act(transfer)
    history.record({ ...at, type: outcome, value: told, ...(error !== undefined && { error }) })
    if (outcome === 'info') this.#life++
    if (outcome !== 'ok') await sleep(this.prng.between(20, 250))
    return outcome
  }
}
