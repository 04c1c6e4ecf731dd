import { resolveTopic } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { ApiRefused } from './api-calls.ts'
import type { ApiCalls } from './api-calls.ts'
import type { ImportProgress } from './import-progress.ts'

/** What the cluster answers to a message. */
export interface BroughtMessage {
  readonly topic: string
  readonly seq: number
}

/** A message that the cluster has refused. */
interface Sent {
  /** As the progress calls it. */
  readonly chat: string
  /** As its author names it. */
  readonly topic: string
  readonly from: string
  readonly at: number
}

/**
 * Finds the message that was under way when a run ended. The cluster refuses its key if it is not quite the same now: a file
 * was uploaded anew, or a later export has another text. Throws `refusal` if that is not the reason, or the message is gone.
 */
export async function storedBefore(
  deps: { readonly calls: Pick<ApiCalls, 'call'>; readonly progress: ImportProgress },
  { chat, topic: said, from, at }: Sent,
  refusal: unknown,
): Promise<BroughtMessage> {
  if (!(refusal instanceof ApiRefused) || refusal.error !== 'key-of-another-request') throw refusal
  const { calls, progress } = deps
  const resolved = resolveTopic(said, from as UserId)
  if (!('name' in resolved)) throw refusal
  const ts = new Date(at).toISOString()
  const { upTo } = await progress.chat(chat)
  const start = upTo?.at === at ? `after=${await progress.lastSeq(chat)}` : `since=${ts}`
  // A guest of a group cannot read it, but its owner can.
  const reader = said.startsWith('grp') ? '' : `&as=${from}`
  type Page = { readonly messages: readonly { readonly seq: number; readonly ts: string }[] }
  const path = `/v1/topics/${said}/messages?${start}&limit=1${reader}`
  const [found] = (await calls.call<Page>('GET', path)).messages
  if (found === undefined || Date.parse(found.ts) !== at) throw refusal
  return { topic: resolved.name, seq: found.seq }
}
