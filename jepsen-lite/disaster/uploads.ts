import { drawContent, fetchFile, sizeAndHash, uploadFile } from '../workload/file-transfer.ts'
import type { Answer, Lane } from '../workload/lane.ts'
import type { Seat } from '../workload/seats.ts'
import type { WorkloadContext } from '../workload/workload.ts'

/** What becomes of a file. `withdrawn`: it is attached to a message, and that is deleted. `unsent`: nothing names it. */
export type FileUse = 'attached' | 'avatar' | 'withdrawn' | 'unsent'

/** A file whose upload was acknowledged. */
export interface Uploaded {
  readonly url: string
  readonly bytes: Uint8Array
  readonly use: FileUse
}

/** Use and bytes of one file after the other. The large one has several blocks (docs/internals/files.md). */
const round: readonly (readonly [FileUse, number])[] = [
  ['attached', 600_000],
  ['avatar', 20_000],
  ['withdrawn', 20_000],
  ['attached', 20_000],
  ['unsent', 20_000],
]
/** So many files have every use among them. */
export const filesOfRound = round.length

/** The files that somebody uploads before a disaster. */
export class Uploads {
  readonly #context: WorkloadContext
  readonly #seat: Seat
  readonly #all: Uploaded[] = []
  #begun = 0

  constructor(context: WorkloadContext, seat: Seat) {
    this.#context = context
    this.#seat = seat
  }

  get all(): readonly Uploaded[] {
    return this.#all
  }

  /** Undefined: it was not acknowledged. */
  async next(lane: Lane): Promise<Uploaded | undefined> {
    const [usual, size] = round[this.#begun++ % round.length] as (typeof round)[number]
    // A second avatar would take the name from the first.
    const use = usual === 'avatar' && this.#begun > round.length ? 'attached' : usual
    const bytes = drawContent(lane.prng, size)
    const operation = { f: 'upload', key: 'files', asked: () => sizeAndHash(bytes) }
    let uploaded: Uploaded | undefined
    await lane.operate(operation, async ({ node }) => {
      const { world, callDeadlineMs } = this.#context
      const to = { address: world.clientAddress(node), token: this.#seat.token, callDeadlineMs }
      const { url, ...answer } = await uploadFile(to, bytes)
      if (url !== undefined) this.#all.push((uploaded = { url, bytes, use }))
      return answer
    })
    return uploaded
  }
}

/** `reader` undefined: without a login. */
export function download(
  { world, callDeadlineMs }: WorkloadContext,
  node: string,
  url: string,
  reader: Seat | undefined,
): Promise<Answer> {
  const login = reader && { token: reader.token }
  return fetchFile({ address: world.clientAddress(node), callDeadlineMs, ...login }, url)
}
