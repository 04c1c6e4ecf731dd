import { afterEach, expect, test, vi } from 'vitest'
import type { GetQuery } from '../../src/chat/command.ts'
import { KeptPages } from '../../src/edge/kept-pages.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { Client, World, account } from './world.ts'

const team = grpTopic(5, 6)

afterEach(() => void vi.restoreAllMocks())

/** `a` owns a group with eight messages, and `b` is a member. */
async function scene() {
  const world = await new World(2).start(1)
  const join = async (n: number, fields: object = {}): Promise<Client> => {
    const uid = userIdFromHalves(3, n)
    await account(world, 1, uid, uid)
    const client = new Client(world, 2, uid, `s${uid}`)
    await client.sub(team, fields)
    return client
  }
  const [a, b] = [await join(1, { create: 'grp' }), await join(2)]
  for (let i = 0; i < 8; i++) a.publish(team, 'word')
  await world.settle()
  const erase = (low: number, hi: number) =>
    a.ask(team, { kind: 'del', what: 'msg', delseq: [{ low, hi }], hard: true })
  /** The end of the answer to `b`, who reads nothing until `change` is done. */
  const slowly = async (query: GetQuery, change: () => Promise<unknown>) => {
    b.isSlow = true
    const id = b.send(team, { kind: 'get', query })
    await world.settle()
    await change()
    b.ease()
    await world.settle()
    return b.got.findLast((m) => (m.ctrl ?? m.meta)?.id === id)
  }
  return { world, a, b, join, erase, slowly }
}

const dropPages = () => vi.spyOn(KeptPages.prototype, 'keep').mockReturnValue(null)

test.for([{}, { search: 'word' }, { time: 0, limit: 1 }])(
  'who loses the right before a dropped page is read again is refused: %j',
  async (data) => {
    const { a, b, slowly } = await scene()
    dropPages()
    const mute = () => a.ask(team, { kind: 'set', sub: { user: b.uid, mode: 'JWP' } })
    expect(await slowly({ what: ['data'], data }, mute)).toMatchObject({ ctrl: { code: 403 } })
  },
)

test('the first message since a time is found if the newest is deleted before its dropped page is read again', async () => {
  const { erase, slowly } = await scene()
  dropPages()
  const end = await slowly({ what: ['data'], data: { time: 0, limit: 1 } }, () => erase(8, 9))
  expect(end).toMatchObject({ ctrl: { code: 200, params: { seq: 1 } } })
})

test.for([
  [{ time: 0, limit: 1 }, 8, 9, { code: 200, params: { seq: 1 } }],
  [{ time: 0, limit: 1 }, 4, 5, { code: 200, params: { seq: 1 } }],
  [{ limit: 3 }, 6, 9, { code: 208, params: { count: 3 } }],
  [{ limit: 3 }, 7, 8, { code: 208, params: { count: 3 } }],
] as const)(
  'what is removed between the answer of its topic and the read of the store hides nothing older: %j, %i to %i',
  async ([data, low, hi, ctrl]) => {
    const { world, b, erase } = await scene()
    const { rows } = world.node(1).partition(world.groupOf(team).id)
    const read = rows.history.bind(rows)
    let resolve = (): void => {}
    const isErased = new Promise<void>((done) => (resolve = done))
    vi.spyOn(rows, 'history').mockImplementation(async (entity, part, bytes) => {
      if (part.ranges.some(([from, to]) => from <= low && low < to)) await isErased
      return read(entity, part, bytes)
    })
    const id = b.send(team, { kind: 'get', query: { what: ['data'], data } })
    await world.settle()
    await erase(low, hi)
    resolve()
    await world.settle()
    expect(b.answer(id)).toMatchObject(ctrl)
  },
)

test('a list of members ends with the refusal if its reader is removed before its last part', async () => {
  const { a, b, join, slowly } = await scene()
  for (const n of [3, 4]) await join(n)
  vi.spyOn(limits, 'maxListRows', 'get').mockReturnValue(2 as never)
  const remove = () => a.ask(team, { kind: 'del', what: 'sub', user: b.uid, hard: false })
  expect(await slowly({ what: ['sub'] }, remove)).toMatchObject({ ctrl: { code: 404 } })
  expect(b.got.findLast((m) => m.meta?.sub).meta.more).toBe(true)
})
