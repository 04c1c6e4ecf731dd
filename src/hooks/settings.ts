import { httpHeaders, httpUrl, readSettingsFile } from '../config/settings-file.ts'

/** Events that a receiver may want, as they are named in the settings. */
export const hookEvents = ['message', 'member', 'topic', 'account', 'presence'] as const
export type HookEvents = (typeof hookEvents)[number]

interface HookAddress {
  readonly url: string
  /** `whsec_…`; two while one replaces the other. */
  readonly secret: string | readonly string[]
  readonly headers?: Readonly<Record<string, string>>
}

/** The file of the option `hooks` holds this as JSON. */
export interface HookSettings {
  /** Hears of what has happened. */
  readonly after?: HookAddress & {
    /** Missing: all but presence. */
    readonly events?: readonly HookEvents[]
  }
  /** Is asked about each message before it is stored. */
  readonly before?: HookAddress & {
    /** How long a message waits for the answer, ms. Missing: 1,000. */
    readonly deadlineMs?: number
    /** What becomes of a message if no useful answer comes in time. */
    readonly onFailure: 'accept' | 'refuse'
  }
}

/** The secret that a program of the operator shares with the cluster. */
export const webhookSecret = {
  type: 'string',
  pattern: '^whsec_[A-Za-z0-9+/]{32,}={0,2}$',
  description: 'whsec_ and 32 random bytes; make one with: echo whsec_$(openssl rand -base64 32)',
} as const
const address = {
  url: httpUrl,
  secret: {
    anyOf: [webhookSecret, { type: 'array', items: webhookSecret, minItems: 1, maxItems: 2 }],
  },
  headers: httpHeaders,
}
const schema = {
  type: 'object',
  additionalProperties: false,
  properties: {
    after: {
      type: 'object',
      additionalProperties: false,
      required: ['url', 'secret'],
      properties: { ...address, events: { type: 'array', items: { enum: hookEvents } } },
    },
    before: {
      type: 'object',
      additionalProperties: false,
      required: ['url', 'secret', 'onFailure'],
      properties: {
        ...address,
        deadlineMs: { type: 'integer', minimum: 10, maximum: 3_000 },
        onFailure: { enum: ['accept', 'refuse'] },
      },
    },
  },
}

/** Throws an Error that names the file and what is wrong with it. */
export function readHookSettings(path: string): HookSettings {
  return readSettingsFile(path, schema) as HookSettings
}

export function secretsOf({ secret: one }: HookAddress): readonly string[] {
  return typeof one === 'string' ? [one] : one
}
