import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { NodesReport } from '../../src/admin/facts.ts'
import type { VitalsReport } from '../../src/admin/vitals.ts'
import { readMembership, rememberProfile } from '../../src/config/membership.ts'
import { ClusterSecrets } from '../../src/config/secret-versions.ts'
import { TestCluster, until } from './cluster.ts'
import { RawClient } from './raw-client.ts'
import { stockApiKey } from './stock-client.ts'

test('two edges beside a node take its clients at one address', async () => {
  // Of three accounts two are told to the other edge, so that both together admit 24 or a few more.
  const options = { edges: 2, 'rate-accounts-per-address': 24 }
  await using cluster = await TestCluster.start(1, options, 4)
  const [node] = cluster.nodes
  const { client, data } = node!
  const edges = async (): Promise<{ name: string; sessions: number | undefined }[]> => {
    const { nodes } = (await cluster.admin(0, '/v1/vitals')).body as VitalsReport
    return nodes
      .filter(({ role }) => role === 'edge')
      .map(({ name, vitals }) => ({ name, sessions: vitals?.sessions }))
  }
  const metric = async (name: string): Promise<number> => {
    const text = await (await fetch(`http://${node!.admin}/metrics`)).text()
    return Number(new RegExp(`^flotilla_${name}\\S* (\\d+)$`, 'm').exec(text)?.[1])
  }
  const serveBoth = async (): Promise<boolean> => (await metric('edges_serving')) === 2
  await until('clients of both', serveBoth, 60_000)

  const people: RawClient[] = []
  for (let i = 0; i < 20; i++) people.push(await RawClient.connect(client))
  // In turns; while an edge is busy, the next connection goes to another one.
  let spread = await edges()
  await until('all of them in the report', async () => {
    spread = await edges()
    return spread.reduce((sum, { sessions = 0 }) => sum + sessions, 0) === 20
  })
  expect(Math.min(...spread.map(({ sessions = 0 }) => sessions))).toBeGreaterThanOrEqual(5)

  let route = await fetch(`http://${client}/route`)
  await until('members that are known to serve', async () => {
    route = await fetch(`http://${client}/route`)
    return route.status === 200
  })
  expect(await route.json()).toEqual({ addresses: [client] })

  // Both count the accounts of one address.
  const anonymous = { acc: { user: 'new', scheme: 'anonymous', login: false } }
  const { params } = await people[0]!.ask({ acc: { ...anonymous.acc, login: true } })
  let made = 1
  for (let i = 0; i < 48; i++) {
    const { code } = await people[1 + (i % 19)]!.ask(anonymous)
    if (code < 300) made++
    else expect(code).toBe(429)
  }
  expect(made).toBeGreaterThanOrEqual(24)
  expect(made).toBeLessThan(36)

  // An edge dies: the people of the other one stay, and it comes back as the same member.
  process.kill(pidsBelow(node!.process!.pid!)[0]!, 'SIGKILL')
  const isOpen = ({ isOpen }: RawClient): boolean => isOpen
  const [first = 0, second = 0] = spread.map(({ sessions }) => sessions)
  await until('a loss', () => [first, second].includes(people.filter(isOpen).length))
  await until('its end', async () => (await metric('edge_restarts_total')) === 1)
  await until('its return', serveBoth, 60_000)
  expect((await edges()).map(({ name }) => name).toSorted()).toEqual(['n1-e1', 'n1-e2'])
  const stayed = people.filter(isOpen)
  expect([first, second]).toContain(stayed.length)

  // All end with the node, in order: sessions first, then an upload that was under way.
  const finishUpload = await beginUpload(client, params.token)
  const pid = node!.process!.pid!
  const stopped = cluster.stop(0, 'SIGTERM')
  for (const it of stayed) expect(await it.closed).toBe(1012)
  await until('the end of the other edge', () => pidsBelow(pid).length < 2)
  expect(await finishUpload()).toBe(200)
  expect(await stopped).toBe(0)

  // With one edge less the other is no member any more. The one that stays takes the profile of the node.
  rememberProfile(join(data, 'edges/1'), 'production')
  // It also takes the secret of the node, which was copied by hand into that folder alone.
  const founding = readFileSync(join(cluster.dir, 'secret'))
  const secrets = new ClusterSecrets(founding, data, 'e2e', () => {})
  secrets.rotate(Date.now(), 0)
  secrets.endOlder()
  ;(node as { serve: readonly string[] }).serve = [...node!.serve, '--edges', '1']
  await cluster.restart(0)
  await until('no folder of the second', () => !existsSync(join(data, 'edges/2')), 60_000)
  const { nodes } = (await cluster.admin(0, '/v1/nodes')).body as NodesReport
  expect(nodes.map(({ name }) => name)).toEqual(['n1', 'n1-e1'])
  expect(readMembership(join(data, 'edges/1'))?.cluster.profile).toBe('development')

  // An edge that stands still is replaced.
  process.kill(pidsBelow(node!.process!.pid!)[0]!, 'SIGSTOP')
  await until('another one', async () => (await metric('edge_restarts_total')) === 1, 60_000)
}, 240_000)

test('a node that is removed takes its edges along', async () => {
  await using cluster = await TestCluster.start(1, {}, 4)
  const at = await cluster.join(['--edges', '1'])
  await cluster.ready()
  await cluster.settled(['n1', 'n2', 'n2-e1'])
  expect(await cluster.flotilla('nodes', 'remove', 'n2')).toMatchObject({ code: 0 })
  expect(await cluster.exit(at)).toBe(8)
  const { nodes } = (await cluster.admin(0, '/v1/nodes')).body as NodesReport
  expect(nodes.map(({ name }) => name)).toEqual(['n1'])
}, 120_000)

test('a node stops in order while one of its edges is joining', async () => {
  await using cluster = await TestCluster.start(1, {}, 4)
  const [node] = cluster.nodes
  await cluster.stop(0, 'SIGTERM')
  ;(node as { serve: readonly string[] }).serve = [...node!.serve, '--edges', '1']
  cluster.launch(0)
  await until('an edge', () => pidsBelow(node!.process!.pid!)[0] !== 0, 60_000)
  expect(await cluster.stop(0, 'SIGTERM')).toBe(0)
}, 120_000)

/** The processes that a process has started. */
function pidsBelow(pid: number): number[] {
  const text = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
  return text.trim().split(' ').map(Number)
}

/** Resolves when the node has the headers. What it returns sends the file, and gives the status. */
async function beginUpload(address: string, token: string): Promise<() => Promise<number>> {
  const headers = {
    'x-tinode-apikey': stockApiKey,
    'x-tinode-auth': `Token ${token}`,
    'content-type': 'multipart/form-data; boundary=b',
    expect: '100-continue',
  }
  const upload = request(`http://${address}/v0/file/u/`, { method: 'POST', headers, agent: false })
  const answered = once(upload, 'response')
  await once(upload, 'continue')
  return async () => {
    const part = 'Content-Disposition: form-data; name="file"; filename="a"\r\n\r\nhello'
    upload.end(`--b\r\n${part}\r\n--b--\r\n`)
    return (await answered)[0].resume().statusCode
  }
}
