import { expect, test } from 'vitest'
import type { SubCommand } from '../../src/chat/command.ts'
import { maxGroups } from '../../src/chat/user-record.ts'
import { GroupCounts, uncheckedSubs } from '../../src/edge/group-counts.ts'
import { grpTopic, p2pName } from '../../src/ids/topic-name.ts'
import { limits } from '../../src/limits.ts'
import { group, Scene } from '../conformance/topic.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { Client, World } from './world.ts'

const create = { create: 'grp' } as const

test('P10: who is in too many groups makes and joins no further one, until they leave one', async () => {
  const { world, clients } = await Scene.make({ nodes: 2, owner: 1, place: () => 2 }, 2)
  const [other, many] = [clients[0]!, clients[1]!]
  const theirs = grpTopic(8, 1)
  await other.sub(theirs, create)
  const partition = world.groupOf(many.uid).id
  const facts = Array.from({ length: maxGroups - 1 }, (_, n) => {
    const fact = { kind: 'list', topic: grpTopic(9, n), gone: false, at: 1 } as const
    return { counter: n + 1, item: { to: many.uid, fact } }
  })
  world.node(1).hub.carry(99, partition, facts, () => {})
  await world.settle()
  for (let n = 0; n < uncheckedSubs; n++) many.send(group, { kind: 'sub' })
  await world.settle()

  const refusal = { code: 422, params: { reason: expect.stringContaining('leave or delete') } }
  expect(await many.sub(grpTopic(8, 2), create)).toMatchObject(refusal)
  expect(await many.sub(theirs)).toMatchObject(refusal)
  expect(await many.beside('again').sub(group), 'their groups open').toMatchObject({ code: 200 })
  expect(await many.sub(p2pName(many.uid, other.uid))).toMatchObject({ code: 200 })

  await many.ask(group, { kind: 'leave', unsub: true })
  await world.settle()
  expect(await many.sub(theirs)).toMatchObject({ code: 200 })
})

test('few requests wait for a card; without an answer the last one holds; root is not asked about', async () => {
  const from = new Client(new World(1), 1, 'usrAAAAAAAAAAE' as Client['uid'], 's')
  let card: object | undefined
  const counts = new GroupCounts(() => Promise.resolve(card as never), new VirtualTime(0))
  const sub = () =>
    new Promise((resolve) => {
      let waited = false
      const command: SubCommand = { kind: 'sub' }
      counts.check(from, group, command, ({ hasMostGroups }) => {
        resolve(hasMostGroups === true ? 'marked' : waited ? 'waited' : 'at once')
      })
      waited = true
    })
  for (let n = 0; n < uncheckedSubs; n++) expect(await sub()).toBe('at once')
  expect(await sub()).toBe('waited')
  card = { hasMostGroups: true }
  expect(await sub()).toBe('marked')
  card = undefined
  expect(await sub()).toBe('marked')
  from.level = 'root'
  expect(await sub()).toBe('at once')
  from.level = 'auth'
  card = {}
  expect([await sub(), await sub()]).toEqual(['waited', 'at once'])
})

test('a session that ends while its {sub} waits for the card does not stay online, however late the answer is', async () => {
  const { world, clients } = await Scene.make({ nodes: 2, owner: 1, place: () => 2 }, 2)
  const [owner, guest] = [clients[0]!, clients[1]!]
  const theirs = grpTopic(8, 1)
  await owner.sub(theirs, create)
  for (let n = 1; n < uncheckedSubs; n++) guest.send(group, { kind: 'sub' })
  await world.settle()
  const log = world.groupOf(theirs)
  log.commits = false
  guest.send(theirs, { kind: 'sub' })
  guest.gone()
  await world.settle(limits.requestDeadlineMs + 500)
  log.commits = true
  log.commit()
  await world.settle(2_000)
  const told = owner.got.filter(({ pres }) => pres?.topic === theirs && pres.src === guest.uid)
  expect(told.at(-1)?.pres.what).toBe('off')
})
