import type { ReplyPart } from '../chat/outcome.ts'
import { clientTopicName } from '../ids/topic-name.ts'
import type { Attached, PrincipalTuple } from '../wire/topic-messages.ts'
import type { Addressee } from './render.ts'
import type { Principal, Subscriber, TopicRequest } from './topics.ts'

/** The topic by the name that the client used. */
export function addressee(from: Subscriber, request: TopicRequest): Addressee {
  const { id, topic, said, asChan } = request
  return { id, topic: said === '' ? clientTopicName(topic, from.uid, asChan) : said }
}

/**
 * For a new or open group the answer has its real name, and the requested one beside it. A refusal has only
 * the requested name. Readers of a channel (`asChan`) get its `chn` name, whatever they asked for.
 */
export function madeAddressee(
  from: Subscriber,
  request: TopicRequest,
  parts: readonly ReplyPart[],
  asChan: boolean,
): { to: Addressee; parts: readonly ReplyPart[] } {
  const { id, topic: name } = request
  const to = asChan
    ? { id, topic: clientTopicName(name, from.uid, true) }
    : addressee(from, request)
  const first = parts[0]
  const { command, said, topic } = request
  const isMade = command.kind === 'sub' && (command.create ?? command.open) !== undefined
  if (!isMade || first?.kind !== 'ctrl' || first.code >= 300) return { to, parts }
  const params = { ...first.params, tmpname: said }
  return {
    to: { id: request.id, topic: clientTopicName(topic, from.uid) },
    parts: [{ ...first, params }, ...parts.slice(1)],
  }
}

/**
 * Adds the topic's latest message to the answer, so that a resuming client sees whether its cursor
 * belongs to this topic.
 */
export function resumed(
  { cursor }: TopicRequest,
  parts: readonly ReplyPart[],
  attach: Attached | null,
): readonly ReplyPart[] {
  const first = parts[0]
  if (cursor === undefined || attach === null || first?.kind !== 'ctrl') return parts
  return [{ ...first, params: { ...first.params, seq: attach[2] } }, ...parts.slice(1)]
}

/** Who is charged for the work of a request. '': nobody, because programs have a limit of their own. */
export function payerOf({ uid, isProgram }: Subscriber): string {
  return isProgram === true ? '' : uid
}

/** Also if root acts on behalf of a user: nobody else may. */
export function isRoot({ uid, level, principal }: Subscriber): boolean {
  return level === 'root' || principal.uid !== uid
}

/** What a request to an entity says of its login. */
export function loginBehind({
  uid,
  serial,
  sid,
}: Principal): Pick<Principal, 'uid' | 'serial' | 'sid'> {
  return { uid, serial, sid }
}

/** Read for each attempt, because the session may have got another serial. */
export function principalOf({ uid, principal }: Subscriber): PrincipalTuple {
  return [principal.uid === uid ? null : principal.uid, principal.serial]
}
