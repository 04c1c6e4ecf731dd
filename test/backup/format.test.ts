import { execSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { chunksOf } from '../../src/backup/chunks.ts'
import type { BackupManifest } from '../../src/backup/manifest.ts'
import { backupId } from '../../src/backup/manifest.ts'
import { Repository } from '../../src/backup/repository.ts'
import { backupFormat, BackupUnusable, Seal } from '../../src/backup/seal.ts'
import { openStorage } from '../../src/backup/storage.ts'
import { NewerFormat } from '../../src/errors.ts'
import type { Effect } from '../../src/partition/effect.ts'

const key = Buffer.alloc(32, 7)
const content = Buffer.from('what people said '.repeat(50))
let place: string

beforeEach(() => {
  place = mkdtempSync(join(tmpdir(), 'flotilla-backup-'))
})
afterEach(() => rmSync(place, { recursive: true }))

describe.each([
  ['plain', null],
  ['encrypted', key],
])('a part of a backup, %s', (_, secret) => {
  const seal = new Seal(secret)

  test('comes back as it was', async () => {
    const packed = await seal.pack(content)
    expect(packed.length).toBeLessThan(content.length / 2)
    expect(await seal.unpack(packed, 'x')).toEqual(content)
  })

  test('that is cut short anywhere is refused', async () => {
    const packed = await seal.pack(content)
    for (let length = 0; length < packed.length; length++) {
      await expect(seal.unpack(packed.subarray(0, length), 'x')).rejects.toThrow(BackupUnusable)
    }
  })

  test('with a flipped bit in its content is refused', async () => {
    const packed = await seal.pack(content)
    for (let at = 20; at < packed.length; at++) {
      const flipped = Buffer.from(packed)
      flipped[at]! ^= 4
      const read = await seal.unpack(flipped, 'x').catch((error: unknown) => error)
      // Some bits of the head of gzip mean nothing.
      if (!(read instanceof BackupUnusable)) expect(read).toEqual(content)
    }
  })

  test('of a newer version is refused as such', async () => {
    const packed = await seal.pack(content)
    packed[4] = backupFormat + 1
    await expect(seal.unpack(packed, 'x')).rejects.toThrow(NewerFormat)
  })
})

test('without its key, or with another one, an encrypted backup says so', async () => {
  const packed = await new Seal(key).pack(content)
  await expect(new Seal(null).unpack(packed, 'x')).rejects.toThrow('--key-file')
  await expect(new Seal(Buffer.alloc(32, 8)).unpack(packed, 'x')).rejects.toThrow('--key-file')
  await expect(new Seal(Buffer.alloc(32, 8)).unpack(packed, 'x')).rejects.toThrow('a new place')
  expect(new Seal(key).nameOf(content)).not.toBe(new Seal(null).nameOf(content))
})

function row(n: number): Effect {
  const rowKey = Buffer.alloc(12)
  rowKey.writeUInt32BE(n, 8)
  return { key: rowKey, value: Buffer.alloc(300, n % 251) }
}

async function chunked(numbers: readonly number[]): Promise<string[]> {
  const pages = (async function* () {
    for (let at = 0; at < numbers.length; at += 100) yield numbers.slice(at, at + 100).map(row)
  })()
  const chunks: string[] = []
  for await (const rows of chunksOf(pages)) chunks.push(rows.map((it) => it.key.toString()).join())
  return chunks
}

test('rows that are added change few chunks', async () => {
  const before = Array.from({ length: 20_000 }, (_, n) => 2 * n)
  const old = await chunked(before)
  const now = await chunked([...before, 5_001].sort((a, b) => a - b))
  expect(old.length).toBeGreaterThan(4)
  expect(now.join()).toHaveLength([...before, 0].length * 13 - 1)
  expect(now.filter((chunk) => !old.includes(chunk)).length).toBeLessThanOrEqual(2)
})

function manifestOf(id: string, chunks: readonly string[]): BackupManifest {
  const counts = { users: 0, topics: 0, messages: 0, bytes: 0, addedBytes: 0 }
  const about = { at: 0, tookMs: 0, heldMs: 0, version: '0', counts, files: [], missingFiles: [] }
  return { format: backupFormat, id, ...about, partitions: [chunks] }
}

test('a place keeps what the newest backups need, and no more', async () => {
  const seal = new Seal(null)
  const first = new Repository(openStorage(place), seal)
  const names = []
  for (const text of ['a', 'b', 'c']) names.push((await first.put(Buffer.from(text))).name)
  const [a, b, c] = names as [string, string, string]
  await first.save(manifestOf('1', [a, b]))
  await first.save(manifestOf('2', [b, c]))
  const again = new Repository(openStorage(place), seal)
  again.knows(await again.manifest('2'), 0)
  expect(await again.put(Buffer.from('c'))).toEqual({ name: c, added: 0 })
  expect(await again.prune(1)).toEqual(['1'])
  expect((await again.get(b)).toString()).toBe('b')
  await expect(again.get(a)).rejects.toThrow(BackupUnusable)
  await expect(again.manifest('1')).rejects.toThrow('There are: 2')
})

test('a backup that is dated in the future pushes none out, and is not taken for the latest', async () => {
  const at = new Repository(openStorage(place), new Seal(null))
  const clock = { now: () => 1_000_000_000_000 }
  const [old, made, future] = [-2, -1, 365].map((days) =>
    backupId(clock.now() + days * 86_400_000),
  ) as [string, string, string]
  const { name } = await at.put(Buffer.from('a'))
  await at.save(manifestOf(future, [name]))
  expect((await at.named('latest', clock)).id).toBe(future)
  for (const id of [old, made]) await at.save(manifestOf(id, []))
  expect(await at.prune(1, made)).toEqual([old])
  expect((await at.get(name)).toString()).toBe('a')
  await expect(at.named('latest', clock)).rejects.toThrow(`by this clock it is ${made}`)
})

test('a copy of a manifest under another name is no backup', async () => {
  const at = new Repository(openStorage(place), new Seal(null))
  const id = backupId(1_000_000_000_000)
  await at.save(manifestOf(id, []))
  writeFileSync(join(place, 'backups', `${id}.1`), readFileSync(join(place, 'backups', id)))
  expect(await at.ids()).toEqual([id])
})

test('two backups at the same time in one place: the second has to wait, also for a dead one', async () => {
  let now = 1_000
  const clock = { now: () => now }
  const there = new Repository(openStorage(place), new Seal(null))
  const inside = there.alone(clock, () => there.alone(clock, () => Promise.resolve('never')))
  await expect(inside).rejects.toThrow('another backup is being written')
  await expect(there.alone(clock, () => Promise.resolve('later'))).resolves.toBe('later')
  const both = [1, 2].map((n) => there.alone(clock, () => Promise.resolve(n)))
  const ends = (await Promise.allSettled(both)).map(({ status }) => status)
  expect(ends.toSorted()).toEqual(['fulfilled', 'rejected'])
  await openStorage(place).write('running', Buffer.from(String(now)))
  now += 299_000
  await expect(there.alone(clock, () => Promise.resolve('too early'))).rejects.toThrow('died')
  now += 2_000
  await expect(there.alone(clock, () => Promise.resolve('late'))).resolves.toBe('late')
  await openStorage(place).write('running', Buffer.from(String(now + 86_400_000)))
  await expect(there.alone(clock, () => Promise.resolve('ahead'))).resolves.toBe('ahead')
})

test('a backup fails with its own error, also if its mark cannot be removed afterwards', async () => {
  const storage = openStorage(place)
  vi.spyOn(storage, 'remove').mockRejectedValue(new Error('EROFS'))
  const failing = new Repository(storage, new Seal(null)).alone({ now: () => 1_000 }, () =>
    Promise.reject(new BackupUnusable('a part is lost')),
  )
  await expect(failing).rejects.toThrow(/a part is lost.*EROFS/)
  await expect(failing).rejects.toThrow(BackupUnusable)
})

describe('a backup that was taken for dead', () => {
  const clock = { now: () => 1_000 }
  const opened = () => new Repository(openStorage(place), new Seal(null))
  const othersMark = Buffer.from('2000.7')
  const takeOver = () => openStorage(place).write('running', othersMark)
  afterEach(() => void vi.useRealTimers())

  test('stops removing chunks, for the next one may count on them', async () => {
    const slow = opened()
    for (const text of ['a', 'b', 'c']) await slow.put(Buffer.from(text))
    const remove = slow.storage.remove.bind(slow.storage)
    slow.storage.remove = (path) => remove(path).then(takeOver)
    await expect(slow.alone(clock, () => slow.prune(1))).rejects.toThrow('taken for dead')
    expect(await slow.storage.list('chunks')).toHaveLength(2)
  })

  test('does not come to exist, for its chunks may be gone', async () => {
    const slow = opened()
    const written = slow.alone(clock, async () => {
      const { name } = await slow.put(content)
      const next = opened()
      await next.alone({ now: () => 302_000 }, () => next.prune(1))
      await slow.save(manifestOf('1', [name]))
    })
    await expect(written).rejects.toThrow('taken for dead')
    expect(await slow.ids()).toEqual([])
  })

  test('neither renews nor removes the mark of the next one', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
    await opened().alone(clock, async () => {
      await takeOver()
      vi.advanceTimersByTime(60_000)
    })
    expect(await openStorage(place).read('running')).toEqual(othersMark)
  })
})

describe('a mark that arrives once more when its backup has ended', () => {
  const at = (ms: number) => ({ now: () => ms })
  const opened = () => new Repository(openStorage(place), new Seal(null))
  /** Makes a backup, and returns what lets its mark arrive again. */
  async function lateMark(): Promise<() => Promise<void>> {
    const first = opened()
    const mark = await first.alone(at(1_000), async () => {
      await first.save(manifestOf('1', [(await first.put(content)).name]))
      return first.storage.read('running')
    })
    return () => first.storage.write('running', mark!)
  }

  test('keeps others away until five minutes after it was sent', async () => {
    const arrive = await lateMark()
    await arrive()
    await expect(opened().alone(at(300_000), async () => 1)).rejects.toThrow('remove the file')
    expect(await opened().alone(at(302_000), async () => 1)).toBe(1)
  })

  test('stops the next backup before that removes anything', async () => {
    const arrive = await lateMark()
    const next = opened()
    const pruned = next.alone(at(2_000), () => arrive().then(() => next.prune(0)))
    await expect(pruned).rejects.toThrow('taken for dead')
    expect(await next.storage.list('backups')).toHaveLength(1)
    expect(await next.storage.list('chunks')).toHaveLength(1)
  })
})

const typed = 'k'.repeat(44)

test.for([
  [`${typed}\n`, typed],
  [typed, `${typed}\n`],
  [`${typed}\n`, `\ufeff${typed} \r\n`],
  [`\ufeff${typed}\r\n`, `${typed}\n`],
  [`${typed}\t`, `${typed}\t\n`],
] as const)('who has sealed with %j and comes with %j is told how to get it back', async (keys) => {
  const [right, given] = keys
  const packed = await new Seal(Buffer.from(right)).pack(content)
  const said = await new Seal(Buffer.from(given)).unpack(packed, 'x').catch(String)
  expect(said).toContain('only in what you cannot see')
  writeFileSync(join(place, 'OLD'), given)
  execSync(String(said).split('from it: ')[1]!, { cwd: place })
  expect(readFileSync(join(place, 'NEW'), 'utf8')).toBe(right)
})
