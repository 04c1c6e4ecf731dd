import { expect, test, vi } from 'vitest'
import type { Streamed } from '../../src/edge/backlog.ts'
import { LargeEvents } from '../../src/edge/large-events.ts'
import { MemoryShare } from '../../src/limits.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { holdBack, missOne } from './held-back.ts'
import { uid } from './proxy-world.ts'
import type { Client } from './world.ts'

// Deletions of many ranges that wait at an edge are bounded by bytes, and sessions hear of all of them in the end (P10).

const messages = 400
const odd = Array.from({ length: messages / 2 }, (_, i) => ({ low: 2 * i + 1 }))
const even = odd.map(({ low }) => ({ low: low + 1 }))

/**
 * Node 2 waits for a page, and has 50 kB for backlogs. Meanwhile a member there deletes the same messages again and again: the
 * topic forgets that when they leave, so it never refuses.
 */
async function flooded() {
  const nodes = { nodes: 2, owner: 1, place: (i: number) => Math.min(i + 1, 2) }
  const { world, clients } = await Scene.make({ ...nodes, longAnswerBytes: 100_000 }, 3)
  const [owner, reader, flooder] = [clients[0]!, clients[1]!, clients[2]!]
  for (let i = 0; i < messages; i++) owner.publish(group, 'a')
  await world.settle()
  const letGo = await missOne(world, owner)
  const added = vi.spyOn(LargeEvents.prototype, 'add')
  for (let round = 0; round < 20; round++) {
    await flooder.ask(group, { kind: 'del', what: 'msg', delseq: odd, hard: false })
    await flooder.ask(group, { kind: 'leave', unsub: true })
    await flooder.sub(group)
  }
  const backlog = added.mock.lastCall![1]
  added.mockRestore()
  return { world, owner, reader, letGo, backlog }
}

const rangesOf = (event: Streamed) => (event.kind === 'pres' ? (event.delseq ?? []) : [])

function deletedFor(client: Client): number {
  const ranges = client.pres('del').flatMap(({ delseq }) => delseq)
  const seqs = ranges.flatMap(({ low, hi = low + 1 }) =>
    Array.from({ length: hi - low }, (_, i) => low + i),
  )
  return new Set(seqs).size
}

test('few ranges wait behind a catch-up, and a session hears of all that is deleted for it', async () => {
  const { world, owner, reader, letGo, backlog } = await flooded()
  await owner.ask(group, { kind: 'del', what: 'msg', delseq: odd, hard: true })
  await reader.ask(group, { kind: 'del', what: 'msg', delseq: even.slice(50), hard: false })
  expect(backlog.flatMap(rangesOf).length).toBeLessThan(1_500)
  letGo()
  await world.settle(1_000)
  expect(deletedFor(reader)).toBe(messages - 50)
})

test('so does a session whose {sub} is answered only after the catch-up', async () => {
  const { world, owner, reader, letGo } = await flooded()
  await reader.ask(group, { kind: 'leave', unsub: false })
  const answer = holdBack(world, topicKinds.answer)
  reader.send(group, { kind: 'sub' })
  await world.settle()
  await owner.ask(group, { kind: 'del', what: 'msg', delseq: odd, hard: true })
  letGo()
  await world.settle()
  answer()
  await world.settle(2_000)
  expect(deletedFor(reader)).toBe(odd.length)
})

test('a list of lost deletions that has no room is asked for again from its first one', () => {
  const backlogs = new LargeEvents(new MemoryShare(0, { set() {} }))
  const backlog: Streamed[] = []
  const delseq = Array.from({ length: 2_000 }, (_, i) => ({ low: 2 * i + 1 }))
  const whom = { to: 'attached', onlyUser: uid, needs: 0, anyOf: 0 } as const
  backlogs.add({}, backlog, { kind: 'pres', what: 'del', since: 3, clear: 9, delseq, ...whom })
  expect(backlog).toEqual([{ kind: 'unlisted', since: 3, last: 9, onlyUser: uid }])
})
