import { expect, test } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import type { Device, NoticeTargets } from '../../src/chat/devices.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { claimDevice, isDeviceOf, tellDevice } from '../../src/session/devices.ts'
import type { Session } from '../../src/session/session.ts'
import { anna, ben, people, team } from '../chat/world.ts'

const endpoint = 'https://push.example.org/annas-browser'
const hers = 'A'.repeat(22)

/** Anna's browser has subscribed. */
async function subscribed() {
  const w = people()
  const ask = async (entity: string, request: EntityRequest) => w.ask(entity, request)
  const topics = { ask, order: ask }
  const subscribe = (uid: UserId, auth: string) => {
    const keys = { p256dh: 'A'.repeat(87), auth }
    const device: Device = { id: endpoint, keys, platform: 'web', lang: '', at: ++w.now, sid: '' }
    return claimDevice(topics, { uid, serial: 1 }, device)
  }
  const nameInHi = (uid: UserId, takesDevices: boolean) => {
    const deps = { topics, options: { takesDevices }, clock: { now: () => ++w.now } }
    const session = { deps, uid, serial: 1, device: endpoint, lang: '', platform: 'web', sid: 's' }
    return tellDevice(session as unknown as Session)
  }
  const notified = async (): Promise<UserId[]> => {
    const found: UserId[] = []
    for (const uid of [anna, ben]) {
      const { devices } = w.ask(uid, { kind: 'notice', topic: team, seen: [] }) as NoticeTargets
      for (const device of devices) if (await isDeviceOf(topics, uid, device)) found.push(uid)
    }
    return found
  }
  await subscribe(anna, hers)
  return { subscribe, nameInHi, notified }
}

test('who knows only the endpoint of a subscription does not take it from its user', async () => {
  const { subscribe, notified } = await subscribed()
  const answer = await subscribe(ben, 'B'.repeat(22))
  expect([await notified(), answer]).toEqual([[anna], 'taken'])
})

test.each([true, false])('nor by naming it in {hi}, at a node with push: %s', async (hasPush) => {
  const { nameInHi, notified } = await subscribed()
  await nameInHi(ben, hasPush)
  expect(await notified()).toEqual([anna])
})

test.each([hers, `${hers}==`])('the next user of the same browser takes it: %s', async (auth) => {
  const { subscribe, notified } = await subscribed()
  expect(await subscribe(ben, auth)).toBe(true)
  expect(await notified()).toEqual([ben])
})

test('its own user may send it with new keys', async () => {
  const { subscribe, notified } = await subscribed()
  expect(await subscribe(anna, 'B'.repeat(22))).toBe(true)
  expect(await notified()).toEqual([anna])
})
