import { expect, test } from 'vitest'
import type { FoundAccount, FoundGroup } from '../../src/chat/admin-views.ts'
import { hasText } from '../../src/edge/inspection.ts'
import { grpTopic, p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { PageMessage } from '../../src/wire/topic-messages.ts'
import { account, Client, World } from './world.ts'

test('administrators are not shown what has expired, even if its rows are still there', async () => {
  const world = await new World(3, 10_000_000, 1).start(1)
  const anna = new Client(world, 2, userIdFromHalves(1, 1), 's1')
  const ben = userIdFromHalves(1, 2)
  await account(world, 2, anna.uid, 'anna')
  await account(world, 2, ben, 'ben')
  const chat = p2pName(anna.uid, ben)
  await anna.sub(chat)
  const write = async (count: number): Promise<void> => {
    for (let n = 0; n < count; n++) {
      anna.publish(chat, `${n}`)
      await world.settle(0)
    }
  }
  const keep = (seconds: number) => anna.ask(chat, { kind: 'set', aux: { keep: seconds } })
  const read = async (low: number): Promise<number[]> => {
    const page = world.node(3).hub.inspection.messages(chat, low, Number.MAX_SAFE_INTEGER)
    await world.settle()
    return ((await page) as readonly PageMessage[]).map(([seq]) => seq)
  }
  await write(1)
  await keep(60)
  await write(150)
  expect(await read(1)).toHaveLength(100)
  world.time.advance(61_000)
  expect(await read(1)).toEqual([1])
  // More than a page is hidden, and what follows is found all the same.
  await write(1)
  expect([await read(1), await read(2), await read(153)]).toEqual([[1, 152], [152], []])
})

test('P4: what follows a page that is deleted while it is fetched is not skipped', async () => {
  const world = await new World(3, 10_000_000, 1).start(1)
  const anna = new Client(world, 2, userIdFromHalves(1, 1), 's1')
  const ben = new Client(world, 3, userIdFromHalves(1, 2), 's2')
  await account(world, 2, anna.uid, 'anna')
  await account(world, 2, ben.uid, 'ben')
  const chat = p2pName(anna.uid, ben.uid)
  await anna.sub(chat, { mode: 'JRWPAD' })
  await ben.sub(chat)
  await ben.ask(chat, { kind: 'set', sub: { user: anna.uid, mode: 'JRWPAD' } })
  world.cut.add('1 3')
  for (let n = 1; n <= 103; n++) {
    anna.publish(chat, `${n}`)
    await world.settle(0)
  }
  world.cut.clear()
  const post = world.post.bind(world)
  world.post = (from, to, message) => {
    const isSent = post(from, to, message)
    if (message[0] !== topicKinds.catchUp) return isSent
    world.post = post
    const delseq = [{ low: 1, hi: 101 }]
    const found = { own: [], youngFrom: 1 } // so it is carried out in the same batch
    anna.send(chat, { kind: 'del', what: 'msg', hard: true, delseq, found })
    return isSent
  }
  anna.publish(chat, '104')
  await world.settle()
  expect(ben.pres('del')).toHaveLength(1)
  expect(ben.data(chat).map(([seq]) => seq)).toEqual([101, 102, 103, 104])
})

test('P4: an edge that has missed more than a page gets all of it', async () => {
  const world = await new World(3, 10_000_000, 1).start(1)
  const anna = new Client(world, 2, userIdFromHalves(1, 1), 's1')
  const ben = new Client(world, 3, userIdFromHalves(1, 2), 's2')
  await account(world, 2, anna.uid, 'anna')
  await account(world, 2, ben.uid, 'ben')
  const chat = p2pName(anna.uid, ben.uid)
  await anna.sub(chat)
  await ben.sub(chat)
  const seqs = Array.from({ length: 230 }, (_, n) => n + 1)
  world.cut.add('1 3')
  for (const seq of seqs) {
    if (seq === seqs.length) world.cut.clear()
    anna.publish(chat, `${seq}`)
    await world.settle(0)
  }
  await world.settle()
  expect(ben.data(chat).map(([seq]) => seq)).toEqual(seqs)
})

test('a search for a whole id finds nobody who has taken it as a name', () => {
  const [reported, uid] = [grpTopic(1, 1), userIdFromHalves(1, 1)]
  const group = (n: number, name: string) => ({ topic: grpTopic(1, n), name }) as FoundGroup
  const groups = [group(1, 'Lunch'), group(2, reported), group(3, uid)]
  const found = (text: string) => groups.filter((it) => hasText(it, text)).map((it) => it.name)
  expect([found(reported), found(uid)]).toEqual([['Lunch'], []])
  expect(found(reported.replace('grp', 'chn'))).toEqual(['Lunch'])
  expect([found('lun'), found(uid.slice(0, 8))]).toEqual([['Lunch'], [uid]])
  const user = (login: string) => ({ uid: userIdFromHalves(1, 2), name: '', login }) as FoundAccount
  expect([uid, `${uid}2`].map((login) => hasText(user(login), uid))).toEqual([true, false])
})
