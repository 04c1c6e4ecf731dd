import type { SetCommand, SetSub } from '../../chat/command.ts'
import { kindOf } from '../../ids/topic-name.ts'
import { parseUserId } from '../../ids/user-id.ts'
import { addressOf } from '../addressing.ts'
import type { Address } from '../addressing.ts'
import { forRequest } from '../deadline.ts'
import type { VerbHandler } from '../dispatch.ts'
import { isRefusal, malformed, refusal } from '../refusal.ts'
import type { Refusal } from '../refusal.ts'
import type { Session } from '../session.ts'
import { setParts, shape, text } from '../schema.ts'
import type { NamedBody, SetParts } from '../schema.ts'
import {
  attachmentsOf,
  credentialOf,
  descOf,
  givenTags,
  optional,
  tooManyFiles,
} from '../set-parts.ts'

/** Changes parts of a topic. Each part has an answer of its own (protocol.md 5.7). */
export const set: VerbHandler = {
  isWellFormed: shape({ id: text, topic: text, ...setParts }),
  run(session, body: NamedBody & SetParts, extra) {
    const address = addressOf(session, body, extra)
    if (isRefusal(address)) return address
    const sub = subOf(body.sub)
    const files = attachmentsOf(extra)
    if (sub === null || files === null)
      return sub === null ? malformed('sub.user is an id as usr…') : tooManyFiles
    const command: SetCommand = {
      kind: 'set',
      ...(body.desc ? { desc: descOf(body.desc), ...files } : {}),
      ...optional('sub', sub),
      ...(sub && session.isTranslated && extra?.onlyNew === true ? { onlyNew: true } : {}),
      ...(body.tags ? { tags: givenTags(body.tags) } : {}),
      ...(body.cred && kindOf(address.topic) !== 'me' ? { cred: credentialOf(body.cred) } : {}),
      ...optional('aux', body.aux),
      ...(body.react ? { react: { seq: body.react.seq ?? 0, val: body.react.val ?? '' } } : {}),
    }
    if (body.cred) return setCredential(session, address, body, command)
    if (Object.keys(command).length === 1)
      return malformed('say what to set: desc, sub, tags, cred, aux or react')
    return session.request(address, body, command)
  },
}

/**
 * Addresses of users are proved here and not by the rules, because codes go to people outside the cluster
 * (protocol.md 8.5). The other parts of the request are answered first.
 */
async function setCredential(
  session: Session,
  address: Address,
  body: NamedBody & SetParts,
  command: SetCommand,
): Promise<Refusal | void> {
  if (Object.keys(command).length > 1) session.request(address, body, command)
  if (kindOf(address.topic) !== 'me') return undefined
  const { topics } = session.deps
  const isOwn = address.from === session && topics.isAttached(session.sid, address.topic)
  if (!isOwn) return refusal('denied')
  const why = await forRequest(session.deps).codes?.set(session, body.cred ?? {}, session)
  if (why !== null) return why ?? malformed('no codes are sent here, so no address can be proved')
  session.reply(body.id ?? undefined, body.topic ?? undefined, 200, 'ok')
}

/** Null if the named user is no valid id. */
function subOf(body: SetParts['sub']): SetSub | undefined | null {
  if (body === undefined || body === null) return undefined
  const user = body.user ? parseUserId(body.user) : undefined
  if (user === null) return null
  return { ...optional('user', user), ...optional('mode', body.mode) }
}
