import { expect, test } from 'vitest'
import { Dice } from '../topic/chaos-time.ts'
import { fates } from '../topic/drawn-fates.ts'
import { later } from '../topic/drawn-later.ts'
import { pass, playDrawn } from '../topic/drawn-links.ts'
import type { Move, Story, Tell } from '../topic/drawn-links.ts'
import { names } from '../topic/drawn-names.ts'
import { orders } from '../topic/drawn-orders.ts'
import type { World } from '../topic/world.ts'
import { cutter, mailArrives, placeInMemory, restored, rowsOf } from './cut-worlds.ts'
import type { Restoring } from './cut-worlds.ts'
import { RestoredRows } from './restored-rows.ts'
import type { Rows } from './restored-rows.ts'

/** Another story is the load. Cuts are taken between its moves. After each round they are restored, and so is a rescue. */
class Cuts implements Story {
  readonly #world: World
  readonly #dice: Dice
  readonly #load: Story
  readonly #cut: () => Promise<Rows>
  readonly #place = placeInMemory()
  /** The rows after each move. */
  readonly #ages: Rows[] = []
  readonly #taken: Rows[] = []
  #isCutting = false

  constructor(world: World, dice: Dice, load: Story) {
    this.#world = world
    this.#dice = dice
    this.#load = load
    this.#cut = cutter(world, dice)
  }

  get entities(): readonly string[] {
    return this.#load.entities
  }

  moves(): Move[] {
    return this.#load.moves().map(([name, play]) => [name, () => this.#after(play())])
  }

  async #after(move: unknown): Promise<void> {
    await move
    this.#ages.push(await rowsOf(this.#world))
    if (this.#isCutting) return
    this.#isCutting = true
    for (let left = this.#dice.below(12); left > 0; left--)
      await Promise.resolve(this.#world.time.advance(0))
    // Troubles make many a cut void.
    void Promise.allSettled([this.#cut()]).then(([cut]) => {
      if (cut.status === 'fulfilled') this.#taken.push(cut.value)
      this.#isCutting = false
    })
  }

  async wrongs(): Promise<string[]> {
    const dice = this.#dice
    await pass(this.#world, 0)
    const found = [...(await this.#load.wrongs())]
    for (const rows of this.#taken.splice(0)) {
      if (new RestoredRows(rows).underWay === 0) continue
      found.push(...(await this.#wrongsOf(rows, { place: this.#place, isRescued: false })))
    }
    const ages = this.#ages.slice(-dice.pick([5, 15, 100]))
    if (ages.length === 0) return found
    const left = ages[0]!.map((_, i) => (dice.chance(8) ? [] : dice.pick(ages)[i]!))
    return [...found, ...(await this.#wrongsOf(left, { place: placeInMemory(), isRescued: true }))]
  }

  async #wrongsOf(rows: Rows, from: Pick<Restoring, 'place' | 'isRescued'>): Promise<string[]> {
    const [dice, { isRescued }] = [this.#dice, from]
    const uids = [...new RestoredRows(rows).users.keys()]
    const erased = uids.filter(() => dice.chance(10))
    const partitions = dice.pick([1, 4, 16])
    const at = this.#world.time.now()
    this.#world.time.advance(1) // the time is the id of a backup
    const { world, faults } = await restored(rows, { ...from, at, partitions, erased })
    const found = [...(isRescued ? [] : faults)]
    found.push(...new RestoredRows(await rowsOf(world)).wrongs(isRescued))
    // The mail of the new cluster arrives, and nothing stays behind.
    for (const uid of uids) void world.node(1).hub.ask(uid, { kind: 'close', admin: 'root' })
    await mailArrives(world)
    found.push(...new RestoredRows(await rowsOf(world)).wrongs(isRescued))
    return found.map((it) => `${isRescued ? 'rescue' : 'cut'} in ${partitions}: ${it}`)
  }
}

/** `CHAOS_SEEDS=a-b` plays other seeds, more rounds and more stories. */
const [first, last] = process.env['CHAOS_SEEDS']?.split('-').map(Number) ?? []
const loads = first === undefined ? { names } : { fates, later, names, orders }

test.for(Object.entries(loads))(
  'all fits together in a cluster that is restored from a cut or rescued: %s',
  { timeout: 600_000 },
  async ([, load]) => {
    for (let seed = first ?? 6; seed <= (last ?? 6); seed++) {
      const tell: Tell = async (scene, dice) =>
        new Cuts(scene.world, new Dice(-seed), await load(scene, dice))
      const how = { isMortal: seed % 4 === 3, rounds: first === undefined ? 3 : 8 }
      expect(await playDrawn(tell, seed, how), `seed ${seed}`).toEqual([])
    }
  },
)
