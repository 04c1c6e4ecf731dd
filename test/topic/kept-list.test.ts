import { expect, test } from 'vitest'
import { meTopic } from '../../src/ids/topic-name.ts'
import { group, Scene } from '../conformance/topic.ts'
import { LateLinks } from './late-links.ts'

// An app fetches its list once. From then on it knows only what it is told on `me`.

/** Node 1 owns all. Ben has a chat with Anna, and a session on `me` on node 3. */
async function scene() {
  const made = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 2)
  const { a: anna, b: ben, chat, onMe: app } = await made.chatWithNews()
  return { world: made.world, anna, ben, chat, app }
}

const quit = { kind: 'leave', unsub: true } as const

test.for([true, false])('who comes back to a chat shows a new name, if any: %s', async (isNew) => {
  const { world, anna, chat, app } = await scene()
  await anna.me()
  await anna.ask(chat, quit)
  await world.settle()
  if (isNew) await anna.ask(meTopic(anna.uid), { kind: 'set', desc: { public: { fn: 'new' } } })
  await anna.sub(chat)
  await world.settle()
  expect(app.pres('upd')).toEqual(isNew ? [{ topic: 'me', src: anna.uid, what: 'upd' }] : [])
})

test('who lifts a block is told what they were given meanwhile', async () => {
  const { world, anna, ben, app } = await scene()
  await ben.ask(group, { kind: 'set', sub: { mode: 'RWPS' } })
  await anna.ask(group, { kind: 'set', sub: { user: ben.uid, mode: 'JRP' } })
  await ben.sub(group)
  await world.settle()
  const changes = app.pres('acs').map(({ dacs }) => dacs)
  expect(changes).toEqual([{ want: '-J' }, { want: '+J', given: 'JRP' }])
})

test('the topic tells who has left and is back, if the news of their list are lost', async () => {
  const { world, anna, ben, chat, app } = await scene()
  world.groupOf(ben.uid).elect(2)
  await world.settle()
  const late = new LateLinks(world)
  late.cut(2, 3)
  await ben.ask(chat, quit)
  await anna.sub(chat)
  anna.publish(chat, 'come back')
  await world.settle()
  late.mend(2, 3)
  late.mend(3, 2)
  await world.settle()
  expect(app.pres('gone')).toEqual([])
  expect(app.pres('upd')).toEqual([{ topic: 'me', src: anna.uid, what: 'upd' }])
})

test('so does the node, if the user is back before it has told them that they had left', async () => {
  const { world, anna, ben, app } = await scene()
  const late = new LateLinks(world)
  late.cut(1, 3)
  await ben.ask(group, quit)
  await world.settle()
  const post = world.post.bind(world)
  world.post = (from, to, message) => {
    // The node has read the list, and asks the topic.
    if (from === 3 && JSON.stringify(message).includes('"kind":"row"')) late.hold(3, 1)
    return post(from, to, message)
  }
  late.mend(1, 3)
  late.mend(3, 1)
  await world.settle()
  world.post = post
  await anna.ask(group, { kind: 'set', sub: { user: ben.uid } })
  await world.settle()
  late.release(3, 1)
  await world.settle()
  expect(app.pres('gone')).toEqual([])
  expect(app.pres('upd')).toEqual([{ topic: 'me', src: group, what: 'upd' }])
})
