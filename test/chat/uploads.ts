import { expect } from 'vitest'
import type { FileFacts } from '../../src/chat/ask.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { anna } from './world.ts'
import type { World } from './world.ts'

export const file = (n: number): FileId => fileIdFromBytes(new Uint8Array(16).fill(n))
export const facts: FileFacts = { size: 1_000, type: 'image/png', hash: 'ff', at: 1 }
export const graceMs = 3_600_000

/** Uploads it, as `uid`. */
export function upload(world: World, id: FileId, uid: UserId | '' = anna): void {
  expect(world.ask(id, { kind: 'file-begin', uid })).toBe('ok')
  expect(world.ask(id, { kind: 'file-commit', file: facts })).toBe('ok')
}

/** After the grace time: is it still there? */
export function survives(world: World, id: FileId): boolean {
  world.now += graceMs + 1
  world.ask(id, { kind: 'file-sweep', graceMs })
  return world.ask(id, { kind: 'file-find' }) !== null
}
