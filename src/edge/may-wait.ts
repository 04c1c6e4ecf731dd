import { isTypingOrReceipt } from '../chat/verbs.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { TopicMessage } from '../wire/topic-messages.ts'

/** True for what no client waits for: typing, receipts, and numbers of messages that nobody on the other node may read. */
export function mayWait(m: TopicMessage): boolean {
  return m[0] === topicKinds.passed || (m[0] === topicKinds.request && isTypingOrReceipt(m[4]))
}
