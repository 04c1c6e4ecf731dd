import { isNews } from '../chat/event.ts'
import type { DataEvent, ModesEvent, TopicEvent } from '../chat/event.ts'
import type { UserId } from '../ids/user-id.ts'
import { evictAll, evictRenamed, evictUser } from './evictions.ts'
import { type FanOut, newsOf } from './fan-out.ts'
import { tellReturn } from './lost-news.ts'
import { PresentMembers } from './present-members.ts'
import type { ProxyDeps } from './proxy-deps.ts'
import type { ProxyTopic } from './proxy-topic.ts'

/** Acts on all that the stream of a topic tells besides messages: presence, notes, rights, evictions. Its proxy says when each is due. */
export class TopicNews {
  readonly present = new PresentMembers()
  readonly #proxy: ProxyTopic
  readonly #fanOut: FanOut
  readonly #deps: ProxyDeps
  #announced = 0

  constructor(proxy: ProxyTopic, fanOut: FanOut, deps: ProxyDeps) {
    this.#proxy = proxy
    this.#fanOut = fanOut
    this.#deps = deps
  }

  /** The last message that was announced to watchers. Unlike the proxy's cursor it never goes back. */
  get announced(): number {
    return this.#announced
  }

  passOn(event: Exclude<TopicEvent, DataEvent>): void {
    const proxy = this.#proxy
    // News about a message concern others than those who get it.
    if (!isNews(event)) this.#fanOut.flush()
    proxy.members?.follow(event)
    switch (event.kind) {
      case 'pres':
        if (event.what === 'msg' && this.isAnnounced(event.seq ?? 0)) return
        this.present.follow(event, proxy.sessions.size > 0)
        return this.#fanOut.pres(event)
      case 'info':
        return this.#fanOut.info(event)
      case 'call':
      case 'account':
      case 'visits-end':
        return // for the owner alone
      case 'invite':
        return this.#fanOut.invite(event)
      case 'modes':
        return this.modes(event)
      case 'evict':
        return evictUser(proxy, event, this.#deps)
      case 'closed':
        return evictAll(proxy, event, this.#deps)
      case 'list':
        return this.#deps.listChanged(proxy.name as string as UserId, event)
      case 'present':
        for (const news of this.present.compare(event.uids, proxy.sessions.size > 0, event.isEarly))
          this.#fanOut.pres(news)
        return
      case 'members':
        return proxy.members?.compare(event.members).forEach((news) => this.passOn(news))
      case 'agent':
        return this.#deps.agentChanged(proxy.name as string as UserId, event.ua)
    }
  }

  /** Watchers are told of each message once, also when it comes by two ways. */
  isAnnounced(seq: number): boolean {
    if (seq <= this.#announced) return true
    this.#announced = seq
    return false
  }

  /** A message that came before its owner knew that `uid` is here. The numbers that watchers hear must not fall. */
  tellLate(uid: UserId, message: DataEvent): void {
    if (message.seq < this.#announced) return
    this.#announced = message.seq
    this.#fanOut.presToWatchers({ ...newsOf(message), onlyUser: uid })
  }

  modes(modes: Omit<ModesEvent, 'kind'>): void {
    const { uid, want, given, member } = modes
    const isNew = this.#proxy.rights.of(uid) === undefined
    this.setRights(modes)
    if ((this.#proxy.name as string) === uid) this.#deps.ownRights(uid, want & given)
    if (member && isNew) tellReturn(this.#proxy, uid)
  }

  setRights({ uid, want, given, member, reader = false }: Omit<ModesEvent, 'kind'>): void {
    const isRenamed = this.#proxy.rights.of(uid)?.reader === !reader
    const turns = this.#proxy.rights.set(uid, want, given, member, reader)
    if (member && (isRenamed || turns)) evictRenamed(this.#proxy, uid, reader, this.#deps)
    if (turns) this.#fanOut.pauseOrGoOn(this.#proxy.sessions.ofUser(uid))
  }
}
