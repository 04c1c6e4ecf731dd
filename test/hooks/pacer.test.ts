import { expect, test } from 'vitest'
import { Pacer } from '../../src/hooks/pacer.ts'

/** Time stands still until `wait`. */
function paced(width: number) {
  let now = 0
  const timers: { at: number; task: () => void }[] = []
  const after = (ms: number, task: () => void) => {
    const timer = { at: now + ms, task }
    timers.push(timer)
    return () => void timers.splice(timers.indexOf(timer), 1)
  }
  const pacer = new Pacer(width, {
    clock: { now: () => now, monotonic: () => now },
    timers: { after, every: after, soon: setImmediate },
    random: { below: () => 0 },
  })
  let going = 0
  return {
    pacer,
    /** Requests that may go. */
    going: () => going,
    enter: () => void pacer.enter('first').then(() => going++),
    wait: async (ms: number): Promise<void> => {
      now += ms
      for (const timer of timers.filter(({ at }) => at <= now)) {
        timers.splice(timers.indexOf(timer), 1)
        timer.task()
      }
      await new Promise((resolve) => setImmediate(resolve))
    },
  }
}

test('a receiver that fails gets one request at a time, also when others were not needed any more', async () => {
  const { pacer, going, enter, wait } = paced(16)
  enter()
  await wait(0)
  pacer.leave('first', 'failed')
  for (let i = 0; i < 5; i++) enter()
  await wait(60_000)
  expect(going()).toBe(2)
  pacer.leave('first', 'unused') // a later notice has replaced this one
  await wait(0)
  expect(going()).toBe(3)
  pacer.leave('first', 'accepted')
  await wait(0)
  expect(going()).toBe(6)
})

test('topics take turns: a chat does not wait for all notices of a large group', async () => {
  const { pacer, wait } = paced(1)
  const order: string[] = []
  for (const name of ['g1', 'g2', 'g3', 'g4', 'g5', 'a1', 'a2', 'b1']) {
    void pacer.enter('first', undefined, 0, name[0]).then(() => {
      order.push(name)
      pacer.leave('first', 'accepted')
    })
  }
  await wait(0)
  expect(order.join(' ')).toBe('g1 g2 a1 b1 g3 a2 g4 g5')
})

test('requests that fail together are one failure: the pause is short', async () => {
  const { pacer, going, enter, wait } = paced(16)
  for (let i = 0; i < 17; i++) enter()
  await wait(0)
  expect(going()).toBe(16)
  for (let i = 0; i < 16; i++) pacer.leave('first', 'failed')
  await wait(500)
  expect(going()).toBe(17)
})
