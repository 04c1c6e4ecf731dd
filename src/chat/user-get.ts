import { P, modeText, selfTopicMode } from './access-mode.ts'
import { descColumns, ownColumns, putColumns, shownColumns } from './columns.ts'
import { getWords } from './command.ts'
import type { GetQuery, GetWord, Json } from './command.ts'
import { acs, malformedReply, nothing, replies } from './replies.ts'
import { atMost } from './seq-ranges.ts'
import type { MeTurn } from './user-set.ts'

type Fields = { [key: string]: Json }

const subOrder: readonly GetWord[] = ['desc', 'sub', 'tags', 'cred', 'aux', 'data', 'del', 'react']

/** `{get me}` (protocol.md 5.6). */
export function getMe(t: MeTurn, query: GetQuery): void {
  const { actor, d } = t
  const fault = faultOf(query)
  if (fault !== null) return void d.parts.push(malformedReply(fault))
  if (actor.attached) return answer(t, query, getWords)
  if (query.what.includes('desc')) asOthersSee(t)
  if (query.what.includes('sub')) ownRow(t)
  if (query.what.some((word) => word !== 'desc' && word !== 'sub')) d.parts.push(replies.denied)
}

export function getMeAfterSub(t: MeTurn, query: GetQuery): void {
  if (query.what.length === 0) return
  const fault = faultOf(query)
  if (fault !== null) t.d.parts.push(malformedReply(fault))
  else answer(t, query, subOrder)
}

function answer(t: MeTurn, query: GetQuery, order: readonly GetWord[]): void {
  for (const word of order) if (query.what.includes(word)) one(t, query, word)
}

function one(t: MeTurn, query: GetQuery, word: GetWord): void {
  const { account, record, d } = t
  switch (word) {
    case 'desc':
      return desc(t, query.desc?.ims)
    case 'sub':
      return list(t, query)
    case 'data':
      // A search in all topics: the edge asks the owner of each.
      if (query.data?.search !== undefined) return list(t, { what: ['data'] }, 'data')
      return void d.parts.push(replies.denied)
    case 'del':
      return void d.parts.push(nothing('del'))
    case 'tags':
      if (account.tags.length === 0) d.parts.push(nothing('tags'))
      else d.parts.push({ kind: 'meta', part: 'tags', value: account.tags })
      return
    case 'cred': {
      const credentials = record.credentials.list()
      if (credentials.length === 0) d.parts.push(nothing('creds'))
      else d.parts.push({ kind: 'meta', part: 'cred', value: credentials })
      return
    }
    case 'aux':
    case 'react':
      return void d.parts.push(replies.notAllowed)
  }
}

function desc({ account, actor, d }: MeTurn, ims: number | undefined): void {
  const updated = Math.max(account.updated, account.privateUpdated)
  const value: Fields = {}
  if (ims === undefined) value['created'] = account.created
  value['updated'] = updated
  if (actor.level === 'root') value['state'] = account.state
  value['defacs'] = {
    auth: modeText(account.defaults.auth),
    anon: modeText(account.defaults.anon),
  }
  value['acs'] = acs(account.want, selfTopicMode)
  if (ims === undefined || ims < updated) {
    putColumns(value, account, descColumns)
  }
  d.parts.push({ kind: 'meta', part: 'desc', value })
}

function asOthersSee({ account, d }: MeTurn): void {
  const value: Fields = {
    created: account.created,
    updated: account.updated,
    acs: { mode: modeText(account.defaults.auth) },
  }
  putColumns(value, account, shownColumns)
  d.parts.push({ kind: 'meta', part: 'desc', value })
}

function ownRow({ uid, account, d }: MeTurn): void {
  const value: Fields = {
    user: uid,
    updated: Math.max(account.updated, account.privateUpdated),
    acs: acs(account.want, selfTopicMode),
  }
  putColumns(value, account, ownColumns)
  d.parts.push({ kind: 'meta', part: 'sub', value: [value] })
}

/** Only the names. The edge asks the owner of each topic for its row. */
function list({ account, record, d }: MeTurn, query: GetQuery, word: GetWord = 'sub'): void {
  const { ims, topic: only, limit } = query.sub ?? {}
  const topics = []
  for (const [topic, { updated, left }] of record.list) {
    if (only !== undefined && topic !== only) continue
    if (left === 0) topics.push({ topic, updated })
    else if (only !== undefined || (ims !== undefined && left > ims))
      topics.push({ topic, updated, deleted: left })
  }
  if (topics.length === 0) return void d.parts.push(nothing(word))
  topics.sort((a, b) => b.updated - a.updated || (a.topic < b.topic ? -1 : 1))
  const since = ims === undefined ? {} : { ims }
  const hidden = (account.want & P) === 0 ? { hidden: true } : {}
  const most = atMost(limit, Number.MAX_SAFE_INTEGER)
  d.parts.push({ kind: 'list', topics, ...since, ...hidden, limit: most })
}

/** What to change, for people. Null: nothing. */
function faultOf({ what, sub }: GetQuery): string | null {
  if (what.length === 0) return `say in what: ${getWords.join(', ')}`
  return sub?.user === undefined ? null : 'sub.user goes with groups only'
}
