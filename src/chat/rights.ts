import {
  A,
  D,
  J,
  O,
  S,
  channelAuthMode,
  groupAuthMode,
  isAdmin,
  parseMode,
  peerMode,
} from './access-mode.ts'
import type { AccessMode } from './access-mode.ts'
import type { AuthLevel, DefaultAccess } from './command.ts'
import type { ChatLimits } from './entity.ts'

/** The default rights of new members, by how they logged in. */
export interface Defaults {
  readonly auth: AccessMode
  readonly anon: AccessMode
}

/** The rights that p2p topics have. */
export function p2pMask(limits: ChatLimits): AccessMode {
  return limits.p2pDelete ? peerMode | D : peerMode
}

/**
 * What new users grant if they say nothing: everything that a p2p topic has. S is for groups, to
 * which users are invited. The cluster decides whether D counts ({@link p2pMask}).
 */
export const newUserDefaults: Defaults = { auth: peerMode | D | S, anon: 0 }

export function categoryDefaults(channel: boolean): Defaults {
  return { auth: channel ? channelAuthMode : groupAuthMode, anon: 0 }
}

/** The rights of a new member of a group. Root gets the defaults for this kind of group. */
export function newcomerMode(level: AuthLevel, defaults: Defaults, channel: boolean): AccessMode {
  if (level === 'root') return categoryDefaults(channel).auth
  return level === 'anon' ? defaults.anon : defaults.auth
}

/** What a user grants to somebody of this level who begins a chat with them, or adds them to a group. */
export function offerTo(level: AuthLevel, defaults: Defaults): AccessMode {
  return level === 'anon' ? defaults.anon : defaults.auth
}

/** Rights for a p2p topic. They always include A, because each of the two may manage the chat. */
export function asPeer(mode: AccessMode, limits: ChatLimits): AccessMode {
  return (mode & p2pMask(limits)) | A
}

/**
 * The defaults of a new group. O is dropped. If one side has unknown letters, it becomes "no
 * rights".
 */
export function defaultsAtCreation(said: DefaultAccess | undefined, channel: boolean): Defaults {
  const fallback = categoryDefaults(channel)
  const side = (text: string | undefined, otherwise: AccessMode): AccessMode => {
    const mode = parseMode(text ?? '')
    return mode === undefined ? otherwise : (mode ?? 0) & ~O
  }
  return { auth: side(said?.auth, fallback.auth), anon: side(said?.anon, fallback.anon) }
}

/** The defaults of a group after its owner has changed them. Null for unknown letters or O. */
export function changedDefaults(now: Defaults, said: DefaultAccess): Defaults | null {
  const auth = parseMode(said.auth ?? '')
  const anon = parseMode(said.anon ?? '')
  if (auth === null || anon === null || ((auth ?? 0) | (anon ?? 0)) & O) return null
  return { auth: auth ?? now.auth, anon: anon ?? now.anon }
}

/** The same for the defaults of a user. Whoever gets any rights may also manage the chat. */
export function changedUserDefaults(now: Defaults, said: DefaultAccess): Defaults | null {
  const defaults = changedDefaults(now, said)
  if (defaults === null) return null
  const side = (mode: AccessMode, mask: AccessMode): AccessMode =>
    (mode & mask) === 0 ? 0 : (mode & mask) | A
  return {
    auth: side(defaults.auth, newUserDefaults.auth),
    anon: side(defaults.anon, peerMode | D),
  }
}

/** What members asked for, and what they were given. */
export interface Rights {
  readonly want: AccessMode
  readonly given: AccessMode
}

/**
 * A group member asks for another `want` (protocol.md 4.3). Null if that is denied. `takesOver`:
 * the member accepts the ownership that the owner has offered.
 */
export function askedOfGroup(
  now: Rights,
  asked: AccessMode,
  isOwner: boolean,
): (Rights & { readonly takesOver: boolean }) | null {
  if ((now.given & J) === 0) return null
  if (isOwner) {
    if ((asked & (O | J)) !== (O | J)) return null
    return { want: asked, given: now.given | asked, takesOver: false }
  }
  if (asked & O && (now.given & O) === 0) return null
  const given = isAdmin(now.given) ? now.given | (asked & ~D) : now.given
  const takesOver = (asked & O) !== 0
  if (takesOver && (asked & J) === 0) return null
  return { want: asked, given, takesOver }
}
