import type { World } from './world.ts'

const ofWorlds = new WeakMap<World, RisingNumbers>()

/** What sessions hear of last messages and of marks. Stock apps believe the last word, so no number may fall. */
export class RisingNumbers {
  readonly falls: string[] = []
  readonly #last = new Map<string, number>()
  /** Users who have left some topic. Their marks begin anew when they come back. */
  readonly #left = new Set<string>()

  private constructor(world: World) {
    for (const { topics } of world.nodes) {
      topics.overhearers.push((name, event) => {
        if (event.kind === 'modes' && !event.member) this.#left.add(event.uid)
        if (event.kind === 'list' && event.gone) this.#left.add(name)
      })
    }
  }

  static of(world: World): RisingNumbers {
    return ofWorlds.getOrInsertComputed(world, () => new RisingNumbers(world))
  }

  hear({ sid, uid }: { readonly sid: string; readonly uid: string }, { pres, info }: any): void {
    const { topic, src = topic, what, from = uid, seq } = pres ?? info ?? {}
    const isMark = what === 'read' || what === 'recv'
    if (isMark ? this.#left.has(from) : what !== 'msg') return
    const about = `${sid} hears ${pres ? 'pres' : `of ${from}`} ${what} in ${src}`
    const last = this.#last.get(about) ?? 0
    if (seq < last) this.falls.push(`${about}: ${seq} behind ${last}`)
    this.#last.set(about, seq)
  }
}
