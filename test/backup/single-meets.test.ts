import { expect, test } from 'vitest'
import type { AdminAnswer } from '../../src/admin/administration.ts'
import { rowsIn, topicRowOf } from '../../src/backup/row-facts.ts'
import { SingleRestore } from '../../src/backup/single.ts'
import type { RunningCluster } from '../../src/backup/single.ts'
import type { Row } from '../../src/chat/entity.ts'
import { decodeManifest } from '../../src/chat/file-manifest.ts'
import { leapRows } from '../../src/chat/leap.ts'
import { tables } from '../../src/chat/tables.ts'
import { TopicState } from '../../src/chat/topic-state.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { encodeEffects } from '../../src/partition/effect.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { restorationsOf } from '../admin/restorations-of.ts'
import { anna, chat, codes, limits, people, pub, team } from '../chat/world.ts'
import type { World } from '../chat/world.ts'

// The restore of one topic takes its time, and the cluster's own rounds go on meanwhile.

const admin = 'operator root'
const graceMs = 3_600_000
const facts = { size: 1, type: 'a/b', hash: 'ff', at: 1 }

function group(): World {
  const w = people()
  w.shadowed = false
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  return w
}

function upload(w: World, n = 0): FileId {
  const file = fileIdFromBytes(Uint8Array.from({ length: 16 }, (_, i) => [1, n >> 8, n][i] ?? 0))
  w.ask(file, { kind: 'file-begin', uid: anna })
  w.ask(file, { kind: 'file-commit', file: facts })
  return file
}

const rowsOf = (w: World, topic = team): Row[] =>
  [...w.rows.get(topic)!.values()].sort((a, b) => a.table - b.table || Buffer.compare(a.key, b.key))
const isThere = (w: World, file: FileId): boolean => w.ask(file, { kind: 'file-find' }) !== null
const sweepFile = (w: World, file: FileId): unknown => w.ask(file, { kind: 'file-sweep', graceMs })
const close = (w: World): unknown => w.ask(team, { kind: 'close-topic', admin })

interface Meanwhile {
  /** The bytes of a file have come. */
  bytes?(file: FileId): void
  /** Only the topic itself is still missing. */
  last?(): void
}

/** Takes a backup now. Call the result to restore the topic from it. */
function backUp(w: World, saved = team): (meanwhile?: Meanwhile) => Promise<unknown> {
  const chunk = encodeEffects(
    rowsOf(w, saved).map(({ table, key, value }) => ({
      key: rowKey(entityKey(saved), table, key),
      value,
    })),
  )
  const files = [...w.rows.keys()]
    .filter((id) => id.startsWith('fil:'))
    .map((id) => ({ id, chunks: [], uid: anna }))
  const node = restorationsOf({ order: async (name, request) => w.ask(name, request) })
  const decoded = (rows: Uint8Array): Row[] => rowsIn(rows).map((row) => topicRowOf(row)!)
  return (meanwhile = {}) => {
    const to: Omit<RunningCluster, 'member' | 'account' | 'resumeAccount'> = {
      madeAt: async () => null,
      stateOf: async () => 'ok',
      messages: async (topic, rows, life) =>
        valueOf(await node.messages(topic, decoded(rows), life)),
      async topic(topic, rows, life) {
        meanwhile.last?.()
        valueOf(await node.topic(topic, decoded(rows), life, admin))
      },
      hasFile: async ({ id, uid }) => valueOf(await node.hasFile(id, uid as UserId)),
      async file({ id, uid }) {
        meanwhile.bytes?.(id)
        valueOf(await node.file(id, facts, uid as UserId))
      },
    }
    const manifest = { partitions: [['chunk']], files, areFilesChecked: true } as never
    const from = { get: async () => chunk } as never
    return new SingleRestore(
      manifest,
      from,
      to as RunningCluster,
      { progress() {} } as never,
    ).topic(saved)
  }
}

function valueOf<T>(answer: AdminAnswer<T>): T {
  if (!answer.ok) throw new Error(answer.error)
  return answer.value
}

test.for([
  ['is still there', graceMs - 5_000],
  ['has to be sent', 2 * graceMs],
] as const)('a file that %s is not swept before its topic is back', async ([, laterMs]) => {
  const w = group()
  const file = upload(w)
  w.run(anna, team, pub('x', { files: [file] }))
  const restore = backUp(w)
  close(w)
  w.now += laterMs
  sweepFile(w, file)
  await restore({
    // A node removes the copy of a file that its owner does not know.
    bytes: (id) => expect(w.ask(id, { kind: 'file-find' })).toBe('coming'),
    last() {
      w.now += 2 * graceMs
      sweepFile(w, file)
    },
  })
  expect(w.ask(file, { kind: 'file-find' })).toEqual({ file: facts, shown: false })
})

test('a file comes back as that of its uploader, so it counts for them and is erased with them', async () => {
  const w = group()
  const file = upload(w)
  w.run(anna, team, pub('x', { files: [file] }))
  const usage = () => [...w.rows.get(`use:${anna}`)!.values()]
  const before = usage()
  const restore = backUp(w)
  close(w)
  w.now += 2 * graceMs
  expect(sweepFile(w, file)).toBe(true)
  await restore()
  expect([...w.rows.get(file)!.values()].map(({ value }) => decodeManifest(value).uid)).toEqual([
    anna,
  ])
  expect(usage()).toEqual(before)
})

test('the files of messages that are sent later come back, too', async () => {
  const w = group()
  const file = upload(w)
  const idempotencyKey = { key: '0123456789abcdef', request: 1 }
  const later = { at: w.now + 86_400_000, head: null, content: '"x"', files: [file] }
  w.ask(team, { kind: 'schedule', uid: anna, idempotencyKey, ...later })
  const restore = backUp(w)
  close(w)
  w.now += 2 * graceMs
  expect(sweepFile(w, file)).toBe(true)
  await restore()
  expect(isThere(w, file)).toBe(true)
})

test('files of deleted messages that had not heard of it yet are not named again', async () => {
  const w = group()
  const files = Array.from({ length: 400 }, (_, n) => upload(w, n))
  for (const file of files) w.run(anna, team, pub('x', { files: [file] }))
  let restore: ReturnType<typeof backUp> | undefined
  const tell = w.fact.bind(w)
  w.fact = (name, fact) => {
    if (fact.kind === 'files-released') restore ??= backUp(w)
    tell(name, fact)
  }
  w.run(anna, team, { kind: 'del', what: 'msg', delseq: [{ low: 1, hi: 401 }], hard: true })
  close(w)
  await restore!()
  w.now += 30 * graceMs
  for (const file of files) sweepFile(w, file)
  expect(files.filter((file) => isThere(w, file))).toEqual([])
})

test('a topic that comes back before all files have heard of its deletion keeps each, and only until the next one', async () => {
  const w = group()
  const files = Array.from({ length: 400 }, (_, n) => upload(w, n))
  for (const file of files) w.run(anna, team, pub('x', { files: [file] }))
  const left = (): FileId[] => {
    w.now += 30 * graceMs
    for (const file of files) sweepFile(w, file)
    return files.filter((file) => isThere(w, file))
  }
  const restore = backUp(w)
  w.late.add(team)
  close(w)
  await restore()
  w.catchUp()
  expect(left()).toHaveLength(400)
  close(w)
  expect(left()).toEqual([])
})

test('the deleted topic is not trimmed while its messages come back', async () => {
  const w = group()
  for (let n = 0; n < 50; n++) w.run(anna, team, pub('x'))
  const restore = backUp(w)
  for (let n = 0; n < 300; n++) w.run(anna, team, pub('x'))
  close(w)
  w.limits = { ...limits, keepMessages: 100 }
  await restore({ last: () => w.ask(team, { kind: 'sweep' }) })
  expect(rowsOf(w).filter(({ table }) => table === tables.messages)).toHaveLength(50)
})

test('a chat that is made and deleted during its restore does not come back without its messages', async () => {
  const w = people()
  const open = () => w.run(anna, chat, { kind: 'sub' })
  const remove = () => w.ask(chat, { kind: 'close-topic', admin })
  open()
  w.run(anna, chat, pub('x'))
  const restore = backUp(w, chat)
  remove()
  await expect(restore({ last: () => [open(), remove()] })).rejects.toThrow('made-anew')
  await restore()
  expect(rowsOf(w, chat).filter(({ table }) => table === tables.messages)).toHaveLength(1)
})

test('reactions get numbers that were never used', async () => {
  const w = group()
  w.run(anna, team, pub('x'))
  const react = (val: string) => w.run(anna, team, { kind: 'set', react: { seq: 1, val } })
  react('👍')
  const restore = backUp(w)
  for (const val of ['👎', '👍', '👎']) react(val)
  const leapt = leapRows(team, rowsOf(w), { by: 1_000, now: w.now }) as Row[]
  expect(new TopicState(team, leapt).lastReaction).toBe(1_004)
  close(w)
  await restore()
  expect(new TopicState(team, rowsOf(w)).lastReaction).toBe(4)
})

test('a whole restore that is repeated with a smaller leap hides no new message', () => {
  const w = group()
  w.run(anna, team, pub('x'))
  const backup = rowsOf(w)
  for (const by of [5_000, 1_000]) {
    for (const row of leapRows(team, backup, { by, now: w.now }) as Row[]) {
      w.rows.get(team)!.set(`${row.table}:${Buffer.from(row.key).toString('hex')}`, row)
    }
  }
  w.open(team)
  w.run(anna, team, pub('new'))
  expect(new TopicState(team, rowsOf(w)).hiddenFrom('', 1, Infinity)).toEqual([[2, 1_002]])
  expect(rowsOf(w).filter(({ table }) => table === tables.deletion)).toHaveLength(1)
  const first = { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true } as const
  expect(codes(w.run(anna, team, first))).toEqual([200])
})
