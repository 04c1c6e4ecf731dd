import { modeText } from '../chat/access-mode.ts'
import { columns, descColumns, pickColumns } from '../chat/columns.ts'
import type { DescColumns } from '../chat/columns.ts'
import type { AuthLevel, Json, SetDesc } from '../chat/command.ts'
import type { NewAccount } from '../chat/fact.ts'
import { mergeJson } from '../chat/json-merge.ts'
import type { Proved } from '../chat/proved-addresses.ts'
import { changedUserDefaults, newUserDefaults } from '../chat/rights.ts'
import { aliasesOf, isImmutable, normalTags } from '../chat/tag-list.ts'
import type { UserId } from '../ids/user-id.ts'
import { maxTagLength, minTagLength } from './session-options.ts'
import type { SessionOptions } from './session-options.ts'
import { malformed, refusal } from './refusal.ts'
import type { Extra } from './dispatch.ts'
import type { Refusal } from './refusal.ts'
import type { AccBody } from './verbs/acc.ts'
import { attachmentsOf, descOf, givenTags, tooManyFiles } from './set-parts.ts'

/** The account that an `{acc}` asks for, or why it is refused (protocol.md 8.4). */
export function newAccountOf(
  body: AccBody,
  who: {
    readonly uid: UserId
    readonly level: AuthLevel
    readonly login: string
    readonly at: number
    readonly needs: readonly string[]
    readonly addresses: readonly Proved[]
  },
  options: SessionOptions,
  extra: Extra,
): NewAccount | Refusal {
  const files = attachmentsOf(extra)
  if (files === null) return tooManyFiles
  const desc = descOf(body.desc ?? {})
  const defacs = changedUserDefaults(newUserDefaults, desc.defacs ?? {})
  if (defacs === null) return malformed('desc.defacs has letters of JRWPASD, or N')
  const { maxTagCount } = options
  const tags = normalTags(givenTags(body.tags ?? []), { maxTagCount, minTagLength, maxTagLength })
  // Unique tags are set by `{set tags}`, which claims their names first.
  if (tags.some(isImmutable) || aliasesOf(tags).length > 0)
    return refusal('denied', { what: 'tags' })
  if (who.login !== '' && options.loginAsTag) tags.push('basic:' + who.login)
  return {
    uid: who.uid,
    level: who.level,
    at: who.at,
    ...(who.login === '' ? {} : { login: who.login }),
    ...columnsOf(desc),
    defacs,
    tags,
    ...files,
    ...(who.needs.length === 0 ? {} : { needs: who.needs }),
    ...(who.addresses.length === 0 ? {} : { addresses: who.addresses }),
  }
}

/** The description of a new account in the answer to its creator. */
export function describe(account: NewAccount): { readonly [key: string]: Json } {
  const { auth, anon } = account.defacs
  return {
    created: account.at,
    updated: account.at,
    defacs: { auth: modeText(auth), anon: modeText(anon) },
    ...pickColumns(account, descColumns),
  }
}

/**
 * The columns that a new user may write. The web app sends "clear this" for fields that a new
 * account does not have yet. Merged with nothing, these disappear.
 */
function columnsOf(desc: SetDesc): DescColumns {
  const written = descColumns.filter((name) => columns[name].writer !== 'root')
  const merged = written.map((name) => [name, mergeJson(undefined, desc[name])] as const)
  return pickColumns(Object.fromEntries(merged) as DescColumns, written)
}
