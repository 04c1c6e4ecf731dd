const unitMs = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const

/** Reads `30s`, `15m`, `1h` or `7d` as ms. Undefined if it is something else. */
export function parseDuration(text: string): number | undefined {
  const [, count, unit] = /^(\d{1,9})([smhd])$/.exec(text) ?? []
  if (count === undefined) return undefined
  return Number(count) * unitMs[unit as keyof typeof unitMs]
}

/** Writes a duration for people, in its two largest units: `1 h 5 min`. */
export function durationText(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000))
  const parts = [
    [Math.floor(seconds / 86_400), 'd'],
    [Math.floor(seconds / 3_600) % 24, 'h'],
    [Math.floor(seconds / 60) % 60, 'min'],
    [seconds % 60, 's'],
  ] as const
  const first = parts.findIndex(([count]) => count > 0)
  if (first < 0) return '0 s'
  const shown = parts.slice(first, first + 2).filter(([count]) => count > 0)
  return shown.map(([count, unit]) => `${count} ${unit}`).join(' ')
}

/** How far a clock is ahead. */
export function aheadText(ms: number): string {
  if (Math.abs(ms) < 1_000) return `${Math.round(ms)} ms off`
  return `${durationText(Math.abs(ms))} ${ms > 0 ? 'ahead' : 'behind'}`
}

/** Why the time of a node is in doubt. */
export function leapText(ms: number): string {
  return `its time is ${durationText(Math.abs(ms))} ${ms > 0 ? 'after' : 'before'} the one that it last knew, so it deletes nothing for its age`
}
