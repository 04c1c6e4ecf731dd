import type { Json } from './command.ts'
import { jsonSize } from './json-memory.ts'
import {
  acceptable,
  clearMark,
  isObject,
  isTooLong,
  mergeJson,
  put,
  sameJson,
} from './json-merge.ts'
import { replies, tooDeep } from './replies.ts'
import type { CtrlPart } from './replies.ts'

/**
 * What people write about a topic or themselves, as JSON (protocol.md 9.4). One rule merges all
 * columns (protocol.md 5.7). They are stored with their topic or user, and removed with it. A new
 * column is a row here and a line in docs/protocol.md.
 */
interface Column {
  /** The part of `{set}` and `{get}` to which it belongs. */
  readonly part: 'desc' | 'aux'
  /**
   * `owner`: the owner of the group, or the user. `admin`: members with O or A. `member`: each
   * member writes a value of their own.
   */
  readonly writer: ColumnWriter
  /**
   * `member`: only the member who wrote it. Each member has their own value, which is removed when
   * they leave.
   */
  readonly readers: 'everybody' | 'members' | 'member'
  /**
   * What stays of these keys when they are removed. Clients merge what they get into what they have, so they never notice
   * that a key is missing.
   */
  readonly empty?: { readonly [key: string]: Json }
}

export type ColumnWriter = 'owner' | 'admin' | 'root' | 'member'

export const columns = {
  public: { part: 'desc', writer: 'owner', readers: 'everybody' },
  trusted: { part: 'desc', writer: 'root', readers: 'everybody' },
  private: {
    part: 'desc',
    writer: 'member',
    readers: 'member',
    empty: { arch: false, comment: '', tpin: [] },
  },
  aux: { part: 'aux', writer: 'admin', readers: 'members', empty: { pins: [], keep: 0 } },
} as const satisfies Record<string, Column>

export type ColumnName = keyof typeof columns

type ColumnsWith<C extends Partial<Column>> = {
  [N in ColumnName]: (typeof columns)[N] extends C ? N : never
}[ColumnName]

export type Columns = { [N in ColumnName]?: Json | undefined }
/** Columns that `{set desc}` can change. */
export type DescColumns = Pick<Columns, ColumnsWith<{ part: 'desc' }>>
/** Columns that everybody may read. */
export type ShownColumns = Pick<Columns, ColumnsWith<{ readers: 'everybody' }>>
/** Columns of which each member has their own. */
export type OwnColumns = Pick<Columns, ColumnsWith<{ readers: 'member' }>>
/** Columns that belong to the topic, whoever reads them. */
export type TopicColumns = Omit<Columns, keyof OwnColumns>

const names = Object.keys(columns) as readonly ColumnName[]
const namesOf = <N>(is: (column: Column) => boolean): readonly N[] =>
  names.filter((name) => is(columns[name])) as N[]

export const descColumns = namesOf<keyof DescColumns>(({ part }) => part === 'desc')
export const shownColumns = namesOf<keyof ShownColumns>(({ readers }) => readers === 'everybody')
export const ownColumns = namesOf<keyof OwnColumns>(({ readers }) => readers === 'member')
export const topicColumns = namesOf<keyof TopicColumns>(({ readers }) => readers !== 'member')

/** The new values. Undefined: cleared. Missing: unchanged. */
export type ColumnChange = ReadonlyMap<ColumnName, Json | undefined>

/** Works out what `said` makes of the columns `now`, or why it is refused. Changes nothing yet. */
export function changeColumns(
  now: Columns,
  said: Columns,
  may: Readonly<Partial<Record<ColumnWriter, boolean>>>,
): ColumnChange | CtrlPart {
  const touched = names.filter((name) => said[name] !== undefined)
  const deep = touched.find((name) => !acceptable(said[name]))
  if (deep !== undefined) return tooDeep(deep)
  if (!touched.every((name) => may[columns[name].writer] === true)) return replies.denied
  const change = new Map<ColumnName, Json | undefined>()
  for (const name of touched) {
    const value = mergeJson(now[name], withEmpty(name, said[name], now[name]))
    if (isTooLong(value, now[name])) return replies.tooLarge
    if (!sameJson(value, now[name])) change.set(name, value)
  }
  return change
}

/** `said`, but keys that have an empty value get that instead of being removed. */
function withEmpty(
  name: ColumnName,
  said: Json | undefined,
  before: Json | undefined,
): Json | undefined {
  const { empty = {} }: Column = columns[name]
  const had = isObject(before) ? Object.keys(before) : []
  const isByKey = said === clearMark && had.some((key) => Object.hasOwn(empty, key))
  const each = isByKey ? Object.fromEntries(had.map((key) => [key, clearMark])) : said
  if (!isObject(each)) return each
  const removed = Object.entries(empty).filter(([key]) => each[key] === clearMark)
  return { ...each, ...Object.fromEntries(removed) }
}

/** What stays when a member leaves: only empty values, for devices that still have the old ones when the member is back. */
export function emptied(own: OwnColumns): OwnColumns {
  const left: OwnColumns = {}
  for (const name of ownColumns) {
    const value = mergeJson(own[name], withEmpty(name, clearMark, own[name]))
    if (value !== undefined) left[name] = value
  }
  return left
}

/** Applies a change to the columns that are kept here. */
export function applyChange<N extends ColumnName>(
  to: { [M in N]?: Json | undefined },
  change: ColumnChange,
  kept: readonly N[],
): boolean {
  let isChanged = false
  for (const name of kept) {
    if (!change.has(name)) continue
    isChanged = true
    const value = change.get(name)
    if (value === undefined) delete to[name]
    else to[name] = value
  }
  return isChanged
}

/** Returns those of the columns `which` that have a value. */
export function pickColumns<N extends ColumnName>(
  from: { readonly [M in N]?: Json | undefined },
  which: readonly N[],
): { [M in N]?: Json } {
  const picked: { [M in N]?: Json } = {}
  for (const name of which) if (from[name] !== undefined) picked[name] = from[name]
  return picked
}

/** Approximate bytes in memory of columns that are stored in this row. */
export function columnsWeight(of: Columns, row: Uint8Array | null | undefined): number {
  return names.reduce((sum, name) => sum + jsonSize(of[name]).extraBytes, row?.length ?? 0)
}

/** Adds the columns that have a value to an answer. */
export function putColumns<N extends ColumnName>(
  to: { [key: string]: Json },
  from: { readonly [M in N]?: Json | undefined } | undefined,
  which: readonly N[],
): void {
  for (const name of which) put(to, name, from?.[name])
}
