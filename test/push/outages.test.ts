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

test('a service is spared in an outage that follows another', async () => {
  let takes = (id: string): boolean => seen.tried.includes(id)
  const { time, seen, send } = service((id) => takes(id))
  for (let n = 0; n < 200; n++) send(`a/${n}`)
  await time.advance(300_000)
  expect(seen.taken).toHaveLength(200)
  takes = () => false
  const before = seen.tried.length
  for (let n = 0; n < 200; n++) send(`a/${n}`)
  await time.advance(60_000)
  expect(seen.tried.length - before).toBeLessThan(40)
})

test('a phone that fails once does not wait for the notices of a dead one of its user', async () => {
  let tries = 0
  const { time, seen, send } = service((id) => id === 'a/good' && tries++ > 0)
  for (let n = 0; n < 60; n++) send('a/dead', 'ann', `grp${n}`)
  await time.advance(600_000)
  send('a/good', 'ann')
  await time.advance(61_000)
  expect(seen.taken).toEqual(['a/good'])
})
