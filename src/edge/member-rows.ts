import { ownColumns, pickColumns, shownColumns } from '../chat/columns.ts'
import type { Json } from '../chat/command.ts'
import type { ReplyPart } from '../chat/outcome.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Cards } from './cards.ts'
import { largeRowBytes, weightOf } from './list-rows.ts'
import type { ReadAnswer } from './reads.ts'
import { work } from './work-debts.ts'
import type { WorkDebts } from './work-debts.ts'

type MetaPart = Extract<ReplyPart, { kind: 'meta' }>
type Row = { readonly [key: string]: Json }

interface MemberRowsDeps {
  readonly payer: string
  readonly cards: Cards
  readonly debts: WorkDebts
  /** Asks the group for the row of this user. Null if no answer comes. */
  readonly own: (user: UserId) => Promise<ReadAnswer | null>
  readonly ims: number | undefined
}

/** Rows whose own columns were left out. */
const lightened = new WeakSet<Row>()

/**
 * A page of members that may wait for long. Its first row is that of the asker, with what they have written for themselves. If
 * that is large it is dropped, and read again in its turn.
 */
export function lightMembers(part: MetaPart, payer: string, debts: WorkDebts): MetaPart {
  const [own = {}, ...others] = part.value as readonly Row[]
  const bytes = weightOf(own)
  if (bytes <= largeRowBytes) return part
  debts.charge(payer, bytes * work.byteOut)
  const light = { ...own }
  for (const name of ownColumns) delete light[name]
  lightened.add(light)
  return { ...part, value: [light, ...others] }
}

/** Makes what completes a row of `{get sub}` with the public card of the member. It gives undefined if an answer is missing. */
export function memberRows({ payer, cards, debts, own, ims }: MemberRowsDeps) {
  return async (listed: Row, until?: number): Promise<Json[] | undefined> => {
    const user = listed['user'] as UserId
    if (listed['deleted'] !== undefined) return [listed]
    const [card, again] = await Promise.all([
      cards.card(user, payer, until),
      lightened.has(listed) ? own(user) : undefined,
    ])
    const columns = again && ownColumnsIn(again)
    if (columns) debts.charge(payer, weightOf(columns) * work.byteOut)
    if (card === undefined || again === null) return undefined
    const row = columns ? { ...listed, ...columns } : listed
    if (card === null) return [row]
    // However old the card is, the client may not know a member whose row is new.
    const updated = Math.max(Number(row['updated'] ?? 0), card.updated)
    if (ims !== undefined && updated <= ims) return [row]
    return [{ ...row, updated, ...pickColumns(card, shownColumns) }]
  }
}

function ownColumnsIn({ parts: [part] }: ReadAnswer): Row {
  const [row = {}] = part?.kind === 'meta' ? (part.value as readonly Row[]) : []
  return pickColumns(row, ownColumns)
}
