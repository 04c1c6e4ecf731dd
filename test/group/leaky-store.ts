import { MemoryStore } from '../../src/store/memory-store.ts'
import type { KeyRange, Op } from '../../src/store/store.ts'

type Write = (store: MemoryStore) => Promise<void>

/** As LevelDB: a loss of power takes any of the writes since the last sync, also from the middle. */
export class LeakyStore extends MemoryStore {
  /** Which of `count` such writes survive. */
  survives: (at: number, count: number) => boolean = () => false
  #synced: readonly Write[] = []
  #unsynced: Write[] = []

  override write(ops: readonly Op[]): Promise<void> {
    this.#unsynced.push((store) => store.write(ops))
    return super.write(ops)
  }

  override deleteRange(range: KeyRange): Promise<void> {
    this.#unsynced.push((store) => store.deleteRange(range))
    return super.deleteRange(range)
  }

  override sync(): Promise<void> {
    this.#synced = this.#synced.concat(this.#unsynced.splice(0))
    return super.sync()
  }

  override trust(): Promise<void> {
    Object.assign(this, { doubtful: false })
    return this.sync()
  }

  override reopened(after: 'kill' | 'power-loss'): LeakyStore {
    const next = new LeakyStore()
    const count = this.#unsynced.length
    const left = this.#unsynced.filter((_, at) => after === 'kill' || this.survives(at, count))
    for (const write of [...this.#synced, ...left]) void write(next)
    // LevelDB makes a table of what it finds when it opens.
    void next.sync()
    return Object.assign(next, { doubtful: this.doubtful || after === 'power-loss' })
  }
}
