import { limits } from '../limits.ts'
import { A, J, O, P, R, S, isAdmin } from './access-mode.ts'
import { ownColumns, putColumns } from './columns.ts'
import type { GetQuery, Json } from './command.ts'
import { put } from './json-merge.ts'
import { isLarge } from './large-group.ts'
import type { Member } from './member.ts'
import { isNobody } from './open-group.ts'
import { acs, nothing, replies } from './replies.ts'
import type { TopicState } from './topic-state.ts'
import type { Turn } from './turn.ts'
import { readOf, recvOf } from './read-marks.ts'

type Fields = { [key: string]: Json }

/**
 * A page of the rows of members, for a member (protocol.md 2.15): the asker's own row, then who joined
 * last first. The edge asks for the next page.
 */
export function getRows(t: Turn, asker: Member, query: GetQuery): void {
  const { s, d } = t
  const { user, ims, limit, behind } = query.sub ?? {}
  if (s.kind === 'slf' || s.kind === 'sys') return void d.parts.push(nothing('sub'))
  const most = limit === undefined || limit === 0 ? Infinity : limit
  const isNews = newsSince(s, user === undefined ? ims : undefined)
  const isShown = (member: Member): boolean =>
    member !== asker &&
    !isNobody(s, member) &&
    (user === undefined || member.uid === user) &&
    !asker.reader &&
    !member.reader &&
    (member.subscribed ? isNews(member) : ims !== undefined && member.left > ims)
  const isFirst = behind === undefined && (user === undefined || user === asker.uid)
  const rows = isFirst ? [row(t, asker, asker)] : []
  let last: Member | undefined
  let next: NonNullable<GetQuery['sub']> | undefined
  for (const { record: member } of s.members.newest(behind)) {
    if (rows.length >= most) break
    if (!isShown(member)) continue
    if (rows.length >= limits.maxListRows && last !== undefined) {
      const { uid, created } = last
      next = { ...query.sub, behind: { uid, created } }
      if (most !== Infinity) next = { ...next, limit: most - rows.length }
      break
    }
    rows.push(member.subscribed ? row(t, asker, member) : goneRow(member))
    last = member
  }
  if (rows.length === 0) return void d.parts.push(nothing('sub'))
  d.parts.push({
    kind: 'meta',
    part: 'sub',
    value: rows,
    // In a p2p the description shows the other side. Whoever asks for one user does not know them yet.
    ...(s.kind === 'grp' || user !== undefined ? { cards: true } : {}),
    ...(ims === undefined ? {} : { ims }),
    ...(next === undefined ? {} : { next }),
  })
}

/**
 * Whoever was away for a moment has the rows of a large group already, and asks only for what changed. Read marks change all the
 * time, and the highest say enough.
 */
function newsSince(s: TopicState, ims: number | undefined): (member: Member) => boolean {
  if (ims === undefined || ims <= 0 || !isLarge(s)) return () => true
  return (member) => member.updated > ims || s.members.isFurthest(member)
}

/** The user's own row, for users who are not attached. */
export function getOwnRow({ s, d }: Turn, member: Member | undefined): void {
  if (member === undefined) return void d.parts.push(replies.notFound)
  const value: Fields = {
    user: member.uid,
    updated: Math.max(member.updated, member.marked),
    acs: acs(member.want, member.given),
  }
  putColumns(value, member.own, ownColumns)
  marks(s, value, member)
  d.parts.push({ kind: 'meta', part: 'sub', value: [value] })
}

function row({ s, env }: Turn, asker: Member, member: Member): Fields {
  const own = member === asker
  const mode = asker.mode
  const shows = own || isAdmin(member.mode) || (mode & (S | A | O)) !== 0
  const value: Fields = {
    user: member.uid,
    updated: Math.max(member.updated, member.marked),
    acs: shows ? acs(member.want, member.given) : {}, // the key must be there (protocol.md 12.4)
  }
  if (s.kind === 'grp' && (mode & P) !== 0) put(value, 'online', env.online(member.uid))
  marks(s, value, member)
  if (own) {
    put(value, 'clear', member.clear)
    putColumns(value, member.own, ownColumns)
  }
  return value
}

function goneRow(member: Member): Fields {
  return { user: member.uid, updated: member.left, deleted: member.left, acs: {} }
}

function marks(s: TopicState, value: Fields, member: Member): void {
  if ((member.mode & (R | J)) !== (R | J)) return
  put(value, 'read', readOf(s, member))
  put(value, 'recv', recvOf(s, member))
}
