import { J, P } from '../chat/access-mode.ts'
import { pres } from '../chat/turn.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { MemberModes } from '../wire/topic-messages.ts'
import type { ProxyTopic } from './proxy-topic.ts'

/**
 * Whoever hides or mutes gets a last `off`. If that is lost, what owners repeat does not reach them any more. So it is said here,
 * whoever is online: otherwise it would tell that. To be called before the proxy takes the rights in the answer to its report.
 */
export function repeatLastOffs(proxy: ProxyTopic, modes: readonly MemberModes[]): void {
  const kind = kindOf(proxy.name)
  if (kind !== 'p2p' && kind !== 'grp') return
  for (const [uid, want, given, member] of modes) {
    const watcher = proxy.watchers.get(uid)
    if (watcher === undefined || !member || !proxy.hasRight(uid, J | P)) continue
    if (watcher[2] === 'hidden' || (want & given & (J | P)) !== (J | P))
      proxy.receive(pres('watchers', 'off', { onlyUser: uid, evenAttached: true }))
  }
}
