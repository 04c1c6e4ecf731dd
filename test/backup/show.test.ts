import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createBackup } from '../../src/backup/create.ts'
import { Repository } from '../../src/backup/repository.ts'
import { Seal } from '../../src/backup/seal.ts'
import { exportBackup, showFromBackup } from '../../src/backup/show.ts'
import type { BackupLine } from '../../src/backup/show.ts'
import { openStorage } from '../../src/backup/storage.ts'
import { harmlessJson } from '../../src/cli/harmless.ts'
import { meTopic, sysTopic } from '../../src/ids/topic-name.ts'
import { openGroupTopic } from '../../src/session/open-groups.ts'
import { anna, ben, chat, people, pub, team } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { cutOf } from './cut-of.ts'

test('an export has every account and topic, and behind each topic its messages', async () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  w.run(anna, chat, { kind: 'sub' })
  w.run(anna, team, pub('first'))
  w.run(anna, team, pub('deleted'))
  w.run(anna, team, { kind: 'del', what: 'msg', delseq: [{ low: 2 }], hard: true })
  // More than one chunk.
  const long = Array.from({ length: 60 }, (_, i) => `${i} `.padEnd(100_000, 'x'))
  for (const text of long) w.run(ben, team, pub(text))
  w.run(anna, chat, pub('for you'))
  const then = w.now + 60_000
  const idempotencyKey = { key: 'ab'.repeat(8), request: 1 }
  const what = { at: then, head: null, content: '"later"', idempotencyKey }
  w.ask(team, { kind: 'schedule', uid: ben, ...what })
  const place = mkdtempSync(join(tmpdir(), 'flotilla-export-'))
  try {
    const at = new Repository(openStorage(place), new Seal(null))
    const time = new VirtualTime(1_800_000_000_000)
    const about = { version: 'test', cluster: { id: '1', name: 'chat' }, clock: time }
    const made = await createBackup(cutOf(w, time.now()), at, about, { progress: () => undefined })
    expect(made.partitions.flat().length).toBeGreaterThan(1)
    const accounts: string[] = []
    const texts: Record<string, unknown[]> = {}
    let topic = ''
    for await (const line of exportBackup(made, at)) {
      if (line.kind === 'account') accounts.push(line.uid)
      if (line.kind === 'topic') texts[(topic = line.topic)] = []
      if (line.kind === 'scheduled')
        expect(line).toMatchObject({ from: ben, at: then, content: 'later' })
      if (line.kind !== 'message') continue
      expect(line.topic).toBe(topic)
      texts[topic]!.push(line.content)
    }
    expect(accounts).toEqual(expect.arrayContaining([anna, ben]))
    expect(texts).toEqual({ [team]: ['first', ...long], [chat]: ['for you'] })
  } finally {
    rmSync(place, { recursive: true })
  }
})

async function backUp(w: World) {
  const place = mkdtempSync(join(tmpdir(), 'flotilla-export-'))
  onTestFinished(() => rmSync(place, { recursive: true }))
  const at = new Repository(openStorage(place), new Seal(null))
  const about = { version: 'test', clock: new VirtualTime(w.now) }
  const made = await createBackup(cutOf(w, w.now), at, about, { progress: () => undefined })
  return { made, at }
}

async function textsIn(lines: AsyncIterable<BackupLine>): Promise<Set<unknown>> {
  const all = await Array.fromAsync(lines)
  return new Set(all.flatMap((it) => ('content' in it ? [it.content] : [])))
}

test('long numbers keep their digits, also in what is scheduled', async () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  const texts = { head: '{"order":9007199254740993}', content: '[18446744073709551615,1e999]' }
  w.run(anna, team, { ...pub(''), ...texts })
  const idempotencyKey = { key: 'ab'.repeat(8), request: 1 }
  w.ask(team, { kind: 'schedule', uid: anna, at: w.now + 60_000, ...texts, idempotencyKey })
  const { made, at } = await backUp(w)
  const printed: string[] = []
  for await (const line of exportBackup(made, at)) {
    if ('content' in line) printed.push(harmlessJson(line))
  }
  const asStored = expect.stringContaining(`"head":${texts.head},"content":${texts.content}`)
  expect(printed).toEqual([asStored, asStored])
})

test.for(['is there', 'is deleted'])(
  'of a user who %s, show has also what no list of theirs knows',
  async (fate) => {
    const w = people()
    const open = openGroupTopic('live://1')!
    w.run(anna, team, { kind: 'sub', create: 'grp' })
    w.run(ben, team, { kind: 'sub' })
    for (const user of [anna, ben]) w.run(user, open, { kind: 'sub', open: 'live://1' })
    w.run(ben, team, pub('as a member'))
    w.run(ben, open, pub('as a visitor'))
    w.run(ben, sysTopic, pub('a report'))
    for (const topic of [team, open, sysTopic]) w.run(anna, topic, pub('of somebody else'))
    if (fate === 'is deleted') w.ask(ben, { kind: 'close', admin: 'root' })
    const { made, at } = await backUp(w)
    expect(await textsIn(showFromBackup(made, at, meTopic(ben)))).toEqual(
      new Set(['as a member', 'as a visitor', 'a report']),
    )
  },
)

test('messages that had disappeared when the backup was taken stay away, though no sweep had come', async () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(anna, team, pub('for ever'))
  w.run(anna, team, { kind: 'set', aux: { keep: 3_600 } })
  w.run(anna, team, pub('over'))
  w.now += 1_800_000
  w.run(anna, team, pub('not yet'))
  w.now += 2_700_000
  const { made, at } = await backUp(w)
  expect(await textsIn(exportBackup(made, at))).toEqual(new Set(['for ever', 'not yet']))
})
