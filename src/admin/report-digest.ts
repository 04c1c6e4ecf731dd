import { shortened } from '../chat/plain-text.ts'
import type { MessagesPage } from './people.ts'
import { reportText } from './report-text.ts'

/** Characters of a report that are printed. Above: it is cut, or a few would push all others off the screen. */
const maxLength = 500
/** Reports of one user and day (UTC) that are printed. Above: the others are only counted, for the same reason. */
const maxOfUserAndDay = 20
const dayMs = 24 * 3_600_000
const hint = '(--json shows all)'

type Report = Pick<MessagesPage['messages'][number], 'seq' | 'ts' | 'from' | 'content'>

/** A report, or the last of those that were left out. */
export interface ReportLine extends Omit<Report, 'content'> {
  readonly says: string
}

/** Makes lines for people of all reports, the oldest first. It remembers only who has written on one day. */
export class ReportDigest {
  #day = 0
  readonly #senders = new Map<string, { count: number; seq: number; ts: number }>()

  /** The lines that the next report adds. */
  add({ seq, ts, from, content }: Report): ReportLine[] {
    const day = Math.floor(ts / dayMs)
    const lines = day === this.#day ? [] : this.endDay()
    this.#day = day
    const count = (this.#senders.get(from)?.count ?? 0) + 1
    this.#senders.set(from, { count, seq, ts })
    if (count > maxOfUserAndDay) return lines
    const text = reportText(content)
    const short = shortened(text, maxLength)
    return [...lines, { seq, ts, from, says: short === text ? text : `${short} ${hint}` }]
  }

  /** A line for each user of whom reports were left out. Call it after the last report, too. */
  endDay(): ReportLine[] {
    const lines = [...this.#senders].flatMap(([from, { count, seq, ts }]) => {
      const more = count - maxOfUserAndDay
      return more > 0 ? [{ seq, ts, from, says: `and ${more} more on that day ${hint}` }] : []
    })
    this.#senders.clear()
    return lines
  }
}
