import { expect, test } from 'vitest'
import type { Entity } from '../src/chat/entity.ts'
import { Attachment } from '../src/edge/attachment.ts'
import { listenerBytes, topicBytes } from '../src/edge/heap-room.ts'
import type { ProxyDeps } from '../src/edge/proxy-deps.ts'
import { ProxyTopic } from '../src/edge/proxy-topic.ts'
import type { UserId } from '../src/ids/user-id.ts'
import { userIdFromHalves } from '../src/ids/user-id.ts'
import { OwnerTopic } from '../src/owner/owner-topic.ts'
import type { OwnerTopicDeps } from '../src/owner/owner-topic.ts'
import { anna, ben, chat, people, team } from './chat/world.ts'
import type { World } from './chat/world.ts'
import { liveHeap } from './session/heap.ts'
import { quick } from './topic/proxy-world.ts'

// Memory for topics limits how many users a node serves (decision 0034), and its bounds go by estimates. These tests hold the
// estimates to what V8 takes. They count the heap of their process, so they have one of their own.

/** About so much is made for one measurement, bytes. */
const partBytes = 5_000_000

/** Bytes that each result keeps. The median of five parts, because V8 compiles meanwhile, and drops what earlier tests have left. */
function bytesOf(make: () => object, count: number): number {
  const kept: object[] = []
  const parts = Array.from({ length: 5 }, () => {
    const before = liveHeap()
    for (let i = 0; i < count; i++) kept.push(make())
    return (liveHeap() - before) / count
  })
  expect(kept).toHaveLength(5 * count)
  return parts.toSorted((a, b) => a - b)[2]!
}

/** An estimate may be generous: it also stands for the names and the places in maps, which are left out here. */
function expectAbout(make: () => object, estimate: number): void {
  const bytes = bytesOf(make, Math.ceil(partBytes / estimate))
  expect(bytes).toBeLessThan(estimate)
  expect(bytes).toBeGreaterThan(estimate / 2)
}

function write(w: World, topic: string, uid: UserId, messages: number): void {
  const plain = { kind: 'pub', hash: 0xffff_ffff, head: null, content: '1', noecho: false } as const
  for (let n = 1; n <= messages; n++) {
    const repeatable = n > messages - 10 ? { requestHash: n + Number(uid === ben) * 1_000 } : {}
    w.run(uid, topic, { ...plain, producer: `of-${uid}`, n, ...repeatable })
  }
}

function chatOfTwo(messages: number): () => Entity {
  const w = people()
  for (const uid of [anna, ben]) w.run(uid, chat, { kind: 'sub' })
  for (const uid of [anna, ben]) write(w, chat, uid, messages)
  return () => w.reopened(chat)
}

function groupOf(members: number): () => Entity {
  const w = people()
  w.limits = { ...w.limits, maxSubscriberCount: members }
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  for (let i = 1; i < members; i++) {
    const uid = userIdFromHalves(1, i)
    w.account(uid)
    w.run(uid, team, { kind: 'sub' })
  }
  return () => w.reopened(team)
}

test.each([
  ['a chat in which nobody has written', chatOfTwo(0)],
  ['a chat in which both have written once', chatOfTwo(1)],
  ['a chat in which both have written ten times', chatOfTwo(10)],
  ['a chat in which both have written 300 times', chatOfTwo(300)],
  ['a group of 20', groupOf(20)],
])('%s takes about what it weighs', (_, open) => {
  expectAbout(open, open().weight())
})

const all = 0x0f

test('a chat whose two users are online takes about its price at the owner', () => {
  const deps = { gathered() {} } as unknown as OwnerTopicDeps
  const open = (): OwnerTopic => {
    const topic = new OwnerTopic(chat, deps)
    for (const [i, uid] of [anna, ben].entries()) {
      topic.presence.watch(i + 1, [uid, 'an app'])
      topic.knows(uid, all, false)
      topic.watched(i + 1, [uid, 'an app'], undefined)
    }
    expect(topic.online(ben)).toBe(true)
    topic.take()
    return topic
  }
  expectAbout(open, topicBytes + 2 * listenerBytes)
})

test('so does its proxy, where one of them has it open', () => {
  const deps = { translated: new Set() } as unknown as ProxyDeps
  const session = { ...quick, sid: 'one', uid: anna, deliver: () => true }
  const open = (): ProxyTopic => {
    const proxy = new ProxyTopic(chat, 1, deps)
    proxy.watch([anna, 'an app'])
    proxy.watched(1, 0, [[anna, all, all, true, false]])
    const attachment = new Attachment(session, false)
    proxy.sessions.set(session.sid, attachment)
    proxy.enter(attachment, 0, 0)
    expect(attachment.live).toBe(true)
    return proxy
  }
  expectAbout(open, topicBytes + 2 * listenerBytes)
})

test('producers weigh the same when they are read anew, and nothing when they have ended', () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  const before = w.entity(team).weight()
  const plain = { kind: 'pub', hash: 1, head: null, content: '1', noecho: false } as const
  for (let n = 1; n <= 400; n += 3) w.run(anna, team, { ...plain, producer: 'p', n, alone: true })
  expect(w.entity(team).weight()).toBeGreaterThan(before + 5_000)
  expect(w.reopened(team).weight()).toBe(w.entity(team).weight())
  w.ask(team, { kind: 'producer-end', uid: anna, producer: 'p' })
  expect(w.entity(team).weight()).toBe(before)
})
