import { expect, test } from 'vitest'
import type { Device } from '../../src/chat/devices.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { maxOpen } from '../../src/partition/courier.ts'
import type { Notice } from '../../src/push/notice.ts'
import { maxKeptPerUser } from '../../src/push/share.ts'
import { virtualWay } from './virtual-way.ts'

/** One user at a service of the operator, in a partition where deliveries wait. `open`: the topics whose deliveries have not ended. */
function inFullPartition(answer: Parameters<typeof virtualWay>[0]) {
  const { time, sender, errand } = virtualWay(answer, () => true, false)
  const open = new Set<string>()
  const send = (topic: string, token: string): void => {
    const [device, notice] = [{ id: `ours/${token}` } as Device, { topic } as Notice]
    const own = { ...errand, isInTheWay: true }
    open.add(topic)
    void sender.send('ann' as UserId, device, notice, own).then(() => open.delete(topic))
  }
  const fill = (): void => {
    for (let n = 0; n < maxOpen; n++) send(`grp${n}`, 'phone')
  }
  return { time, open, send, fill }
}

test('P10: notices that rest count for the share, also if their device has taken another one since', async () => {
  const ofPhone = [20, 900].map((ms) => ({ isTaken: true, ms }))
  const refusal = { isTaken: false, ms: 10, retryAfterMs: 3.6e6 }
  const { time, open, send, fill } = inFullPartition(
    (id) => (id === 'ours/phone' && ofPhone.shift()) || refusal,
  )
  // From then on failures of this user pause nothing, so all notices hear of the rest at once.
  send('grpOld', 'tablet')
  send('grpOld', 'phone')
  await time.advance(600)
  fill()
  await time.advance(3_000)
  expect(open.size).toBeLessThanOrEqual(maxKeptPerUser)
})

test('a service that is only slow lets no delivery end early', async () => {
  const { time, open, fill } = inFullPartition(() => ({ isTaken: true, ms: 5_000 }))
  fill()
  await time.advance(4_000)
  expect(open.size).toBe(maxOpen)
})
