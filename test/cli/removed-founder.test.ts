import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { findCluster } from '../../src/cli/cluster/find-cluster.ts'
import { ClusterSecrets } from '../../src/config/secret-versions.ts'
import { knownMembersFile } from '../../src/placement/known-members.ts'

/** An admin address that takes no token, and notes those that it gets. */
async function refusing(): Promise<{ address: string; heard: string[] }> {
  const heard: string[] = []
  const server = createServer(({ headers: { authorization } }, response) => {
    if (authorization !== undefined) heard.push(authorization)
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

test.each([
  ['is a member', true, [n1, n2]],
  ['has moved', true, [{ ...n1, peer: 'other:1' }, n2]],
  ['was replaced at its address', true, [n2, { ...n1, index: 3 }]],
  ['may be a member', true, null],
  ['was removed', false, [n2]],
  ['has left its name to another machine', false, [n2, { ...n1, index: 3, peer: 'other:1' }]],
])('a node of the file that %s gets the newest admin token: %s', async (_how, gets, members) => {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-removed-founder-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const [config, data] = [join(dir, 'c.json'), join(dir, 'n2')]
  const admins = [await refusing(), await refusing()] as const
  const nodes = [n1, n2].map(({ name, peer }, at) => {
    return { name, peer, client: `${peer}0`, admin: admins[at]!.address, data: name }
  })
  writeFileSync(config, JSON.stringify({ cluster: { name: 'c', secretFile: 'secret' }, nodes }))
  const first = new Uint8Array(32).fill(7)
  writeFileSync(join(dir, 'secret'), first, { mode: 0o600 })
  mkdirSync(data)
  if (members !== null) writeFileSync(join(data, knownMembersFile), JSON.stringify(members))
  const secrets = new ClusterSecrets(first, data, 'c', () => {})
  secrets.rotate(0, 0)

  const { admin } = findCluster({ config })[0]!
  await expect(admin.secret()).rejects.toThrow('admin token')
  await expect(admin.at(admins[1].address).secret()).rejects.toThrow('admin token')
  const newest = `Bearer ${secrets.adminToken}`
  expect(admins.map(({ heard }) => heard.includes(newest))).toEqual([gets, true])
})
