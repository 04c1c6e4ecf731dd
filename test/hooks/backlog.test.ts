import { afterEach, expect, test, vi } from 'vitest'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import { HookReceiver } from '../../src/hooks/hook-receiver.ts'
import { HttpSender } from '../../src/hooks/http-sender.ts'
import type { Receiver } from '../../src/partition/receiver.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { seeded } from '../group/virtual-time.ts'
import { publish, withGroup } from '../partition/world.ts'

afterEach(() => void vi.restoreAllMocks())

/** A partition with so many messages in one topic. Its hook has been away for a minute, and has the first one in hand. */
async function afterOutage(messages: number) {
  const sent: { seq: number; content?: string }[] = []
  let comeBack = (): void => {}
  const back = new Promise<void>((resolve) => (comeBack = resolve))
  vi.spyOn(HttpSender.prototype, 'post').mockImplementation(async (_url, { body }) => {
    sent.push(JSON.parse(String(body)).data)
    await back
    return { status: 200, retryAfterMs: null, body: '' }
  })
  const receivers: Receiver[] = []
  const it = await withGroup({ keepBytes: 1_000_000, keepMs: 3_600_000, receivers })
  const ask = (topic: string, question: EntityRequest) =>
    new Promise<EntityResponse | undefined>((resolve) =>
      it.partition.ask(topic, question, {
        released: ({ response }) => resolve(response),
        refused: () => resolve(undefined),
      }),
    )
  const deps = { clock: it.time, timers: it.time, random: seeded(1), ask }
  const hook = { url: '', secret: 'whsec_AAAA', events: ['message'] } as const
  receivers.push(new HookReceiver(hook, { ...deps, logger: silentLogger, metrics: noMetrics }))
  await it.lead(2)
  const rest = async (): Promise<void> => {
    for (let n = 0; n < 100; n++) await it.run()
  }
  let published = 0
  /** It stays uncommitted, as there is always something in a busy partition. */
  const publishOne = (): void => it.ask('', publish(++published))
  while (published < messages) publishOne()
  await rest()
  await it.commit()
  it.time.advance(60_000)
  await rest()
  await it.commit()
  expect(sent).toHaveLength(1)
  return { ...it, sent, comeBack, rest, publishOne }
}

test('a hook catches up with a topic that gets a message with each commit', async () => {
  const it = await afterOutage(300)
  it.comeBack()
  for (let commits = 0; commits < 10; commits++) {
    it.publishOne()
    await it.rest()
    await it.commit()
  }
  expect(it.sent.slice(0, 300).map(({ content }) => content)).toEqual(
    Array.from({ length: 300 }, (_, n) => `${n + 1}`),
  )
})

test('a node that loses the partition while it asks the topic leaves the event to the next owner', async () => {
  const it = await afterOutage(2)
  it.publishOne()
  it.comeBack()
  await it.rest()
  it.partition.follow(3, 9)
  await it.rest()
  expect(it.sent.map(({ seq }) => seq)).toEqual([1])
})
