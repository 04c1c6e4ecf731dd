import type { EntityRequest } from '../../src/chat/ask.ts'
import type { UserCard } from '../../src/chat/command.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { Dice } from './chaos-time.ts'
import { truthOf } from './drawn-links.ts'
import type { App, Move } from './drawn-links.ts'
import type { World } from './world.ts'

/** All must be quiet. */
export async function upload(world: World, dice: Dice, uid: UserId | ''): Promise<FileId> {
  const id = fileIdFromBytes(Uint8Array.from({ length: 16 }, () => dice.below(256)))
  await truthOf(world, id, { kind: 'file-begin', uid })
  await truthOf(world, id, { kind: 'file-commit', file: { size: 1, type: '', hash: 'f', at: 1 } })
  return id
}

/** An app that was thrown out gives way to a new one, if its account lets that in. */
export function loggingIn<T extends App>(
  world: World,
  apps: T[],
  at: number,
  begin: (uid: UserId, serial: number) => T,
): Move {
  const { uid, sid } = apps[at]!
  const logIn = async (): Promise<void> => {
    const card = (await world.node(1).hub.ask(uid, { kind: 'card' })) as UserCard | undefined
    if (card?.state !== 'ok' || !apps[at]!.hasEnded) return
    const app = begin(uid, card.serial)
    if (!app.isRefused) apps[at] = app
  }
  return [`${sid} logs in again`, () => void logIn()]
}

/** What an administrator may do with one of the users, at one of the nodes. */
export function administering(world: World, dice: Dice, uids: readonly UserId[], topic: string) {
  const [uid, node] = [dice.pick(uids), 1 + dice.below(3)]
  const order = (what: string, entity: string, request: EntityRequest): Move => [
    `${what} ${uid} at ${node}`,
    () => void world.node(node).hub.order(entity, request),
  ]
  return {
    close: order('delete', uid, { kind: 'close', admin: 'root' }),
    resume: order('resume', uid, { kind: 'set-state', state: 'ok' }),
    suspend: order('suspend', uid, { kind: 'set-state', state: 'susp' }),
    give: order('give it to', topic, { kind: 'give-topic', to: uid, admin: 'root' }),
  }
}
