import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { LongAnswers } from '../../src/edge/long-answers.ts'
import type { Steps } from '../../src/edge/long-answers.ts'
import { ServerMessage } from '../../src/edge/server-message.ts'
import type { Subscriber } from '../../src/edge/topics.ts'
import type { WorkDebts } from '../../src/edge/work-debts.ts'
import { noMetrics } from '../../src/ports.ts'

const megabyte = 1_000_000

/** Clients that become slow with their first message. Their answers may hold 10 MB together. */
function slowClients() {
  const debts = { paid() {}, charge() {}, stopwatch() {}, chargeTime() {} } as unknown as WorkDebts
  const long = new LongAnswers(noMetrics, debts, 10 * megabyte)
  const closed: string[] = []
  const made: string[] = []
  /** For each answer that has ended, how many steps had been made by then. */
  const ended: number[] = []
  const ask = (
    sid: string,
    json: string,
    times = 1,
    isHistory = false,
  ): (() => Promise<unknown>) => {
    let isReading = false
    const to = {
      sid,
      uid: sid,
      isSlow: false,
      deliver: () => (to.isSlow = !isReading),
      tooSlow: () => void closed.push(sid),
    }
    async function* steps(): Steps {
      if (isHistory) return yield [new ServerMessage(json)]
      yield () => {
        made.push(sid)
        return [new ServerMessage(json)]
      }
    }
    const all = Array.from({ length: times }, () =>
      long.write(to as unknown as Subscriber, steps()).then(() => ended.push(made.length)),
    )
    return () => {
      isReading = true
      to.isSlow = false
      long.eased(sid as Subscriber['sid'])
      return Promise.all(all)
    }
  }
  return { ask, closed, made, ended }
}

test('when the answers of slow clients hold too much, who holds most is closed', async () => {
  const { ask, closed } = slowClients()
  const read = ask('first', 'x'.repeat(2 * megabyte))
  ask('second', 'x'.repeat(megabyte))
  await turn()
  await read()
  ask('large', 'x'.repeat(3 * megabyte))
  await turn()
  expect(closed).toEqual([])
  ask('last', 'x'.repeat(2 * megabyte))
  await turn()
  expect(closed).toEqual(['large'])
})

test('the values of rows count, not only their text', async () => {
  const { ask, closed } = slowClients()
  ask('small', JSON.stringify(Array(100_000).fill({})))
  await turn()
  expect(closed).toEqual(['small'])
})

test('steps that get their rows at the same moment make no messages once the client is closed', async () => {
  const { ask, closed, made } = slowClients()
  ask('many', 'x'.repeat(3 * megabyte), 8)
  await turn()
  expect([closed, made.length]).toEqual([['many'], 2])
})

test('the answers of a closed client end before those of many others are made', async () => {
  const { ask, made, ended } = slowClients()
  const json = 'x'.repeat(3 * megabyte)
  for (let n = 0; n < 30; n++) ask(`client ${n}`, json)
  await turn()
  expect(made).toHaveLength(30)
  expect(ended[0]).toBeLessThan(10)
})

test('signs in a text are no values', async () => {
  const { ask, closed } = slowClients()
  ask('table', JSON.stringify({ note: '1,[,{,",'.repeat(50_000) }))
  await turn()
  expect(closed).toEqual([])
})

test('messages of history stay text, so their values do not count', async () => {
  const { ask, closed } = slowClients()
  ask('measurements', JSON.stringify(Array(100_000).fill(0)), 1, true)
  await turn()
  expect(closed).toEqual([])
})
