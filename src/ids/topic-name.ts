import { assert } from '../assert.ts'
import { canonicalEnd, isBase64url, swapBytes, wordAt, wordsToText } from './base64url.ts'
import {
  canonicalTail,
  compareUserIds,
  highHalf,
  idText,
  lowHalf,
  parseUserId,
  userIdFromHalves,
  userIdLength,
} from './user-id.ts'
import type { UserId } from './user-id.ts'

/**
 * A topic as the whole cluster spells it. There is one spelling for each: `usr…` (the `me` of that
 * user), `fnd…` and `slf…` (with the id of the user), `p2p` and 22 characters (both ids,
 * little-endian, the smaller number first), `grp…` (readers of a channel reach it as `chn…`), and
 * `sys`. Clients see other names: see clientTopicName.
 */
export type TopicName = string & { readonly __topic: 'TopicName' }

export type TopicKind = 'me' | 'fnd' | 'slf' | 'p2p' | 'grp' | 'sys'

export const sysTopic = 'sys' as TopicName
const p2pLength = 25

export function kindOf(name: TopicName): TopicKind {
  switch (name.charCodeAt(0)) {
    case 0x75:
      return 'me'
    case 0x66:
      return 'fnd'
    case 0x70:
      return 'p2p'
    case 0x67:
      return 'grp'
    default:
      return name === sysTopic ? 'sys' : 'slf'
  }
}

export function meTopic(user: UserId): TopicName {
  return user as string as TopicName
}

export function fndTopic(user: UserId): TopicName {
  return ('fnd' + user.slice(3)) as TopicName
}

export function slfTopic(user: UserId): TopicName {
  return ('slf' + user.slice(3)) as TopicName
}

/** Makes a group name from the two halves of a minted id. Zero breaks IDS-1. */
export function grpTopic(high: number, low: number): TopicName {
  assert(high !== 0 || low !== 0, 'IDS-1', { high, low })
  return idText('grp', high, low) as TopicName
}

/** The topic of two users, the same in either order. Nobody has one with themselves (IDS-4). */
export function p2pName(a: UserId, b: UserId): TopicName {
  const order = compareUserIds(a, b)
  assert(order !== 0, 'IDS-4', { a })
  const [low, high] = order < 0 ? [a, b] : [b, a]
  return wordsToText('p2p', [
    wordAt(low, 3, 0),
    wordAt(low, 3, 32),
    wordAt(high, 3, 0),
    wordAt(high, 3, 32),
  ]) as TopicName
}

/** The two users of a p2p topic, the smaller number first. */
export function p2pUsers(name: TopicName): [UserId, UserId] {
  assertP2p(name)
  return [p2pEnd(name, 0), p2pEnd(name, 64)]
}

/** True if `user` is one of the two of a p2p topic. */
export function isP2pUser(name: TopicName, user: UserId): boolean {
  return isP2pEnd(name, 0, user) || isP2pEnd(name, 64, user)
}

/** The other user of a p2p topic. `user` must be one of the two (IDS-6). */
export function otherUser(name: TopicName, user: UserId): UserId {
  const isFirst = isP2pEnd(name, 0, user)
  assert(isFirst || isP2pEnd(name, 64, user), 'IDS-6', { name, user })
  return p2pEnd(name, isFirst ? 64 : 0)
}

/** The user of a `me`, `fnd` or `slf` topic. Null for other kinds, which have several. */
export function soleUser(name: TopicName): UserId | null {
  const kind = kindOf(name)
  if (kind === 'me') return name as string as UserId
  return kind === 'fnd' || kind === 'slf' ? (('usr' + name.slice(3)) as UserId) : null
}

/**
 * Reads a topic name as nodes and operators write it. Null unless it is spelled exactly as the
 * cluster does: inside the cluster another spelling is an error.
 */
export function parseTopicName(text: string): TopicName | null {
  if (text === sysTopic) return sysTopic
  switch (text.slice(0, 3)) {
    case 'usr':
    case 'fnd':
    case 'slf':
    case 'grp':
      return canonicalTail(text) === text ? (text as TopicName) : null
    case 'p2p':
      return isP2p(text) ? (text as TopicName) : null
    default:
      return null
  }
}

/** True if the text has the form of a group's or channel's name. */
export function looksLikeGroup(text: string): boolean {
  return /^(grp|chn)[\w-]{11}$/.test(text)
}

/**
 * What the name that a client sent means. `as: 'chan'`: the client wrote `chn…`, as readers of a
 * channel do. `create`: `new…` or `nch…` asks for a new group or channel. `self`: the client named
 * its own user.
 */
export type ResolvedTopic =
  | { readonly name: TopicName; readonly as: 'plain' | 'chan' }
  | { readonly create: 'grp' | 'chn' }
  | { readonly error: 'self' | 'not-found' | 'malformed' }

const notFound: ResolvedTopic = { error: 'not-found' }
const malformed: ResolvedTopic = { error: 'malformed' }
const withSelf: ResolvedTopic = { error: 'self' }
const newGroup: ResolvedTopic = { create: 'grp' }
const newChannel: ResolvedTopic = { create: 'chn' }
const system: ResolvedTopic = { name: sysTopic, as: 'plain' }

/**
 * Reads the topic that a client of `self` named. Internal names (`p2p…`, `fnd<user>`, `slf<user>`)
 * are answered "not found": a client that could use them would reach topics of other people.
 */
export function resolveTopic(clientName: string, self: UserId): ResolvedTopic {
  switch (clientName.slice(0, 3)) {
    case 'usr': {
      const peer = parseUserId(clientName)
      if (peer === null) return malformed
      return peer === self ? withSelf : { name: p2pName(self, peer), as: 'plain' }
    }
    case 'grp': {
      const name = canonicalTail(clientName)
      return name === null ? notFound : { name: name as TopicName, as: 'plain' }
    }
    case 'chn': {
      const name = canonicalTail(clientName)
      return name === null ? notFound : { name: ('grp' + name.slice(3)) as TopicName, as: 'chan' }
    }
    case 'new':
      return newGroup
    case 'nch':
      return newChannel
    default:
      return resolveShort(clientName, self)
  }
}

/**
 * The name by which `receiver` knows the topic: the other's id for a p2p; `me`, `fnd` and `slf` for
 * their own; `chn…` for readers of a channel (`asChan`). The `me` of somebody else is that user's
 * id.
 */
export function clientTopicName(name: TopicName, receiver: UserId, asChan = false): string {
  const kind = kindOf(name)
  switch (kind) {
    case 'me':
      return (name as string) === receiver ? 'me' : name
    case 'p2p':
      return otherUser(name, receiver)
    case 'grp':
      return asChan ? 'chn' + name.slice(3) : name
    case 'fnd':
    case 'slf':
    case 'sys':
      return kind
  }
}

function resolveShort(clientName: string, self: UserId): ResolvedTopic {
  switch (clientName) {
    case 'me':
      return { name: meTopic(self), as: 'plain' }
    case 'fnd':
      return { name: fndTopic(self), as: 'plain' }
    case 'slf':
      return { name: slfTopic(self), as: 'plain' }
    case 'sys':
      return system
    default:
      return notFound
  }
}

function assertP2p(name: TopicName): void {
  assert(name.length === p2pLength && kindOf(name) === 'p2p', 'IDS-5', { name })
}

function isP2pEnd(name: TopicName, bit: 0 | 64, user: UserId): boolean {
  assertP2p(name)
  if (user.length !== userIdLength) return false
  return (
    wordAt(name, 3, bit) === wordAt(user, 3, 0) && wordAt(name, 3, bit + 32) === wordAt(user, 3, 32)
  )
}

function p2pEnd(name: string, bit: 0 | 64): UserId {
  return userIdFromHalves(swapBytes(wordAt(name, 3, bit + 32)), swapBytes(wordAt(name, 3, bit)))
}

/**
 * True if both ids are above zero, the smaller one comes first, and the spelling is the canonical
 * one.
 */
function isP2p(text: string): boolean {
  if (text.length !== p2pLength || !isBase64url(text, 3, p2pLength)) return false
  if (canonicalEnd(text, 4) !== text) return false
  const first = 'usr' + text.slice(3, 3 + userIdLength - 3)
  const smallHigh = highHalf(first, 3)
  const smallLow = lowHalf(first, 3)
  if (smallHigh === 0 && smallLow === 0) return false
  const largeHigh = swapBytes(wordAt(text, 3, 96))
  const largeLow = swapBytes(wordAt(text, 3, 64))
  return smallHigh < largeHigh || (smallHigh === largeHigh && smallLow < largeLow)
}

/**
 * Each group has an owner (CHAT-3). An open one belongs to nobody: its name is a hash, and ids of users are never made
 * like that.
 */
export function nobodyOf(group: TopicName): UserId {
  return `usr${group.slice(3)}` as UserId
}

/** The owner as people are shown it. Empty: the group belongs to nobody. */
export function shownOwner(group: TopicName, owner: UserId | ''): UserId | '' {
  return owner === nobodyOf(group) ? '' : owner
}

/** True for a chat of this user with another, and for their saved messages. */
export function isChatOf(name: TopicName, user: UserId): boolean {
  const kind = kindOf(name)
  return kind === 'p2p' ? isP2pUser(name, user) : kind === 'slf' && soleUser(name) === user
}
