import { expect, test } from 'vitest'
import type { Device } from '../../src/chat/devices.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { Notice } from '../../src/push/notice.ts'
import { virtualWay } from './virtual-way.ts'

/** Firebase, or a `webhook`. */
const service = (takes: (id: string) => boolean) =>
  virtualWay((id) => ({ isTaken: takes(id), ms: 10 }), undefined, false)

test.for([
  ['is down', 1, Infinity],
  ['takes one of ten requests', 50, 10],
] as const)(
  'while a service of the operator %s, notices keep their deliveries',
  async ([, users, takesEvery]) => {
    let requests = 0
    const { time, seen, sender } = service(() => ++requests % takesEvery === 0)
    const errand = { isWanted: true, isInTheWay: true, failed: () => {} }
    let ended = 0
    for (let n = 0; n < 300; n++) {
      const [uid, device] = [`usr${n % users}` as UserId, { id: `a/${n % users}` } as Device]
      void sender.send(uid, device, { topic: `grp${n}` } as Notice, errand).then(() => ended++)
    }
    await time.advance(120_000)
    expect(ended).toBe(seen.taken.length)
  },
)
