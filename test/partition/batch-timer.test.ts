import { describe, expect, test } from 'vitest'
import type { MeRow } from '../../src/chat/ask.ts'
import type { Command } from '../../src/chat/command.ts'
import type { NoteCommand } from '../../src/chat/note-command.ts'
import { crowd } from '../../src/partition/batch-timer.ts'
import { lullMs } from '../../src/ports.ts'
import { actor, publish, topic, withGroup } from './world.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'

const note = (what: NoteCommand['what'], seq = 0): Command => ({ kind: 'note', what, seq })

/** A group with two messages, and a member who has read neither. `note` sends as that member. */
async function withReader() {
  const it = await withGroup()
  const reader = { ...actor, uid: userIdFromBigInt(7n), sid: 's2' }
  const send = (name: string, command: Command): void =>
    it.partition.command(topic, reader, command, {
      released: ({ events }) => void it.sent.push(`${name} ${events[0]?.kind}`),
      refused: (why) => void it.sent.push(`${name} ${why}`),
    })
  send('join', { kind: 'sub' })
  it.ask('1', publish(1))
  it.ask('2', publish(2))
  await it.run()
  await it.commit()
  it.sent.length = 0
  const before = it.log.length
  return { ...it, send, entries: () => it.log.length - before }
}

describe('receipts', () => {
  test('of several turns share an entry, and nobody hears of them before it has committed', async () => {
    const it = await withReader()
    it.send('recv', note('recv', 1))
    it.time.advance(lullMs - 1)
    it.send('read', note('read', 2))
    await it.run()
    expect(it.entries()).toBe(0)
    it.time.advance(1)
    expect(it.entries()).toBe(1)
    expect(it.sent).toEqual([])
    await it.commit()
    expect(it.sent).toEqual(['recv info', 'read info'])
  })

  test('hold up no publish: it takes them along', async () => {
    const it = await withReader()
    it.send('read', note('read', 2))
    await it.run()
    it.ask('pub', publish(3))
    await it.run()
    await it.commit()
    expect(it.sent).toEqual(['read info', 'pub 202'])
    it.time.advance(lullMs)
    expect(it.entries()).toBe(1)
  })

  test('that wait when the term ends are refused as not done', async () => {
    const it = await withReader()
    it.send('read', note('read', 2))
    it.partition.follow(2, 9)
    it.time.advance(lullMs)
    expect(it.sent).toEqual(['read not-owner'])
    expect(it.entries()).toBe(0)
  })

  test('wait no more when the node is about to stop', async () => {
    const it = await withReader()
    it.send('recv', note('recv', 1))
    void it.memory.batches.drain()
    expect(it.entries()).toBe(1)
    it.send('read', note('read', 2))
    await it.run()
    expect(it.entries()).toBe(2)
  })

  test('that change nothing wait for the proof of leadership, as reads do', async () => {
    const it = await withReader()
    it.ask('own', note('read', 1))
    it.time.advance(lullMs)
    expect([it.entries(), it.reads.length, it.sent]).toEqual([0, 1, []])
  })
})

test("an app's data is a note that does not wait", async () => {
  const it = await withReader()
  it.send('data', { kind: 'note', what: 'data', seq: 0, payload: 1 })
  await it.run()
  it.reads.shift()!(it.log.length)
  expect(it.sent).toEqual(['data info'])
})

describe('typing', () => {
  test('needs neither an entry nor a word from the followers', async () => {
    const it = await withReader()
    it.send('kp', note('kp'))
    it.time.advance(lullMs)
    expect([it.entries(), it.reads.length, it.sent]).toEqual([0, 0, ['kp info']])
  })

  test('does not pass a message that has not committed', async () => {
    const it = await withReader()
    it.ask('pub', publish(3))
    await it.run()
    it.send('kp', note('kp'))
    it.time.advance(lullMs)
    expect(it.sent).toEqual([])
    await it.commit()
    expect(it.sent).toEqual(['pub 202', 'kp info'])
  })

  test('spares no read in its batch the proof of leadership', async () => {
    const it = await withReader()
    it.send('kp', note('kp'))
    it.ask('get', { kind: 'get', query: { what: ['desc'] } })
    it.send('kp', note('kp'))
    await it.run()
    expect([it.reads.length, it.sent]).toEqual([1, []])
  })
})

describe('a question whose answer may be stale', () => {
  async function withQuestion() {
    const it = await withReader()
    const askRow = (mayBeStale?: true): void =>
      it.partition.ask(
        topic,
        { kind: 'row', uid: actor.uid, ...(mayBeStale && { mayBeStale }) },
        {
          released: ({ response }) => void it.sent.push(`row ${(response as MeRow).seq}`),
          refused: (why) => void it.sent.push(`row ${why}`),
        },
      )
    return { ...it, askRow }
  }

  test('needs no word from the followers, as others do', async () => {
    const it = await withQuestion()
    it.askRow(true)
    await it.run()
    expect([it.reads.length, it.sent]).toEqual([0, ['row 2']])
    it.askRow()
    await it.run()
    expect([it.reads.length, it.sent]).toEqual([1, ['row 2']])
  })

  test('tells of nothing that has not committed', async () => {
    const it = await withQuestion()
    it.ask('pub', publish(3))
    await it.run()
    it.askRow(true)
    await it.run()
    expect(it.sent).toEqual([])
    await it.commit()
    expect(it.sent).toEqual(['pub 202', 'row 3'])
  })
})

describe('behind publishes that have not committed', () => {
  async function behind(waiting: number) {
    const it = await withReader()
    let n = 2
    const turn = async (publishes: number): Promise<void> => {
      for (let i = 0; i < publishes; i++) it.ask('pub', publish(++n))
      await it.run()
    }
    await turn(waiting)
    return { ...it, turn }
  }

  test('a batch closes in its turn if they are few', async () => {
    const it = await behind(crowd - 1)
    await it.turn(1)
    expect(it.entries()).toBe(2)
  })

  test('a batch stays open until it has half as many', async () => {
    const it = await behind(crowd)
    await it.turn(crowd / 2 - 1)
    expect(it.entries()).toBe(1)
    await it.turn(1)
    expect(it.entries()).toBe(2)
  })

  test.for([false, true])('or until they commit (a note has joined it: %s)', async (withNote) => {
    const it = await behind(crowd)
    await it.turn(1)
    if (withNote) it.send('read', note('read', 2))
    await it.commit()
    expect(it.entries()).toBe(2)
    await it.commit()
    expect(it.sent).toHaveLength(crowd + 1 + Number(withNote))
  })

  test('a lost term refuses the open batch, and the next term begins without a crowd', async () => {
    const it = await behind(crowd)
    await it.turn(1)
    it.partition.follow(2, 9)
    expect(it.sent.slice(crowd - 1)).toEqual(['pub term-changed', 'pub not-owner'])
    it.log.length--
    await it.lead(3)
    it.ask('again', publish(3))
    await it.run()
    expect(it.entries()).toBe(1)
  })
})
