import { ownJson } from '../limits.ts'
import type { ShownColumns } from './columns.ts'
import type { Json } from './command.ts'
import { isObject } from './json-merge.ts'

/** Code points of the name. To count what people see as characters would cost too much in a list of thousands. */
const maxNameLength = 128
/** In {@link nameAndLinkOf}, UTF-16 units: the name of any open group fits. Above: it is cut. */
const maxNameUnits = 256
/** The same for the address of the picture. Above: it is left out. */
const maxLinkUnits = 2_048

/** The same row with only the name in `public`. That is for lists in which strangers could leave no room for others. */
export function withNameOnly<Row extends ShownColumns>(row: Row): Row {
  if (row.public === undefined) return row
  const name = isObject(row.public) ? row.public['fn'] : undefined
  if (typeof name !== 'string') return { ...row, public: {} }
  const fn = Array.from(name.slice(0, 2 * maxNameLength))
    .slice(0, maxNameLength)
    .join('')
  return { ...row, public: { fn } }
}

/** A copy of the first so many UTF-16 units, without half a character at its end. */
export function ownStart(text: string, units: number): string {
  return ownJson(text.slice(0, units).replace(/\p{Surrogate}$/u, ''))
}

/** As much of a `public` as other protocols show of many at once. What is missing is empty. */
export function nameAndLinkOf(shown: Json | undefined): { fn: string; photo: { ref: string } } {
  const { fn, photo } = isObject(shown) ? shown : {}
  const ref = isObject(photo) ? photo['ref'] : undefined
  return {
    fn: typeof fn === 'string' ? ownStart(fn, maxNameUnits) : '',
    photo: { ref: typeof ref === 'string' && ref.length <= maxLinkUnits ? ref : '' },
  }
}
