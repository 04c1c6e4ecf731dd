import type { TopicName } from '../ids/topic-name.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { deviceName } from './devices.ts'
import type { Row } from './entity.ts'
import type { Fact } from './fact.ts'
import { usageOf } from './file-manifest.ts'
import type { OutboxItem } from './outcome.ts'
import { loginNameOf } from './name.ts'
import type { Held } from './name.ts'
import { aliasesOf, isUnique } from './tag-list.ts'
import { tables } from './tables.ts'
import { decodeDescription, selfKeys } from './topic-rows.ts'
import { UserRecord } from './user-record.ts'
import type { Account } from './user-record.ts'

/**
 * The entities that a row of a user or topic speaks of: login names, external ids, proved addresses, devices, tags, the user's files. Their own rows have only
 * hashes of their names.
 */
export function namesInRow(name: TopicName, row: Row): string[] {
  if (row.table !== tables.self) return []
  const uid = parseUserId(name)
  if (uid === null) {
    return row.key[0] === selfKeys.description[0] ? tagNames(decodeDescription(row.value).tags) : []
  }
  const { account, credentials, devices } = new UserRecord([row])
  if (account !== null) return accountNames(uid, account)
  const addresses = credentials.proved.map(({ meth, val }) => `nam:${meth}:${val}`)
  return [...addresses, ...devices.all.map(({ id }) => deviceName(id))]
}

/** The same, of something that one entity has told another. */
export function namesInFact({ to, fact }: OutboxItem): string[] {
  if (fact.kind === 'account') return accountNames(fact.account.uid, fact.account)
  return fact.kind === 'secret-changed' ? [to, ...namesOfLogin(fact)] : [to]
}

/**
 * The rows that the unique names of an account need, as far as it knows them. No password fits the empty secret. An address
 * that a login service gave has no name, and a device claims its own whenever it connects.
 */
export function claimsOf(
  holder: UserId,
  account: Account,
  { credentials }: UserRecord,
): (readonly [name: string, row: Held])[] {
  const { level, serial, epoch = 0, tags } = account
  const login: Held = { holder, secret: '', level, epoch: serial }
  const addresses = credentials.proved.map(({ meth, val }) => `${meth}:${val}`)
  return [
    ...namesOfLogin(account).map((name) => [name, login] as const),
    ...[...aliasesOf(tags), ...addresses].map((tag) => [`nam:${tag}`, { holder, epoch }] as const),
  ]
}

/** Who has sent a fact. Null: the fact does not say. */
export function senderOf(fact: Fact, to: string): string | null {
  switch (fact.kind) {
    case 'login-level':
    case 'name-free':
      return fact.holder
    case 'list':
      return fact.topic
    case 'account':
      return namesOfLogin(fact.account)[0] ?? null
    case 'secret-changed':
      return namesOfLogin(fact)[0] ?? null
    case 'tag':
      return fact.target
    case 'user-state':
    case 'card-changed':
      return fact.uid
    case 'files-released':
      return to
    case 'audit':
    case 'file-named':
    case 'file-usage':
      return null
  }
}

/** What somebody logs in with, or what another system calls them. */
interface LoginNames {
  readonly login?: string
  readonly externalId?: string
}

function accountNames(
  uid: UserId,
  account: LoginNames & { readonly tags: readonly string[] },
): string[] {
  return [...namesOfLogin(account), usageOf(uid), ...tagNames(account.tags)]
}

function namesOfLogin({ login, externalId }: LoginNames): string[] {
  const names = login === undefined ? [] : [loginNameOf(login)]
  return externalId === undefined ? names : [...names, `nam:${externalId}`]
}

function tagNames(tags: readonly string[]): string[] {
  return tags.flatMap((tag) => (isUnique(tag) ? [`tag:${tag}`, `nam:${tag}`] : [`tag:${tag}`]))
}
