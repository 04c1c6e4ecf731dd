import type { Index } from '../raft/entry.ts'
import type { ConfAt } from './log.ts'

/*
 * The members of a group at the start of its log, and each later change. Changes are kept until the
 * log is cut behind them. A restart may begin before the newest one and apply it again, and must
 * then start from the same members as the first time.
 */

/**
 * Adds `conf` in its place. Later changes stay: they are committed, too, and whoever asks for the
 * newest members in the middle of a replay must not get those of long ago.
 */
export function withConf(confs: readonly ConfAt[], conf: ConfAt): ConfAt[] {
  const others = confs.filter((at) => at.index !== conf.index)
  return [...others, conf].sort((a, b) => a.index - b.index)
}

/**
 * Keeps what a log that begins behind `index` needs: the newest change at or below it, and all
 * above.
 */
export function confsFrom(confs: readonly ConfAt[], index: Index): readonly ConfAt[] {
  let drop = 0
  while (drop + 1 < confs.length && (confs[drop + 1] as ConfAt).index <= index) drop++
  return drop === 0 ? confs : confs.slice(drop)
}
