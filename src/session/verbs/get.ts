import type { GetQuery } from '../../chat/command.ts'
import { textFinder } from '../../chat/find-text.ts'
import { parseUserId } from '../../ids/user-id.ts'
import { addressOf } from '../addressing.ts'
import type { VerbHandler } from '../dispatch.ts'
import { queryOf, timeOf } from '../get-query.ts'
import { isRefusal, malformed } from '../refusal.ts'
import { getParts, shape, text } from '../schema.ts'
import type { ExtraBody, GetParts, NamedBody } from '../schema.ts'
import { listScheduled, scheduledWord } from './scheduled.ts'

/** Reads parts of a topic (protocol.md 5.6). */
export const get: VerbHandler = {
  isWellFormed: shape({ id: text, topic: text, ...getParts }),
  run(session, body: NamedBody & GetParts, extra) {
    const address = addressOf(session, body, extra)
    if (isRefusal(address)) return address
    if (body.what === scheduledWord) return listScheduled(session, address, body)
    const query = queryOf(body, address.from.uid, session)
    if (isRefusal(query)) return query
    const found = searchIn(query, extra)
    if (found === null)
      return malformed(
        'search, from or time go with what: "data" alone, time without the others; search needs 1 to 32 words, from is an id as usr…, and time looks like 2026-12-01T00:00:00Z',
      )
    const short = session.isTranslated && extra?.onePage === true ? { onePage: true } : {}
    return session.request(address, body, { kind: 'get', query: { ...found, ...short } })
  },
}

/** Adds the words, the author or the time to look for. Null: nobody can look for that, or the request asks for other things as well. */
function searchIn(query: GetQuery, extra: ExtraBody | undefined): GetQuery | null {
  const search = extra?.search ?? ''
  const author = extra?.from ? parseUserId(extra.from) : undefined
  const time = timeOf(extra?.time)
  const isSearch = search !== '' || author !== undefined
  if (!isSearch && time === undefined) return query
  const { what, data } = query
  if (time === null || what.join() !== 'data' || data?.ranges !== undefined) return null
  if (time !== undefined) return isSearch ? null : { what, data: { ...data, time, limit: 1 } }
  if (author === null || (search !== '' && textFinder(search) === null)) return null
  const from = author === undefined ? {} : { from: author }
  return { what, data: { ...data, search, ...from } }
}
