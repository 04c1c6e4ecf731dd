import { columns } from '../chat/columns.ts'
import type { Json } from '../chat/command.ts'

/** RFC 3339 in UTC with exactly three digits of fraction, 24 characters (protocol.md 2.1). `ms`: since 1970. */
export function timeText(ms: number): string {
  const fraction = Math.trunc(ms) % 1_000
  if (!(fraction >= 0)) return new Date(ms).toISOString()
  const second = Math.trunc(ms) - fraction
  if (second !== lastSecond) {
    lastText = new Date(second).toISOString().slice(0, -'000Z'.length)
    lastSecond = second
  }
  return lastText + endings[fraction]!
}

/** The last result without its fraction. A Date asks for the time zone, which is slow. */
let lastSecond = Number.NaN
let lastText = ''
const endings = Array.from({ length: 1_000 }, (_, ms) => `${String(ms).padStart(3, '0')}Z`)

/** Numbers under these keys are times. Clients read them as dates (protocol.md 12.1). */
const timeKeys = new Set(['ts', 'touched', 'updated', 'created', 'when', 'deleted', 'expires'])
/** Values under these keys belong to users and are passed on as they are. */
const foreignKeys = new Set(Object.keys(columns))

/** Copies what a rule answered, with times as text. `name`: the key under which the value stands. */
export function withTimes(value: Json, name = ''): Json {
  if (foreignKeys.has(name)) return value
  if (typeof value === 'number' && timeKeys.has(name)) return timeText(value)
  if (Array.isArray(value)) return value.map((item: Json) => withTimes(item))
  if (value === null || typeof value !== 'object') return value
  const out: { [key: string]: Json } = {}
  for (const [key, inner] of Object.entries(value as { [key: string]: Json })) {
    out[key] = withTimes(inner, key)
  }
  return out
}
