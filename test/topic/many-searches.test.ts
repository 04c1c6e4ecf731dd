import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { ListRows } from '../../src/edge/list-rows.ts'
import { Searches } from '../../src/edge/search.ts'
import type { ServerMessage } from '../../src/edge/server-message.ts'
import { limits } from '../../src/limits.ts'
import { noMetrics } from '../../src/ports.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { near } from './near.ts'

/** Searches whose questions are open until the test answers them. */
function bench() {
  const time = new VirtualTime()
  const open: { readonly tag: string; answer(found: null): void }[] = []
  const ask = async (tag: string) =>
    /^tag:\w+$/.test(tag) ? new Promise((answer) => open.push({ tag, answer })) : null
  const debts = { charge() {}, stopwatch() {}, chargeTime() {}, paid() {} }
  const rows = new ListRows({ metrics: noMetrics, distance: near } as never)
  const searches = new Searches({ ask, clock: time, timers: time, debts, rows } as never)
  const codes: number[] = []
  const deliver = ({ json }: ServerMessage) => codes.push(JSON.parse(json).ctrl.code)
  const search = (uid: string, text: string): void => {
    for (const command of [
      { kind: 'set', desc: { public: text } },
      { kind: 'get', query: { what: ['sub'] } },
    ])
      searches.request({ uid, sid: uid, deliver } as never, { command } as never, () => {})
  }
  return { time, open, search, count: (code: number) => codes.filter((it) => it === code).length }
}

test('P10: four searches of a user run at a time, each with its own text, and others do not wait', async () => {
  const { time, open, search, count } = bench()
  for (let n = 0; n < 10; n++) search('anna', `word${n}`)
  search('ben', 'other')
  await turn()
  const asked = () => open.map(({ tag }) => tag.slice('tag:'.length))
  expect(asked()).toEqual(['word0', 'word1', 'word2', 'word3', 'other'])
  open[0]!.answer(null)
  await turn()
  expect([count(204), asked().slice(5)]).toEqual([1, ['word4']])
  time.advance(limits.requestDeadlineMs)
  await turn()
  expect(count(503)).toBe(5)
})
