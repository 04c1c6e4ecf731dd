import { dirname, resolve } from 'node:path'
import { httpHeaders, httpUrl, readSettingsFile } from '../config/settings-file.ts'
import { webhookSecret } from '../hooks/settings.ts'

/** How notices reach the devices of people who are away. The file of the option `push` holds this as JSON. */
export interface PushSettings {
  /** Web Push: browsers, and phones with UnifiedPush. */
  readonly web?: {
    /** `mailto:` or `https:`. Push services write there if something is wrong with what this cluster sends. */
    readonly contact: string
  }
  /** Firebase Cloud Messaging, for the tokens of apps. */
  readonly fcm?: {
    /** The key file of a service account, as Google made it. Relative to this file. */
    readonly serviceAccount: string
  }
  /** Gets a signed POST for each token that has no other way. */
  readonly webhook?: {
    readonly url: string
    readonly secret: string
    readonly headers?: Readonly<Record<string, string>>
  }
  /** Notices without another way are printed, one line of JSON each. For development. */
  readonly stdout?: boolean
  /** False: notices hold neither text nor names, only where something waits. */
  readonly content?: boolean
  /** True: subscriptions may name private addresses. For development. */
  readonly privateAddresses?: boolean
}

/** What is needed of a service account's key file. */
export interface ServiceAccount {
  readonly project_id: string
  readonly client_email: string
  readonly private_key: string
  readonly token_uri: string
  /** Missing: Google's. For tests, and for servers that speak the same protocol. */
  readonly fcm_uri?: string
}

const text = { type: 'string', minLength: 1 }
const flag = { type: 'boolean' }
const only = { type: 'object', additionalProperties: false }
const schema = {
  ...only,
  properties: {
    web: {
      ...only,
      required: ['contact'],
      properties: { contact: { type: 'string', pattern: '^(mailto:.+@|https://).+' } },
    },
    fcm: { ...only, required: ['serviceAccount'], properties: { serviceAccount: text } },
    webhook: {
      ...only,
      required: ['url', 'secret'],
      properties: {
        url: httpUrl,
        secret: webhookSecret,
        headers: httpHeaders,
      },
    },
    stdout: flag,
    content: flag,
    privateAddresses: flag,
  },
}
const accountSchema = {
  type: 'object',
  required: ['project_id', 'client_email', 'private_key', 'token_uri'],
  properties: { project_id: text, client_email: text, private_key: text, token_uri: text },
}

/** Throws an Error that names the file and what is wrong with it. */
export function readPushSettings(path: string): PushSettings {
  return readSettingsFile(path, schema) as PushSettings
}

/** `path`: of the settings that name the account. */
export function readServiceAccount(path: string, serviceAccount: string): ServiceAccount {
  return readSettingsFile(resolve(dirname(path), serviceAccount), accountSchema) as ServiceAccount
}
