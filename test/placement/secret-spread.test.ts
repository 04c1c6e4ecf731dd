import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { SecretRotation } from '../../src/admin/secret-rotation.ts'
import { ClusterSecrets, secretId } from '../../src/config/secret-versions.ts'
import { silentLogger } from '../../src/ports.ts'
import { SecretSpread } from '../../src/placement/secret-spread.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const first = new Uint8Array(32).fill(1)
let dir: string
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'flotilla-spread-'))
})
afterEach(() => rmSync(dir, { recursive: true }))

/** Nodes 1 to `count`. Two are linked while both are up and have a secret in common that both accept. */
class Scene {
  readonly time = new VirtualTime()
  readonly up = new Set<number>()
  readonly nodes = new Map<number, { secrets: ClusterSecrets; spread: SecretSpread }>()

  constructor(count: number) {
    const all = Array.from({ length: count }, (_, i) => i + 1)
    for (const node of all) {
      this.up.add(node)
      const data = mkdtempSync(join(dir, 'n'))
      const secrets = new ClusterSecrets(first, data, 'c', () => {})
      const linked = () => all.filter((it) => it !== node && this.#isLinked(node, it))
      const spread = new SecretSpread({
        secrets,
        clusterId: 'c1',
        members: () => all.filter((it) => it !== node),
        reports: () => new Map(linked().map((it) => [it, { secrets: this.accepted(it) }])),
        post: (to, message) => {
          if (!linked().includes(to)) return false
          this.time.soon(() => this.nodes.get(to)!.spread.receive(node, message))
          return true
        },
        timers: this.time,
        logger: silentLogger,
      })
      this.nodes.set(node, { secrets, spread })
    }
  }

  secrets(node: number): ClusterSecrets {
    return this.nodes.get(node)!.secrets
  }

  /** What an administrator asks. */
  rotation(node: number, replicas = [...this.nodes.keys()]): SecretRotation {
    const { secrets, spread } = this.nodes.get(node)!
    const members = [...this.nodes.keys()].map((index) => ({
      index,
      name: `n${index}`,
      state: 'active',
    }))
    return new SecretRotation({
      secrets,
      meta: { state: () => ({ members, table: { partitions: [{ replicas }] } }) } as never,
      missing: () => spread.missing(),
      reports: () => new Map(),
      clock: this.time,
    })
  }

  accepted(node: number): string[] {
    return this.secrets(node).accepted.map(secretId)
  }

  #isLinked(a: number, b: number): boolean {
    const isUp = this.up.has(a) && this.up.has(b)
    return isUp && this.accepted(a).some((it) => this.accepted(b).includes(it))
  }
}

test('a new secret reaches all nodes, and then no older one counts', () => {
  const scene = new Scene(3)
  scene.secrets(2).rotate(0, 0)
  scene.time.advance(3_000)
  const newest = secretId(scene.secrets(2).newest)
  expect([1, 2, 3].map((it) => scene.accepted(it))).toEqual([[newest], [newest], [newest]])
})

test('a node that is down keeps the old secret alive between nodes, and has the new one when it is back', () => {
  const scene = new Scene(3)
  scene.up.delete(3)
  scene.secrets(1).rotate(0, 0)
  scene.time.advance(60_000)
  expect([1, 2, 3].map((it) => scene.accepted(it).length)).toEqual([2, 2, 1])
  expect(scene.nodes.get(1)!.spread.missing()).toEqual([3])
  scene.up.add(3)
  scene.time.advance(3_000)
  const newest = secretId(scene.secrets(1).newest)
  expect([1, 2, 3].map((it) => scene.accepted(it))).toEqual([[newest], [newest], [newest]])
})

test('an administrator may shut out a node that is down', () => {
  const scene = new Scene(3)
  scene.up.delete(3)
  scene.secrets(1).rotate(0, 0)
  scene.time.advance(3_000)
  scene.secrets(1).endOlder()
  scene.time.advance(3_000)
  expect([1, 2].map((it) => scene.accepted(it).length)).toEqual([1, 1])
  scene.up.add(3)
  scene.time.advance(3_000)
  expect(scene.accepted(3)).toEqual([secretId({ ...scene.secrets(3).newest, secret: first })])
})

test('logins that are ended once stay ended, whoever tells whom later', () => {
  const scene = new Scene(3)
  const logins = (now: number) => [1, 2, 3].map((it) => scene.secrets(it).tokenKeys(now).length)
  scene.secrets(1).rotate(0, 1_000_000)
  scene.time.advance(3_000)
  scene.secrets(2).rotate(5_000, 1_000_000)
  scene.time.advance(3_000)
  expect(logins(10_000)).toEqual([3, 3, 3])
  scene.secrets(1).rotate(10_000, 0)
  scene.time.advance(3_000)
  expect(logins(10_000)).toEqual([1, 1, 1])
})

test('two changes at the same moment end in one secret', () => {
  const scene = new Scene(4)
  scene.secrets(1).rotate(0, 0)
  scene.secrets(4).rotate(0, 0)
  scene.time.advance(5_000)
  const found = new Set([1, 2, 3, 4].map((it) => scene.accepted(it).join()))
  expect([...found]).toEqual([secretId(scene.secrets(2).newest)])
})

test('a change that its node took along when it died does not overrule the repeated one', async () => {
  const scene = new Scene(3)
  await scene.rotation(1).rotate(1, 0)
  scene.up.delete(1)
  await scene.rotation(2).rotate(1, 0)
  const repeated = scene.secrets(2).newest
  expect(repeated.version).toBeGreaterThan(scene.secrets(1).newest.version)
  scene.time.advance(3_000)
  scene.up.add(1)
  scene.time.advance(3_000)
  for (const node of [1, 2, 3]) expect(scene.accepted(node)).toEqual([secretId(repeated)])
})

test('an administrator cannot shut out the majority', async () => {
  const scene = new Scene(3)
  for (const node of [2, 3]) scene.up.delete(node)
  expect(await scene.rotation(1).rotate(1, 0)).toMatchObject({ error: 'secret-of-minority' })
  scene.secrets(1).rotate(0, 0)
  expect(scene.rotation(1).endOlder()).toMatchObject({ error: 'secret-of-minority' })
  scene.up.add(2)
  scene.time.advance(3_000)
  expect(scene.rotation(1).endOlder()).toMatchObject({ value: { acceptsOlder: false } })
})

test('nor a few nodes that are the majority of the partitions, as those of small zones are', () => {
  const scene = new Scene(5)
  for (const node of [4, 5]) scene.up.delete(node)
  scene.secrets(1).rotate(0, 0)
  scene.time.advance(3_000)
  expect(scene.rotation(1, [1, 4, 5]).endOlder()).toMatchObject({ error: 'secret-of-minority' })
  expect(scene.rotation(1, [1, 2, 5]).endOlder()).toMatchObject({ ok: true })
})
