import { expect, test } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { deviceName, maxDevices } from '../../src/chat/devices.ts'
import type { Device, NoticeTargets } from '../../src/chat/devices.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { anna, ben, people, team } from './world.ts'
import type { World } from './world.ts'

/** As a session does after a login (session/devices.ts). */
function register(w: World, uid: UserId, id = 'phone', sid = 'one'): Device {
  const device: Device = { id, platform: 'android', lang: 'en', at: ++w.now, sid }
  const claim = { kind: 'name-claim', holder: uid, epoch: device.at, takesOver: true } as const
  expect(w.ask(deviceName(id), claim)).toBe('ok')
  expect(w.ask(uid, { kind: 'device-add', device })).toBe(true)
  return device
}

const holder = (w: World, id = 'phone'): unknown => w.ask(deviceName(id), { kind: 'name-find' })
const known = (w: World, uid: UserId): string[] =>
  (w.ask(uid, { kind: 'notice', topic: team, seen: [] }) as NoticeTargets).devices.map(
    ({ id }) => id,
  )

test('a device is that of whoever logged in there last', () => {
  const w = people()
  const before = register(w, anna)
  register(w, ben)
  expect(holder(w)).toBe(ben)
  // Anna's account learns it at the next notice, and what it gives up is not Ben's registration.
  expect(w.ask(anna, { kind: 'device-remove', id: 'phone', at: before.at })).toBe(true)
  expect([holder(w), known(w, anna), known(w, ben)]).toEqual([ben, [], ['phone']])
})

test('who comes back at the same moment keeps the device', () => {
  const w = people()
  const before = register(w, anna)
  register(w, anna, 'phone', 'two')
  expect(w.ask(anna, { kind: 'device-remove', id: 'phone', at: before.at })).toBe(false)
  w.fact(deviceName('phone'), { kind: 'name-free', holder: anna, epoch: before.at })
  expect([holder(w), known(w, anna)]).toEqual([anna, ['phone']])
})

test.for<[string, (w: World) => void]>([
  ['logs out', (w) => w.ask(anna, { kind: 'device-remove', id: 'phone' })],
  ['is logged out', (w) => w.ask(anna, { kind: 'revoke', by: '' })],
  ['is suspended', (w) => w.ask(anna, { kind: 'set-state', state: 'susp' })],
  ['deletes the account', (w) => w.run(anna, anna, { kind: 'del', what: 'user', hard: true })],
  [
    'deletes the account from that device',
    (w) => w.run(anna, anna, { kind: 'del', what: 'user', hard: true }, { sid: 'one' }),
  ],
  [
    'has too many others',
    (w) => {
      for (let n = 0; n < maxDevices; n++) register(w, anna, `other ${n}`)
    },
  ],
])('a device is free when its user %s', ([, act]) => {
  const w = people()
  register(w, anna)
  expect(holder(w)).toBe(anna)
  act(w)
  expect(holder(w)).toBeNull()
  expect([...w.rows.get(deviceName('phone'))!.values()]).toEqual([])
})

test('a deleted account keeps neither its device nor when that went offline', () => {
  const w = people()
  register(w, anna)
  w.run(anna, anna, { kind: 'del', what: 'user', hard: true }, { sid: 'one' })
  w.ask(anna, { kind: 'seen', when: 5, ua: 'her app' }) // the deletion has ended the session
  const stored = [...w.rows.get(anna)!.values()].map(({ value }) => Buffer.from(value).toString())
  expect(stored.filter((row) => /phone|her app/.test(row))).toEqual([])
})

test('a device is free after a log-out, although its last login had an earlier time than the one before', () => {
  const w = people()
  register(w, anna)
  w.now -= 1_000 // the clock of another node
  register(w, anna, 'phone', 'two')
  w.ask(anna, { kind: 'device-remove', id: 'phone' })
  expect(holder(w)).toBeNull()
})

test.for<EntityRequest>([
  { kind: 'revoke', by: '' },
  { kind: 'set-state', state: 'susp' },
  { kind: 'close', admin: 'root' },
])('a device is free if its account refuses it after $kind', (order) => {
  const w = people()
  const device: Device = { id: 'phone', platform: 'android', lang: 'en', at: w.now, sid: 'one' }
  w.ask(deviceName('phone'), { kind: 'name-claim', holder: anna, epoch: w.now, takesOver: true })
  w.ask(anna, order)
  expect(w.ask(anna, { kind: 'device-add', device, serial: 1 })).toBeNull()
  expect(holder(w)).toBeNull()
})

test('a revoked login does not free the device that a later one has', () => {
  const w = people()
  w.ask(anna, { kind: 'revoke', by: '' })
  const device = register(w, anna)
  expect(w.ask(anna, { kind: 'device-add', device, serial: 1 })).toBeNull()
  expect(holder(w)).toBe(anna)
})
