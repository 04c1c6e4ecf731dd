import { randomBytes } from 'node:crypto'
import { existsSync, mkdtempSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { ClusterCut } from '../../src/cli/cluster/backup-client.ts'
import { accessKeys, readSecret } from '../../src/config/secrets.ts'
import { realSystem } from '../../src/node/system.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { DiskSpace } from '../../src/store/disk-space.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { NodeVolume } from '../../src/store/volume.ts'
import { TestCluster, until, untilLasting } from './cluster.ts'
import { RawClient, history } from './raw-client.ts'
import { SmallDisk } from './small-disk.ts'
import { stockApiKey } from './stock-client.ts'

/**
 * Each node has a disk of its own, which gets smaller and larger. A disk is full with less than 128
 * MiB free, and has space again with 160.
 */
const mib = 1024 * 1024
const reserveBytes = 64 * mib
const options = { 'disk-reserve-bytes': reserveBytes, 'log-segment-bytes': 4 * mib }
const obstacle = SmallDisk.obstacle

describe.skipIf(obstacle !== null)(`full disks${obstacle === null ? '' : ` (${obstacle})`}`, () => {
  let cluster: TestCluster
  let client: RawClient
  let topic: string
  const disks: SmallDisk[] = []
  const sent: string[] = []

  beforeAll(async () => {
    cluster = await TestCluster.start(3, options, 8, 3, async (nodes) => {
      for (const { data } of nodes) disks.push(SmallDisk.mount(data))
    })
    client = await RawClient.signUp(cluster.nodes[0]!.client, 'anna')
    topic = await client.newGroup()
  }, 80_000)

  afterAll(async () => {
    client?.close()
    await Promise.all((cluster?.nodes ?? []).map((_, i) => cluster.stop(i, 'SIGKILL')))
    for (const disk of disks) disk[Symbol.dispose]()
    await cluster?.[Symbol.asyncDispose]()
  })

  async function publish(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const text = `${sent.length + 1} ${'x'.repeat(50_000)}`
      expect(await client.publish(topic, text)).toMatchObject({ code: 202 })
      sent.push(text)
    }
  }

  async function hasAll(i: number): Promise<void> {
    const found = await history(cluster.nodes[i]!.client, client.token, topic)
    expect([...found.values()].toSorted()).toEqual(sent.toSorted())
  }

  const isFull = (i: number, holds: boolean, ms = 120_000): Promise<unknown> =>
    untilLasting(
      `disk of n${i + 1} ${holds ? 'full' : 'free'}`,
      async () => {
        const { code, body } = await cluster.admin(i, '/readyz')
        const says = (body.reasons as string[]).some((it) => it.startsWith('the disk is full'))
        return code === 200 && says === holds
      },
      ms,
    )

  /** It is taken some time after the start. */
  async function hasReserve(i: number): Promise<void> {
    const path = join(cluster.nodes[i]!.data, 'reserve')
    const isWhole = (): boolean => existsSync(path) && statSync(path).size === reserveBytes
    await until(`the reserve of n${i + 1}`, isWhole, 120_000)
  }

  test('a node without any space stops nobody, lives, and catches up by itself', async () => {
    await publish(10)
    disks[2]!.leave(40 * mib)
    await isFull(2, true)
    await publish(10)
    disks[2]!.leave(0)
    await publish(200) // more than it could store
    expect(cluster.nodes[2]!.process!.exitCode).toBe(null)
    await hasAll(2)
    disks[2]!.leave(300 * mib)
    await isFull(2, false)
    await cluster.digestsAgree()
  }, 400_000)

  test('a backup gives way when disks become full, and the next one can be read', async () => {
    const secret = readSecret({ kind: 'file', path: join(cluster.dir, 'secret') })
    const admin = new AdminClient(cluster.nodes[0]!.admin, 30_000, (name) => [
      accessKeys(secret, name).adminToken,
    ])
    const readAll = async (cut: ClusterCut): Promise<number> => {
      let count = 0
      for (let partition = 1; partition <= cut.partitions; partition++)
        for await (const rows of cut.rows(partition)) count += rows.length
      return count
    }
    const first = await until('a cut', () => ClusterCut.take(admin))
    expect(await readAll(first)).toBeGreaterThan(sent.length)
    for (const disk of disks) disk.leave(100 * mib)
    await Promise.all(disks.map((_, i) => isFull(i, true)))
    const failure = await until('a failed read', () => readAll(first).then(() => false, String))
    expect(failure).toMatch(/node n\d: its disk has become full/)
    await first.end()
    const second = await until('a cut', () => ClusterCut.take(admin))
    expect(await readAll(second)).toBeGreaterThan(sent.length)
    await second.end()
    for (const disk of disks) disk.leave(300 * mib)
    await Promise.all(disks.map((_, i) => isFull(i, false)))
  }, 400_000)

  test('it starts on a full disk, and waits where there is nothing at all', async () => {
    await hasReserve(2)
    disks[2]!.leave(5 * mib)
    await isFull(2, true)
    expect(await cluster.stop(2, 'SIGTERM')).toBe(0)
    disks[2]!.leave(5 * mib)
    await cluster.restart(2)
    await isFull(2, true)
    await hasAll(2)
    await cluster.stop(2, 'SIGKILL')
    disks[2]!.leave(0)
    cluster.launch(2)
    const waits = await until('a node that waits', async () => {
      const { code, body } = await cluster.admin(2, '/readyz')
      return code === 503 && body.reasons.length === 2 && body.reasons
    })
    expect(waits[1]).toMatch(/^the disk is full: 0 MiB free/)
    disks[2]!.leave(300 * mib)
    await cluster.ready()
    await cluster.digestsAgree()
  }, 400_000)

  test('without space on a majority nothing grows, and the rest goes on', async () => {
    for (const disk of disks.slice(1)) disk.leave(100 * mib)
    await Promise.all([isFull(1, true), isFull(2, true)])
    const refused = await until('a refusal', async () => {
      const answer = await client.publish(topic, 'too much')
      if (answer.code === 202) sent.push('too much')
      return answer.code === 202 ? undefined : answer
    })
    expect(refused).toMatchObject({ code: 507, params: { error: 'disk-full' } })
    const form = new FormData()
    form.set('file', new Blob(['x']), 'x')
    const answer = await fetch(`http://${cluster.nodes[1]!.client}/v0/file/u/`, {
      method: 'POST',
      body: form,
      headers: { 'X-Tinode-APIKey': stockApiKey, 'X-Tinode-Auth': `Token ${client.token}` },
    })
    expect(answer.status).toBe(507)
    // Each owner hears of the disks of the others within a second.
    let others = 0
    await until('a refused sign-up', () =>
      RawClient.signUp(cluster.nodes[0]!.client, `late${others++}`).then(
        (late) => late.close(),
        (error: Error) => error.message.includes('507'),
      ),
    )
    await until('a refused invitation', async () => {
      const { error } = await cluster.flotilla('invite', 'new')
      return error.includes('the disks of the cluster are full')
    })
    await hasAll(0)
    const delseq = [{ low: 1, hi: 3 }]
    await client.must({ del: { topic, what: 'msg', delseq, hard: true } })
    for (const disk of disks.slice(1)) disk.leave(300 * mib)
    await Promise.all([isFull(1, false), isFull(2, false)])
    await until('publishes again', async () => (await client.publish(topic, 'x')).code === 202)
    await cluster.digestsAgree()
  }, 400_000)

  test('deleting messages makes space, and the cluster takes new ones by itself', async () => {
    const other = await client.newGroup()
    const publish = (): Promise<{ code: number }> =>
      client.publish(other, randomBytes(75_000).toString('base64'))
    for (let i = 0; i < 60; i++) {
      const codes = (await Promise.all(Array.from({ length: 10 }, publish))).map(({ code }) => code)
      expect(new Set(codes)).toEqual(new Set([202]))
    }
    // What was written may have left too little space for it.
    for (const disk of disks) disk.leave(300 * mib)
    await Promise.all(disks.map((_, i) => hasReserve(i)))
    // The log may give back a segment just then: take that, too.
    const fill = async (disk: SmallDisk, i: number): Promise<boolean> => {
      disk.leave(120 * mib)
      return isFull(i, true, 5_000).then(
        () => true,
        () => false,
      )
    }
    const filled = disks.map((disk, i) => until('a full disk', () => fill(disk, i), 120_000))
    await Promise.all(filled)
    await until('a refusal', async () => (await publish()).code === 507)
    const delseq = [{ low: 1, hi: 1_000 }]
    await client.must({ del: { topic: other, what: 'msg', delseq, hard: true } })
    await Promise.all(disks.map((_, i) => isFull(i, false)))
    await until('publishes again', async () => (await publish()).code === 202, 120_000)
  }, 400_000)

  test('LevelDB goes on after a disk that had no space, and has every row', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'flotilla-level-'))
    using disk = SmallDisk.mount(dir)
    const { clock, timers } = realSystem((error) => {
      throw error
    })
    const deps = { clock, timers, logger: silentLogger, metrics: noMetrics }
    const space = await DiskSpace.open({
      ...deps,
      volume: new NodeVolume(dir, silentLogger),
      reserveBytes,
    })
    const onFatal = (error: Error): void => {
      throw error
    }
    const open = () => LevelStore.open(join(dir, 'data'), { onFatal, metrics: noMetrics, space })
    let store = await open()
    const key = (i: number): Uint8Array => Uint8Array.of(0, 1, i >> 8, i & 255)
    const count = 600
    let written = 0
    const writing = (async () => {
      const value = (): Buffer => randomBytes(50_000)
      for (; written < count; written++) await store.write([{ key: key(written), value: value() }])
    })()
    let waits = 0
    while (written < count) {
      disk.leave(4 * mib)
      const waited = (): boolean => space.reason?.endsWith('writes wait') === true
      await until('a write that waits', () => written === count || waited())
      if (written < count) waits++
      const before = written
      expect(await store.get(key(0))).toHaveLength(50_000)
      disk.leave(100 * mib)
      await until('writes again', () => written === count || written > before)
    }
    await writing
    expect(waits).toBeGreaterThan(1)
    disk.leave(300 * mib)
    await store.close()
    store = await open()
    expect(store.doubtful).toBe(false)
    for (let i = 0; i < count; i++) expect(await store.get(key(i))).toHaveLength(50_000)
    await store.close()
    space.close()
  }, 60_000)
})
