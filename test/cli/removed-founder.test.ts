import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { askAny, findCluster } from '../../src/cli/cluster/find-cluster.ts'
import { ClusterSecrets } from '../../src/config/secret-versions.ts'
import { knownMembersFile } from '../../src/placement/known-members.ts'

/** An admin address that takes no token. `heard`: the token of each request. */
async function refusing(): Promise<{ address: string; heard: (string | undefined)[] }> {
  const heard: (string | undefined)[] = []
  const server = createServer(({ headers: { authorization } }, response) => {
    heard.push(authorization)
    response
      .writeHead(401, { 'www-authenticate': 'Bearer realm="c"' })
      .end('{"error":"not-allowed"}')
  }).listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, heard }
}

const n1 = { index: 1, name: 'n1', peer: '127.0.0.1:1' }
const n2 = { index: 2, name: 'n2', peer: '127.0.0.1:2' }

/** The machine of n2, whose folder knows these members. */
async function machine(members: readonly object[] | null) {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-removed-founder-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const [config, data, secret] = [join(dir, 'c.json'), join(dir, 'n2'), join(dir, 'secret')]
  const admins = [await refusing(), await refusing()] as const
  const nodes = [n1, n2].map(({ name, peer }, at) => {
    return { name, peer, client: `${peer}0`, admin: admins[at]!.address, data: name }
  })
  writeFileSync(config, JSON.stringify({ cluster: { name: 'c', secretFile: 'secret' }, nodes }))
  const first = new Uint8Array(32).fill(7)
  writeFileSync(secret, first, { mode: 0o600 })
  mkdirSync(data)
  const list = join(data, knownMembersFile)
  if (members !== null) writeFileSync(list, JSON.stringify(members))
  return { config, secret, list, admins, secrets: new ClusterSecrets(first, data, 'c', () => {}) }
}

test.each([
  ['is a member', true, [n1, n2]],
  ['has moved', true, [{ ...n1, peer: 'other:1' }, n2]],
  ['was replaced at its address', true, [n2, { ...n1, index: 3 }]],
  ['may be a member', true, null],
  ['was removed', false, [n2]],
  ['has left its name to another machine', false, [n2, { ...n1, index: 3, peer: 'other:1' }]],
])('a node of the file that %s gets the newest admin token: %s', async (_how, gets, members) => {
  const { config, admins, secrets } = await machine(members)
  secrets.rotate(0, 0)

  const { admin } = findCluster({ config })[0]!
  await expect(admin.secret()).rejects.toThrow(gets ? 'admin token' : 'n1 was removed')
  await expect(admin.at(admins[1].address).secret()).rejects.toThrow('admin token')
  const newest = `Bearer ${secrets.adminToken}`
  expect(admins.map(({ heard }) => heard.includes(newest))).toEqual([gets, true])
})

test.each(['the cluster file', '--secret-file', '--admin-token'])(
  'the address of a removed node gets no request, with the token of %s',
  async (source) => {
    const { config, secret, admins, secrets } = await machine([n2])
    const known = findCluster({
      config,
      'secret-file': source === '--secret-file' ? secret : undefined,
      'admin-token': source === '--admin-token' ? secrets.adminToken : undefined,
    })
    await expect(askAny(known, (admin) => admin.secret())).rejects.toThrow('admin token')
    const token = `Bearer ${secrets.adminToken}`
    expect(admins.map(({ heard }) => heard)).toEqual([[], [undefined, token]])
  },
)

test('a command that runs leaves a node out from its removal on', async () => {
  const { config, list } = await machine([n1, n2])
  const { admin } = findCluster({ config })[0]!
  await expect(admin.secret()).rejects.toThrow('admin token')
  writeFileSync(list, JSON.stringify([n2]))
  await expect(admin.secret()).rejects.toThrow('n1 was removed')
})

test('a member that has the admin address of a removed node is asked, once another names it', async () => {
  const { config, admins } = await machine([n2])
  const named = findCluster({ config })[0]!.admin.at(admins[0].address)
  await expect(named.secret()).rejects.toThrow('admin token')
})

test('if a folder leaves nobody to ask, the command names it', async () => {
  const { config, list } = await machine([{ index: 3, name: 'n3', peer: 'other:1' }])
  await expect(askAny(findCluster({ config }), (admin) => admin.status())).rejects.toMatchObject({
    exit: 'unreachable',
    message: expect.stringContaining(`${list} says that n2 was removed`),
  })
})

test.each([
  ['of an earlier cluster', [n1, n2], [n2, { ...n1, index: 3, peer: 'other:1' }], 'admin token'],
  ['of the removed node', [n2], [n1, n2], 'n1 was removed'],
])('an older folder %s does not count', async (_whose, members, older, says) => {
  const { config } = await machine(members)
  const data = join(dirname(config), 'n1')
  const list = join(data, knownMembersFile)
  mkdirSync(data)
  writeFileSync(list, JSON.stringify(older))
  utimesSync(list, 1, 1)
  await expect(findCluster({ config })[0]!.admin.secret()).rejects.toThrow(says)
})

test('a list of members that cannot be read keeps no command from working', async () => {
  const { config, list } = await machine(null)
  mkdirSync(list)
  await expect(findCluster({ config })[0]!.admin.secret()).rejects.toThrow('admin token')
})
