import { join } from 'node:path'
import { isDiskFailure } from '../errors.ts'
import { IdCipher } from '../ids/cipher.ts'
import { IdMint, isMintRefusal } from '../ids/id-mint.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { epochEndMs, reserveMarginMs, Snowflake } from '../ids/snowflake.ts'
import { id64ToBigInt } from '../ids/snowflake.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock, Logger } from '../ports.ts'
import {
  overwriteDurably,
  overwriteInBackground,
  readIfThere,
  writeDurably,
} from '../config/durable-file.ts'
import { damagedFile } from '../config/stored-json.ts'

const lostCure =
  'remove it if the clock of this machine is right and has never been ahead. Otherwise ids could repeat: remove the member (flotilla nodes remove NAME --dead) and join with an empty folder'

export interface MintDeps {
  readonly clock: Clock
  readonly logger: Logger
  /** Ends the node. */
  readonly fatal: (error: Error) => void
}

/**
 * Mints the ids of this node. Their ceiling is on disk before they are used (P7). Only the first id of a run waits
 * for that. Later ceilings are saved in the background, and meanwhile the time in ids stays behind the clock.
 */
export class Mint {
  readonly #snowflake: Snowflake
  readonly #ids: IdMint
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #fatal: MintDeps['fatal']
  readonly #path: string
  /** The last one that this run has saved. 0: none. */
  #ceiling = 0
  #saving: Promise<void> | null = null
  #hasFailed = false
  #isClosed = false

  /** `folder`: the data folder of the node. `idKey`: 16 bytes, the same on all nodes. */
  constructor(
    folder: string,
    machine: NodeIndex,
    idKey: Uint8Array,
    { clock, logger, fatal }: MintDeps,
  ) {
    this.#path = join(folder, 'snowflake-ceiling')
    this.#clock = clock
    this.#logger = logger
    this.#fatal = fatal
    const saved = readIfThere(this.#path)
    // As long as a ceiling will be, so that there is space for one when the disk is full.
    if (saved === undefined) writeDurably(this.#path, '0'.repeat(String(clock.now()).length))
    const ceiling = Number(saved ?? 0)
    // Behind the epoch the node would be ready, and never make an id again.
    if (!Number.isInteger(ceiling) || ceiling >= epochEndMs) throw damagedFile(this.#path, lostCure)
    this.#snowflake = new Snowflake(machine, ceiling)
    // Reserve nothing before the first id is needed: by then other nodes have reported the time.
    this.#ids = new IdMint({ next: (nowMs) => this.#next(nowMs) }, new IdCipher(idKey))
  }

  /**
   * How far new ids are ahead of the clock, ms. That happens after the clock was set back, or ran
   * ahead for a while.
   */
  get aheadMs(): number {
    return this.#snowflake.aheadMs(this.#clock.now())
  }

  user(): UserId {
    return granted(this.#ids.user(this.#clock.now()))
  }

  group(): TopicName {
    return granted(this.#ids.group(this.#clock.now()))
  }

  /**
   * Only nodes see session ids, so they are plain snowflakes in base 36: short, and sorted by age.
   */
  session(): string {
    const id = this.#next(this.#clock.now())
    if (typeof id === 'string') return granted<string>(id)
    return id64ToBigInt(id).toString(36)
  }

  /** Nothing is saved once this has resolved: it could replace a higher ceiling of the next run. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#saving
  }

  #next(nowMs: number): ReturnType<Snowflake['next']> {
    if (this.#saving === null && !this.#isClosed) this.#renew(nowMs)
    // The margin holds four million ids, however long the disk takes or the node was idle.
    return this.#snowflake.next(Math.min(nowMs, this.#ceiling - reserveMarginMs))
  }

  #renew(nowMs: number): void {
    const ceiling = this.#snowflake.ceilingToSave(nowMs)
    if (ceiling === null) return // there is enough room
    if (this.#ceiling === 0) return this.#saveFirst(ceiling)
    this.#saving = overwriteInBackground(this.#path, String(ceiling))
      .then(
        () => this.#reserve(ceiling),
        (error: unknown) => this.#failed(error),
      )
      .finally(() => (this.#saving = null))
  }

  /** The first id must follow the clock: a folder that was restored knows no earlier ceiling. */
  #saveFirst(ceiling: number): void {
    try {
      overwriteDurably(this.#path, String(ceiling))
    } catch (error) {
      this.#failed(error)
      throw error
    }
    this.#reserve(ceiling)
  }

  #reserve(ceiling: number): void {
    this.#snowflake.reserve(ceiling)
    this.#ceiling = ceiling
    this.#hasFailed = false
  }

  #failed(error: unknown): void {
    if (isDiskFailure(error))
      return this.#fatal(
        new Error('the disk has failed to save the ceiling of ids', { cause: error }),
      )
    const says = 'the ceiling of ids cannot be saved: it is tried again with the next id'
    if (!this.#hasFailed) this.#logger.warn({ error: String(error) }, says)
    this.#hasFailed = true
  }
}

/** No id can be made. The caller is refused with this. */
export class NoIdMinted extends Error {
  override readonly name = 'NoIdMinted'
}

function granted<T extends string>(minted: T | Parameters<typeof isMintRefusal>[0]): T {
  if (isMintRefusal(minted)) {
    throw new NoIdMinted(`no id can be minted (${minted})`)
  }
  return minted as T
}
