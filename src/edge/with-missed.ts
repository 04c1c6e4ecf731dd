import type { SubCommand } from '../chat/command.ts'
import type { TopicName } from '../ids/topic-name.ts'

/**
 * A client that was called has the invitation, and perhaps nothing before it. When it then asks for what
 * came later, it gets the last page of messages instead, as many as it asked for. It does not get the
 * invitation again: stock apps would take it for another call, and refuse that.
 */
export function withMissed(
  invited: Map<TopicName, number> | undefined,
  topic: TopicName,
  command: SubCommand,
): SubCommand {
  const seq = invited?.get(topic)
  const { get } = command
  if (seq === undefined || get?.data?.since !== seq + 1) return command
  invited?.delete(topic)
  const others = [
    { low: 1, hi: seq },
    { low: seq + 1, hi: Number.MAX_SAFE_INTEGER },
  ]
  const ranges = seq === 1 ? others.slice(1) : others
  return { ...command, get: { ...get, data: { ...get.data, ranges } } }
}
