import { expect, test } from 'vitest'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { group, Scene } from '../conformance/topic.ts'
import { LateLinks } from './late-links.ts'
import { account, Client } from './world.ts'

// A `gone` on `me` comes over another link than the answers and evictions of its topic.

/** Node 1 owns the group, and node 2 Ben's list. His app is on node 3, and has the group open. */
async function scene() {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 2, place: () => 2 }, 1)
  const ann = clients[0]!
  const uid = [1n, 2n, 3n, 4n, 5n, 6n]
    .map((n) => userIdFromBigInt(n))
    .find((it) => world.groupOf(it) !== world.groupOf(group))!
  await account(world, 2, uid, 'ben')
  const ben = new Client(world, 2, uid, 'ben')
  await ben.sub(group)
  world.groupOf(group).elect(1)
  const app = new Client(world, 3, ben.uid, 'app')
  await app.me()
  await app.sub(group)
  const links = new LateLinks(world)
  const release = (from: number) => (links.release(from, 3), world.settle())
  const remove = () => ann.ask(group, { kind: 'del', what: 'sub', user: ben.uid, hard: false })
  const add = () => ann.ask(group, { kind: 'set', sub: { user: ben.uid } })
  /** All that makes the SDK drop the group, or add it to its list. */
  const told = () =>
    app.got.flatMap(({ ctrl, pres }) => {
      if (ctrl?.code === 205) return ['evicted']
      return pres?.src === group && ['gone', 'acs'].includes(pres.what) ? [pres.what] : []
    })
  return { world, links, release, ben, app, remove, add, told }
}

test('a session that has joined again does not hear a late `gone`', async () => {
  const { links, release, app, remove, told } = await scene()
  links.hold(2, 3)
  await remove()
  await app.sub(group)
  await release(2)
  expect(told()).toEqual(['evicted'])
})

test('nor does one that has joined again after another session had left', async () => {
  const { links, release, ben, app, told } = await scene()
  await app.ask(group, { kind: 'leave', unsub: false })
  links.hold(2, 3)
  await ben.ask(group, { kind: 'leave', unsub: true })
  await app.sub(group)
  await release(2)
  expect(told()).toEqual([])
})

test('who was removed and added again hears that last, although the eviction is late', async () => {
  const { links, release, remove, add, told } = await scene()
  links.hold(1, 3)
  await remove()
  await add()
  await release(1)
  expect(told()).toEqual(['evicted', 'gone', 'acs'])
})

test('so does a session whose own leave is answered late', async () => {
  const { world, links, release, app, add, told } = await scene()
  links.hold(1, 3)
  const id = app.send(group, { kind: 'leave', unsub: true })
  await world.settle()
  await add()
  await release(1)
  const at = app.got.findIndex(({ ctrl }) => ctrl?.id === id)
  expect([told(), app.got.slice(at).some(({ pres }) => pres?.what === 'acs')]).toEqual([
    ['acs'],
    true,
  ])
})

test('who stays out hears `gone` once', async () => {
  const { links, release, remove, told } = await scene()
  links.hold(1, 3)
  await remove()
  await release(1)
  expect(told()).toEqual(['evicted', 'gone'])
})

test('an answer that the list has overtaken does not count', async () => {
  const { links, release, remove, add, told } = await scene()
  links.hold(2, 3)
  links.hold(1, 3)
  await remove()
  await add()
  await release(2) // the topic answers that he is a member
  await remove()
  await release(1)
  expect(told().at(-1)).toBe('gone')
})

test('`gone` does not wait long for a topic that says nothing', async () => {
  const { world, links, release, remove, told } = await scene()
  links.hold(1, 3)
  await remove()
  await world.settle(5_000)
  expect(told()).toEqual(['gone'])
  await release(1)
  expect(told()).toEqual(['gone', 'evicted'])
})
