import type { Device } from '../../src/chat/devices.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { DeviceSender } from '../../src/push/device-sender.ts'
import type { Notice } from '../../src/push/notice.ts'
import type { PushWay, Sent } from '../../src/push/push-way.ts'
import { seeded, VirtualTime } from '../group/virtual-time.ts'

/** Push services in virtual time. A device is `server/name`; `answer` says whether it takes a notice, and after how long. */
export function virtualWay(
  answer: (id: string) => { isTaken: boolean; ms: number; retryAfterMs?: number },
  hasDevices = (_user: string) => true,
  isAnyServer = true,
) {
  const time = new VirtualTime()
  /** Of the last notice that was taken, by device. */
  const latestSeq = new Map<string, number>()
  const seen = { tried: [] as string[], taken: [] as string[], latestSeq, open: 0, mostOpen: 0 }
  const way: PushWay = {
    name: 'web',
    isAnyServer,
    takes: () => true,
    serverOf: ({ id }) => id.split('/')[0]!,
    send: async (_user, { id }, { seq }): Promise<Sent> => {
      const { isTaken, ms, retryAfterMs = null } = answer(id)
      seen.tried.push(id)
      seen.mostOpen = Math.max(seen.mostOpen, ++seen.open)
      await new Promise<void>((resolve) => time.after(ms, resolve))
      seen.open--
      if (!isTaken) return { kind: 'failed', why: '500', retryAfterMs }
      seen.taken.push(id)
      latestSeq.set(id, seq)
      return { kind: 'sent' }
    },
    close: () => {},
  }
  const system = { clock: time, timers: time, random: seeded(1), logger: silentLogger }
  const owners = { isOf: async (user: string) => hasDevices(user), gone: async () => {} }
  const sender = new DeviceSender({ ...system, ...owners, metrics: noMetrics, ways: [way] })
  const errand = { isWanted: true, failed: () => {} }
  const send = (id: string, user = id, topic = 'grpOne'): void =>
    void sender.send(user as UserId, { id } as Device, { topic } as Notice, errand)
  return { time, seen, send, sender, errand }
}
