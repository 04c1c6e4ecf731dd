import { expect, onTestFinished, test, vi } from 'vitest'
import { noQueues } from '../../src/ports.ts'
import { publish, withGroup } from './world.ts'

test('an owner reports how long each entry took and what waited with it, to a new watch in each term', async () => {
  const watches: { tookMs: number; bytes: number }[][] = []
  const spy = vi.spyOn(noQueues, 'watch').mockImplementation(() => {
    const at = watches.push([]) - 1
    return { ended: (since, now, bytes) => void watches[at]!.push({ tookMs: now - since, bytes }) }
  })
  onTestFinished(() => spy.mockRestore())
  const it = await withGroup()
  const ofOtherPartitions = 1_000_000
  it.memory.uncommitted.add(ofOtherPartitions)
  await it.lead(2)
  it.ask('pub', publish(1))
  await it.run()
  it.time.advance(150)
  await it.commit()
  const bytes = ofOtherPartitions + it.log.at(-1)!.data.length
  expect(watches.at(-1)).toEqual([{ tookMs: 150, bytes }])
})
