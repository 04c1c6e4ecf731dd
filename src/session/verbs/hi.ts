import { ownStart } from '../../chat/short-card.ts'
import { clientProtocol } from '../../wire/versions.ts'
import { maxTagLength, minTagLength, oldestVersion } from '../session-options.ts'
import { iceServers } from '../ice-servers.ts'
import { tellDevice } from '../devices.ts'
import { malformed, refusal } from '../refusal.ts'
import type { Refusal } from '../refusal.ts'
import { flag, shape, text } from '../schema.ts'
import type { Maybe } from '../schema.ts'
import type { VerbHandler } from '../dispatch.ts'
import type { Session } from '../session.ts'
import type { Json } from '../../chat/command.ts'
import { clearMark } from '../../chat/json-merge.ts'

/** So many characters of what clients say about themselves are kept. */
const maxUserAgent = 256
const maxDevice = 1_024
const maxLang = 35
const maxPlatform = 16
/** Shorter ones save nothing: every session is pinged more often than that. */
const minHeartbeatS = 60
/** A session in the background that stays for so long is one like any other, ms (protocol.md 6.4). */
const backgroundMs = 5_000

interface HiBody {
  id?: Maybe<string>
  ver?: Maybe<string>
  ua?: Maybe<string>
  dev?: Maybe<string>
  lang?: Maybe<string>
  platf?: Maybe<string>
  bkg?: Maybe<boolean>
}

/**
 * The first message of a client. This node always answers it by itself and at once: a client whose
 * `{hi}` fails repeats it a thousand times per second (protocol.md 12.2).
 */
export const hi: VerbHandler = {
  isWellFormed: shape({
    id: text,
    ver: text,
    ua: text,
    dev: text,
    lang: text,
    platf: text,
    bkg: flag,
  }),
  run(session, body: HiBody, extra) {
    if (session.state === 'new') {
      session.knowsNotices = extra?.notices === true
      return greet(session, body, extra?.heartbeat ?? null)
    }
    if (body.ver && versionOf(body.ver) !== session.version) return refusal('out-of-sequence')
    if (session.state !== 'auth') return refusal('auth-required')
    if (body.lang) session.lang = cut(body.lang, maxLang)
    const id = body.id ?? undefined
    const before = session.device
    if (setDevice(session, body.dev)) {
      // As an open request, so that a client cannot bring changes faster than they are stored.
      void tellDevice(session, before)?.then(session.begin(false))
      return session.reply(id, undefined, 200, 'ok')
    }
    return session.reply(id, undefined, 201, 'created')
  },
}

function greet(session: Session, body: HiBody, heartbeatS: number | null): Refusal | void {
  const version = versionOf(body.ver ?? '')
  if (version === null) return malformed('ver is the version of the protocol, such as 0.25')
  if (version < oldestVersion.major * 1_000 + oldestVersion.minor) return refusal('old-version')
  session.userAgent = cut(body.ua ?? '', maxUserAgent)
  session.lang = cut(body.lang ?? '', maxLang)
  session.platform = cut(body.platf ?? '', maxPlatform)
  setDevice(session, body.dev)
  if (body.bkg === true) session.foregroundAt = session.deps.clock.monotonic() + backgroundMs
  session.greeted(version)
  const { greeting } = session
  const text = greeting === 201 ? 'created' : 'ok'
  const params = { ...paramsOf(session), ...restOf(session, heartbeatS) }
  session.reply(body.id ?? undefined, undefined, greeting, text, params)
}

/** The beginning, in whole characters. */
function cut(said: string, most: number): string {
  return said.length <= most ? said : ownStart(said, most)
}

/** Grants the heartbeat that the client asks for, within bounds. Polls are signs of life anyway. */
function restOf(session: Session, asked: number | null): { heartbeat?: number } {
  if (asked === null || session.greeting === 200) return {}
  const { maxHeartbeatS } = session.deps.options
  const heartbeat = Math.min(Math.max(asked, minHeartbeatS), maxHeartbeatS)
  session.rests(heartbeat * 1_000)
  return { heartbeat }
}

/** Reads `v0.25.3-beta` and the like as major × 1000 + minor. Null if it is no version. */
export function versionOf(text: string): number | null {
  const match = versionPattern.exec(text)
  return match === null ? null : Number(match[1]) * 1_000 + Number(match[2])
}

const versionPattern = /^v?(\d{1,3})\.(\d{1,3})(\.\d{1,9})?([-+.].{0,64})?$/

/** Returns true if the device has changed. The single character U+2421 removes it. */
function setDevice(session: Session, said: string | null | undefined): boolean {
  if (said === undefined || said === null || said === '') return false
  const device = said === clearMark ? '' : cut(said, maxDevice)
  const isNew = device !== session.device
  session.device = device
  return isNew
}

function paramsOf({ deps, sid, knowsReactions }: Session): { readonly [key: string]: Json } {
  const { options, clock, codes } = deps
  const { ice, callTimeoutS: callTimeout } = options
  // Apps offer calls only if they are told of servers.
  const calls =
    ice.urls.length === 0 ? {} : { iceServers: iceServers(ice, sid, clock.now()), callTimeout }
  return {
    ver: clientProtocol,
    build: options.build,
    maxMessageSize: options.maxMessageBytes,
    maxSubscriberCount: options.maxSubscriberCount,
    minTagLength,
    maxTagLength,
    maxTagCount: options.maxTagCount,
    maxFileUploadSize: options.maxFileBytes,
    reqCred: codes === null || codes.required.length === 0 ? null : { auth: [...codes.required] },
    msgDelAge: options.messageDeleteAgeS,
    ...(options.keepMessagesS === 0 ? {} : { msgKeepAge: options.keepMessagesS }),
    ...(options.keepMessages === 0 ? {} : { msgKeepCount: options.keepMessages }),
    ...calls,
    ...(knowsReactions ? { reactions: [...options.reactions] } : {}),
  }
}
