import { J, R, isAdmin } from './access-mode.ts'
import { changeDesc } from './change-desc.ts'
import { applyChange, changeColumns, ownColumns, pickColumns, topicColumns } from './columns.ts'
import type { Json, SetCommand, SetDesc } from './command.ts'
import { setOwnColumns } from './evaluate-sub.ts'
import { expiredIn } from './expiry.ts'
import { clearMark, isObject } from './json-merge.ts'
import type { Member } from './member.ts'
import { deniedTo, endsVisits } from './open-group.ts'
import { setReaction } from './react.ts'
import { malformedReply, notNow, policy, replies } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { chosenLimit } from './retention.ts'
import { changedDefaults } from './rights.ts'
import { needsCard, setSub } from './set-sub.ts'
import { setTags } from './set-tags.ts'
import { listFiles, tellShown } from './shown-files.ts'
import type { TopicState } from './topic-state.ts'
import { pres } from './turn.ts'
import type { Turn } from './turn.ts'
import { onlyAdmins } from './writers.ts'

/**
 * `{set}`: each part has its own answer, in this order: desc, sub, tags, cred, aux (protocol.md
 * 5.7).
 */
export function evaluateSet(t: Turn, command: SetCommand): void {
  const { s, actor, d } = t
  const stranger = needsCard(t, command)
  if (stranger !== null) {
    d.needs = [stranger]
    return
  }
  const member = s.live ? s.members.subscribed(actor.uid) : undefined
  if (member === undefined) return answerStranger(t, command)
  if (actor.asChan && !s.description.channel) return void d.parts.push(replies.notFound)
  // A name that is not claimed yet needs another round, so find out before anything is changed.
  const tags = command.tags === undefined ? undefined : decideTags(t, member, command)
  if (d.claims !== undefined) return void d.parts.push(replies.duplicate)
  if (command.desc !== undefined) d.parts.push(setDesc(t, member, command.desc, command.files))
  if (command.sub !== undefined) d.parts.push(setSub(t, member, command))
  if (tags !== undefined) d.parts.push(tags())
  if (command.cred !== undefined) {
    d.parts.push(actor.attached ? replies.notAllowed : replies.denied)
  }
  if (command.aux !== undefined) d.parts.push(setAux(t, member, command.aux))
  if (command.react !== undefined) d.parts.push(setReaction(t, member, command.react))
  if (d.parts.length === 0)
    d.parts.push(malformedReply('say what to set: desc, sub, tags, aux or react'))
}

/** Nothing here belongs to who is no member; the rest they may not change (protocol.md 5.7). */
function answerStranger(
  { s, actor, d }: Turn,
  { desc, sub, tags, cred, aux, react }: SetCommand,
): void {
  if (!s.live && s.kind === 'grp') return void d.parts.push(replies.topicNotFound)
  const isOwn = sub?.user === undefined || sub.user === actor.uid
  if (desc !== undefined) d.parts.push(replies.notFound)
  if (sub !== undefined) d.parts.push(isOwn ? replies.notFound : replies.denied)
  for (const part of [tags, cred, aux]) if (part !== undefined) d.parts.push(replies.denied)
  if (react !== undefined) d.parts.push(deniedTo(s, actor.uid, actor.level))
}

function setDesc(t: Turn, member: Member, said: SetDesc, files: SetCommand['files']): CtrlPart {
  const { s, actor, env, d } = t
  const { description } = s
  const isGroup = s.kind === 'grp'
  const change = changeDesc(
    {
      columns: { ...description, ...member.own },
      defaults: description.defaults,
      changeDefaults: changedDefaults,
    },
    // Users who are not attached can only change their own columns (protocol.md 5.7).
    actor.attached ? said : pickColumns(said, ownColumns),
    {
      member: true,
      owner: isGroup && description.owner === actor.uid,
      root: isGroup && actor.level === 'root',
    },
  )
  if ('code' in change) return change
  if (!s.members.hasRoomFor(member, change.columns)) return replies.tooLarge
  const isOwner = isGroup && description.owner === actor.uid && actor.attached
  if (isOwner && listFiles(d.outbox, description, files)) s.touchDescription()
  const { public: before } = description
  const isRedescribed = applyChange(description, change.columns, topicColumns)
  const isForAll = isRedescribed || change.defaults !== description.defaults
  if (isForAll) {
    tellShown(d.outbox, before, description.public)
    if (endsVisits(s, change.defaults)) d.events.push({ kind: 'visits-end' })
    description.defaults = change.defaults
    description.updated = env.now
    s.touchDescription()
  }
  if (!setOwnColumns(t, member, change.columns) && !isForAll) return replies.notModified
  tellUpdate(t, isForAll)
  return replies.ok
}

/** Tells the other sessions of the user, and for public changes all members, attached or not. */
function tellUpdate({ actor, env, d }: Turn, everybody: boolean): void {
  const common = { needs: J, evenAttached: true, at: env.now }
  const own = { ...common, onlyUser: actor.uid, skipSid: actor.sid }
  d.events.push(pres('watchers', 'upd', own))
  if (everybody) d.events.push(pres('watchers', 'upd', { ...common, exceptUser: actor.uid }))
}

function decideTags(t: Turn, member: Member, command: SetCommand): () => CtrlPart {
  const { s, actor } = t
  if (s.kind !== 'grp') return () => (actor.attached ? replies.notAllowed : replies.denied)
  if (!actor.attached || s.description.owner !== member.uid) return () => replies.denied
  const whom = { onlyUser: actor.uid, skipSid: actor.sid, needs: R }
  return setTags(t, command, {
    name: s.name,
    row: s.description,
    touch: () => s.touchDescription(),
    notice: pres('attached', 'tags', whom),
  })
}

/**
 * What members have chosen for how long their topic keeps messages counts from now on. An owner of version 0.1.0 stores
 * their choice, but not beside the times of messages, and may remove it there.
 */
export function followLimit({ description, times, head }: TopicState, now: number): void {
  times.keepFor(chosenLimit(description.aux), head.seq + 1, now)
}

function setAux(t: Turn, member: Member, said: Json): CtrlPart {
  const { s, actor, env, d } = t
  const { description } = s
  if (!actor.attached) return replies.denied
  if (s.kind === 'sys') return replies.notAllowed
  const change = changeColumns(description, { aux: said }, { admin: isAdmin(member.mode) })
  if ('code' in change) return change
  if (!isObject(said) && said !== clearMark) {
    return malformedReply(`aux is an object, or ${clearMark} to clear it`)
  }
  const keep = isObject(said) ? said['keep'] : undefined
  if (keep && keep !== clearMark && chosenLimit(said) === 0) {
    return policy('aux.keep is a number of seconds, from 60 to 315360000, or 0 for no limit')
  }
  const isNewLimit = ![0, chosenLimit(description.aux)].includes(chosenLimit(said))
  if (isNewLimit && s.kind === 'p2p' && !env.limits.p2pDelete) {
    return policy('messages in a chat of two stay on this server (p2p-delete); leave aux.keep out')
  }
  const write = isObject(said) ? said['write'] : undefined
  if (write && write !== clearMark && write !== onlyAdmins) {
    return policy(`aux.write is ${onlyAdmins}, or ${clearMark} to let all members write`)
  }
  // Only the present limit hides them: they cannot be deleted yet.
  const isHiding = env.isTimeInDoubt === true && expiredIn(s, env.now).length > 0
  if (
    isHiding &&
    change.has('aux') &&
    chosenLimit(change.get('aux')) !== chosenLimit(description.aux)
  ) {
    return notNow(
      'the clock of the server is in doubt; change aux.keep in a day, or when the operator has said flotilla clock trust',
    )
  }
  if (!applyChange(description, change, topicColumns)) return replies.notModified
  const expiry = s.trim(env.now, env) // what is hidden by now stays so
  if (expiry !== null) d.events.push(expiry)
  followLimit(s, env.writingTime)
  s.touchDescription()
  d.events.push(pres('attached', 'aux', { needs: R, skipSid: actor.sid }))
  return replies.ok
}
