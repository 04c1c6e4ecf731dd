import { expect, test, vi } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import type { EndTask } from '../../src/limits.ts'
import { limits, sliceMs } from '../../src/limits.ts'
import { maxLoads } from '../../src/partition/entity-memory.ts'
import { publish, topic, uid, withGroup } from './world.ts'

/** A new owner whose disk is busy with others until `free`. A publish has waited for its topic too long. */
async function busyDisk() {
  const it = await withGroup()
  await it.lead(2)
  const ends: EndTask[] = []
  for (let n = 0; n < maxLoads; n++) it.memory.loads.add('others', (end) => void ends.push(end))
  const reads = vi.spyOn(it.partition.rows, 'readEntity')
  it.ask('late', publish(1))
  it.time.advance(limits.maxWaitAtOwnerMs + 1)
  const free = async (): Promise<void> => {
    for (const end of ends) end()
    await it.run()
    await it.commit()
  }
  return { ...it, reads, ends, free }
}

test('rows are not read for requests that would be answered too late', async () => {
  const it = await busyDisk()
  await it.free()
  expect(it.sent).toEqual(['late queue-full'])
  expect(it.reads).not.toHaveBeenCalled()
  it.ask('again', publish(1))
  await it.free()
  expect(it.sent).toEqual(['late queue-full', 'again 202'])
})

test('but they are if a later request waits for them, too', async () => {
  const it = await busyDisk()
  it.ask('next', publish(2))
  await it.free()
  expect(it.sent).toEqual(['late 202', 'next 202'])
})

test('a kind of request does not lose its turn to those of its own that are too late', async () => {
  const it = await busyDisk()
  it.memory.loads.add('others', () => {})
  it.ask('in time', publish(1), grpTopic(5, 7))
  it.ends[0]!()
  expect(it.sent).toEqual(['late queue-full'])
  expect(it.reads).toHaveBeenCalledOnce()
})

test.for<[string, EntityRequest]>([
  [uid, { kind: 'seen', when: 1, ua: '' }],
  [topic, { kind: 'call-end', seq: 1, isLate: true }],
])('what the owner asks of %s by itself is never too late', async ([name, ask]) => {
  const it = await busyDisk()
  const refused: string[] = []
  it.partition.ask(name, ask, { released() {}, refused: (why) => void refused.push(why) })
  it.ask('behind', publish(2))
  it.time.advance(limits.maxWaitAtOwnerMs + 1)
  await it.free()
  expect(refused).toEqual([])

  it.memory.slice.spent(it.time.monotonic() - sliceMs)
  it.partition.ask(name, ask, { released() {}, refused: (why) => void refused.push(why) })
  it.time.work(limits.maxWaitAtOwnerMs + 1)
  it.time.advance(1)
  expect(refused).toEqual([])
})

test.for([1_500, 3_000])(
  'a rush of new groups is served in time by a disk that needs %i ms for each read',
  async (readMs) => {
    const it = await withGroup()
    vi.spyOn(it.partition.rows, 'readEntity').mockImplementation(
      () => new Promise((read) => it.time.after(readMs, () => read([]))),
    )
    const [stepMs, steps, settled, perStep] = [500, 30, 18, 64]
    const inTime: string[] = []
    for (let step = 0; step < steps; step++) {
      for (let n = 0; n < perStep; n++)
        it.ask(`${step}`, { kind: 'sub', create: 'grp' }, grpTopic(7 + step, n + 1))
      it.time.advance(stepMs)
      await it.run()
      await it.commit()
      const isInTime = (answer: string) =>
        (step + 1 - Number.parseInt(answer)) * stepMs < limits.requestDeadlineMs
      const answers = it.sent.splice(0)
      if (step >= settled) inTime.push(...answers.filter(isInTime))
    }
    const canRead = (maxLoads * (steps - settled) * stepMs) / readMs
    expect(inTime.filter((answer) => answer.endsWith('200')).length).toBeGreaterThan(0.9 * canRead)
  },
)
