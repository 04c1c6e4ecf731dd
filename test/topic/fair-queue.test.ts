import { expect, test } from 'vitest'
import { FairQueue } from '../../src/limits.ts'
import type { EndTask } from '../../src/limits.ts'

test('users take turns in a queue, each with their tasks in order', () => {
  const begun: string[] = []
  const ends: EndTask[] = []
  let waiting = 0
  const queue = new FairQueue<string>(2, { set: (value) => (waiting = value) })
  for (const task of ['a1', 'a2', 'a3', 'a4', 'b1', 'b2', 'c1']) {
    queue.add(task[0]!, (done) => {
      begun.push(task)
      ends.push(done)
    })
  }
  expect([begun, waiting]).toEqual([['a1', 'a2'], 5])
  for (const end of ends) end()
  expect([begun, waiting]).toEqual([['a1', 'a2', 'a3', 'b1', 'c1', 'a4', 'b2'], 0])
})

test('a task that is withdrawn never begins, and costs its user no turn', () => {
  const begun: string[] = []
  const ends: EndTask[] = []
  let waiting = 0
  const queue = new FairQueue<string>(1, { set: (value) => (waiting = value) })
  const withdrawals = ['a1', 'a2', 'b1', 'a3', 'c1', 'd1'].map((name) => {
    const task = (done: EndTask): void => {
      begun.push(name)
      ends.push(done)
    }
    queue.add(name[0]!, task)
    return () => queue.withdraw(name[0]!, task)
  })
  for (const at of [0, 1, 1, 4]) withdrawals[at]!()
  expect(waiting).toBe(3)
  for (const end of ends) end()
  expect([begun, waiting]).toEqual([['a1', 'a3', 'b1', 'd1'], 0])
})

test('100,000 tasks that end at once are no recursion', () => {
  const queue = new FairQueue<number>(1, { set() {} })
  let count = 0
  let first: EndTask | undefined
  queue.add(0, (done) => (first = done))
  for (let i = 0; i < 100_000; i++) {
    queue.add(0, (done) => {
      count++
      done()
    })
  }
  first?.()
  expect(count).toBe(100_000)
})
