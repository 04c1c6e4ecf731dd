import type { EntityResponse } from '../chat/ask.ts'
import { deviceName } from '../chat/devices.ts'
import type { Device } from '../chat/devices.ts'
import { Unanswered, type Topics } from '../edge/topics.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock } from '../ports.ts'
import type { Person } from './check-secret.ts'
import { insist } from './insist.ts'
import type { Session } from './session.ts'

/** How stock apps name themselves if they do not say on what they run (protocol.md 3). */
const agents = [
  ['tindroid', 'android'],
  ['tinodios', 'ios'],
  ['tinodejs', 'web'],
] as const

/** Each pause before a session tries again to take its device from an earlier user is twice as long, from the first to the longest, ms. */
const firstPauseMs = 1_000
const maxPauseMs = 16_000

/** What sessions still have to say about their devices. */
const underWay = new WeakMap<Session, Promise<unknown>>()

/**
 * Claims and log-outs yield to a later login. But if the clock of this node is behind, an earlier one seems later, too, and its
 * user would go on getting notices. So one that has yielded goes once more, with the time of this node. Then it only yields to a
 * login whose time lies between its start and that answer.
 */
export function despiteClocks(topics: Pick<Topics, 'order'>, clock: Clock): Pick<Topics, 'order'> {
  return {
    async order(entity, request, until) {
      const answer = await topics.order(entity, request, until)
      const mayYield = request.kind === 'name-claim' || request.kind === 'device-remove'
      if (!mayYield || answer !== 'later') return answer
      return topics.order(entity, { ...request, now: clock.now() }, until)
    },
  }
}

/**
 * Notices of the user reach this device from now on, and those of whoever had it before do not. They end with a limited
 * login, unless a later one claims the device again. → as `device-add` | 'taken' (another user has this subscription with another key, or has logged in there since)
 */
export async function claimDevice(
  topics: Pick<Topics, 'order'>,
  who: Pick<Person, 'uid' | 'serial' | 'limit'>,
  device: Device,
): Promise<EntityResponse | Unanswered> {
  const { uid, limit } = who
  const mayBeEndpoint = device.id.startsWith('http')
  if (mayBeEndpoint && (await takeFromOther(topics, uid, device)) === 'taken') return 'taken'
  const claim = { kind: 'name-claim', holder: uid, epoch: device.at, takesOver: true } as const
  const claimed = await topics.order(deviceName(device.id), claim)
  if (claimed !== 'ok') return claimed === 'later' ? 'taken' : claimed
  const added = limit === undefined ? device : { ...device, until: limit }
  // A session that has changed the password meanwhile has a new serial.
  return topics.order(uid, { kind: 'device-add', device: added, serial: who.serial })
}

/** Whether the user is the last who logged in on the device. Undefined: nobody can say now. */
export async function isDeviceOf(
  topics: Pick<Topics, 'ask'>,
  uid: UserId,
  { id }: Device,
): Promise<boolean | undefined> {
  const holder = await topics.ask(deviceName(id), { kind: 'name-find' })
  return holder === undefined ? undefined : holder === uid
}

/**
 * Tells the user's account where notices reach this device. `before`: the token that it had until now. Apps repeat this
 * at each connection, so the user loses little if nobody answers. Only a logout is said once, so the node repeats it.
 * The result resolves when it is done; null: there is nothing to tell.
 */
export function tellDevice(session: Session, before = ''): Promise<void> | null {
  const { deps, uid, device: id, lang, sid } = session
  const { options, clock, logger, owed } = deps
  if (before === '' && id === '') return null
  const topics = despiteClocks(deps.topics, clock)
  const device: Device = { id, platform: platformOf(session), lang, at: clock.now(), sid }
  const tell = async (): Promise<void> => {
    // A device is lost without push, too: other nodes may have it, or this one later.
    // The user may log in there again while the request travels, or is repeated.
    const removal = { kind: 'device-remove', id: before, upTo: device.at } as const
    const remove = () =>
      owed.until(topics.order(uid, removal), { request: removal.kind, entity: uid })
    const isLost = before !== '' && (await remove()) instanceof Unanswered
    if (isLost && id === '') await insist({ ...deps, topics }, uid, removal)
    if (id === '') return
    const answer = await (options.takesDevices
      ? claimDevice(topics, session, device)
      : takeFromOther(topics, uid, device))
    takeAgain(answer, firstPauseMs)
  }
  // An earlier user's notices must end. The claim is not repeated: the user may have logged out by another connection since.
  // After so long, a login that seems later is later. So this goes without `despiteClocks`.
  const takeAgain = (answer: EntityResponse | Unanswered, pauseMs: number): void => {
    if (!(answer instanceof Unanswered) || answer.why === 'internal') return
    deps.timers.after(pauseMs, () => {
      if (session.hasEnded || underWay.get(session) !== done) return
      deps.metrics.deviceRetries.add()
      const longer = Math.min(2 * pauseMs, maxPauseMs)
      takeFromOther(deps.topics, uid, device).then((next) => takeAgain(next, longer), failed)
    })
  }
  const failed = (error: unknown): void =>
    logger.error({ error: String(error) }, 'a device could not be registered')
  // In order: whoever logs out right after the login must not be registered afterwards.
  const done = (underWay.get(session) ?? Promise.resolve()).then(tell).catch(failed)
  underWay.set(session, done)
  return done
}

/**
 * Whoever else had the device loses it, but a subscription only to somebody with its secret key: the endpoint alone does not
 * show that it is the same browser. Nothing is stored for `uid`. → as `device-remove`
 */
async function takeFromOther(
  topics: Pick<Topics, 'order'>,
  uid: UserId,
  { id, keys, at }: Device,
): Promise<EntityResponse | Unanswered> {
  const holder = await topics.order(deviceName(id), { kind: 'name-find' })
  if (holder instanceof Unanswered) return holder
  if (typeof holder !== 'string' || holder === uid) return false
  return topics.order(holder, { kind: 'device-remove', id, upTo: at, auth: keys?.auth ?? '' })
}

function platformOf({ platform, userAgent }: Session): string {
  if (platform !== '') return platform
  const agent = userAgent.toLowerCase()
  return agents.find(([name]) => agent.includes(name))?.[1] ?? ''
}
