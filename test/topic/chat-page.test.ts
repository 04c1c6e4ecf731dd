import { expect, test } from 'vitest'
import { group, Scene } from '../conformance/topic.ts'
import { uploaded } from '../web/virtual-tab.ts'
import { Dice } from './chaos-time.ts'
import { Device } from './drawn-devices.ts'
import { idle, pass } from './drawn-links.ts'
import { edgesOf, Line } from './drawn-sockets.ts'
import { LateLinks } from './late-links.ts'

/** Ann has written so many messages. Ben has the chat page at node 2, with the list of chats. Node 1 owns all. */
async function bensPage(count: number) {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 1 }, 2)
  const [ann, late, line] = [
    clients[0]!,
    new LateLinks(world),
    new Line(world, edgesOf(world), 'ben'),
  ]
  for (let seq = 1; seq <= count; seq++) ann.publish(group, `a${seq}`)
  const ben = new Device(line, new Dice(1), clients[1]!.uid, group)
  ben.addresses = ['n2.test']
  ben.reload()
  const wait = (ms = 1_000) => pass(world, ms)
  await wait()
  return {
    world,
    ann,
    ben,
    late,
    line,
    wait,
    page: ben.page,
    mend: () => [late.mend(1, 2), late.mend(2, 1)],
    open: () => Promise.resolve(ben.page.open(group)).then(() => wait(2_000)),
    erase: (low: number) =>
      ann.ask(group, { kind: 'del', what: 'msg', delseq: [{ low }], hard: true }),
    react: (seq: number, val = '👍') => ann.ask(group, { kind: 'set', react: { seq, val } }),
    remove: () => ann.ask(group, { kind: 'del', what: 'sub', user: ben.uid, hard: false }),
    keep: (keep: number) => ann.ask(group, { kind: 'set', aux: { keep } }),
    /** The members of the group will wait for their cards, and all that a page asks behind them. */
    holdCards: async () => {
      for (const it of world.groups.slice(1)) if (it !== world.groupOf(group)) it.elect(3)
      await wait(5_000)
      late.hold(3, 2)
    },
    give: (mode: string) => ann.ask(group, { kind: 'set', sub: { user: ben.uid, mode } }),
  }
}

test('a gap is filled although the connection has broken at its first question', async () => {
  const { ben, line, open, wait } = await bensPage(26)
  line.socket!.holdAtNextPage(false)
  await open()
  line.socket!.cut()
  await wait(10_000)
  expect(ben.shown).toHaveLength(26)
})

test('messages that attach their chat keep their order, and the chat gets what it has missed', async () => {
  const { ben, page, late, mend, open, erase, wait } = await bensPage(2)
  await open()
  page.open(null)
  late.cut(1, 2)
  await erase(1)
  page.open(group)
  await wait(4_500)
  for (const text of ['x', 'y']) page.write(text)
  mend()
  await wait(10_000)
  expect(ben.shown).toEqual(['2:a2', '3:x', '4:y'])
})

test('a message whose answer was lost does not return from its deletion', async () => {
  const { ben, page, line, open, erase, wait } = await bensPage(0)
  await open()
  line.socket!.hold(false)
  page.write('rude')
  await wait()
  await erase(1)
  line.socket!.cut()
  await wait(5_000)
  expect(ben.shown).toEqual([])
})

test('an edit that is deleted alone shows no more', async () => {
  const { ben, page, open, erase, wait } = await bensPage(0)
  await open()
  page.write('kind')
  await wait()
  page.edit(page.bubbles[0]!, 'rude')
  await wait()
  await erase(2)
  await wait()
  expect(ben.shown).toEqual(['1:kind'])
})

test('who may read again sees what has happened meanwhile', async () => {
  const { ben, open, give, erase, react, wait } = await bensPage(2)
  await open()
  await give('JWP')
  await erase(1)
  await react(2)
  await give('JRWP')
  await wait()
  expect(ben.shown).toEqual(['2:a2👍1'])
})

test('who may read a closed chat again sees how much is unread', async () => {
  const { ann, ben, give, wait } = await bensPage(0)
  await give('JWP')
  ann.publish(group, 'x')
  await wait()
  await give('JRWP')
  await wait()
  expect(ben.unread).toBe(1)
})

test('a reaction that was lost between nodes shows with the next one', async () => {
  const { ben, late, mend, open, react, wait } = await bensPage(2)
  await open()
  late.cut(1, 2)
  await react(1)
  mend()
  await wait(5_000)
  await react(2)
  await wait()
  expect(ben.shown).toEqual(['1:a1👍1', '2:a2👍1'])
})

test('the page asks for reactions again if its question is refused for the moment', async () => {
  const { ben, page, line, late, mend, open, react, wait } = await bensPage(1)
  await open()
  page.open(null)
  await react(1)
  line.socket!.hold(false)
  await open()
  late.cut(1, 2)
  line.socket!.release()
  await wait(6_000)
  mend()
  await wait(10_000)
  expect(ben.shown).toEqual(['1:a1👍1'])
})

test('of two reactions the later one stays, also while the topic moves', async () => {
  const { world, ben, page, late, open, wait } = await bensPage(1)
  await open()
  late.hold(2, 1)
  page.react(page.bubbles[0]!, '👍')
  await wait(0)
  world.groupOf(group).elect(3)
  await wait(0)
  page.react(page.bubbles[0]!, '👎')
  await wait(200)
  late.release(2, 1)
  await wait()
  ben.reload()
  await wait(3_000)
  expect(ben.shown).toEqual(['1:a1👎1!'])
})

test('history that was asked for before a chat was closed brings nothing back that is deleted when it is open again', async () => {
  const { ben, page, late, open, erase, holdCards, wait } = await bensPage(2)
  await holdCards()
  for (const name of [group, null, group]) {
    page.open(name)
    await wait(400)
  }
  await erase(2)
  late.release(3, 2)
  await open()
  expect(ben.shown).toEqual(['1:a1'])
})

test('a chat that was closed while the line stood still for long is attached when it is opened again', async () => {
  const { ann, ben, page, line, open, wait } = await bensPage(0)
  await open()
  line.socket!.hold(false)
  page.open(null)
  await wait(35_000)
  line.socket!.release()
  await open()
  ann.publish(group, 'x')
  await wait()
  expect(ben.shown).toEqual(['1:x'])
})

test.for([
  ['hears of', false, false],
  ['makes', true, false],
  ['hears of, before it is loaded again,', false, true],
] as const)('a deletion that the page %s hides none that it has missed', async (row) => {
  const [, isOwn, reloads] = row
  const { ben, page, line, late, mend, open, erase, holdCards, wait } = await bensPage(3)
  await open()
  page.open(null)
  late.cut(1, 2)
  await erase(1)
  mend()
  await holdCards()
  page.open(group)
  await wait(400)
  if (isOwn) page.delete(page.bubbles[1]!, false)
  else await erase(2)
  await wait(400)
  if (reloads) ben.reload()
  else line.socket!.cut()
  late.release(3, 2)
  await wait(5_000)
  expect(ben.shown).toEqual(['3:a3'])
})

test.for([
  ['hears of', false],
  ['makes', true],
] as const)('a deletion that the page %s takes no other messages from the device', async (row) => {
  const { ann, ben, page, open, erase, wait } = await bensPage(3)
  await open()
  // It takes a number of which Ben never hears.
  await ann.ask(group, { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: false })
  if (row[1]) page.delete(page.bubbles[2]!, false)
  else await erase(3)
  await wait()
  page.open(null)
  await wait()
  ben.reload()
  await wait()
  expect(ben.page.rows[0].latestMessage()?.content).toBe('a2')
})

test('a file that is sent without a connection goes when that is back', async () => {
  const { ben, page, line, open, wait } = await bensPage(0)
  await open()
  line.socket!.cut()
  page.sendFile('plan')
  await wait(15_000)
  expect(ben.shown).toEqual([`1:plan ${uploaded}`])
})

test('a file that is on its way does not join a group from which its author is removed', async () => {
  const { ben, page, open, remove, wait } = await bensPage(0)
  await open()
  page.sendFile('plan')
  await remove()
  await wait(10_000)
  ben.reload()
  await wait()
  expect(ben.page.rows).toEqual([])
})

test('who comes back to a group has again what they had deleted for themselves', async () => {
  const { ben, page, open, remove, wait } = await bensPage(3)
  await open()
  page.delete(page.bubbles[1]!, false)
  await wait()
  await remove()
  await wait()
  await open()
  ben.reload()
  await wait(3_000)
  expect(ben.shown).toEqual(['1:a1', '2:a2', '3:a3'])
})

test('who comes back to a group keeps nothing that was deleted while they were out', async () => {
  const { ben, page, late, open, erase, holdCards, wait } = await bensPage(2)
  await holdCards()
  page.open(group)
  await wait(400)
  page.leave(group)
  await wait(400)
  late.release(3, 2) // the history comes behind the end of the chat
  await wait()
  await erase(1)
  await open()
  expect(ben.shown).toEqual(['2:a2'])
})

test('who joins a group and closes it at once sees how much is unread', async () => {
  const { ben, page, line, open, remove, wait } = await bensPage(2)
  await remove()
  await wait()
  line.socket!.hold(false)
  await open()
  page.open(null)
  line.socket!.release()
  await wait()
  expect(ben.unread).toBe(2)
})

test('a ban holds although the list of members comes behind it', async () => {
  const { page, late, give, holdCards, wait } = await bensPage(0)
  await holdCards()
  page.open(group)
  await wait(400)
  await give('N')
  await wait(400)
  late.release(3, 2)
  await wait()
  expect(page.rows[0].acs.getMode()).toBe('N')
})

test('a group that somebody joins stays in their list although they hear late that they had left it', async () => {
  const { page, line, remove, open, wait } = await bensPage(0)
  line.socket!.hold(false)
  await remove()
  await open()
  line.socket!.pass(1)
  await wait()
  line.socket!.release()
  await wait()
  expect(page.rows).toMatchObject([{ name: group }])
})

test('an own message that was scheduled leaves those of others unread', async () => {
  const { world, ann, ben, page, open } = await bensPage(0)
  await open()
  page.schedule('later')
  page.open(null)
  ann.publish(group, 'x')
  await idle(world, 65_000)
  expect(page.rows[0].seq).toBe(2)
  expect(ben.unread).toBeGreaterThan(0)
})

test('messages stay if their time is switched off while their chat is closed', async () => {
  const { world, ann, ben, page, open, keep } = await bensPage(0)
  await keep(60)
  ann.publish(group, 'x')
  await open()
  page.open(null)
  await keep(0)
  await idle(world, 65_000)
  await open()
  expect(ben.shown).toEqual(['1:x'])
})

test.for([
  ['brings no group back that the user has left', 'acs', true],
  ['brings a group that the page has not heard of', 'upd', false],
] as const)('late news %s', async ([, what, isOut]) => {
  const { page, remove, wait } = await bensPage(0)
  const { tinode } = page.flotilla.app
  if (isOut) await remove()
  await wait()
  tinode.cacheRemTopic(group)
  const dacs = { want: 'JRW', given: 'JRW' }
  page.tab.run(() => tinode.getMeTopic()._routePres({ what, src: group, dacs }))
  await wait()
  expect(tinode.isTopicCached(group)).toBe(!isOut)
})
