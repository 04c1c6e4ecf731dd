import { expect, onTestFinished, test, vi } from 'vitest'
import { Pacer } from '../../src/hooks/pacer.ts'
import { virtualWay } from './virtual-way.ts'

const answer = (id: string) => ({
  isTaken: !id.startsWith('dead'),
  ms: id.startsWith('slow') ? 9_000 : 10,
})

test('a user with slow servers takes few connections, and no place at the service of others', async () => {
  const { time, seen, send } = virtualWay(answer)
  for (let n = 0; n < 256; n++) send(`slow${n % 16}/eve`, 'eve', `grp${n}`)
  for (let n = 0; n < 32; n++) send('honest/eve', 'eve', `grp${n}`)
  await time.advance(100)
  expect(seen.open).toBe(16)
  send('honest/ann')
  await time.advance(10)
  expect(seen.taken).toContain('honest/ann')
  await time.advance(200_000)
  expect(seen.taken).toHaveLength(256 + 32 + 1)
})

test('however many such users there are, no attempt spends its time waiting for a connection', async () => {
  const { time, seen, send } = virtualWay(answer)
  for (let n = 0; n < 2_000; n++) send(`slow${n % 100}/${n}`, `eve${Math.floor(n / 50)}`)
  await time.advance(100)
  send('honest/ann')
  await time.advance(9_000)
  expect(seen.mostOpen).toBeLessThanOrEqual(256)
  expect(seen.taken).toContain('honest/ann')
})

test('a dead server keeps nothing from the other devices of its user', async () => {
  const { time, seen, send } = virtualWay(answer)
  for (let n = 0; n < 100; n++) send('dead/ann', 'ann', `grp${n}`)
  await time.advance(60_000)
  send('honest/ann', 'ann')
  await time.advance(10)
  expect(seen.taken).toEqual(['honest/ann'])
})

test('notices that wait for both their server and their user stand in line once', async () => {
  // If they passed the places round, no timer would run, not even that of this test.
  // oxlint-disable-next-line unbound-method -- it is called with its pacer below
  const { enter } = Pacer.prototype
  const spy = vi.spyOn(Pacer.prototype, 'enter')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementation(function (this: Pacer, ...said) {
    return spy.mock.calls.length > 100 ? Promise.resolve(false) : enter.apply(this, said)
  })
  const { time, seen, send } = virtualWay(answer)
  for (let n = 0; n < 100; n++) send('honest/ann', 'ann', `grp${n}`)
  await time.advance(1_000)
  expect(seen.taken).toHaveLength(100)
})

test('a user who waits for slow servers holds one place at a good one, also if notices are replaced', async () => {
  const { time, seen, send } = virtualWay(answer)
  for (let n = 0; n < 16; n++) send(`slow${n}/eve`, 'eve')
  for (let n = 0; n < 40; n++) {
    for (const topic of ['grpA', `grpB${n}`]) {
      await time.advance(10)
      send('honest/eve', 'eve', topic)
    }
  }
  send('honest/ann')
  await time.advance(10)
  expect(seen.taken).toEqual(['honest/ann'])
})
