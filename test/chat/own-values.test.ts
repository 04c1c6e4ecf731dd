import { expect, test } from 'vitest'
import { Devices } from '../../src/chat/devices.ts'
import type { Device } from '../../src/chat/devices.ts'
import type { NewAccount } from '../../src/chat/fact.ts'
import { IdempotencyKeys } from '../../src/chat/idempotency-keys.ts'
import { mergeJson } from '../../src/chat/json-merge.ts'
import { Name } from '../../src/chat/name.ts'
import { UserRecord } from '../../src/chat/user-record.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { liveHeap } from '../session/heap.ts'
import { anna, ben, chat, people, pub, World } from './world.ts'

const length = 100_000
const env = new World().env('')
/** A short text that is a part of a long one, as those are that msgpackr reads or a router finds in an address. */
const cut = (text: string): string =>
  Buffer.from(text.padEnd(length)).toString().slice(0, text.length)
const device = (id: string, lang = ''): Device => ({ id, platform: 'web', lang, at: 1, sid: '' })

/** A chat in which a call rings. */
function ringing(content: string, mime?: unknown): World {
  const w = people()
  w.limits = { ...w.limits, callTimeoutS: 30 }
  for (const uid of [anna, ben]) w.run(uid, chat, { kind: 'sub' })
  const head = JSON.stringify({ webrtc: 'started', mime })
  const outcome = w.run(anna, chat, pub('', { head, content }))
  expect(outcome.events.map(({ kind }) => kind)).toContain('invite')
  return w
}

test.for<[string, (part: string) => unknown]>([
  ['a text in a description', (part) => mergeJson({ fn: 'Lunch' }, { note: part })],
  ['a list in a description', (part) => mergeJson(undefined, { pins: [{ part }] })],
  [
    'a new account',
    (part) => {
      const record = new UserRecord([])
      record.begin({ at: 1, tags: [], login: part, public: { fn: part } } as unknown as NewAccount)
      return record
    },
  ],
  [
    'a name',
    (part) => {
      const name = new Name('nam:alias:lunch', [])
      name.ask({ kind: 'name-claim', holder: part as UserId, epoch: 1 }, env)
      return name
    },
  ],
  [
    'a device',
    (part) => {
      const devices = new Devices(undefined)
      devices.add(device('phone', part))
      return devices
    },
  ],
  ['a call', (part) => ringing(cut(JSON.stringify(part))).entity(chat)],
  [
    'an answer of the API',
    (part) => {
      const keys = new IdempotencyKeys('idk:1', [])
      keys.ask({ kind: 'key-begin', first: { key: 'k', request: 'r', id: 'i', at: 1 } }, env)
      keys.ask({ kind: 'key-end', key: 'k', answer: { user: part } }, env)
      return keys
    },
  ],
])('P10: %s keeps nothing of the text that it was cut from', ([, keep]) => {
  const before = liveHeap()
  const kept = Array.from({ length: 100 }, (_, n) => keep(cut(`usrAbcDefGh${100 + n}`)))
  expect((liveHeap() - before) / kept.length).toBeLessThan(length / 2)
})

test('P10: the devices of a user count for the memory of the cache', () => {
  const record = new UserRecord([])
  const before = record.weight
  for (let n = 0; n < 16; n++) record.devices.add(device(String(n).padEnd(1_024, 'я')))
  expect(record.weight - before).toBeGreaterThan(16 * 2 * 1_024)
})

test('P10: so does the content of a call', () => {
  const weight = (content: string): number => ringing(JSON.stringify(content)).entity(chat).weight()
  expect(weight('x'.repeat(length)) - weight('')).toBeGreaterThanOrEqual(length)
})

test.for<[string, unknown]>([
  ['a long text', 'x'.repeat(length)],
  ['many values', Array.from({ length: 2_000 }, () => ({}))],
])('a call weighs what its mime takes: %s', ([, mime]) => {
  const weightWith = (it: unknown): number => ringing('""', it).entity(chat).weight()
  expect(weightWith(mime) - weightWith(undefined)).toBeGreaterThanOrEqual(length)
})
