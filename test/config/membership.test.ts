import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { noOverrides } from '../../src/config/config.ts'
import { changeMembership, memberConfig, readMembership } from '../../src/config/membership.ts'
import { slipsOf } from '../../src/config/slips.ts'

const data = mkdtempSync(join(tmpdir(), 'flotilla-membership-'))
const file = join(data, 'membership.json')
afterAll(() => rmSync(data, { recursive: true }))

const cluster = { name: 'c', partitions: 4, replicationFactor: 3, virtualNodes: 128 }
const self = { name: 'n4', zone: '', peer: 'h:1', client: 'h:2', admin: 'h:3' }

function joined(profile: string, more: object = {}): void {
  const known = { format: 1, clusterId: 'id', index: 4, self, members: [], options: {} }
  writeFileSync(file, JSON.stringify({ ...known, cluster: { ...cluster, profile }, ...more }))
}

test.for([
  ['debug-code', { 'debug-code': 123_456 }],
  ['goim-trust-mids', { 'goim-trust-mids': true }],
] as const)('in production a node that has joined refuses %s', ([name, options]) => {
  joined('development', { options })
  expect(memberConfig(data, {}, noOverrides).options).toMatchObject(options)
  joined('production', { options })
  expect(() => memberConfig(data, {}, noOverrides)).toThrow(`options.${name}`)
})

test.for([
  [{ options: { 'backup-folder': '/mnt/my backups/~old' } }, []],
  [{ self: { ...self, api: 'h:4', role: 'edge', listen: { peer: 'h:5' } } }, []],
  [{ options: { 'backup-folder': '~/backups' } }, ['"~" is taken as a name']],
  [{ options: { 'backup-folder': '$HOME/backups' } }, ['"$HOME" is taken as a name']],
  [{ options: { 'backup-folder': '/mnt/backups ' } }, ['"backups " has a character']],
  [{ options: { 'backup-folder': 'D:\backups' } }, ['"D:\\backups" has a character']],
  [{ profile: 'production' }, ['"profile" counts for nothing at the top']],
  [{ self: { ...self, 'sign-up': 'closed' } }, ['"sign-up" counts for nothing in "self"']],
  [{ self: { ...self, listen: { clients: 'h:5' } } }, ['"clients" counts for nothing']],
] as const)('with %j a node starts, and warns of %j', ([more, warnings]) => {
  joined('development', more)
  const said = slipsOf(memberConfig(data, {}, noOverrides)).map(({ says }) => says)
  expect(said).toEqual(warnings.map((it) => expect.stringContaining(it)))
})

const isGood = (): Promise<void> => Promise.resolve()

test('a change stores the profile and the flags, keeps the rest, and leaves the environment out', async () => {
  joined('development', { options: { 'debug-code': 123_456, 'tick-ms': 'slow', push: 'p.json' } })
  const before = readMembership(data)!
  const flags = { 'debug-code': '0', 'tick-ms': '40' }
  const environment = { FLOTILLA_SIGN_UP: 'open' }
  await changeMembership(data, 'production', { environment, flags }, isGood)
  expect(readMembership(data)).toEqual({
    ...before,
    cluster: { ...cluster, profile: 'production' },
    options: { 'debug-code': 0, 'tick-ms': 40, push: 'p.json' },
  })
})

test('a change with which the node would not start is not stored', async () => {
  joined('development', { options: { 'debug-code': 123_456 } })
  const before = readFileSync(file, 'utf8')
  await expect(changeMembership(data, 'production', noOverrides, isGood)).rejects.toThrow(
    'debug-code',
  )
  const overrides = { environment: {}, flags: { hooks: 'none' } }
  const changed = changeMembership(data, undefined, overrides, () =>
    Promise.reject(new Error('no file')),
  )
  await expect(changed).rejects.toThrow('no file')
  expect(readFileSync(file, 'utf8')).toBe(before)
})

test('a file in place of the folder is not said to have no member', () => {
  const file = import.meta.filename
  expect(() => memberConfig(file, {}, noOverrides)).toThrow('is a file, and no folder')
})
