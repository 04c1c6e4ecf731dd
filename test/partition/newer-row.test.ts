import { expect, onTestFinished, test } from 'vitest'
import { NewerFormat } from '../../src/errors.ts'
import { tables } from '../../src/chat/tables.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { publish, topic, withGroup } from './world.ts'

test('P11: a head of a newer version ends the node, and does not leave requests waiting for ever', async () => {
  const it = await withGroup()
  it.ask('a', publish(1))
  await it.run()
  await it.commit()
  const head = rowKey(entityKey(topic), tables.self, new Uint8Array(0))
  const key = Buffer.concat([it.partition.rows.prefix, head])
  await it.store.write([{ key, value: Uint8Array.of(2) }])
  await it.lead(2)
  // With a listener of a test, vitest leaves rejections alone. A node ends at them.
  const fatal: unknown[] = []
  const listener = (error: unknown): void => void fatal.push(error)
  process.on('unhandledRejection', listener)
  onTestFinished(() => void process.off('unhandledRejection', listener))
  it.ask('b', publish(2))
  await it.run()
  await expect.poll(() => fatal).toEqual([expect.any(NewerFormat)])
})
