import { createHash } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { createBackup } from '../../src/backup/create.ts'
import { Repository } from '../../src/backup/repository.ts'
import { restoreBackup } from '../../src/backup/restore.ts'
import { rowsIn } from '../../src/backup/row-facts.ts'
import { Seal } from '../../src/backup/seal.ts'
import { SingleRestore } from '../../src/backup/single.ts'
import type { RunningCluster } from '../../src/backup/single.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { anna, ben, people, pub } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { cutOf } from './cut-of.ts'

const kB = 1024
const silent = { progress() {} }

/** Counts requests that are answered in a later turn of the event loop. */
class Requests {
  most = 0
  #now = 0

  async answer<T>(value: T, turns = 1): Promise<T> {
    this.most = Math.max(this.most, ++this.#now)
    for (let n = 0; n < turns; n++) await nextTurn()
    this.#now--
    return value
  }
}

function upload(w: World, n: number, size: number): FileId {
  const file = fileIdFromBytes(new Uint8Array(16).fill(n))
  const hash = createHash('sha256').update(Buffer.alloc(size)).digest('hex')
  w.ask(file, { kind: 'file-begin', uid: anna })
  w.ask(file, { kind: 'file-commit', file: { size, type: 'a/b', hash, at: 1 } })
  return file
}

async function backUp(w: World, reads = new Requests()) {
  const stored = new Map<string, Buffer>()
  const storage = {
    name: 'memory',
    read: async (path: string) => stored.get(path) ?? null,
    write: async (path: string, bytes: Uint8Array) => void stored.set(path, Buffer.from(bytes)),
    list: async (folder: string) => [...stored.keys()].filter((it) => it.startsWith(folder)),
    remove: async () => {},
  }
  const place = new Repository(storage, new Seal(null))
  async function* file(_: FileId, { size }: { size: number }): AsyncGenerator<Buffer> {
    yield await reads.answer(Buffer.alloc(size))
  }
  const origin = { version: '1', clock: { monotonic: () => 0 } } as never
  const manifest = await createBackup({ ...cutOf(w, w.now), file }, place, origin, silent)
  // Chunks come without a turn of the event loop, so that only the cluster takes time.
  const chunks = new Map<string, Buffer>()
  for (const name of [...manifest.partitions.flat(), ...manifest.files.flatMap((it) => it.chunks)])
    chunks.set(name, await place.get(name))
  return { manifest, from: { get: async (name: string) => chunks.get(name) } as never }
}

test.each([
  [20 * kB, 8],
  [200 * kB, 2],
  [600 * kB, 1],
])('files of %i bytes go into a backup, and come back, %i at a time', async (size, most) => {
  const w = people()
  for (let n = 1; n <= 10; n++) upload(w, n, size)
  const [reads, writes] = [new Requests(), new Requests()]
  const { manifest, from } = await backUp(w, reads)
  const back = new Set<FileId>()
  const to = {
    prepare: async () => ({ partitions: 1, isComplete: false }),
    put: async () => {},
    file: async ({ id }: { id: FileId }) => void back.add(await writes.answer(id)),
  }
  const places = { of: () => 1, mail: () => new Map() }
  await restoreBackup(manifest, from, to, { places, now: w.now }, silent)
  expect([back.size, reads.most, writes.most]).toEqual([10, most, most])
})

/** Groups of `owner` in which Anna has written so many messages of 10 kB. All name one file. */
function groupsOf(w: World, owner: typeof anna, messages: readonly number[]): TopicName[] {
  const files = [upload(w, 1, 1)]
  return messages.map((count, n) => {
    const topic = `grp${String(n).padStart(10, '0')}A` as TopicName
    w.run(owner, topic, { kind: 'sub', create: 'grp' })
    w.run(anna, topic, { kind: 'sub' })
    for (let i = 0; i < count; i++) w.run(anna, topic, pub('x'.repeat(10_000), { files }))
    return topic
  })
}

/** Brings Anna back. `areKept`: the cluster still has all topics. */
async function restoreAnna(w: World, areKept: boolean) {
  const { manifest, from } = await backUp(w)
  const seen = { madeAt: new Requests(), parts: new Requests(), files: new Requests() }
  const messages = new Map<TopicName, number>()
  let turns = 100 // what is asked later is answered sooner
  const to: Partial<RunningCluster> = {
    madeAt: () => seen.madeAt.answer(areKept ? 0 : null),
    stateOf: async () => 'ok',
    account: async () => {},
    async messages(topic, rows) {
      messages.set(topic, (messages.get(topic) ?? 0) + rowsIn(rows).length)
      return seen.parts.answer(1, (turns -= 3))
    },
    topic: async () => {},
    member: () => seen.parts.answer(true, (turns -= 3)),
    hasFile: () => seen.files.answer(true, 10),
  }
  const restored = await new SingleRestore(manifest, from, to as RunningCluster, silent).user(anna)
  return { ...seen, messages, restored: restored! }
}

test.each([
  ['small', Array<number>(10).fill(1), 8],
  ['large', [14, 14, 14], 1],
  ['mixed', [1, 14, 1, 1, 20, 1], 2],
])('%s topics of a user come back whole and in order', async (_, counts, most) => {
  const w = people()
  const topics = groupsOf(w, anna, counts)
  const { restored, messages, parts, files } = await restoreAnna(w, false)
  expect(restored.topics).toEqual([...messages.keys()])
  expect(topics.map((topic) => messages.get(topic))).toEqual(counts)
  expect(parts.most).toBeGreaterThanOrEqual(most)
  expect(parts.most).toBeLessThanOrEqual(most === 1 ? 1 : 8)
  expect(files.most).toBe(1)
})

test('a user comes back into eight groups of others at a time', async () => {
  const w = people()
  const topics = groupsOf(w, ben, Array(10).fill(0))
  const { restored, madeAt, parts } = await restoreAnna(w, true)
  expect([restored.joined, madeAt.most, parts.most]).toEqual([topics, 8, 8])
})
