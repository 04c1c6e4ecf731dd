import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { connect } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { createServer } from 'node:tls'
import type { Server } from 'node:tls'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import type { ClientAddress } from '../../jepsen-lite/client/connection.ts'
import { trust } from '../../jepsen-lite/client/trust.ts'
import { HistoryWriter } from '../../jepsen-lite/history.ts'
import { attacks } from '../../jepsen-lite/hostile/attacks.ts'
import { Prng } from '../../jepsen-lite/prng.ts'
import { files } from '../../jepsen-lite/workload/files.ts'
import { Load } from '../../jepsen-lite/workload/load.ts'
import { developmentApiKey } from '../../jepsen-lite/world/cluster-config.ts'
import { makeOwnCertificates } from '../../src/cli/cluster/own-certificates.ts'
import { TestCluster, until } from '../e2e/cluster.ts'
import { ToyWorld } from './toy-world.ts'

const folder = mkdtempSync(join(tmpdir(), 'jepsen-lite-'))
const pem = (name: string): string => readFileSync(join(folder, 'tls', name), 'utf8')
let cluster: TestCluster
let door: Server
let address: ClientAddress

// A real node behind a door with TLS. Needs `npm run build`.
beforeAll(async () => {
  await makeOwnCertificates(folder, Date.now())
  cluster = await TestCluster.start(1)
  const nodePort = Number(cluster.nodes[0]!.client.split(':')[1])
  door = createServer({ cert: pem('node.pem'), key: pem('node-key.pem') }, (socket) => {
    pipeline(socket, connect(nodePort, '127.0.0.1'), socket, () => undefined)
  }).listen(0, '127.0.0.1')
  await once(door, 'listening')
  const { port } = door.address() as AddressInfo
  address = { node: 'n1', host: '127.0.0.1', port, apiKey: developmentApiKey, isTls: true }
})

afterAll(async () => {
  door.close()
  await cluster[Symbol.asyncDispose]()
  rmSync(folder, { recursive: true })
})

test('files go up and come down by TLS', async () => {
  trust(pem('ca.pem'))
  const world = Object.assign(new ToyWorld(1), { clientAddress: () => address })
  const history = new HistoryWriter({ path: join(folder, 'history.jsonl') })
  const pace = { rate: 1_000, lanes: 1 }
  const load = new Load({ ...pace, mayBurst: false })
  const context = { ...pace, world, history, load, topics: 1, callDeadlineMs: 10_000 }
  const clients = await files.prepare({ ...context, prng: new Prng(1) })
  const ends = () => history.ops.filter(({ type }) => type !== 'invoke')
  await clients.run({
    get at() {
      return ends().length < 8 ? performance.now() + 60_000 : 0
    },
  })
  await history.close()
  expect(new Set(ends().map(({ f, type }) => `${f} ${type}`))).toEqual(
    new Set(['upload ok', 'fetch ok']),
  )
  const uploads = ends().flatMap(({ f, value }) => (f === 'upload' ? [value] : []))
  for (const { value } of ends()) expect(uploads).toContainEqual(value)
})

test('the process of the attackers trusts whom the harness trusts', async () => {
  // Only what is built can be forked. Node itself loads it: by `import` of both at once the attackers sometimes had another `trust.js`.
  const built = createRequire(join(import.meta.dirname, '../../dist/jepsen-lite/main.js'))
  const { Attackers } = built('./hostile/attackers.js')
  const harness = built('./client/trust.js')
  harness.trust(pem('ca.pem'))
  const attackers = new Attackers([address], ['guesses'])
  onTestFinished(() => attackers.stop())
  await until('a guess', () => attackers.counts.guesses > 0 || undefined, 30_000)
})

test('slow requests get through the handshake, to where requests are read', async () => {
  trust(pem('ca.pem'))
  const over = new AbortController()
  const server = createServer({ cert: pem('node.pem'), key: pem('node-key.pem') })
  const heard = new Promise<string>((resolve, reject) => {
    server.on('tlsClientError', reject)
    server.on('secureConnection', (socket) => {
      socket.on('error', () => socket.destroy())
      socket.once('data', (bytes: Buffer) => resolve(String(bytes)))
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const attack = attacks['slow requests']({
    addresses: [{ ...address, port: (server.address() as AddressInfo).port }],
    belongings: 0,
    over: over.signal,
    prepared: () => Promise.resolve(),
    count: () => undefined,
  })
  onTestFinished(async () => {
    over.abort()
    await attack
    server.close()
  })
  expect(await heard).toMatch(/^G/)
})
