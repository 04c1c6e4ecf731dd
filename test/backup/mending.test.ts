import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { findMends } from '../../src/backup/mending.ts'
import { NewPlaces } from '../../src/backup/new-places.ts'
import { restoreBackup } from '../../src/backup/restore.ts'
import type { RestoreTarget } from '../../src/backup/restore.ts'
import { keyText, rowsIn } from '../../src/backup/row-facts.ts'
import { withMail } from '../../src/backup/added-mail.ts'
import { verifyBackup } from '../../src/backup/verify.ts'
import type { AccountFacts } from '../../src/chat/admin-views.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import type { Row } from '../../src/chat/entity.ts'
import { usageOf, usageOfAll } from '../../src/chat/file-manifest.ts'
import type { OutboxItem } from '../../src/chat/outcome.ts'
import { ifReadable } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { TopicState } from '../../src/chat/topic-state.ts'
import { fileIdFromBytes, fileUrl } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { encodeEffects } from '../../src/partition/effect.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { decodeOutboxItem } from '../../src/partition/outbox.ts'
import { entityKey, entityOf, outboxItemKey } from '../../src/partition/rows.ts'
import { isNameRow, rowKey, rowKeyOffset } from '../../src/partition/rows.ts'
import { accountOf } from '../../src/session/external-ids.ts'
import { isNobodysPassword, isPassword } from '../../src/session/password.ts'
import { step } from '../chat/commands.ts'
import { anna, ben, carl, chat, dora, pub, team, World } from '../chat/world.ts'

// A cluster has lost some entities, or has them as they were earlier. Then it is restored.

const admin = 'operator root'
const quiet = { progress() {} }
const [login, external] = ['nam:basic:ben', 'nam:shop:42']
const bensNames = [login, external, 'nam:alias:benny', 'nam:email:b@example.com']

function signUp(w: World, uid: UserId, name: string) {
  const account = { ...accountOf(uid, 'x:x', {}, w.now), login: name, externalId: undefined }
  const create = { kind: 'login-create', account, secret: `of ${uid}`, key: uid }
  return w.ask(`nam:basic:${name}`, create as never)
}

/** Anna owns a group and has a chat with Ben, who has a name of each kind. */
function town(create: 'grp' | 'chn' = 'grp'): World {
  const w = new World()
  signUp(w, anna, 'anna')
  signUp(w, ben, 'ben')
  w.ask(external, { kind: 'login-move', uid: ben, level: 'auth', secret: '', by: '' })
  for (const name of bensNames.slice(2)) w.ask(name, { kind: 'name-claim', holder: ben, epoch: 0 })
  w.ask('nam:alias:lunch', { kind: 'name-claim', holder: team, epoch: 0 })
  const tagged = (...tags: string[]) => ({ tags, claimed: { tags, epoch: 0 } })
  w.run(ben, ben, { kind: 'set', ...tagged('alias:benny', 'chess') }, { attached: true })
  w.ask(ben, { kind: 'proof-add', meth: 'email', val: 'b@example.com', epoch: 0 })
  w.run(anna, team, { kind: 'sub', create, ...tagged('alias:lunch') })
  w.run(ben, team, { kind: 'sub' })
  w.run(anna, chat, { kind: 'sub' })
  w.run(anna, chat, pub('hello'))
  return w
}

function lose(w: World, ...names: string[]): World {
  for (const name of names) w.rows.set(name, new Map())
  return w
}

/** These entities forget what `later` does. */
function setBack(w: World, names: string[], later: () => void): World {
  const before = names.map((name) => [name, new Map(w.rows.get(name))] as const)
  later()
  for (const [name, rows] of before) w.rows.set(name, rows)
  return w
}

/** Rescues `w` as 4 partitions, and restores it into `count`. `underWay` waits in an outbox. */
async function restored(w: World, count = 4, underWay: OutboxItem[] = [], isRescued = true) {
  const chunks: Effect[][] = [withMail([], underWay, 4), [], [], []]
  for (const [name, rows] of w.rows) {
    for (const { table, key, value } of rows.values())
      chunks[partitionOf(name, 4) - 1]!.push({ key: rowKey(entityKey(name), table, key), value })
  }
  for (const rows of chunks) rows.sort((a, b) => Buffer.compare(a.key, b.key))
  const from = { get: async (n: number) => encodeEffects(chunks[n]!) } as never
  const partitions = chunks.map((_, n) => [n])
  const manifest = { id: 'b', at: w.now, partitions, files: [], missingFiles: [], isRescued }
  const places = new NewPlaces(4, count, w.now)
  const backup = await verifyBackup(manifest as never, from, quiet, places)
  const mends = await findMends(backup, from, places, w.now)
  const back = new World()
  const names = new Map([...w.rows.keys()].map((name) => [keyText(entityKey(name)), name]))
  const mail: OutboxItem[] = []
  const nameRows: string[] = []
  const to: RestoreTarget = {
    prepare: async () => ({ partitions: count, isComplete: false }),
    async put(partition, entry) {
      for (const { key: whole, value } of rowsIn(entry)) {
        if (whole[0] === outboxItemKey(1, 1)[0]) mail.push(decodeOutboxItem(value!))
        if (isNameRow(whole)) nameRows.push(keyText(whole))
        const name = names.get(keyText(entityOf(whole)))
        if (name === undefined || partitionOf(name, count) !== partition) continue
        const [table, key] = [whole[rowKeyOffset - 1]!, whole.subarray(rowKeyOffset)]
        const rows = back.rows.get(name) ?? new Map<string, Row>()
        const id = `${table}:${Buffer.from(key).toString('hex')}`
        if (value === null) rows.delete(id)
        else back.rows.set(name, rows.set(id, { table, key, value }))
      }
    },
    file: async () => undefined,
  }
  await restoreBackup(backup.usable, from, to, { places, mends, now: w.now }, quiet)
  expect(nameRows, 'an entry that comes late must not undo a mend').toEqual([...new Set(nameRows)])
  for (const name of back.rows.keys()) ifReadable(() => back.open(name))
  // What this mail causes queues up behind it.
  for (const name of back.rows.keys()) back.late.add(name)
  for (const { to, fact } of mail) back.fact(to, fact)
  back.catchUp()
  return { back, mends }
}

const holders = (w: World, names: string[]) => names.map((it) => w.ask(it, { kind: 'name-find' }))
const listOf = (w: World, uid: UserId) =>
  (w.ask(uid, { kind: 'account' }) as AccountFacts).topics.toSorted()
const stateOf = (w: World, topic: TopicName) =>
  new TopicState(topic, [...w.rows.get(topic)!.values()])
const membersOf = (w: World, topic: TopicName) =>
  [...stateOf(w, topic).members.all()].flatMap((it) => (it.subscribed ? it.uid : [])).sort()

test('where nothing is lost, nothing is mended', async () => {
  const w = town()
  w.ask(ben, { kind: 'set-state', state: 'susp', admin })
  expect((await restored(w)).mends).toEqual({ rows: [], mail: [], withoutPassword: [] })
})

/** All rows as text. Of a list it counts only whether a topic is in it, and not since when. */
function rowsOfAll(w: World): string[] {
  const texts = [...w.rows].flatMap(([name, rows]) =>
    [...rows].map(([id, { table, value }]) => {
      const text = table === tables.list ? value.at(-1) === 0 : keyText(value)
      return `${name} ${id} ${text}`
    }),
  )
  return texts.sort()
}

test('whatever people have done, and whatever is under way: without a loss the mends change nothing', async () => {
  const users = [anna, ben, carl, dora]
  const order = fc.record({
    uid: fc.constantFrom(...users),
    ask: fc.constantFrom<EntityRequest>(
      { kind: 'set-state', state: 'susp', admin },
      { kind: 'set-state', state: 'ok', admin },
      { kind: 'close', admin },
    ),
  })
  const steps = fc.array(fc.oneof({ arbitrary: step, weight: 5 }, order), {
    minLength: 10,
    maxLength: 30,
  })
  const late = fc.subarray([...users, team, chat, ...bensNames, 'tag:chess'])
  const play = fc.property(fc.boolean(), steps, late, async (isChannel, steps, late) => {
    const w = town(isChannel ? 'chn' : 'grp')
    w.shadowed = false
    signUp(w, carl, 'carl')
    signUp(w, dora, 'dora')
    w.run(carl, team, { kind: 'sub' }, { asChan: isChannel })
    w.ask(anna, { kind: 'set-level', level: 'root', admin: 'operator' })
    w.run(anna, 'sys', { kind: 'sub' }, { level: 'root' })
    for (const name of late) w.late.add(name)
    for (const it of steps) {
      if ('ask' in it) w.ask(it.uid, it.ask)
      else w.run(it.uid, it.name, it.command, { asChan: it.asChan && it.name === team })
    }
    const { back, mends } = await restored(w, 4, w.waiting)
    if (w.waiting.length === 0) expect(mends).toEqual({ rows: [], mail: [], withoutPassword: [] })
    expect(rowsOfAll(back)).toEqual(rowsOfAll((await restored(w, 4, w.waiting, false)).back))
  })
  await fc.assert(play, { numRuns: 20 })
})

describe.each([1, 4, 64])('in %i partitions', (count) => {
  test('who is left keeps all names, and is found', async () => {
    const w = lose(town(), ...bensNames, 'nam:alias:lunch', 'tag:chess')
    const { back, mends } = await restored(w, count)
    expect(signUp(back, carl, 'ben')).toBe('taken')
    expect(holders(back, [...bensNames, 'nam:alias:lunch'])).toEqual([ben, ben, ben, ben, team])
    expect(back.ask(external, { kind: 'login-find' })).toMatchObject({ uid: ben })
    expect(back.ask('tag:chess', { kind: 'tag-find', limit: 9 })).toEqual([ben])
    expect(mends.withoutPassword).toEqual([ben])
  })

  test('the names of who is lost are free', async () => {
    const { back } = await restored(lose(town(), ben, team), count)
    expect(holders(back, [...bensNames, 'nam:alias:lunch'])).toEqual(Array(5).fill(null))
    expect(back.ask('nam:basic:anna', { kind: 'login-find' })).toMatchObject({
      secret: `of ${anna}`,
    })
  })
})

test('a name that is back has no password until its user sets one, and goes with the account', async () => {
  const { back } = await restored(lose(town(), ...bensNames))
  const { secret } = back.ask(login, { kind: 'login-find' }) as { secret: string }
  expect([await isPassword('', secret), isNobodysPassword(secret)]).toEqual([false, false])
  const serial = back.ask(ben, { kind: 'serial' }) as number
  expect(back.ask(login, { kind: 'login-change', uid: ben, secret: 's', by: 'a', serial })).toBe(
    'ok',
  )
  back.ask(ben, { kind: 'close', admin })
  expect(holders(back, bensNames)).toEqual(Array(4).fill(null))
})

test('a name that has missed its new holder does not open that account with the old password', async () => {
  const w = town()
  setBack(w, [login], () => {
    w.ask(ben, { kind: 'close', admin })
    signUp(w, carl, 'ben')
  })
  const { back } = await restored(w)
  expect(back.ask(login, { kind: 'login-find' })).toMatchObject({ uid: carl, secret: '' })
})

test('of two accounts with one name it stays with its holder', async () => {
  const w = town()
  setBack(w, [ben], () => {
    w.ask(ben, { kind: 'close', admin })
    signUp(w, carl, 'ben')
  })
  const { back } = await restored(w)
  expect(back.ask(login, { kind: 'login-find' })).toMatchObject({ secret: `of ${carl}` })
})

test('a sign-up and a change of name that are under way keep their passwords', async () => {
  const w = town()
  w.late.add(carl).add(anna)
  signUp(w, carl, 'carl')
  w.ask('nam:basic:ann', { kind: 'login-move', uid: anna, level: 'auth', secret: 'new', by: 'a' })
  const account = { ...accountOf(carl, 'x:x', {}, w.now), login: 'carl' }
  const { back } = await restored(w, 4, [
    { to: carl, fact: { kind: 'account', account } },
    { to: anna, fact: { kind: 'secret-changed', by: 'a', login: 'ann' } },
  ])
  const names = ['nam:basic:carl', 'nam:basic:ann', 'nam:basic:anna']
  expect(holders(back, names)).toEqual([carl, anna, null])
})

test('the name of a lost account is free, also if news of its password were on their way', async () => {
  const { back } = await restored(lose(town(), ben), 4, [
    { to: ben, fact: { kind: 'secret-changed', by: 'a', login: 'ben' } },
  ])
  expect(holders(back, [login])).toEqual([null])
})

test('a lost topic leaves the lists', async () => {
  const { back } = await restored(lose(town(), team))
  expect([listOf(back, anna), listOf(back, ben)]).toEqual([[chat], [chat]])
})

test('a list that has missed something follows the topics', async () => {
  const w = town()
  w.run(ben, team, { kind: 'leave', unsub: true })
  setBack(w, [ben], () => {
    w.run(ben, team, { kind: 'sub' })
    w.run(ben, chat, { kind: 'leave', unsub: true })
  })
  expect(listOf((await restored(w)).back, ben)).toEqual([team])
})

test('a topic that has missed the end of an account, or a suspension, hears of it', async () => {
  const w = town()
  setBack(w, [team, chat], () => {
    w.ask(ben, { kind: 'close', admin })
    w.ask(anna, { kind: 'set-state', state: 'susp', admin })
  })
  const { back } = await restored(w)
  expect([membersOf(back, team), stateOf(back, chat).live]).toEqual([[anna], false])
  expect(stateOf(back, team).description.suspended).toEqual([anna])
})

test.each([
  ['a member', ben, [anna]],
  ['an owner', anna, [anna, ben].sort()],
])('the lost account of %s deletes no topic, and can come back', async (_, uid, members) => {
  const w = town()
  const rowsOf = (name: string): Row[] => [...w.rows.get(name)!.values()]
  const rows = rowsOf(uid)
  const { back } = await restored(lose(w, uid))
  expect([membersOf(back, team), stateOf(back, chat).live]).toEqual([members, true])
  back.ask(uid, { kind: 'restore-account', rows, claimed: [], admin })
  for (const topic of [team, chat]) {
    const saved = rowsOf(topic).filter(({ table }) => table === tables.member)
    back.ask(topic, { kind: 'restore-member', uid, rows: saved })
  }
  expect(listOf(back, uid)).toEqual([team, chat])
})

test('a group whose owner was deleted is not deleted with a lost heir', async () => {
  const w = town()
  w.run(anna, team, { kind: 'set', sub: { user: ben, mode: 'JRWPA' } })
  setBack(w, [team], () => w.ask(anna, { kind: 'close', admin }))
  const { back } = await restored(lose(w, ben))
  expect(membersOf(back, team)).toEqual([ben])
  expect(stateOf(back, team).live).toBe(true)
})

test.each([ben, team])('%s, which cannot be parsed, does not count as lost', async (name) => {
  const w = town()
  const [id, row] = [...w.rows.get(name)!].find(([, { key }]) => key.length === 0)!
  w.rows.get(name)!.set(id, { ...row, value: row.value.subarray(0, 1) })
  expect((await restored(w)).mends).toMatchObject({ rows: [], mail: [] })
})

function upload(w: World, uid: UserId, size: number): FileId {
  const id = fileIdFromBytes(new Uint8Array(16).fill(size), 0)
  w.ask(id, { kind: 'file-begin', uid })
  w.ask(id, { kind: 'file-commit', file: { size, type: 'a/b', hash: 'ff', at: 1 } })
  return id
}

const isSwept = (w: World, file: FileId) => w.ask(file, { kind: 'file-sweep', graceMs: -Infinity })
const quotas = (w: World) =>
  [usageOfAll, usageOf(anna), usageOf(ben)].map((it) => w.ask(it, { kind: 'file-usage' }))
const usage = (files: number, bytes: number) => ({ files, bytes })

describe.each([1, 4, 64])('files in %i partitions', (count) => {
  test('one that has not heard what names it stays until that goes, and does not become public', async () => {
    const w = town()
    const files = [1, 2, 3, 4].map((size) => upload(w, ben, size))
    const [sent, waiting, shown, listed] = files as [FileId, FileId, FileId, FileId]
    const message = { head: null, content: '"x"', files: [waiting], at: w.now + 60_000 }
    const idempotencyKey = { key: 'ab'.repeat(8), request: 1 }
    setBack(w, files, () => {
      w.run(ben, team, pub('look', { files: [sent] }))
      w.ask(team, { kind: 'schedule', uid: ben, ...message, idempotencyKey })
      w.run(anna, team, { kind: 'set', desc: { public: { photo: fileUrl(shown, 'png') } } })
      w.run(ben, ben, { kind: 'set', desc: { public: { fn: 'B' } }, files: [listed] })
    })
    const { back } = await restored(w, count)
    expect(files.filter((file) => isSwept(back, file))).toEqual([])
    expect(back.ask(shown, { kind: 'file-find' })).toMatchObject({ shown: false })
    for (const uid of [ben, anna]) back.ask(uid, { kind: 'close', admin })
    expect(files.filter((file) => isSwept(back, file))).toEqual(files)
  })

  test('quotas count those that are left', async () => {
    const w = town()
    upload(w, anna, 1)
    const { back } = await restored(lose(w, upload(w, ben, 2), usageOf(anna)), count)
    expect(quotas(back)).toEqual([usage(1, 1), usage(1, 1), usage(0, 0)])
  })
})

test('what is under way to a file or a quota is not told twice', async () => {
  const w = town()
  w.late.add(usageOfAll).add(usageOf(ben))
  const file = upload(w, ben, 1)
  w.late.add(file)
  w.run(ben, team, pub('look', { files: [file] }))
  expect(w.waiting).toHaveLength(3)
  expect((await restored(w, 4, w.waiting)).mends.mail).toEqual([])
})

test('a deleted file is not brought back by what else names it', async () => {
  const w = town()
  const file = upload(w, ben, 1)
  for (const files of [[file], []])
    w.run(ben, ben, { kind: 'set', desc: { public: { fn: 'B' } }, files })
  setBack(w, [file], () => w.run(anna, team, pub('look', { files: [file] })))
  w.now += 1_000
  expect(isSwept((await restored(w)).back, file)).toBe(true)
})
