import { TimeMarks } from '../../src/chat/retention.ts'
import { numberFromKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { decodeHead, selfKeys } from '../../src/chat/topic-rows.ts'
import type { Head } from '../../src/chat/topic-rows.ts'
import { anna, ben, limits, people, pub, team } from './world.ts'
import type { World } from './world.ts'

export const kept = (keepMessages: number, keepMessagesS = 0) => ({
  ...limits,
  keepMessages,
  keepMessagesS,
})

export function group(count = 0): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  publish(w, count)
  return w
}

export function publish(w: World, count: number): void {
  for (let n = 0; n < count; n++) w.run(anna, team, pub('hello'))
}

/** Seqs whose rows are there. */
export function seqs(w: World): number[] {
  return [...(w.rows.get(team)?.values() ?? [])]
    .filter((row) => row.table === tables.messages)
    .map((row) => numberFromKey(row.key))
    .sort((a, b) => a - b)
}

export function head(w: World): Head {
  const rows = [...(w.rows.get(team)?.values() ?? [])]
  return decodeHead(rows.find((r) => r.table === tables.self && r.key.length === 0)!.value)
}

export const removed = (w: World) =>
  w.written.filter((row) => row.table === tables.messages && row.value === null).length

/** The stored rows say that the members have chosen a limit. */
export function isLimited(w: World): boolean {
  const rows = [...(w.rows.get(team)?.values() ?? [])]
  const times = rows.find((r) => r.table === tables.self && r.key[0] === selfKeys.times[0])
  return TimeMarks.open(times).concerned !== null
}

export const keep = (seconds: unknown): Parameters<World['run']>[2] =>
  ({ kind: 'set', aux: { keep: seconds } }) as Parameters<World['run']>[2]
/** The numbers that a reader gets. */
export const read = (w: World): readonly number[] => {
  const { parts } = w.run(ben, team, { kind: 'get', query: { what: ['data'] } })
  const [part] = parts
  if (part?.kind !== 'history') return []
  return part.ranges.flatMap(([low, high]) => Array.from({ length: high - low }, (_, i) => low + i))
}
