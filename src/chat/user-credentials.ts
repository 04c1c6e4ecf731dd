import type { UserId } from '../ids/user-id.ts'
import { tellTags } from './aliases.ts'
import { erasedEpoch } from './claim-request.ts'
import type { Credential } from './command.ts'
import type { EntityResult, Env } from './entity.ts'
import type { OutboxItem } from './outcome.ts'
import type { CodeRequest, Proved } from './proved-addresses.ts'
import { draft, malformedReply, policy, replies, respond } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { pres } from './turn.ts'
import type { Account, UserRecord } from './user-record.ts'
import type { MeTurn } from './user-set.ts'

/** What sessions ask about codes and addresses (protocol.md 8.5, 8.6). Null: not this user's. */
export function answerCode(
  uid: UserId,
  record: UserRecord,
  ask: CodeRequest,
  { now }: Env,
): EntityResult {
  const { account, credentials } = record
  if (account === null) return respond(null)
  if (ask.kind === 'proof-add') return prove(uid, record, account, ask)
  if (ask.kind === 'proof-find') return respond(carries(account, ask))
  if (ask.kind === 'proof-or-free')
    return respond(carries(account, ask), freeUnused(uid, record, account, ask))
  if (account.state !== 'ok') return respond(null)
  switch (ask.kind) {
    case 'code-create': {
      const { purpose, meth, val, hash, longHash } = ask
      // Only a proved address can set a new password, and only who has a login name has one.
      const isTheirs = account.login !== undefined && credentials.has(meth, val)
      if (purpose === 'reset' && !isTheirs) return respond(null)
      return respond(credentials.create(purpose, { meth, val }, hash, now, longHash))
    }
    case 'code-pending':
      return respond(credentials.pending(ask.meth, now))
    case 'code-check': {
      const checked = credentials.check(ask, now)
      if (typeof checked === 'string') return respond(checked)
      const { login = '', level, serial, epoch = 0 } = account
      return respond({ ...checked, login, level, serial, epoch })
    }
  }
}

/** The address belongs to nobody else: its name was claimed in this epoch. It becomes a tag of the user. */
function prove(
  uid: UserId,
  record: UserRecord,
  account: Account,
  { meth, val, epoch, serial = account.serial }: Extract<CodeRequest, { kind: 'proof-add' }>,
): EntityResult {
  const { credentials } = record
  const refused = (why: string | null): EntityResult =>
    respond(why, freeUnused(uid, record, account, { meth, val }, epoch))
  if (account.state !== 'ok') return refused(null)
  if (credentials.has(meth, val)) return respond('ok')
  if (serial < account.serial) return refused('denied')
  if ((account.epoch ?? 0) !== epoch) return refused('stale')
  if (!credentials.add({ meth, val })) return refused('too-many')
  const tag = `${meth}:${val}`
  const d = draft()
  account.tags = [...account.tags, tag].sort()
  tellTags(d, uid, { tags: account.tags, added: [tag], removed: [] }, epoch)
  record.touchAccount()
  const events = [pres('attached', 'tags', {})]
  return { response: 'ok', events, outbox: d.outbox }
}

/** The user has proved the address, or has it from a login service. */
function carries({ tags }: Account, { meth, val }: Proved): boolean {
  return tags.includes(`${meth}:${val}`)
}

/**
 * Frees the name of an address that was claimed up to `epoch`, and has not become the user's. That epoch ends, so a proof
 * that is still on its way has to claim again. A deleted account takes no proof, and its restore claims in the next epoch.
 */
function freeUnused(
  uid: UserId,
  record: UserRecord,
  account: Account,
  { meth, val }: Proved,
  epoch = account.epoch ?? 0,
): OutboxItem[] {
  if (carries(account, { meth, val })) return []
  if (account.state !== 'del' && epoch === (account.epoch ?? 0)) {
    account.epoch = epoch + 1
    record.touchAccount()
  }
  const last = account.erased === true ? erasedEpoch : epoch
  return [{ to: `nam:${meth}:${val}`, fact: { kind: 'name-free', holder: uid, epoch: last } }]
}

/** `{del cred}`: forgets an address. One that the account must have stays, unless there is another. */
export function deleteCredential(t: MeTurn, cred: Credential | undefined): CtrlPart {
  const { uid, record, account, actor, d } = t
  const { credentials } = record
  const { meth = '', val = '' } = cred ?? {}
  if (meth === '' || val === '') {
    return malformedReply('cred has meth and val, as {"meth": "email", "val": "ann@example.com"}')
  }
  const isLower = actor.level !== account.level && actor.level !== 'root' // protocol.md 8.6
  if (!actor.attached || isLower) return replies.denied
  const isLast = credentials.proved.filter((it) => it.meth === meth).length === 1
  if (account.needs?.includes(meth) === true && isLast && credentials.has(meth, val)) {
    return policy(`an account must have a proved address of the kind "${meth}"`)
  }
  const wasProved = credentials.remove({ meth, val })
  if (wasProved === null) return replies.noAction
  if (!wasProved) return replies.ok
  const removed = [`${meth}:${val}`]
  account.tags = account.tags.filter((tag) => !removed.includes(tag))
  account.epoch = tellTags(d, uid, { tags: account.tags, added: [], removed }, account.epoch)
  record.touchAccount()
  // Also for the session that asked: apps send their old tags back with the next change, which would be refused.
  d.events.push(pres('attached', 'tags', {}))
  return replies.ok
}

/** Methods by which a new user still has to prove an address before they can log in. */
export function unproved({ account, credentials }: UserRecord): readonly string[] {
  return (account?.needs ?? []).filter((meth) => !credentials.has(meth))
}
