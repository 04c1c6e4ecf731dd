import { describe, expect, test } from 'vitest'
import type { Command, PubCommand } from '../../src/chat/command.ts'
import { maxHeldMs } from '../../src/edge/publish-line.ts'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { pass } from './drawn-links.ts'
import { LateLinks } from './late-links.ts'
import { account, Client, World } from './world.ts'

/** P2 for a session that publishes under several producers. Their numbers say nothing about each other. */

const group = grpTopic(6, 1)
const anna = userIdFromHalves(1, 1)

/** One partition, owned by node 1. The writer is on node 2, the reader on node 3. */
async function scene() {
  const world = await new World(3, 60_000, 1).start(1)
  await account(world, 2, anna, 'anna')
  const id = (n: number) => makeProducerId(world.time.now(), n)
  const [writer, reader] = [new Client(world, 2, anna, id(0)), new Client(world, 3, anna, id(1))]
  await reader.sub(group, { create: 'grp' }, 'new')
  await writer.sub(group)
  const producers: Record<string, string> = { a: id(2), b: id(3), c: id(4), '-': '' }
  /** `a2` is number 2 of producer `a`. `-2` has no key. */
  const write = (texts: string): string[] =>
    texts.split(' ').map((text) => {
      const key = { producer: producers[text[0]!]!, n: Number(text.slice(1)), hash: 0 }
      const content = JSON.stringify(text)
      const command: PubCommand = { kind: 'pub', ...key, head: null, content, noecho: true }
      return writer.send(group, command)
    })
  return {
    world,
    writer,
    write,
    late: new LateLinks(world),
    partition: world.groups[1]!,
    codes: (ids: string[]): unknown[] => ids.map((it) => writer.answer(it)?.code),
    stored: (): string =>
      reader
        .data(group)
        .map(([, text]) => text)
        .join(' '),
  }
}

describe.each(['a1 b1', 'a1 -1', '-1 a1', 'a1 b1 a2 -1 -2 c1 b2 b3'])('P2: %s', (texts) => {
  const [first = '', ...others] = texts.split(' ')

  test('keep their order if the first is lost with its term, and the next finds the new one', async () => {
    const { world, write, late, partition, stored } = await scene()
    partition.commits = false
    write(first)
    await pass(world, 0)
    late.hold(1, 2)
    partition.elect(1)
    partition.commits = true
    await pass(world, 0)
    write(others.join(' '))
    await pass(world, 0)
    late.release(1, 2)
    await pass(world, 200)
    expect(stored()).toBe(texts)
  })

  test('and if a full link has not taken the first', async () => {
    const { world, write, stored } = await scene()
    const post = world.post.bind(world)
    world.post = () => false
    write(first)
    world.post = post
    write(others.join(' '))
    await pass(world, 200)
    expect(stored()).toBe(texts)
  })
})

describe.each([
  ['a1', 'b1'],
  ['-1', 'a1'],
  ['a1', '-1'],
  ['a1 a2', 'b1'],
])('P2: %s is held up on the way to its owner and given up', (first, next) => {
  /** Meanwhile node 3 takes over. Then node 1 is the owner again, and gets what was held up. */
  async function heldUp(isEarly: boolean) {
    const { world, write, late, partition, codes, stored } = await scene()
    late.hold(2, 1)
    const ids = write(first)
    await pass(world, limits.requestDeadlineMs - 500)
    if (isEarly) ids.push(...write(next))
    await pass(world, 600)
    if (!isEarly) ids.push(...write(next))
    for (const owner of [3, 1]) {
      partition.elect(owner)
      await pass(world, 100)
    }
    late.release(2, 1)
    await pass(world, 200)
    return { codes: codes(ids).slice(-2), stored: stored() }
  }

  test(`${next}, which waits behind it, is refused: an owner of 0.3.29 may still store the first`, async () => {
    expect((await heldUp(true)).codes).toEqual([504, 503])
  })

  test(`it is not stored behind ${next}, which comes later`, async () => {
    expect(await heldUp(false)).toEqual({ codes: [504, 202], stored: next })
  })
})

test.each(['a1 a2 a3', '-1 -2 -3'])('%s wait for no answer, also in their turn', async (texts) => {
  const { world, write, late, stored } = await scene()
  write('b1')
  write(texts)
  const post = world.post.bind(world)
  world.post = (from, to, m) => {
    const isPosted = post(from, to, m)
    if (m[0] === topicKinds.accepted) late.hold(1, 2)
    return isPosted
  }
  await pass(world, 0)
  expect(stored()).toBe(`b1 ${texts}`)
})

test('one that is refused holds up nobody', async () => {
  const { world, write, codes, stored } = await scene()
  const ids = write('a2 b1')
  await pass(world, 0)
  expect([codes(ids), stored()]).toEqual([[409, 202], 'b1'])
})

test('other requests keep their place among them', async () => {
  const { world, writer, write, codes, stored } = await scene()
  const ids = write('a1 b1 c1')
  ids.push(
    writer.send(group, { kind: 'del', what: 'msg', delseq: [{ low: 3, hi: 4 }], hard: false }),
  )
  ids.push(...write('a2'), writer.send(group, { kind: 'leave', unsub: false }))
  await pass(world, 200)
  expect([codes(ids), stored()]).toEqual([[202, 202, 202, 200, 202, 200], 'a1 b1 c1 a2'])
})

test('what waits goes on when its session has gone', async () => {
  const { world, writer, write, stored } = await scene()
  write('-1 a1 -2 b1 -3')
  writer.gone()
  await pass(world, 200)
  expect(stored()).toBe('-1 a1 -2 b1 -3')
})

test('one that has waited has only the rest of its deadline', async () => {
  const { world, write, late, partition, codes } = await scene()
  late.hold(1, 2)
  const ids = write('a1 b1')
  await pass(world, maxHeldMs - 500)
  partition.commits = false
  late.release(1, 2)
  await pass(world, limits.requestDeadlineMs - maxHeldMs + 500)
  expect(codes(ids)).toEqual([202, 504])
})

test('all that wait are refused with one that has waited too long, so that it is not overtaken when it comes again', async () => {
  const { world, write, late, codes, stored } = await scene()
  late.hold(2, 1)
  const ids = write('a1 b1')
  await pass(world, 1_000)
  ids.push(...write('c1'))
  await pass(world, maxHeldMs - 500)
  late.release(2, 1)
  await pass(world, 0)
  expect(codes(ids)).toEqual([202, 503, 503])
  write('b1 c1')
  await pass(world, 200)
  expect(stored()).toBe('a1 b1 c1')
})

test.for<[string, Command]>([
  ['{del}', { kind: 'del', what: 'msg', delseq: [{ low: 1, hi: 2 }], hard: false }],
  ['{sub}', { kind: 'sub' }],
  [
    'a scheduled message',
    {
      kind: 'pub',
      producer: '',
      n: 0,
      hash: 0,
      head: null,
      content: '1',
      noecho: true,
      sendAt: 2e12,
    },
  ],
])('%s that waits behind them is answered in time', async ([, command]) => {
  const { world, writer, write, late, codes } = await scene()
  late.hold(2, 1)
  const ids = [...write('a1 b1'), writer.send(group, command)]
  await pass(world, limits.requestDeadlineMs + 100)
  expect(codes(ids)).toEqual([504, 503, 504])
})

test('root publishes for several users without keys: none finds a hole and has to go again', async () => {
  const { world, writer, stored } = await scene()
  const bert = userIdFromHalves(2, 1)
  await account(world, 2, bert, 'bert')
  await new Client(world, 3, bert, makeProducerId(world.time.now(), 5)).sub(group)
  const forBert = new Client(world, 2, bert, writer.sid)
  for (const [at, from] of [writer, forBert, writer, forBert].entries())
    from.publish(group, `${at}`)
  await pass(world, 0)
  expect(stored()).toBe('0 1 2 3')
})
