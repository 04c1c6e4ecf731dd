import type { PubCommand } from '../chat/command.ts'
import type { PeerMessage } from './peer-frames.ts'
import { pubCommandOf, pubTermOf } from './publish-fields.ts'
import { topicKinds } from './topic-messages.ts'
import type { Accepted, AcceptedRun, Publish, PublishRun } from './topic-messages.ts'

/*
 * A program sends many publishes without waiting for their answers, and they differ in little but their texts. Links join such
 * publishes to a *run*, which the owner evaluates in one go. A run means exactly what its publishes mean one after the other,
 * and each keeps its own call. So an edge sends, repeats and gives up single publishes, and knows nothing of runs.
 */

/** The first version of the peer protocol that has them. */
export const runVersion = 3

/** Publishes in one run, and characters of each. Above: the next run begins; the publish travels alone. */
export const runLimits = { publishes: 64, chars: 2_048 } as const

/** A run begins with all fields of its first publish. Each further one has so many of its own. */
const firstFields = 18
const furtherFields = 4
type Further = readonly [call: number, hash: number, content: string, requestHash: number | null]

/** True for a publish that may be part of a run: it is short, has neither head nor files, and is no call of the API. */
export function isJoinable(message: PeerMessage): message is Publish {
  if (message[0] !== topicKinds.publish || message.length !== firstFields) return false
  const m = message as Publish
  const isPlain = m[9] === null && m[13] === null && m[16] === null && m[17] === null
  return isPlain && m[10].length <= runLimits.chars
}

/** True if `next` may follow the `count` publishes that begin with `first`. Both must be joinable. */
export function follows(first: Publish | PublishRun, count: number, next: Publish): boolean {
  return (
    count < runLimits.publishes &&
    next[7] === first[7] + count &&
    next[5] === first[5] &&
    next[2] === first[2] &&
    next[6] === first[6] &&
    next[3] === first[3] &&
    next[4] === first[4] &&
    next[11] === first[11] &&
    next[12] === aloneBehind(first) &&
    next[14]?.[0] === first[14]?.[0] &&
    next[14]?.[1] === first[14]?.[1] &&
    pubTermOf(next) === pubTermOf(first)
  )
}

/** What a run needs of a publish that follows. */
export function further(m: Publish): Further {
  return [m[1], m[8], m[10], m[15] ?? null]
}

/** Behind an open publish no other one is alone. */
function aloneBehind(first: Publish | PublishRun): false | null {
  return first[12] === null ? null : false
}

/** The run that `next` makes with the message before it, or null. If that was a run already, it is changed. */
export function joined(last: PeerMessage | undefined, next: PeerMessage): PublishRun | null {
  if (last === undefined || !isJoinable(next)) return null
  if (last[0] !== topicKinds.publishRun && !isJoinable(last)) return null
  const before = last as Publish | PublishRun
  if (!follows(before, countOf(before), next)) return null
  const run =
    before[0] === topicKinds.publish ? [topicKinds.publishRun, ...before.slice(1)] : before
  ;(run as unknown[]).push(...further(next))
  return run as PublishRun
}

/** How many publishes a message has. */
export function countOf(m: Publish | PublishRun): number {
  return m[0] === topicKinds.publish ? 1 : 1 + (m.length - firstFields) / furtherFields
}

/** The publishes as the edge has sent them. */
export function publishesOf(run: PublishRun): Publish[] {
  const first = [topicKinds.publish, ...run.slice(1, firstFields)]
  const publishes = [first]
  for (let at = firstFields; at < run.length; at += furtherFields) {
    const next = [...first]
    ;[next[1], next[8], next[10], next[15]] = run.slice(at, at + furtherFields)
    next[7] = run[7] + publishes.length
    next[12] = aloneBehind(run)
    publishes.push(next)
  }
  return publishes as unknown as Publish[]
}

/** The same as calls and commands. */
export function commandsOf(run: PublishRun): { calls: number[]; commands: PubCommand[] } {
  const calls = [run[1]]
  const commands = [pubCommandOf(run)]
  const alone = aloneBehind(run) ?? undefined
  for (let at = firstFields; at < run.length; at += furtherFields) {
    calls.push(run[at] as number)
    commands.push({
      kind: 'pub',
      producer: run[6],
      n: run[7] + commands.length,
      hash: run[at + 1] as number,
      head: null,
      content: run[at + 2] as string,
      noecho: run[11],
      alone,
      files: undefined,
      requestHash: (run[at + 3] as number | null) ?? undefined,
      idempotencyKey: undefined,
      writtenAt: undefined,
    })
  }
  return { calls, commands }
}

/** The answer to each publish of a run. */
export function answersOf([, calls, seq, ts, listeners]: AcceptedRun): Accepted[] {
  return calls.map((call, i) => [topicKinds.accepted, call, seq + i, ts, listeners, false])
}
