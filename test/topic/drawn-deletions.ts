import { group } from '../conformance/topic.ts'
import { Keeper } from './drawn-keeper.ts'
import { alive, pass } from './drawn-links.ts'
import type { Move, Tell } from './drawn-links.ts'

/** Messages are written, read and deleted. In the end each attached session shows just what its user would get anew. */
export const deletions: Tell = async ({ world, uids }, dice) => {
  const readers = [0, 0, 1, 1].map(
    (user, i) => new Keeper(world, 1 + dice.below(3), uids[user]!, `r${i}`),
  )
  for (const reader of readers) reader.enter(group)
  await pass(world, 0)
  let count = 0

  const moves = (): Move[] => {
    const reader = alive(readers, dice, (it, node) =>
      new Keeper(world, node, it.uid, `again${++count}`).follow(it),
    )
    const { sid, isSlow } = reader
    if (!reader.isIn(group)) return [[`${sid} enters`, () => reader.enter(group)]]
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
      const anew = new Keeper(world, 1, uid, `new${++count}`)
      anew.enter(group)
      await pass(world, 0)
      anew.gone()
      for (const seq of shown) if (!anew.shown.has(seq)) found.push(`${sid} still shows ${seq}`)
      for (const seq of anew.shown) if (!shown.has(seq)) found.push(`${sid} lacks ${seq}`)
    }
    return found
  }
  return { entities: [group], moves, wrongs }
}
