import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Copies } from '../../src/files/copies.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { filesOf } from '../../src/node/file-side.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { pass, truthOf } from '../topic/drawn-links.ts'
import { LateLinks } from '../topic/late-links.ts'
import { account, Client, World } from '../topic/world.ts'

const anna = userIdFromHalves(1, 1)
const group = grpTopic(6, 1)
const graceMs = 100_000

/** The files of node 1, wired as a real node does it. It holds one partition, and keeps no copies. */
async function startFiles(world: World, partition: number): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-sweep-'))
  const { clock, timers, store, topics } = world.node(1)
  const replica = { term: 1, isMuted: true }
  const files = filesOf({
    identity: { index: 1, bootId: 1, clusterId: '' },
    config: { options: { 'file-s3': '', 'file-grace-s': graceMs / 1_000 } },
    node: { clock, timers, logger: silentLogger, metrics: noMetrics, space: {} },
    copies: await Copies.open(folder, world.partitions),
    partitions: world.partitions,
    store,
    meta: { state: () => null },
    groups: {},
    replicas: { held: [partition], get: () => replica },
    topics,
  } as never)
  files.start()
  onTestFinished(() => rmSync(folder, { recursive: true }))
}

/** Node 1 owns the partition of three files. Node 2 owns that of a group, and the two cannot reach each other. */
async function cutOff() {
  const world = await new World(2, 1e9, 2).start(2)
  const late = new LateLinks(world)
  const ids = Array.from({ length: 32 }, (_, n) => fileIdFromBytes(new Uint8Array(16).fill(n)))
  const files = ids.filter((it) => world.groupOf(it) !== world.groupOf(group))
  const [named, unused, ...missing] = files as [FileId, FileId, ...FileId[]]
  await account(world, 2, anna, 'anna')
  const writer = new Client(world, 2, anna, makeProducerId(world.time.now(), 1))
  await writer.sub(group, { create: 'grp' }, 'new')
  world.groupOf(named).elect(1)
  await pass(world, 100)
  for (const id of [named, unused]) {
    await truthOf(world, id, { kind: 'file-begin', uid: anna })
    await truthOf(world, id, { kind: 'file-commit', file: { size: 1, type: '', hash: '', at: 0 } })
  }
  await startFiles(world, world.groupOf(named).id)
  late.cut(1, 2)
  const message = { kind: 'pub', producer: '', n: 0, hash: 0, head: null, noecho: true } as const
  const isThere = async (id: FileId) => (await truthOf(world, id, { kind: 'file-find' })) !== null
  return {
    world,
    named,
    missing,
    writer,
    send: (files: FileId[]) => writer.send(group, { ...message, content: '1', files }),
    mend: () => (late.mend(1, 2), late.mend(2, 1)),
    left: async () => ({ named: await isThere(named), unused: await isThere(unused) }),
  }
}

test('the file of an acknowledged message outlasts its grace time while the topic is cut off', async () => {
  const { world, named, writer, send, mend, left } = await cutOff()
  const id = send([named])
  await pass(world, graceMs + 70_000)
  expect(writer.answer(id).code).toBe(202)
  expect(await left()).toEqual({ named: true, unused: true })
  mend()
  await pass(world, 100_000)
  expect(await left()).toEqual({ named: true, unused: false })
})

test('and if the topic is back just when it is first asked, with much else to tell', async () => {
  const { world, named, missing, send, mend, left } = await cutOff()
  for (let n = 0; n < 200; n++) send(missing.slice(0, 8))
  send([named])
  const { inspection } = world.node(1).hub
  const isAnswering = inspection.isAnswering.bind(inspection)
  inspection.isAnswering = (partition) => (world.time.after(10, mend), isAnswering(partition))
  await pass(world, graceMs + 100_000)
  expect(await left()).toEqual({ named: true, unused: false })
})
