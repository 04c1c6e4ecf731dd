import type { InfoEvent, PresEvent, TopicEvent } from '../chat/event.ts'
import type { PeerMessage } from './peer-frames.ts'
import { peerKinds } from './peer-kinds.ts'
import { topicKinds } from './topic-messages.ts'
import type { Events, Request } from './topic-messages.ts'

/*
 * A message in a chat brings three notes, and each of the four some events. These are objects, whose keys take longer to write
 * and to read than their values. So the usual ones have a *compact* form, which is flat (flat-messages.ts). Only links see it.
 *
 *     [compactNote, call, topic, actor without its principal, principal, what, seq, pageBytes]
 *     [compactEvents, topic, term, event, event, …]       each a list: see `compactEvent`
 */

/** The first version of the peer protocol that has them. */
export const compactVersion = 2

/** A longer stream is not written flat for each node. It is packed once for all that get it, which is less work. */
const maxEvents = 16

const tags = { info: false, pres: true } as const
/** Of an `{info}` and a `{pres}` without optional fields. */
const infoKeys = 7
const presKeys = 5

/** The compact form of a message, or the message itself if it has none. */
export function compact(message: PeerMessage): PeerMessage {
  if (message[0] === topicKinds.events) return compactStream(message as Events, maxEvents)
  if (message[0] === topicKinds.request) return compactNote(message as Request) ?? message
  return message
}

/** The reverse. Fields that were missing may be there now, as undefined. Never throws. */
export function uncompact(message: PeerMessage): PeerMessage {
  if (message[0] === peerKinds.compactEvents) {
    const events: unknown[] = []
    for (let at = 3; at < message.length; at++) events.push(wholeEvent(message[at]))
    return [topicKinds.events, message[1], message[2], events]
  }
  const actor = message[0] === peerKinds.compactNote ? message[3] : null
  if (!Array.isArray(actor)) return message
  const command = { kind: 'note', what: message[5], seq: message[6] }
  return [topicKinds.request, message[1], message[2], [...actor, message[4]], command, message[7]]
}

function compactNote({ 1: call, 2: topic, 3: actor, 4: note, 5: pageBytes }: Request) {
  if (note?.kind !== 'note' || Object.keys(note).length !== 3) return null
  const principal = actor?.[5]
  if (principal === undefined || pageBytes === undefined) return null
  const { what, seq } = note
  const { compactNote: kind } = peerKinds
  return [kind, call, topic, actor.slice(0, 5), principal, what, seq, pageBytes] as const
}

/** The compact form of a stream, or the stream itself if it has none, or more than `most` events. */
export function compactStream(stream: Events, most = Infinity): PeerMessage {
  const { 1: topic, 2: term, 3: events } = stream
  if (!Array.isArray(events) || events.length > most) return stream
  const message: [number, ...unknown[]] = [peerKinds.compactEvents, topic, term]
  for (const event of events) {
    const list = Array.isArray(event) ? event : compactEvent(event as TopicEvent)
    if (list === null) return stream
    message.push(list)
  }
  return message
}

/** Messages are lists already (`PageMessage`), and begin with a number. Null: the event has other fields. */
function compactEvent(event: TopicEvent): readonly unknown[] | null {
  if (event.kind === 'info') {
    const { from, what, seq, skipSid, skipOwn, toWatchers } = event
    const isUsual = Object.keys(event).length === infoKeys
    return isUsual ? [tags.info, from, what, seq, skipSid, skipOwn, toWatchers] : null
  }
  if (event.kind !== 'pres') return null
  const { to, what, needs, anyOf, seq = null, act = null, onlyUser = null, skipSid = null } = event
  const given = +(seq !== null) + +(act !== null) + +(onlyUser !== null) + +(skipSid !== null)
  const isUsual = Object.keys(event).length === presKeys + given
  return isUsual ? [tags.pres, to, what, needs, anyOf, seq, act, onlyUser, skipSid] : null
}

function wholeEvent(list: unknown): unknown {
  if (!Array.isArray(list)) return list
  if (list[0] === tags.info) {
    const { 1: from, 2: what, 3: seq, 4: skipSid, 5: skipOwn, 6: toWatchers } = list
    return { kind: 'info', from, what, seq, skipSid, skipOwn, toWatchers } satisfies InfoEvent
  }
  if (list[0] !== tags.pres) return list
  return {
    kind: 'pres',
    to: list[1],
    what: list[2],
    needs: list[3],
    anyOf: list[4],
    seq: list[5] ?? undefined,
    act: list[6] ?? undefined,
    onlyUser: list[7] ?? undefined,
    skipSid: list[8] ?? undefined,
  } satisfies PresEvent
}
