import { J, R } from '../../src/chat/access-mode.ts'
import type { Member } from '../../src/chat/member.ts'

type Rights = Pick<Member, 'mode' | 'updated'>

/** A time without the right to read, by the topic's last message when it began and when it was over. */
interface Gap {
  readonly from: number
  to: number
}

/** Who may read a topic, and since when, as it has committed. */
export class ReadRights {
  /** By member; the last gap is open (`to` is Infinity) while the member may not read. */
  readonly #gaps = new Map<string, Gap[]>()
  /** When the rights of each member last changed. */
  readonly #updated = new Map<string, number>()
  /** Members who were there for a while without reading. */
  readonly #blind = new Set<string>()

  /**
   * `before`, `last`: the topic's last message before the log entry and after it. Rights that changed may have been
   * away for some of its messages, though they are there behind it. `at`: the time of its first message. Changes within
   * one millisecond look like none.
   */
  changed(who: string, { mode, updated }: Rights, before: number, last: number, at?: number): void {
    const gaps = this.#gapsOf(who)
    const gap = gaps.at(-1)
    const reads = (mode & (J | R)) === (J | R)
    const mayHaveChanged = this.#updated.get(who) !== updated || updated === at
    if (reads && gap?.to === Infinity) gap.to = last
    else if (reads && mayHaveChanged) gaps.push({ from: before, to: last })
    else if (!reads && gap?.to !== Infinity) gaps.push({ from: last, to: Infinity })
    if (!reads && (mode & J) !== 0) this.#blind.add(who)
    this.#updated.set(who, updated)
  }

  /** What the member must have seen when message `end` came to him begins behind the result. */
  readsFrom(who: string, end: number): number {
    const before = this.#gapsOf(who).filter(({ from }) => from < end)
    return before.at(-1)?.to ?? 0
  }

  /** True if the message came when the member had no right to read, and he has not got it since. */
  isBarred(who: string, seq: number): boolean {
    const { from, to } = this.#gapsOf(who).at(-1)!
    return to === Infinity && from < seq
  }

  wasBlind(who: string): boolean {
    return this.#blind.has(who)
  }

  #gapsOf(who: string): Gap[] {
    let gaps = this.#gaps.get(who)
    if (gaps === undefined) this.#gaps.set(who, (gaps = [{ from: 0, to: Infinity }]))
    return gaps
  }
}
