import type { NodeConfig } from '../config/config.ts'
import type { Hub } from '../edge/hub.ts'
import type { Topics } from '../edge/topics.ts'
import { AskedTopics } from '../hooks/asked-topics.ts'
import { BeforeHook } from '../hooks/before-hook.ts'
import { HookReceiver } from '../hooks/hook-receiver.ts'
import type { HookDeps } from '../hooks/hook-receiver.ts'
import { readHookSettings } from '../hooks/settings.ts'
import { partitionOf } from '../ids/routing-key.ts'
import type { Overhear } from '../owner/owner-topics.ts'
import type { TopicOwner } from '../owner/topic-owner.ts'
import type { DeliveryOptions } from '../partition/deliveries.ts'
import type { Receiver } from '../partition/receiver.ts'
import { Badges } from '../push/badges.ts'
import { reportMs } from '../owner/grace.ts'
import { DeviceSender } from '../push/device-sender.ts'
import { Fcm } from '../push/fcm.ts'
import { NewChats } from '../push/new-chats.ts'
import { PrintedPush, PushWebhook } from '../push/other-ways.ts'
import { pushRoutes } from '../push/push-routes.ts'
import { PushReceiver } from '../push/push-receiver.ts'
import type { PushWay } from '../push/push-way.ts'
import type { Ask } from '../push/questions.ts'
import { Ringing } from '../push/ringing.ts'
import { readPushSettings, readServiceAccount } from '../push/settings.ts'
import type { PushSettings } from '../push/settings.ts'
import { vapidKeys } from '../push/vapid.ts'
import { WebPush } from '../push/web-push.ts'
import { isDeviceOf } from '../session/devices.ts'
import type { HttpRoute } from '../session/http-route.ts'
import type { NodeDeps } from './running-node.ts'

/** Notices wait no longer for clients to come back after a change of owner, however long the grace of presence is, ms. */
const maxReturnMs = 6_000
/** A dead connection is noticed so long after its time is over, ms. */
const noticeMs = 5_000

export interface DeliverySideDeps {
  readonly config: NodeConfig
  readonly node: NodeDeps
  readonly hub: Hub
  readonly owner: TopicOwner
  readonly overhearers: Overhear[]
  readonly partitions: number
}

/** Everything of a node that talks to programs outside the cluster: hooks and push. */
export interface DeliverySide {
  readonly options: DeliveryOptions
  /** What sessions and other senders of messages must use, so that a hook is asked first. */
  readonly topics: Topics
  readonly routes: readonly HttpRoute[]
  /** With which browsers subscribe, base64url. Null: Web Push is not configured. */
  readonly webPushKey: string | null
  /** Sends the notices of new chats, which no other node knows of. Takes `withinMs` at most. */
  drain(withinMs: number): Promise<void>
  close(): void
}

export function deliverySideOf(deps: DeliverySideDeps): DeliverySide {
  const { config, node, hub } = deps
  const { hooks, 'delivery-keep-bytes': keepBytes, 'delivery-keep-s': keepS } = config.options
  const { after, before } = hooks === '' ? {} : readHookSettings(hooks)
  const logger = node.logger.child({ room: 'hooks' })
  const receivers: (Receiver & { close(): void })[] = []
  const ask: HookDeps['ask'] = (entity, question) => hub.askIfReadable(entity, question)
  if (after !== undefined) receivers.push(new HookReceiver(after, { ...node, logger, ask }))
  const asked = before === undefined ? null : new BeforeHook(before, { ...node, logger })
  const push = pushOf(deps)
  if (push !== null) receivers.push(push.receiver)
  return {
    options: { receivers, keepBytes, keepMs: keepS * 1_000 },
    topics: asked === null ? hub : new AskedTopics(hub, asked, node.clock),
    routes: push?.routes ?? [],
    webPushKey: push?.webPushKey ?? null,
    drain: async (withinMs) => push?.newChats.drain(withinMs),
    close() {
      for (const receiver of receivers) receiver.close()
      asked?.close()
    },
  }
}

interface PushSide extends Pick<DeliverySide, 'routes' | 'webPushKey'> {
  readonly receiver: PushReceiver
  readonly newChats: NewChats
}

function pushOf(deps: DeliverySideDeps): PushSide | null {
  const { config, node, hub, owner, overhearers, partitions } = deps
  const { push: path, 'presence-grace-ms': graceMs, 'idle-timeout-ms': idleMs } = config.options
  if (path === '') return null
  const settings = readPushSettings(path)
  const logger = node.logger.child({ room: 'push' })
  const keys = vapidKeys(node.keys.pushKey)
  const sender = new DeviceSender({
    ...node,
    logger,
    ways: waysOf(path, settings, deps),
    isOf: (uid, device) => isDeviceOf(hub, uid, device),
    gone: async (uid, { id, at }) => void (await hub.order(uid, { kind: 'device-remove', id, at })),
  })
  const ask: Ask = (entity, question) => hub.askIfReadable(entity, question)
  const shared = { ...node, logger, sender, ask, hasContent: settings.content !== false }
  const newChats = new NewChats(shared)
  overhearers.push(newChats.hear)
  // Only Firebase brings silent notices, and it takes all tokens of apps.
  const badges = settings.fcm === undefined ? null : new Badges(shared)
  if (badges !== null) overhearers.push(badges.hear, new Ringing(shared).hear)
  const receiver = new PushReceiver({
    ...shared,
    ...(badges && { onNotice: badges.raised }),
    settleMs: Math.min(graceMs, maxReturnMs) + reportMs,
    idleMs: idleMs + noticeMs,
    reads: (topic, uid) => owner.reads(topic, uid),
    owns: (topic) => owner.owns(partitionOf(topic, partitions)),
  })
  const allowsPrivate = settings.privateAddresses === true
  const { clock } = node
  const { publicKey } = keys
  const isWeb = settings.web !== undefined
  return {
    receiver,
    newChats,
    routes: isWeb ? pushRoutes({ topics: hub, clock, publicKey, allowsPrivate }) : [],
    webPushKey: isWeb ? publicKey : null,
  }
}

/** In the order in which they are tried for a device. */
function waysOf(path: string, settings: PushSettings, { node }: DeliverySideDeps): PushWay[] {
  const { web, fcm, webhook, stdout, privateAddresses: allowsPrivate = false } = settings
  const ways: PushWay[] = []
  if (web !== undefined) {
    const keys = vapidKeys(node.keys.pushKey)
    ways.push(new WebPush({ contact: web.contact, keys, allowsPrivate }))
  }
  if (fcm !== undefined) {
    ways.push(new Fcm(readServiceAccount(path, fcm.serviceAccount), node.clock))
  }
  if (webhook !== undefined) ways.push(new PushWebhook(webhook, node.clock))
  if (stdout === true) ways.push(new PrintedPush((line) => process.stdout.write(`${line}\n`)))
  return ways
}
