import { expect, test } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { tables } from '../../src/chat/tables.ts'
import { TopicState } from '../../src/chat/topic-state.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { decodeOutboxItem } from '../../src/partition/outbox.ts'
import { entityKey, outboxItemKey, rowKey } from '../../src/partition/rows.ts'
import { publish, topic, uid, withGroup } from './world.ts'

const readers = Array.from({ length: 9_000 }, (_, n) => userIdFromHalves(1, n + 1))

/** A channel of these readers, which its owner has just deleted. */
async function withDeletedChannel() {
  const it = await withGroup()
  const { rows } = it.partition
  const entity = entityKey(topic)
  const state = new TopicState(topic, [])
  for (const reader of readers) state.enter(reader, 1, true)
  await it.store.write(
    state.takeWrites().map(({ table, key, value }) => ({
      key: Buffer.concat([rows.prefix, rowKey(entity, table, key)]),
      value,
    })),
  )
  const pass = async (steps: number, ms: number): Promise<void> => {
    for (let n = 0; n < steps; n++) {
      it.time.advance(ms)
      await it.run()
      await it.commit()
    }
  }
  await it.lead(2)
  it.ask('delete', { kind: 'del', what: 'topic', hard: true })
  await pass(10, 1)
  expect(it.sent).toEqual(['delete 200'])
  /** Whose lists hear that it is gone. Nothing leaves the outbox in this world. */
  const unlisted = async (): Promise<string[]> => {
    const all = await rows.between(outboxItemKey(1, 0), outboxItemKey(1, 1e6), { limit: 1e6 })
    const items = all.map(([, value]) => decodeOutboxItem(value))
    return items.filter(({ fact }) => fact.kind === 'list' && fact.gone).map(({ to }) => to)
  }
  const members = () => rows.read(entity, tables.member, tables.member + 1)
  return { ...it, pass, unlisted, members }
}

test.each([
  ['the same owner', false],
  ['the next owner', true],
])('a large channel is gone at once, and %s tells its readers in steps', async (_, isNew) => {
  const it = await withDeletedChannel()
  expect((await it.unlisted()).length).toBeLessThan(5_000)
  expect(await it.unlisted()).toContain(uid)
  it.ask('publish', publish(1))
  const fact = { kind: 'user-state', uid, state: 'del' } as const
  const ignore = (): void => undefined
  it.partition.receiveOutbox(2, [{ counter: 1, item: { to: topic, fact } }], ignore, ignore)
  await it.pass(1, 1)
  expect(it.sent).toContain('publish 404')
  if (isNew) await it.lead(3)
  await it.pass(10, 500)
  expect((await it.unlisted()).sort()).toEqual([uid, ...readers].sort())
  expect(await it.members()).toEqual([])
})

test('the next owner goes on when a reader asks for it, however long its round is', async () => {
  const it = await withDeletedChannel()
  for (let n = 1; n <= 100; n++) it.ask('make', { kind: 'sub', create: 'grp' }, grpTopic(1, n))
  await it.pass(20, 1)
  await it.lead(3)
  const ignore = (): void => undefined
  it.partition.ask(topic, { kind: 'row', uid: readers[0]! }, { released: ignore, refused: ignore })
  await it.pass(6, 500)
  expect((await it.members()).length).toBe(0)
})

test('it does not come back out of a backup before all readers have gone', async () => {
  const it = await withDeletedChannel()
  const answers: unknown[] = []
  const restore: EntityRequest = { kind: 'restore-messages', rows: [] }
  for (const request of [restore, { kind: 'sweep' }, { kind: 'sweep' }, restore] as const) {
    it.partition.ask(topic, request, {
      released: ({ response }) => void answers.push(response),
      refused: (why) => void answers.push(why),
    })
    await it.pass(1, 1)
  }
  for (const confirm of it.reads) confirm(it.log.length)
  expect(answers).toEqual(['erasing', true, true, 'ok'])
})
