import type { ShownColumns } from './columns.ts'
import { isObject } from './json-merge.ts'

/** Code points of the name. To count what people see as characters would cost too much in a list of thousands. */
const maxNameLength = 128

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
