import type { Command, SeqRange } from '../../src/chat/command.ts'
import { group } from '../conformance/topic.ts'
import { App, pass } from './drawn-links.ts'
import type { Move, Tell } from './drawn-links.ts'

/** Keeps messages as stock apps do: it asks only for the messages and deletions behind the last that it knows. */
class Reader extends App {
  readonly shown = new Set<number>()
  /** An error has told it that it may lack something. */
  isInDoubt = false
  #last = 0
  #clear = 0

  enter(): void {
    const since = { data: { since: this.#last + 1, limit: 100 }, del: { since: this.#clear + 1 } }
    this.request(group, { kind: 'sub', get: { what: ['data', 'del'], ...since } })
  }

  override ease(): void {
    for (const [, frame] of this.kept.splice(0)) this.take(frame, undefined)
    super.ease()
  }

  protected override take({ data, pres, meta, ctrl }: any, asked: Command | undefined): void {
    if (data !== undefined) {
      this.shown.add(data.seq)
      this.#last = Math.max(this.#last, data.seq)
    }
    const deleted = pres?.what === 'del' ? pres : meta?.del
    if (deleted !== undefined) this.#delete(deleted.delseq, deleted.clear)
    if (asked?.kind === 'del' && ctrl?.code === 200) this.#delete(asked.delseq!, ctrl.params.del)
    if (asked?.kind === 'sub' && ctrl?.code >= 500) this.isInDoubt = true
  }

  #delete(ranges: readonly SeqRange[], clear: number): void {
    for (const { low, hi = low + 1 } of ranges)
      for (let seq = low; seq < hi; seq++) this.shown.delete(seq)
    this.#clear = Math.max(this.#clear, clear)
  }
}

/** Messages are written, read and deleted. In the end each attached session shows just what its user would get anew. */
export const deletions: Tell = async ({ world, uids }, dice) => {
  const readers = [0, 0, 1, 1].map(
    (user, i) => new Reader(world, 1 + dice.below(3), uids[user]!, `r${i}`),
  )
  for (const reader of readers) reader.enter()
  await pass(world, 0)
  let count = 0

  const moves = (): Move[] => {
    const reader = dice.pick(readers)
    const { sid, isSlow } = reader
    if (!reader.isIn(group)) return [[`${sid} enters`, () => reader.enter()]]
    const low = Math.max(1, Math.max(...reader.shown) + 1 - dice.below(4))
    const hard = dice.chance(50)
    const remove: Move = [
      `${sid} deletes ${low}${hard ? ' for all' : ''}`,
      () => reader.request(group, { kind: 'del', what: 'msg', delseq: [{ low }], hard }),
    ]
    const write: Move = [`${sid} writes`, () => reader.publish(group, `${++count}`, false)]
    return [
      remove,
      remove,
      write,
      write,
      write,
      [`${sid} leaves`, () => reader.leave(group)],
      [`${sid} reads`, () => reader.request(group, { kind: 'get', query: { what: ['data'] } })],
      isSlow
        ? [`${sid} eases`, () => reader.ease()]
        : [`${sid} is slow`, () => (reader.isSlow = true)],
    ]
  }

  const wrongs = async (): Promise<string[]> => {
    const found: string[] = []
    for (const reader of readers) reader.ease()
    await pass(world, 200)
    for (const { sid, uid, shown } of readers.filter((it) => it.isIn(group) && !it.isInDoubt)) {
      const anew = new Reader(world, 1, uid, `new${++count}`)
      anew.enter()
      await pass(world, 0)
      anew.gone()
      for (const seq of shown) if (!anew.shown.has(seq)) found.push(`${sid} still shows ${seq}`)
      for (const seq of anew.shown) if (!shown.has(seq)) found.push(`${sid} lacks ${seq}`)
    }
    return found
  }
  return { entities: [group], moves, wrongs }
}
