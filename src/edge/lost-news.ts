import { J, P, R } from '../chat/access-mode.ts'
import type { PresEvent } from '../chat/event.ts'
import { maxSmallGroup } from '../chat/large-group.ts'
import { dacsOf, pres } from '../chat/turn.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { MemberModes } from '../wire/topic-messages.ts'
import type { Streamed } from './backlog.ts'
import type { FanOut } from './fan-out.ts'
import type { ProxyTopic } from './proxy-topic.ts'

/**
 * Tells users what a change of their rights or of their row would have told them, if its news were lost with a link or an owner.
 * To be called before the proxy takes the rights in the first answer that names these users.
 */
export function tellLostNews(proxy: ProxyTopic, all: readonly MemberModes[]): void {
  const kind = kindOf(proxy.name)
  for (const modes of all) {
    const [, , , isMember] = modes
    if (!isMember) continue
    if (kind === 'p2p' || kind === 'grp') {
      tellRights(proxy, modes)
      repeatLastOff(proxy, modes)
    }
    tellRow(proxy, modes)
  }
}

/** Apps fetch the row after an `upd`, and count what is unread from `read`. Neither shows as news, so one too many does no harm. */
function tellRow(proxy: ProxyTopic, modes: MemberModes): void {
  const [uid, want, given, , isReader, , read = 0, at = 0] = modes
  const known = proxy.known.rowOf(uid)
  if (known === null) return
  const whom = { onlyUser: uid, evenAttached: true, needs: J } as const
  if (at > known.described) {
    const isMe = kindOf(proxy.name) === 'me'
    const about = isMe ? ({ src: 'me' } as const) : {}
    proxy.receive(pres(isMe ? 'attached' : 'watchers', 'upd', { ...whom, ...about, at }))
    known.read = Math.min(known.read, read) // the user may have left and come back
  }
  // The marks of readers are never told. Without R all counts as read, but the right may be back before this news goes.
  if (read > known.read && !isReader && (want & given & R) !== 0)
    proxy.receive(pres('watchers', 'read', { ...whom, needs: J | R | P, seq: read }))
}

/**
 * The newest messages came and were deleted unheard. Apps count what is unread from the last number, and only the row can tell them that:
 * they take a `msg` without an author for their own. Each fetches the row, so a crowd is not told.
 */
export function tellLostNumber({ watchers }: ProxyTopic, fanOut: FanOut): void {
  if (watchers.size > maxSmallGroup) return
  fanOut.presToWatchers(pres('watchers', 'upd', { evenAttached: true, needs: J | R | P }))
}

/**
 * The node did not know this member. If they still watch, they have left and are back, and their list has not said so. It may
 * never do that, because it ends as it was. But their rights, marks and private data have begun anew, so apps must fetch the row.
 */
export function tellReturn(proxy: ProxyTopic, uid: UserId): void {
  if (proxy.known.has(uid) && kindOf(proxy.name) !== 'me') tellToFetch(proxy, uid)
}

/** Makes the user's apps fetch their row of the topic. */
export function tellToFetch(proxy: ProxyTopic, uid: UserId): void {
  proxy.receive(pres('watchers', 'upd', { onlyUser: uid, evenAttached: true }))
}

/** In full: apps apply each `acs` to the rights that they know, so no later one would mend them. */
function tellRights(proxy: ProxyTopic, [uid, want, given]: MemberModes): void {
  if (!proxy.rights.differ(uid, want, given)) return
  // Who blocks a topic hears nothing of what others do there.
  if (proxy.rights.of(uid)?.want === want && (want & J) === 0) return
  const news = { onlyUser: uid, dacs: dacsOf(undefined, { want, given }) }
  proxy.receive(pres('attached', 'acs', news))
  proxy.receive(pres('watchers', 'acs', news))
}

/**
 * What has waited while a session entered may be older than its answer, and no news tells of what its own `{sub}` has changed, or of its
 * user's return. So behind news of the user's own rights come the present ones.
 */
export function tellRightsAgain(proxy: ProxyTopic, uid: UserId, waited: readonly Streamed[]): void {
  const now = proxy.rights.of(uid)
  const last = waited.findLast(
    (it): it is PresEvent => it.kind === 'pres' && it.what === 'acs' && it.onlyUser === uid,
  )
  if (proxy.members === null || now === undefined || last === undefined) return
  const dacs = dacsOf(undefined, now)
  if (last.dacs?.want === dacs.want && last.dacs?.given === dacs.given) return
  proxy.receive(pres('attached', 'acs', { onlyUser: uid, dacs }))
}

/**
 * Whoever hides or mutes gets a last `off`. If that is lost, what owners repeat does not reach them any more. So it is said here,
 * whoever is online: otherwise it would tell that.
 */
function repeatLastOff(proxy: ProxyTopic, [uid, want, given]: MemberModes): void {
  const watcher = proxy.watchers.get(uid)
  if (watcher === undefined || !proxy.rights.has(uid, J | P)) return
  if (watcher[2] === 'hidden' || (want & given & (J | P)) !== (J | P))
    proxy.receive(pres('watchers', 'off', { onlyUser: uid, evenAttached: true }))
}
