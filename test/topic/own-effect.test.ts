import { expect, test } from 'vitest'
import { rowsIn, topicRowOf } from '../../src/backup/row-facts.ts'
import { appKeysName } from '../../src/chat/app-keys.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import type { HiddenMessages } from '../../src/chat/bring-back.ts'
import { loginNameOf } from '../../src/chat/name.ts'
import { newUserDefaults } from '../../src/chat/rights.ts'
import { tables } from '../../src/chat/tables.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { group, Scene } from '../conformance/topic.ts'
import { AccountEdges, basic } from '../session/account-edge.ts'
import { truthOf } from './drawn-links.ts'
import { LateLinks } from './late-links.ts'
import { backUp } from './operator.ts'

type Prepare = (scene: Scene) => Promise<readonly [entity: string, ask: EntityRequest]>

const admin = 'root'
const other = grpTopic(9, 9)

async function rowsOf({ world }: Scene, table: number) {
  const rows = (await backUp(world)).chunks.flatMap((chunk) => rowsIn(chunk))
  return rows.flatMap((it) => topicRowOf(it) ?? []).filter((it) => it.table === table)
}

/** Each leaves a request that will change something. */
const cases: Partial<Record<EntityRequest['kind'], Prepare>> = {
  async unschedule({ world, uids: [uid] }) {
    const [id, at] = ['1'.padStart(16, '0'), world.time.now() + 60_000]
    const message = { at, head: null, content: '"never"', idempotencyKey: { key: id, request: 1 } }
    await truthOf(world, group, { kind: 'schedule', uid: uid!, ...message })
    return [group, { kind: 'unschedule', uid: uid!, id }]
  },
  async 'app-key-revoke'({ world }) {
    const key = { id: 'shop', hash: '', note: '', scopes: [], perSecond: 1, createdAt: 0 }
    await truthOf(world, appKeysName, { kind: 'app-key-create', key, admin })
    return [appKeysName, { kind: 'app-key-revoke', id: key.id, admin }]
  },
  async 'file-delete'({ world, uids }) {
    const file = fileIdFromBytes(new Uint8Array(16))
    await truthOf(world, file, { kind: 'file-begin', uid: uids[0]! })
    return [file, { kind: 'file-delete', admin }]
  },
  'give-topic': async ({ uids }) => [group, { kind: 'give-topic', to: uids[1]!, admin }],
  async 'restore-member'(scene) {
    const rows = await rowsOf(scene, tables.member)
    await scene.client(0).sub(other, { create: 'grp' }, 'new2')
    return [other, { kind: 'restore-member', uid: scene.uids[1]!, rows }]
  },
  async 'discard-messages'(scene) {
    scene.client(0).publish(group, 'hidden')
    await scene.world.settle()
    const rows = await rowsOf(scene, tables.messages)
    await truthOf(scene.world, other, { kind: 'restore-messages', rows, life: 0 })
    const hidden = await truthOf<HiddenMessages>(scene.world, other, { kind: 'hidden-messages' })
    return [other, { kind: 'discard-messages', ...hidden, admin }]
  },
  async expire({ world }) {
    const [uid, at] = [userIdFromBigInt(77n), world.time.now() - 31 * 3_600_000]
    const fields = { uid, at, login: 'dora', defacs: newUserDefaults, tags: [], needs: ['email'] }
    const account = { ...fields, level: 'auth' } as const
    const claim = { kind: 'login-create', account, secret: 'other', key: uid } as const
    await truthOf(world, loginNameOf('dora'), claim)
    await world.settle()
    return [uid, { kind: 'expire' }]
  },
  async 'code-create'({ world, uids }) {
    const ask = { kind: 'code-create', purpose: 'proof', meth: 'email', val: 'a@b.c' } as const
    for (const hash of 'abcd') await truthOf(world, uids[0]!, { ...ask, hash })
    return [uids[0]!, { ...ask, hash: 'the last that is allowed' }]
  },
}

/** Node 2 asks node 1. `isLost`: the answer to the first attempt is. */
async function answerTo(prepare: Prepare, isLost: boolean) {
  const scene = await Scene.make({ nodes: 3, owner: 1, place: () => 1 }, 2)
  const { world } = scene
  const [entity, ask] = await prepare(scene)
  const late = new LateLinks(world)
  late.hold(1, 2)
  const answer = world.node(2).hub.order(entity, ask)
  await world.settle()
  if (isLost) late.reset(1, 2)
  late.release(1, 2)
  await world.settle()
  return answer
}

test.for(Object.entries(cases))(
  'a repetition does not report what its first attempt has done as found: %s',
  async ([, prepare]) => {
    expect(await answerTo(prepare, false)).not.toEqual({ why: 'no-answer' })
    expect(await answerTo(prepare, true)).toEqual({ why: 'no-answer' })
  },
)

test('with a key the repetition gets the first answer', async () => {
  const give: Prepare = async ({ world, uids }) => {
    const key = makeProducerId(world.time.now(), 1)
    return [group, { kind: 'give-topic', to: uids[1]!, admin, key }]
  }
  expect(await answerTo(give, true)).toBe(true)
})

test('a sign-up is not told that the name is taken which it has just freed', async () => {
  const scene = await Scene.make({ nodes: 3, owner: 1, place: () => 1 }, 1)
  const { world } = scene
  await cases.expire!(scene)
  const late = new LateLinks(world)
  const { hub } = world.node(2)
  const order = hub.order.bind(hub)
  hub.order = (...it) => (it[1].kind === 'expire' && late.hold(1, 2), order(...it))
  const client = new AccountEdges(world, ['email']).at(world.node(2)).open('dora')
  client.say({ hi: { ver: '0.25' } })
  const cred = [{ meth: 'email', val: 'dora@b.com' }]
  const id = client.send('acc', { user: 'new', ...basic('dora:long password'), cred })
  await world.settle()
  late.reset(1, 2)
  late.release(1, 2)
  await world.settle()
  expect(client.answer(id).code).toBe(503)
})
