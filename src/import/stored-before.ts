import { resolveTopic } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { ApiRefused, isLocalRefusal } from './api-calls.ts'
import type { ApiCalls } from './api-calls.ts'
import type { ImportProgress } from './import-progress.ts'

/** What the cluster answers to a message. */
export interface BroughtMessage {
  readonly topic: string
  readonly seq: number
}

/** One that an earlier run has sent. */
interface FoundMessage extends BroughtMessage {
  readonly from: string
  /** How many it shows. */
  readonly files: number
}

/** As the API lists it. */
interface Listed {
  readonly seq: number
  readonly ts: string
  readonly from: string
  readonly content: { readonly ent?: readonly { readonly tp?: string }[] } | null
}

interface StoredDeps {
  readonly calls: Pick<ApiCalls, 'call'>
  readonly progress: ImportProgress
}

/** A message that the progress does not know. */
export interface UnnotedMessage {
  /** As the progress calls it. */
  readonly chat: string
  /** As its author names it. */
  readonly topic: string
  readonly from: string
  readonly at: number
}

/**
 * Finds the message if it was under way when a run ended. Its idempotency key is not enough: the cluster forgets that after a day,
 * and knows it only with the same app key. Undefined: it is not there, or nobody may look.
 */
export async function storedUnnoted(
  deps: StoredDeps,
  sent: UnnotedMessage,
): Promise<FoundMessage | undefined> {
  try {
    const found = await firstUnnoted(deps, sent)
    return found?.from === sent.from ? found : undefined
  } catch (error) {
    if (!isLocalRefusal(error)) throw error
    return undefined // a chat of two begins with its first message
  }
}

/**
 * Finds a message whose key the cluster has refused, because it is not quite the same as when a run ended: a later export gives
 * it another author, for example. Throws `refusal` if that is not the reason, or the message is gone.
 */
export async function storedBefore(
  deps: StoredDeps,
  sent: UnnotedMessage,
  refusal: unknown,
): Promise<BroughtMessage> {
  if (!(refusal instanceof ApiRefused) || refusal.error !== 'key-of-another-request') throw refusal
  const found = await firstUnnoted(deps, sent)
  if (found === undefined) throw refusal
  return found
}

/** The first message of that millisecond, behind those that the progress knows. */
async function firstUnnoted(
  { calls, progress }: StoredDeps,
  { chat, topic: said, from, at }: UnnotedMessage,
): Promise<FoundMessage | undefined> {
  const resolved = resolveTopic(said, from as UserId)
  if (!('name' in resolved)) return undefined
  const ts = new Date(at).toISOString()
  const { upTo } = await progress.chat(chat)
  const start = upTo?.at === at ? `after=${await progress.lastSeq(chat)}` : `since=${ts}`
  // A guest of a group cannot read it, but its owner can.
  const reader = said.startsWith('grp') ? '' : `&as=${from}`
  const path = `/v1/topics/${said}/messages?${start}&limit=1${reader}`
  const [found] = (await calls.call<{ readonly messages: readonly Listed[] }>('GET', path)).messages
  if (found === undefined || Date.parse(found.ts) !== at) return undefined
  const files = found.content?.ent?.filter(({ tp }) => tp === 'IM' || tp === 'EX').length ?? 0
  return { topic: resolved.name, seq: found.seq, from: found.from, files }
}
