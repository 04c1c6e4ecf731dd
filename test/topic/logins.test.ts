import { expect, test } from 'vitest'
import type { Revocation } from '../../src/chat/outcome.ts'
import { Logins } from '../../src/edge/logins.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { noMetrics } from '../../src/ports.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const uid = userIdFromHalves(0, 1)

/** The logins of a node by themselves. `serials`: what the owner answers, if it is not 1. `answerMs`: how long that takes. */
function node(answerMs = 0) {
  const time = new VirtualTime()
  const serials = new Map<UserId, number | Unanswered>()
  const logins = new Logins({
    partitions: 1,
    leaseMs: 10_000,
    ask: async (about) => {
      if (answerMs > 0) await new Promise<void>((resolve) => time.after(answerMs, resolve))
      return serials.get(about) ?? 1
    },
    clock: time,
    timers: time,
    metrics: noMetrics,
  })
  const session = (sid: string, serial: number, user = uid) => {
    const told: Revocation[] = []
    const it = {
      sid,
      uid: user,
      serial,
      told,
      revoked(revocation: Revocation): void {
        told.push(revocation)
        if (revocation.by === sid) it.serial = revocation.serial
        else logins.end(sid)
      },
    }
    return it
  }
  const pass = async (ms: number): Promise<void> => {
    time.advance(ms)
    await new Promise(setImmediate)
  }
  return { logins, serials, session, pass, renew: () => pass(2_000) }
}

test('who deletes their account is not closed a second time while they wait for the answer', async () => {
  const { logins, serials, session, renew } = node()
  const own = session('own', 1)
  logins.begin(own)
  serials.set(uid, 0)
  logins.revoked({ uid, serial: 2, by: 'own', closed: true })
  await renew()
  expect(own.told).toMatchObject([{ by: 'own' }])
})

test.for([
  ['is open again: its new login stays', 3, []],
  ['is closed again: that is found by asking', 0, [{ serial: 4, closed: true }]],
] as const)(
  'an answer "closed" comes behind the news of a later serial, and the account %s',
  async ([, truth, told]) => {
    const { logins, serials, session, pass, renew } = node(100)
    const [old, fresh] = [session('old', 1), session('new', 3)]
    logins.begin(old)
    serials.set(uid, 0)
    await pass(1_000) // the first renewal has just asked
    logins.begin(fresh)
    await pass(100)
    serials.set(uid, truth)
    await renew()
    await pass(100)
    expect(old.told).toHaveLength(1)
    expect(fresh.told).toMatchObject(told)
    expect(logins.isVoid(uid, 3, 'another')).toBe(truth === 0)
  },
)

test('an old login is refused after a newer one has shown that it is revoked', () => {
  const { logins, session } = node()
  expect(logins.begin(session('new', 2))).toBe(true)
  expect(logins.begin(session('old', 1))).toBe(false)
})

test('a login that was being checked while news were lost ends at the next renewal', async () => {
  const { logins, serials, session, renew } = node()
  for (let i = 2; i < 10; i++) logins.begin(session(`s${i}`, 1, userIdFromHalves(0, i)))
  await renew()
  serials.set(uid, 2)
  logins.ownerChanged(partitionOf(uid, 1))
  const late = session('late', 1)
  logins.begin(late)
  await renew()
  expect(late.told).toMatchObject([{ serial: 2 }])
})

test('a session does not outlive a missed revocation by asking for the next one', () => {
  const { logins, session } = node()
  const own = session('own', 1)
  logins.begin(own)
  logins.revoked({ uid, serial: 3, by: 'own', closed: false })
  expect(own.told).toMatchObject([{ by: '' }])
})

test.each([
  [1, 'own'],
  [2, ''],
])('the same holds if the serial leaps from %i, as after a restore', (before, by) => {
  const { logins, session } = node()
  const own = session('own', 1)
  logins.begin(own)
  logins.revoked({ uid, serial: 1_800_000_000, by: 'own', closed: false, before })
  expect(own.told).toMatchObject([{ by }])
})

test.each([
  ['more come than can be asked about', 200, 20],
  ['answers take longer than the pause between renewals', 2_500, 1],
])('logins do not cost those who are here their lease if %s', async (_, answerMs, perStep) => {
  const { logins, session, pass } = node(answerMs)
  const here = session('here', 1)
  logins.begin(here)
  let refused = 0
  for (let step = 1; step <= 200; step++) {
    for (let i = 0; i < perStep; i++) {
      logins.begin(session(`${step} ${i}`, 1, userIdFromHalves(step, i)))
    }
    await pass(100)
    if (!logins.isSure(here.sid)) refused++
  }
  expect(refused).toBe(0)
})

test('P10: an account that its owner cannot read costs its own sessions, and not the lease of others', async () => {
  const { logins, serials, session, renew } = node()
  const [bad, good] = [session('bad', 1), session('good', 1, userIdFromHalves(0, 2))]
  for (const it of [bad, good]) logins.begin(it)
  serials.set(uid, new Unanswered('internal'))
  for (let i = 0; i < 10; i++) await renew()
  expect([logins.isSure(good.sid), good.told.length, bad.told.length]).toEqual([true, 0, 1])
  // Nothing was revoked: the same token is good if another replica can read the account.
  expect(logins.begin(session('again', 1))).toBe(true)
})
