import { expect, onTestFinished, test, vi } from 'vitest'
import { scheduledOperations } from '../../src/api/scheduled-operations.ts'
import type { JsonText } from '../../src/api/operation.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { maxScheduledLists, scheduledOf } from '../../src/edge/scheduled.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { eventually, group, TestEdge } from './edge-fixture.ts'

const uid = userIdFromBigInt(1n)

/** Owners of so many groups. In the group `n` one message of `size(n)` bytes waits until the time `n`. */
function owners(count: number, size: (n: number) => number) {
  const topics = Array.from({ length: count }, (_, n) => group(n + 1))
  const order = async (name: string, { kind }: EntityRequest): Promise<any> => {
    if (kind === 'account') return { topics, leftTopics: [] }
    const at = topics.findIndex((it) => it === name)
    return [{ id: `${at}`, at, head: null, content: '1'.repeat(size(at)) }]
  }
  return { order }
}

test('a list holds little more than it will show, and leaves out nothing before its end', async () => {
  const sort = vi.spyOn(Array.prototype, 'sort')
  const lengths: number[] = []
  const onRead = () => void lengths.push((sort.mock.contexts.at(-1) as unknown[])?.length ?? 0)
  const topics = owners(200, (n) => (n < 3 ? 40 : 1))
  const list = await scheduledOf(topics, uid, undefined, { maxBytes: 100, onRead })
  sort.mockRestore()
  expect(list).toMatchObject({ messages: [{ at: 0 }, { at: 1 }], isCut: true })
  expect(Math.max(...lengths)).toBe(3 + 15) // what stays, and the topics that were asked with it
})

test('the list of the API ends after 16 MiB, and says so', async () => {
  const api = { hub: owners(40, () => 512 * 1024), accounts: { lookingAfter: () => ({ uid }) } }
  const answer = await scheduledOperations[0]!.run(api as never, { params: {} } as never)
  const { messages, more } = JSON.parse((answer as JsonText).text)
  expect([messages.length, more]).toEqual([32, true])
})

test('only a few lists are made at a time, and their bytes are paid for', async () => {
  await using edge = await TestEdge.open()
  const client = await edge.client(await edge.user('ann'))
  const { order } = owners(1, () => 100_000)
  const { promise: isAnswering, resolve: answer } = gate()
  let begun = 0
  edge.topics.order = async (name, ask) => {
    if (ask.kind === 'account') begun++
    await isAnswering
    return order(name, ask)
  }
  for (let n = 0; n <= maxScheduledLists; n++)
    client.send({ get: { id: `${n}`, topic: 'me', what: 'scheduled' } })
  await client.ask({ get: { topic: group(1), what: 'desc' } })
  expect(begun).toBe(maxScheduledLists)

  const charge = vi.spyOn(edge.topics.debts, 'charge')
  onTestFinished(() => charge.mockRestore())
  answer()
  await eventually(() => charge.mock.calls.filter(([, ms]) => ms > 1).length > maxScheduledLists)
  await client.until((m) => m.ctrl?.id === `${maxScheduledLists}` && m.ctrl.code === 200)
})

function gate() {
  let resolve = (): void => {}
  const promise = new Promise<void>((open) => (resolve = open))
  return { promise, resolve }
}
