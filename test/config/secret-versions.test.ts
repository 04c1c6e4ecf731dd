import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterEach, beforeEach, expect, test } from 'vitest'
import {
  ClusterSecrets,
  currentSecrets,
  mergeSecrets,
  readBundle,
  secretsFile,
  writeBundle,
} from '../../src/config/secret-versions.ts'
import type { SecretVersion } from '../../src/config/secret-versions.ts'
import { accessKeys } from '../../src/config/secrets.ts'

let dir: string
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'flotilla-secrets-'))
})
afterEach(() => rmSync(dir, { recursive: true }))

const first = new Uint8Array(32).fill(1)
const open = () => new ClusterSecrets(first, dir, 'c', () => {})
const peerKey = (secret: Uint8Array) => accessKeys(secret, 'c').peerKey

const someVersions = fc.array(
  fc.record({
    version: fc.integer({ min: 1, max: 4 }),
    secret: fc.integer({ min: 0, max: 3 }).map((it) => new Uint8Array(32).fill(it)),
    isEnded: fc.boolean(),
    loginsUntilMs: fc.option(fc.integer({ min: 0, max: 9 })),
  }),
  { maxLength: 5 },
)

/** A secret has one version for ever. */
const consistent = (found: SecretVersion[]): SecretVersion[] =>
  found.map((it) => ({ ...it, version: 1 + (it.secret[0]! >> 1) }))

test('nodes know the same in the end, in whatever order they tell each other', async () => {
  await fc.assert(
    fc.property(fc.tuple(someVersions, someVersions, someVersions), (found) => {
      const [a, b, c] = found.map(consistent) as [SecretVersion[], SecretVersion[], SecretVersion[]]
      const one = mergeSecrets(mergeSecrets(a, b), c)
      expect(mergeSecrets(c, mergeSecrets(b, a))).toEqual(one)
      expect(mergeSecrets(one, a)).toEqual(one)
    }),
  )
})

test('another folder gets the secrets that it lacks, and keeps a newer one', () => {
  const beside = mkdtempSync(join(dir, 'edge-'))
  const openBeside = () => new ClusterSecrets(first, beside, 'c', () => {})
  const node = open()
  node.shareWith(beside)
  expect(existsSync(join(beside, secretsFile))).toBe(false)
  node.rotate(0, 0)
  node.endOlder()
  node.shareWith(beside)
  const edge = openBeside()
  expect(edge.versions).toEqual(node.versions)
  edge.rotate(0, 0)
  node.shareWith(beside)
  expect(openBeside().versions).toEqual(edge.versions)
})

test('a secret that was never changed stands for itself, as a file and for nodes that join', () => {
  const secrets = open()
  expect(secrets.bundle()).toEqual(first)
  expect(readBundle(first).versions).toEqual(secrets.versions)
  expect(existsSync(join(dir, secretsFile))).toBe(false)
})

test('a change is on disk, and the old secret opens less and less', () => {
  const secrets = open()
  const before = secrets.adminToken
  secrets.rotate(1_000, 500)
  const { newest } = secrets
  expect(newest.version).toBe(2)
  expect(secrets.adminToken).not.toBe(before)
  expect(secrets.peerKeys()).toEqual([peerKey(newest.secret), peerKey(first)])
  expect([1_499, 1_500].map((now) => secrets.tokenKeys(now).length)).toEqual([2, 1])
  expect(statSync(join(dir, secretsFile)).mode & 0o777).toBe(0o600)
  const again = open()
  expect(again.versions).toEqual(secrets.versions)
  again.endOlder()
  expect(again.peerKeys()).toEqual([peerKey(newest.secret)])
  expect(again.tokenKeys(1_400)).toHaveLength(2)
  expect(open().peerKeys()).toHaveLength(1)
  again.rotate(2_000, 0)
  expect(again.versions.map((it) => [it.version, it.loginsUntilMs])).toEqual([
    [3, null],
    [2, 0],
    [1, 0],
  ])
})

test('listeners hear once of a new secret, and until when logins of the one before count', () => {
  const secrets = open()
  const other = new ClusterSecrets(first, mkdtempSync(join(dir, 'other')), 'c', () => {})
  const heard: number[] = []
  const cancel = secrets.onNew((loginsUntilMs) => heard.push(loginsUntilMs))
  secrets.rotate(1_000, 500)
  secrets.endOlder()
  expect(heard).toEqual([1_500])
  // This node misses a change that keeps no logins.
  other.take(secrets.bundle())
  other.rotate(1_100, 0)
  other.rotate(1_200, 500)
  secrets.take(other.bundle())
  secrets.take(other.bundle())
  expect(heard).toEqual([1_500, 0])
  cancel()
  secrets.rotate(1_300, 0)
  expect(heard).toHaveLength(2)
})

test('logins that are not kept end also at a node whose clock is behind', () => {
  const secrets = open()
  secrets.rotate(60_000, 0)
  expect(secrets.tokenKeys(59_000)).toHaveLength(1)
})

test('listeners hear once of a secret that ends, here or at another node', () => {
  const secrets = open()
  const other = new ClusterSecrets(first, mkdtempSync(join(dir, 'other')), 'c', () => {})
  const heard: number[] = []
  const cancel = secrets.onEnd(() => heard.push(secrets.peerKeys().length))
  secrets.rotate(0, 0)
  expect(heard).toEqual([])
  secrets.endOlder()
  secrets.endOlder()
  expect(heard).toEqual([1])
  other.take(secrets.bundle())
  other.rotate(0, 0)
  other.endOlder()
  secrets.take(other.bundle())
  expect(heard).toEqual([1, 1])
  cancel()
  secrets.rotate(0, 0)
  secrets.endOlder()
  expect(heard).toEqual([1, 1])
})

test('what a node that joins gets has the first secret and the newest', () => {
  const secrets = open()
  secrets.rotate(1_000, 500)
  const bundle = readBundle(secrets.bundle())
  expect(bundle).toEqual({ first, versions: secrets.versions })
  expect(readBundle(writeBundle(bundle))).toEqual(bundle)
})

test('commands find the secrets that may count in the folders of nodes on this machine', () => {
  expect(currentSecrets(first, [dir, '/nowhere'])).toEqual([first])
  const secrets = open()
  secrets.rotate(1_000, 500)
  expect(currentSecrets(first, ['/nowhere', dir])).toEqual([secrets.newest.secret, first])
  secrets.endOlder()
  expect(currentSecrets(first, [dir])).toEqual([secrets.newest.secret])
  expect(currentSecrets(secrets.bundle(), [])).toEqual([secrets.newest.secret])
})

test.for([0, 10, 60])('a file of which %i bytes are left is refused, and is no secret', (left) => {
  open().rotate(1_000, 0)
  const path = join(dir, secretsFile)
  writeFileSync(path, readFileSync(path).subarray(0, left))
  expect(open).toThrow(`${path} cannot be used`)
  expect(() => currentSecrets(first, [dir])).toThrow('another node')
})

test('a flipped bit does not make an ended secret the newest again', () => {
  const secrets = open()
  secrets.rotate(1_000, 0)
  secrets.endOlder()
  const path = join(dir, secretsFile)
  writeFileSync(path, readFileSync(path, 'utf8').replace('"version":1', '"version":9'))
  const afterChange = () => {
    const later = open()
    later.rotate(2_000, 0)
    return later.newest.secret
  }
  expect(afterChange).toThrow(`${path} cannot be used`)
})

test('a copy of the file that everybody may read stops the start, as the first secret does', () => {
  open().rotate(1_000, 0)
  const path = join(dir, secretsFile)
  chmodSync(path, 0o644)
  expect(open).toThrow(`chmod 600 ${path}`)
  // As Kubernetes may have left all files of a volume.
  chmodSync(path, 0o660)
  expect(open().newest.version).toBe(2)
})
