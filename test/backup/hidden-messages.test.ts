import { expect, test } from 'vitest'
import { CutCheck } from '../../src/backup/check.ts'
import { exportBackup } from '../../src/backup/show.ts'
import { tables } from '../../src/chat/tables.ts'
import { encodeEffects } from '../../src/partition/effect.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { anna, chat, people, pub, team } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { cutOf } from './cut-of.ts'

/** A restore has written three messages of a chat that this cluster never had, and was broken off. */
function brokenOff(): World {
  const lost = people()
  lost.run(anna, chat, { kind: 'sub' })
  for (const text of ['a', 'b', 'c']) lost.run(anna, chat, pub(text))
  const rows = [...lost.rows.get(chat)!.values()].filter(({ table }) => table === tables.messages)
  const w = people()
  w.shadowed = false
  w.now = lost.now + 1_000
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(anna, team, pub('in the team'))
  w.ask(chat, { kind: 'restore-messages', rows, life: 0 })
  return w
}

function openAgain(w: World): void {
  w.run(anna, chat, { kind: 'sub' })
  w.run(anna, chat, pub('new'))
}

async function backedUp(w: World): Promise<Effect[]> {
  const all: Effect[] = []
  for await (const rows of cutOf(w, w.now).rows(1)) all.push(...rows)
  return all
}

async function exported(w: World): Promise<string[]> {
  const chunk = encodeEffects(await backedUp(w))
  const lines = exportBackup({ partitions: [['it']] } as never, { get: async () => chunk } as never)
  const texts: string[] = []
  for await (const line of lines) if (line.kind === 'message') texts.push(String(line.content))
  return texts.sort()
}

test('an export has no hidden messages of a restore, whatever becomes of their chat', async () => {
  const w = brokenOff()
  expect(await exported(w)).toEqual(['in the team'])
  openAgain(w)
  expect(await exported(w)).toEqual(['in the team', 'new'])
  w.ask(chat, { kind: 'close-topic', admin: 'root' })
  expect(await exported(w)).toEqual(['in the team'])
})

test('hidden messages beyond the end of a chat that was opened since are no fault of a backup', async () => {
  const w = brokenOff()
  openAgain(w)
  const check = new CutCheck()
  for (const row of await backedUp(w)) check.take(1, row)
  expect(check.faults()).toEqual([])
})
