import { J, O, fullMode, parseMode } from './access-mode.ts'
import { auditedBadge } from './audit.ts'
import { applyChange, changeColumns, topicColumns } from './columns.ts'
import type { SubCommand } from './command.ts'
import type { Member } from './member.ts'
import { replies, unreadableRights } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { defaultsAtCreation } from './rights.ts'
import { refuseAliases } from './aliases.ts'
import { aliasesOf, isImmutable, normalTags } from './tag-list.ts'
import { listFiles, tellShown } from './shown-files.ts'
import { tooManyGroups } from './sub-group.ts'
import { listed } from './turn.ts'
import type { Turn } from './turn.ts'

/** Creates the group or channel to which the request is addressed. Its creator owns it. */
export function createGroup(t: Turn, command: SubCommand): Member | CtrlPart {
  const { s, actor, env } = t
  const { desc } = command
  const asked = parseMode(command.mode ?? '')
  const tags = normalTags(command.tags ?? [], env.limits)
  if (asked === null) return unreadableRights('mode')
  const isRoot = actor.level === 'root'
  const written = changeColumns({}, desc ?? {}, { owner: true, member: true, root: isRoot })
  if ('code' in written) return written
  if (tags.some(isImmutable)) return replies.denied
  if (command.hasMostGroups === true) return tooManyGroups
  const refusal = refuseAliases(t, aliasesOf(tags), command.claimed, s.description.epoch)
  if (refusal !== null) return refusal

  const { description } = s
  const channel = command.create === 'chn'
  s.open(env.now)
  description.channel = channel
  description.owner = actor.uid
  description.defaults = defaultsAtCreation(desc?.defacs, channel)
  description.tags = tags
  applyChange(description, written, topicColumns)
  if (written.has('trusted')) t.d.outbox.push(auditedBadge(actor, s.name, env))
  tellShown(t.d.outbox, undefined, description.public)
  listFiles(t.d.outbox, description, command.files)
  const owner = s.enter(actor.uid, env.now, false)
  owner.want = asked === undefined ? fullMode : asked | J | O
  owner.given = fullMode
  listed(t, owner)
  for (const tag of tags) {
    t.d.outbox.push({ to: `tag:${tag}`, fact: { kind: 'tag', target: s.name, gone: false } })
  }
  return owner
}
