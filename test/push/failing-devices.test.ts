import { expect, test } from 'vitest'
import type { Device } from '../../src/chat/devices.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { Notice } from '../../src/push/notice.ts'
import { claimDevice } from '../../src/session/devices.ts'
import { virtualWay } from './virtual-way.ts'

test.for([10, 10_000])('devices that always fail after %i ms hold up no others', async (ms) => {
  const { time, seen, send } = virtualWay((id) =>
    id.includes('bad') ? { isTaken: false, ms } : { isTaken: true, ms: 10 },
  )
  for (let n = 0; n < 20; n++) send(`a/bad${n}`)
  await time.advance(600_000)
  send('a/first')
  await time.advance(ms + 10) // one request at a time, until it is known to be there
  expect(seen.taken).toEqual(['a/first'])
  for (let n = 0; n < 20; n++) {
    send(`a/bad${n}`, 'eve', 'grpOther')
    await time.advance(100)
    send(`a/good${n}`)
    await time.advance(10)
    expect(seen.taken).toContain(`a/good${n}`)
  }
})

test('a new notice does not wait until all before it have failed once', async () => {
  const { time, seen, send } = virtualWay((id) => ({ isTaken: id === 'a/good', ms: 10 }))
  for (let n = 0; n < 40; n++) {
    send(`a/bad${n}`)
    await time.advance(1_000)
  }
  send('a/good')
  await time.advance(121_000)
  expect(seen.taken).toEqual(['a/good'])
})

test.for([2_000, 3_600_000])(
  'a device that fails once does not wait for those that have failed for %i ms',
  async (ms) => {
    let tries = 0
    const { time, seen, send } = virtualWay((id) => ({
      isTaken: id === 'a/well' || (id === 'a/once' && tries++ > 0),
      ms: 10,
    }))
    for (let n = 0; n < 40; n++) send(`a/bad${n}`)
    await time.advance(ms)
    send('a/well')
    while (seen.taken.length === 0) await time.advance(1_000)
    send('a/once')
    while (tries === 0) await time.advance(1_000)
    await time.advance(61_000)
    expect(seen.taken).toEqual(['a/well', 'a/once'])
  },
)

test('a pause that is asked for holds for all notices of that device, and for no other', async () => {
  let isTaken = false
  const { time, seen, send } = virtualWay(() => ({ isTaken, ms: 10, retryAfterMs: 600_000 }))
  send('a/busy')
  await time.advance(100)
  isTaken = true
  send('a/busy', 'a/busy', 'grpOther')
  send('a/calm')
  await time.advance(599_000)
  expect(seen.taken).toEqual(['a/calm'])
  await time.advance(2_000)
  expect(seen.taken).toEqual(['a/calm', 'a/busy', 'a/busy'])
})

test('a service that is down is spared, and gets everything when it is back', async () => {
  let isTaken = false
  const { time, seen, send } = virtualWay(() => ({ isTaken, ms: 10 }))
  for (let n = 0; n < 600; n++) {
    send(`a/${n}`)
    await time.advance(1_000)
  }
  expect(seen.mostOpen).toBe(1)
  expect(seen.tried.length).toBeLessThan(45)
  isTaken = true
  await time.advance(62_000)
  expect(seen.taken).toHaveLength(600)
})

test('a retry does not wait for the end of a flood of new notices', async () => {
  let count = 0
  const { time, seen, send } = virtualWay(() => ({ isTaken: count++ > 0, ms: 100 }))
  for (let n = 0; n < 1_000; n++) send(`a/${n}`)
  await time.advance(1_500)
  expect(seen.taken).toContain('a/0')
})

test('a notice for whoever had a device before does not replace that for its user', async () => {
  const { time, seen, send } = virtualWay(
    () => ({ isTaken: true, ms: 10 }),
    (user) => user === 'ben',
  )
  send('push/phone', 'ben')
  send('push/phone', 'ann')
  for (let turn = 0; turn < 3; turn++) {
    await new Promise((resolve) => setImmediate(resolve))
    await time.advance(10)
  }
  expect(seen.taken).toEqual(['push/phone'])
})

test('notices end with the limited token by which the device was registered', async () => {
  const { time, seen, sender, errand } = virtualWay(() => ({ isTaken: true, ms: 10 }))
  const uid = 'ann' as UserId
  let device = { id: 'a/phone' } as Device
  const order: Parameters<typeof claimDevice>[0]['order'] = async (_entity, request) => {
    if (request.kind === 'device-add') ({ device } = request)
    return 'ok'
  }
  await claimDevice({ order }, { uid, serial: 1, limit: time.now() + 2_000 }, device)
  for (const topic of ['grpBefore', 'grpAfter']) {
    void sender.send(uid, device, { topic } as Notice, errand)
    await time.advance(2_000)
  }
  expect(seen.taken).toEqual(['a/phone'])
})
