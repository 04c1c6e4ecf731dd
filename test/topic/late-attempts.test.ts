import { expect, test } from 'vitest'
import { appKeysName } from '../../src/chat/app-keys.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { LateLinks } from './late-links.ts'
import { World } from './world.ts'

test('a revoked app key does not come back with an attempt that was meant for an earlier term', async () => {
  const world = await new World(3).start(1)
  const late = new LateLinks(world)
  const order = async (ask: EntityRequest): Promise<unknown> => {
    const answer = world.node(2).hub.order(appKeysName, ask)
    await world.settle(100)
    return answer
  }
  const elect = async (node: number): Promise<void> => {
    world.groupOf(appKeysName).elect(node)
    await world.settle(100)
  }
  const key = { id: 'k', hash: '', note: '', scopes: [], perSecond: 1, createdAt: 0 }
  late.hold(3, 1)
  const made = world.node(3).hub.order(appKeysName, { kind: 'app-key-create', key, admin: '' })
  await elect(2)
  expect(await made).toBe(true)
  expect(await order({ kind: 'app-key-revoke', id: key.id, admin: '' })).toBe(true)
  await elect(1)
  late.release(3, 1)
  await world.settle(100)
  expect(await order({ kind: 'app-key-list' })).toEqual([])
})
