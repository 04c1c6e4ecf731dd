import type { UserId } from '../ids/user-id.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { Claims } from './command.ts'
import { malformedReply, replies } from './replies.ts'
import type { CtrlPart, Draft } from './replies.ts'
import { aliasesOf, aliasForm, isAlias, isUnique } from './tag-list.ts'
import type { TagChange } from './tag-list.ts'

const oneAlias = 'tags has more than one alias; leave one of them'

/**
 * Checks the unique tags that somebody wants and does not have yet: at most one, well formed, and
 * claimed first. If nobody has tried to claim it, the draft asks for that.
 */
export function refuseAliases(
  t: { readonly d: Draft },
  aliases: readonly string[],
  claimed: Claims | undefined,
  epoch = 0,
): CtrlPart | null {
  if (aliases.length > 1) return malformedReply(oneAlias)
  if (!aliases.every(isAlias)) return malformedReply(`an alias in tags is ${aliasForm}`)
  const isOver = claimed?.epoch !== epoch // what it has claimed may be given up at any moment
  const missing = aliases.filter((alias) => isOver || !claimed.tags.includes(alias))
  if (missing.length === 0) return null
  if (isOver) t.d.claims = { tags: missing, epoch }
  return replies.duplicate
}

/** The same for a change of tags. Tags that the entity has already need no claim. */
export function refuseTagChange(
  t: { readonly d: Draft },
  change: TagChange,
  claimed: Claims | undefined,
  epoch: number | undefined,
): CtrlPart | null {
  if (aliasesOf(change.tags).length > 1) return malformedReply(oneAlias)
  return refuseAliases(t, aliasesOf(change.added), claimed, epoch)
}

/**
 * Tells the entities of the tags, and gives up unique tags that were removed, which ends the
 * holder's `epoch`. Returns the epoch that is valid from now on.
 */
export function tellTags(
  d: Draft,
  target: TopicName | UserId,
  change: TagChange,
  epoch = 0,
): number {
  const topic = target as TopicName
  for (const [tags, gone] of [
    [change.added, false],
    [change.removed, true],
  ] as const) {
    for (const tag of tags) {
      d.outbox.push({ to: `tag:${tag}`, fact: { kind: 'tag', target: topic, gone } })
    }
  }
  const given = change.removed.filter(isUnique)
  for (const alias of given) {
    d.outbox.push({ to: `nam:${alias}`, fact: { kind: 'name-free', holder: target, epoch } })
  }
  return given.length === 0 ? epoch : epoch + 1
}

/**
 * Answers `alias-or-end`. A request that has claimed the alias and is still on its way finds a new epoch, and has to
 * claim again. `row` null: the holder is deleted, and uses no claim any more.
 */
export function aliasOrEnd(
  tag: string,
  row: { readonly tags: readonly string[]; epoch?: number } | null,
  touch: () => void,
): true | number {
  if (row === null) return Number.MAX_SAFE_INTEGER
  if (row.tags.includes(tag)) return true
  row.epoch = (row.epoch ?? 0) + 1
  touch()
  return row.epoch
}
