import type { SubCommand } from '../../chat/command.ts'
import type { UserId } from '../../ids/user-id.ts'
import { askerOf, topicOf } from '../addressing.ts'
import type { NamedTopic } from '../addressing.ts'
import type { VerbHandler } from '../dispatch.ts'
import { queryOf } from '../get-query.ts'
import { isRefusal, malformed, refusal } from '../refusal.ts'
import type { Refusal } from '../refusal.ts'
import { getParts, part, setParts, shape, text } from '../schema.ts'
import type { Session } from '../session.ts'
import type { GetParts, Maybe, NamedBody, SetParts } from '../schema.ts'
import { minted } from '../session-deps.ts'
import type { SessionDeps } from '../session-deps.ts'
import { attachmentsOf, descOf, givenTags, optional, tooManyFiles } from '../set-parts.ts'

interface SubBody extends NamedBody {
  set?: Maybe<SetParts>
  get?: Maybe<GetParts>
}

/**
 * Attaches to a topic, joins it, or creates a new one (protocol.md 5.1). A new group gets its real
 * name here, so that a repeated request creates one group, not two.
 */
export const sub: VerbHandler = {
  isWellFormed: shape({ id: text, topic: text, set: part(setParts), get: part(getParts) }),
  run(session, body: SubBody, extra) {
    const from = askerOf(session, extra)
    if (isRefusal(from)) return from
    const named = topicOf(body.topic, from.uid)
    if (isRefusal(named)) return named
    const create = 'create' in named ? named.create : undefined
    const open = 'open' in named ? named.open : undefined
    if (open !== undefined && !session.deps.options.openGroups) return refusal('topic-not-found')
    const attachOnly = extra?.attachOnly === true && create === undefined && open === undefined
    const said = open === undefined && !attachOnly ? body : { get: body.get }
    const command = commandOf(said, from.uid, create, session)
    if (isRefusal(command)) return command
    const files = attachmentsOf(extra)
    if (files === null) return tooManyFiles
    const topic = 'create' in named ? newTopic(session.deps) : named
    if (topic === null) return refusal('no-id')
    const listed =
      create === undefined ? { ...command, ...optional('open', open) } : { ...command, ...files }
    const marked = attachOnly ? { ...listed, again: true, attachOnly } : listed
    return session.request({ from, ...topic }, body, marked, extra?.cursor ?? undefined)
  },
}

/** The creator of a channel is its owner and uses the `grp` name. Only readers use `chn`. */
function newTopic({ mint, logger }: SessionDeps): NamedTopic | null {
  const topic = minted(() => mint.group(), logger)
  return topic === null ? null : { topic, asChan: false }
}

function commandOf(
  body: SubBody,
  self: UserId,
  create: 'grp' | 'chn' | undefined,
  session: Session,
): SubCommand | Refusal {
  const { set, get } = body
  if (set?.sub?.user) return malformed('{sub} is for yourself; add others with {set sub}')
  const query = get ? queryOf(get, self, session) : undefined
  if (query !== undefined && isRefusal(query)) return query
  return {
    kind: 'sub',
    ...optional('create', create),
    ...optional('mode', set?.sub?.mode),
    ...(set?.desc ? { desc: descOf(set.desc) } : {}),
    ...(set?.tags ? { tags: givenTags(set.tags) } : {}),
    ...optional('get', query),
  }
}
