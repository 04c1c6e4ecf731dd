import type { SessionId } from '../chat/command.ts'
import { clearMark } from '../chat/json-merge.ts'
import { maxQueryLength } from '../chat/search-query.ts'
import { ownJson } from '../limits.ts'
import type { KeptPages } from './kept-pages.ts'
import type { Subscriber } from './topics.ts'

/**
 * What sessions search for, until they leave `fnd`. An address book takes several times the memory of its session, and a user may
 * have thousands of sessions. So a text that is longer than a query counts among the pages of its user.
 */
export class SearchTexts {
  readonly #pages: KeptPages
  readonly #texts = new Map<SessionId, { readonly text: string; readonly giveBack?: () => void }>()

  constructor(pages: KeptPages) {
    this.#pages = pages
  }

  get(sid: SessionId): string | undefined {
    return this.#texts.get(sid)?.text
  }

  /** False: there is no room, and the text before stays. */
  set({ sid, uid }: Subscriber, text: string): boolean {
    const bytes = 2 * text.length // a character may take two
    const giveBack = text.length > maxQueryLength ? this.#pages.keep(uid, bytes) : undefined
    if (giveBack === null) return false
    this.forget(sid)
    if (text !== clearMark && text !== '')
      this.#texts.set(sid, { text: ownJson(text), ...(giveBack && { giveBack }) })
    return true
  }

  forget(sid: SessionId): void {
    this.#texts.get(sid)?.giveBack?.()
    this.#texts.delete(sid)
  }
}
