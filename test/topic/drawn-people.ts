import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { Dice } from './chaos-time.ts'
import { truthOf } from './drawn-links.ts'
import type { World } from './world.ts'

/** All must be quiet. */
export async function upload(world: World, dice: Dice, uid: UserId): Promise<FileId> {
  const id = fileIdFromBytes(Uint8Array.from({ length: 16 }, () => dice.below(256)))
  await truthOf(world, id, { kind: 'file-begin', uid })
  await truthOf(world, id, { kind: 'file-commit', file: { size: 1, type: '', hash: 'f', at: 1 } })
  return id
}
