import { createRequire } from 'node:module'
import type AddressParser from 'nodemailer/lib/addressparser'
import { httpHeaders, httpUrl, readSettingsFile } from '../config/settings-file.ts'
import type { CodeTexts } from './texts.ts'

/** How codes reach people. The file of the option `code-delivery` holds this as JSON. */
export interface CodeSettings {
  readonly email?: {
    /** `smtps://user:password@host`, or `smtp://host:587`, which turns to TLS where the server offers it. */
    readonly smtp: string
    /** The sender, as it stands in the mail: `Chat <no-reply@example.org>`. */
    readonly from: string
  }
  readonly tel?: {
    /** Gets a POST with `{to, text, code, purpose, lang}` as JSON, and answers with a status below 300. */
    readonly webhook: string
    readonly headers?: Readonly<Record<string, string>>
  }
  /** Replace the standard texts. */
  readonly texts?: CodeTexts
}

const text = { type: 'string', minLength: 1 }
const only = { additionalProperties: false }
/** People who get a message without the code can do nothing. */
const withCode = { type: 'string', pattern: '\\{code\\}', description: 'a text with {code} in it' }
const body = {
  type: 'object',
  ...only,
  required: ['subject', 'text'],
  properties: { subject: text, text: withCode },
}
/** `de`, `de-AT`, `de_AT`. Under any other name nobody would get the text. */
const language = '^[A-Za-z]{2,3}([-_][A-Za-z0-9]{2,8})*$'
const schema = {
  type: 'object',
  ...only,
  properties: {
    email: {
      type: 'object',
      ...only,
      required: ['smtp', 'from'],
      properties: { smtp: { type: 'string', pattern: '^smtps?://' }, from: text },
    },
    tel: {
      type: 'object',
      ...only,
      required: ['webhook'],
      properties: {
        webhook: httpUrl,
        headers: httpHeaders,
      },
    },
    texts: {
      type: 'object',
      ...only,
      patternProperties: {
        [language]: { type: 'object', ...only, properties: { proof: body, reset: body } },
      },
    },
  },
}

/** Throws an Error that names the file and what is wrong with it. */
export function readCodeSettings(path: string): CodeSettings {
  const settings = readSettingsFile(path, schema) as CodeSettings
  if (settings.email === undefined) return settings
  if (!namesServer(settings.email.smtp)) {
    throw new Error(
      `${path}: email.smtp must be a URL such as smtps://user:password@mail.example.org. In user and password write / as %2F, ? as %3F, # as %23 and % as %25`,
    )
  }
  if (!namesSender(settings.email.from)) {
    throw new Error(
      `${path}: email.from must be an address such as Chat <no-reply@example.org>. Put a name with @ in double quotes, and nothing after >`,
    )
  }
  return settings
}

/** Otherwise nodemailer would refuse every mail. Its parser takes 15 ms to load, which nodes without mail are spared. */
function namesSender(from: string): boolean {
  const parse: typeof AddressParser = createRequire(import.meta.url)('nodemailer/lib/addressparser')
  return parse(from, { flatten: true }).some(({ address }) => address !== '')
}

/** `/`, `?` or `#` in a password end the name of the host before the `@`. Node would print such a URL, password and all. */
function namesServer(url: string): boolean {
  if (!URL.canParse(url)) return false
  const { hostname, pathname, search, hash } = new URL(url)
  return hostname !== '' && !`${pathname}${search.split('=')[0]}${hash}`.includes('@')
}
