import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { NodeConfig } from '../../src/config/config.ts'
import { TailLost } from '../../src/group/lost-tail.ts'
import type { StateMachine } from '../../src/group/state-machine.ts'
import { decodeEffects, encodeEffects } from '../../src/partition/effect.ts'
import { PartitionRows } from '../../src/partition/partition-rows.ts'
import { readAhead } from '../../src/partition/rewind.ts'
import { acceptLossIn, distrustStore, prepareGroups } from '../../src/placement/lost-tail.ts'
import { silentLogger } from '../../src/ports.ts'
import type { Index } from '../../src/raft/entry.ts'
import type { Log } from '../../src/store/log.ts'
import type { MemoryLog } from '../../src/store/memory-log.ts'
import type { Store } from '../../src/store/store.ts'
import { Cluster } from './cluster.ts'
import { LeakyStore } from './leaky-store.ts'

/*
 * One partition whose entries put and remove a few rows, so that an entry which is missed, or comes out of its order,
 * shows. Nodes start as real ones do (placement/lost-tail.ts).
 */

const numRuns = Number(process.env['CHAOS_SEEDS'] ?? 30)
const partition = 1
const table = 0x70

const round = fc.record({
  /** `flush`: the victim syncs its store then. `mark`: its log may later lose all that follows. */
  writes: fc.array(
    fc.record({
      key: fc.nat(7),
      isRemoval: fc.boolean(),
      waitMs: fc.constantFrom(0, 1, 5),
      also: fc.constantFrom('flush', 'mark', null, null, null, null),
    }),
    { maxLength: 16, size: 'max' },
  ),
  victim: fc.nat(2),
  /** The unsynced writes of its store that are left. */
  rows: fc.constantFrom('killed', 'none', 'half', 'all', 'odd', 'last'),
  /** Unsynced records of its log that are left. */
  survivors: fc.nat(3),
  /** Synced ones that are lost. */
  lost: fc.constantFrom<number | 'to the mark'>(0, 0, 1, 3, 8, 1_000, 'to the mark'),
  downMs: fc.constantFrom(0, 1_500),
  upMs: fc.constantFrom(0, 3, 10, 1_500),
})
type Round = typeof round extends fc.Arbitrary<infer T> ? T : never

const surviving: Record<Round['rows'], LeakyStore['survives']> = {
  killed: () => true,
  none: () => false,
  half: (at, count) => at < count / 2,
  all: () => true,
  odd: (at) => at % 2 === 1,
  last: (at, count) => at === count - 1,
}

type Rows = Map<number, string>

async function rowsIn(store: Store): Promise<Rows> {
  const [gte, lt] = [Uint8Array.of(0, partition, table), Uint8Array.of(0, partition, table + 1)]
  const pairs = await store.range({ gte, lt })
  return new Map(pairs.map(([key, value]) => [key[3]!, Buffer.from(value).toString()]))
}

class Run {
  readonly #config: NodeConfig
  #cluster!: Cluster
  /** All that any machine was given, by index. It may have been acknowledged. */
  readonly #committed = new Map<Index, Uint8Array>()
  /** The rows before those entries. */
  #first: Rows = new Map()
  #hasHoles = false
  readonly #marks = new Map<number, MemoryLog>()
  /** By node: where its replay ends. The node itself forgets that with the first entry that it applies. */
  readonly #inReplay = new Map<number, Index>()
  #written = 0

  constructor(nodes: number) {
    const founder = { self: { data: '/nowhere' }, joined: null, nodes: Array(nodes).fill({}) }
    this.#config = { ...founder, cluster: { partitions: 1 } } as unknown as NodeConfig
  }

  async play(seed: number, compactEvery: number, rounds: readonly Round[]): Promise<void> {
    const cluster = await Cluster.start({
      nodes: this.#config.nodes.length,
      groups: [],
      seed,
      losable: 1_000,
      group: { compactEvery },
      prepare: (self, log, store) => this.#prepare(self, log, store),
    })
    this.#cluster = cluster
    try {
      for (const { id } of cluster.up)
        await this.#boot(id, { log: cluster.kill(id).log, store: new LeakyStore() })
      cluster.group(1).campaign()
      await cluster.time.advance(20)
      for (const it of rounds) await this.#round(it)
      await cluster.time.until(() => this.#isSettled(), 'all nodes vote, and have applied all')
      for (const { store } of cluster.up) expect(await rowsIn(store)).toEqual(this.#expected())
    } finally {
      cluster.stop()
      expect(cluster.fatal).toEqual([])
    }
  }

  async #round({ writes, victim, rows, survivors, lost, downMs, upMs }: Round): Promise<void> {
    const cluster = this.#cluster
    const id = (victim % cluster.nodes.size) + 1
    const [log, store] = [cluster.node(id).log as MemoryLog, cluster.node(id).store as LeakyStore]
    for (const { key, isRemoval, waitMs, also } of writes) {
      this.#propose(key, isRemoval)
      await cluster.time.advance(waitMs)
      if (also === 'flush') await store.sync()
      if (also === 'mark' && !this.#marks.has(id)) this.#marks.set(id, log.image())
    }
    expect(cluster.fatal).toEqual([])
    const loss = this.#mayLose(id) ? lost : 0
    store.survives = surviving[rows]
    this.#hasHoles ||= rows === 'odd' || rows === 'last'
    const after = rows === 'killed' ? 'kill' : 'power-loss'
    const left = cluster.kill(id, after, survivors, loss === 'to the mark' ? 0 : loss)
    const mark = this.#marks.get(id)
    if (loss === 'to the mark' && mark !== undefined) {
      await mark.noteLoss(left.log.stats().ceiling)
      left.log = mark
    }
    if (loss !== 0) this.#marks.delete(id)
    await cluster.linkDown(id)
    await cluster.time.advance(downMs)
    // The others go on, so that the victim may need a snapshot.
    for (const { key, isRemoval } of writes) this.#propose(key + 1, isRemoval)
    await this.#boot(id, left)
    await cluster.time.advance(upMs)
  }

  /** Only a minority at a time. An only node not in the middle of a replay: docs/internals/group.md names that limit. */
  #mayLose(id: number): boolean {
    const others = this.#cluster.up.filter((node) => node.id !== id)
    if (others.length === 0) return !this.#inReplay.has(id)
    return others.every(({ log }) => !log.lostTail)
  }

  #propose(key: number, isRemoval: boolean): void {
    const value = isRemoval ? null : Buffer.from(String(++this.#written))
    const data = encodeEffects([{ key: Uint8Array.of(table, key), value }])
    for (const { host } of this.#cluster.up) {
      const group = host.get(partition)
      group?.propose(data, group.term)
    }
  }

  async #prepare(self: number, log: Log, store: Store): Promise<void> {
    const opened = { self, log, store, logger: silentLogger }
    try {
      await prepareGroups(this.#config, opened)
    } catch (error) {
      if (!(error instanceof TailLost) || this.#config.nodes.length > 1) throw error
      await this.#accept(log, store)
      await prepareGroups(this.#config, opened)
    }
    const partitions = log.groups().filter((id) => id === partition)
    if (store.doubtful) await distrustStore(opened, partitions)
  }

  async #accept(log: Log, store: Store): Promise<void> {
    const left = [
      log.group(partition).lastIndex(),
      await PartitionRows.readApplied(partition, store),
    ]
    const accepted = await acceptLossIn(this.#config, 1, log, store)
    const { keptTo, isDoubtful } = accepted.find(({ group }) => group === partition)!
    expect(keptTo).toBeGreaterThanOrEqual(Math.max(...left))
    for (const index of this.#committed.keys()) if (index > keptTo) this.#committed.delete(index)
    if (!isDoubtful || !this.#hasHoles) return
    // The operator was told that these rows may be no state that there ever was.
    this.#first = await rowsIn(store)
    this.#committed.clear()
    this.#hasHoles = false
  }

  async #boot(id: number, left: Parameters<Cluster['boot']>[1]): Promise<void> {
    const { host, log, store } = await this.#cluster.boot(id, left)
    const applied = await PartitionRows.readApplied(partition, store)
    const rows = new PartitionRows(partition, store, applied, (index) => group.applied(index))
    let ahead = (await readAhead(partition, store))?.index ?? 0
    const machine: StateMachine = {
      opensAhead: ahead > 0,
      applied: () => rows.applied,
      committed: (entries) => {
        // Old entries may undo newer rows only if those entries will follow, too.
        expect(log.group(partition).lastIndex()).toBeGreaterThanOrEqual(ahead)
        for (const { index, data } of entries) {
          expect(Buffer.compare(data, this.#committed.get(index) ?? data), `${index}`).toBe(0)
          this.#committed.set(index, data)
        }
        const { index } = entries.at(-1)!
        const end = Math.max(ahead, this.#inReplay.get(id) ?? 0)
        if (index < end) this.#inReplay.set(id, end)
        else this.#inReplay.delete(id)
        const payloads = entries.map(({ data }) => data).filter(({ length }) => length > 0)
        rows.write(payloads, index, true)
      },
      restored: () => ((ahead = 0), rows.reread()),
      lead() {},
      follow() {},
    }
    const group = host.open(partition, { machine, bootstrap: this.#cluster.conf })
  }

  #isSettled(): boolean {
    const groups = this.#cluster.up.map(({ id }) => this.#cluster.group(id))
    const end = groups.find((it) => it.isLeader)?.log.lastIndex()
    const hasAll = groups.every((it) => it.appliedIndex === end && it.log.proven.term === it.term)
    return hasAll && this.#cluster.up.every(({ log }) => !log.lostTail)
  }

  #expected(): Rows {
    const rows = new Map(this.#first)
    for (const [, data] of [...this.#committed].sort(([a], [b]) => a - b)) {
      if (data.length === 0) continue
      for (const { key, value } of decodeEffects(data, new Uint8Array(0))) {
        if (value === null) rows.delete(key[1]!)
        else rows.set(key[1]!, Buffer.from(value).toString())
      }
    }
    return rows
  }
}

test.for([
  [3, 'all have the rows of all that was ever committed'],
  [1, 'it has the rows of all up to the entry that accept-loss names'],
] as const)(
  'a group of %i loses records and rows: %s',
  { timeout: numRuns * 1_000 },
  async ([nodes]) => {
    const rounds = fc.array(round, { minLength: 1, maxLength: 5 })
    await fc.assert(
      fc.property(fc.nat(), fc.constantFrom(10, 1_000), rounds, (seed, compactEvery, all) =>
        new Run(nodes).play(seed, compactEvery, all),
      ),
      { numRuns },
    )
  },
)

test('a replay that a second start interrupts is not over before it has reached the newest rows', async () => {
  const write = { key: 0, isRemoval: false }
  const calm = { writes: [], victim: 0, survivors: 0, lost: 0, downMs: 0, upMs: 0 }
  const writes = [
    { ...write, waitMs: 0, also: 'mark' },
    { ...write, waitMs: 5, also: 'flush' },
  ]
  const rounds = [
    { ...calm, writes, rows: 'all' },
    { ...calm, rows: 'half' },
    { ...calm, rows: 'killed', lost: 'to the mark' },
  ]
  await expect(new Run(1).play(0, 10, rounds as Round[])).resolves.toBeUndefined()
})
