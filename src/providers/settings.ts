import { dirname, resolve } from 'node:path'
import { httpHeaders, httpUrl, readSettingsFile } from '../config/settings-file.ts'
import { isExternalSource } from '../session/external-ids.ts'

/** Another system signs tokens that say who somebody is. */
export interface JwtSettings {
  /** What its users are called here: `shop` makes `shop:42` of the subject 42. */
  readonly source: string
  /** The `iss` of its tokens. */
  readonly issuer: string
  /** One of the `aud` of its tokens. */
  readonly audience: string
  /** Its public keys: the URL or file of a JSON Web Key Set. */
  readonly keys: string
  /** Signatures that count. Default: RS256, PS256, ES256, EdDSA. */
  readonly algorithms?: readonly string[]
  /** By how much its clock may differ, s. Default: 30. */
  readonly clockSkewS?: number
}

/** A service of the operator that checks secrets, as Tinode's `rest` scheme asks it. */
export interface RestSettings {
  readonly url: string
  /** The endpoint is also the last part of the path. */
  readonly useSeparateEndpoints?: boolean
  readonly headers?: Readonly<Record<string, string>>
}

/** People log in to the chat page with OpenID Connect. */
export interface OpenIdSettings {
  /** What the button on the chat page calls the other system. Default: `source`. */
  readonly name?: string
  /** As for tokens. */
  readonly source: string
  readonly issuer: string
  readonly clientId: string
  readonly clientSecret?: string
  /** The address of the chat page, as browsers see it, without a slash at its end: `https://example.org/team/chat`. */
  readonly page: string
  /** Default: openid profile. */
  readonly scope?: string
}

/** Who else says who somebody is. The file of the option `login-providers` holds this as JSON. */
export interface ProviderSettings {
  readonly jwt?: readonly JwtSettings[]
  readonly rest?: RestSettings
  readonly openid?: OpenIdSettings
}

const text = { type: 'string', minLength: 1 }
const only = { type: 'object', additionalProperties: false }
/** Only those of key pairs: whoever checks a shared secret could sign with it as well. */
const algorithms = 'RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA Ed25519'.split(' ')
const schema = {
  ...only,
  properties: {
    jwt: {
      type: 'array',
      items: {
        ...only,
        required: ['source', 'issuer', 'audience', 'keys'],
        properties: {
          source: text,
          issuer: text,
          audience: text,
          keys: text,
          algorithms: { type: 'array', minItems: 1, items: { enum: algorithms } },
          clockSkewS: { type: 'integer', minimum: 0, maximum: 600 },
        },
      },
    },
    rest: {
      ...only,
      required: ['url'],
      properties: {
        url: httpUrl,
        useSeparateEndpoints: { type: 'boolean' },
        headers: httpHeaders,
      },
    },
    openid: {
      ...only,
      required: ['source', 'issuer', 'clientId', 'page'],
      properties: {
        name: text,
        source: text,
        issuer: httpUrl,
        clientId: text,
        clientSecret: text,
        page: text,
        scope: text,
      },
    },
  },
}

/** Throws an Error that names the file and what is wrong with it. Files in it are relative to it. */
export function readProviderSettings(path: string): ProviderSettings {
  const { jwt = [], ...rest } = readSettingsFile(path, schema) as ProviderSettings
  const sources = [...jwt, ...(rest.openid === undefined ? [] : [rest.openid])]
  for (const { source } of sources) {
    if (isExternalSource(source)) continue
    throw new Error(
      `${path}: the source "${source}" is not 2 to 16 small letters, digits and _, or is taken`,
    )
  }
  const issuers = jwt.map((one) => one.issuer)
  if (new Set(issuers).size < issuers.length)
    throw new Error(`${path}: two entries have one issuer`)
  const located = (keys: string): string =>
    keys.includes('://') ? keys : resolve(dirname(path), keys)
  return {
    ...rest,
    ...(rest.openid && { openid: { ...rest.openid, page: pageOf(rest.openid, path) } }),
    jwt: jwt.map((one) => ({ ...one, keys: located(one.keys) })),
  }
}

/** Its path is written into a cookie, a page and a script, so it has only characters that mean nothing there. */
function pageOf({ page }: OpenIdSettings, file: string): string {
  const isPlain = /^https?:\/\/[^/\\?#]+(\/[\w.~%-]+)*\/?$/.test(page) && URL.canParse(page)
  if (isPlain) return page.replace(/\/$/, '')
  throw new Error(
    `${file}: openid.page is not the address of a chat page. Write it like https://chat.example.org or https://example.org/team/chat`,
  )
}
