import { once } from 'node:events'
import { connect as connectPlain } from 'node:net'
import type { Socket } from 'node:net'
import { connect } from 'node:tls'
import { afterEach, expect, test } from 'vitest'
import { others, ours } from './certificates.ts'
import {
  allUp,
  introduce,
  patientSettings,
  quickSettings,
  startNode,
  until,
  type TestNode,
} from './surroundings.ts'
import type { PeersOptions } from '../../src/peer/peers.ts'
import type { PeerTls } from '../../src/peer/transport.ts'
import type { TlsCredentials } from '../../src/ports.ts'

const open: TestNode[] = []
const by = (credentials: TlsCredentials, isRequired = true): PeerTls => ({
  credentials: { current: () => credentials, onChange: () => {} },
  isRequired,
})
afterEach(() => {
  for (const node of open.splice(0)) node.close()
})

async function pair(one: Partial<PeersOptions>, two: Partial<PeersOptions>): Promise<TestNode[]> {
  const nodes = [await startNode({ index: 1 }, one), await startNode({ index: 2 }, two)]
  open.push(...nodes)
  introduce(nodes)
  return nodes
}

test('with TLS messages and bulk streams pass as without', async () => {
  const got: string[] = []
  const handlers = {
    message: (_from: number, message: readonly unknown[]) => void got.push(String(message[1])),
    up: () => {},
    down: () => {},
    bulk: async (_from: number, _header: unknown, chunks: AsyncIterable<Buffer>) => {
      for await (const chunk of chunks) got.push(chunk.toString())
    },
  }
  const nodes = await pair({ tls: by(ours) }, { tls: by(ours), handlers })
  await until(() => nodes.every((node, n) => node.peers.isUp(2 - n)), 'both up')
  nodes[0]?.peers.post(2, [20, 'x'.repeat(300_000)])
  await until(() => got.length === 1, 'a message')
  expect(got.pop()?.length).toBe(300_000)
  const stream = nodes[0]?.peers.openBulk(2, null)
  await stream?.write(Buffer.from('chunk'))
  await stream?.end()
  expect(got).toEqual(['chunk'])
})

test.for([
  ['plain and TLS', {}, { tls: by(ours) }],
  ['certificates of different authorities', { tls: by(others) }, { tls: by(ours) }],
  [
    'a certificate of another authority that trusts ours',
    { tls: by({ ...others, ca: ours.ca }) },
    { tls: by(ours) },
  ],
] as const)('%s: never up, and the node that is right says why', async ([, wrong, right]) => {
  const nodes = await pair(wrong, right)
  await until(() => (nodes[1]?.seen.values.get('peer_tls_refused_total') ?? 0) > 1, 'refusals')
  expect(nodes[1]?.seen.lines.join('\n')).toContain('refused a connection by TLS')
  expect(allUp(nodes)).toBe(false)
  expect(nodes.flatMap((node) => node.events)).toEqual([])
})

test('the log says what is wrong with a certificate', async () => {
  const node = await startNode({ index: 1 }, { tls: by(ours) })
  open.push(node)
  const place = { port: node.peers.port, host: '127.0.0.1' }
  connect({ ...place, ...others, rejectUnauthorized: false })
    .on('error', () => {})
    .resume()
  await until(() => node.seen.values.get('peer_tls_refused_total') === 1, 'a refusal')
  expect(node.seen.lines.join('\n')).toMatch(/its certificate: [A-Z_]+/)
})

test('a node that requires TLS says what helps when another has none', async () => {
  const nodes = await pair({}, { tls: by(ours) })
  const said = () => nodes[1]!.seen.lines.find((it) => it.startsWith('error'))
  await until(() => said() !== undefined, 'a refusal')
  expect(said()).toMatch(/it does not speak TLS.*peer-tls.*optional/)
  expect(said()).not.toContain('SSL routines')
})

const closed = (socket: Socket): Promise<void> =>
  new Promise((resolve) => void socket.once('close', () => resolve()))

test('a stranger without a certificate gets no byte of the protocol, whatever it sends', async () => {
  const [node] = await pair({ tls: by(ours) }, { tls: by(ours) })
  const port = node!.peers.port
  const heard: Buffer[] = []
  const stranger = connect({ port, host: '127.0.0.1', rejectUnauthorized: false })
  stranger.on('data', (bytes: Buffer) => heard.push(bytes)).on('error', () => {})
  stranger.write('hello?')
  await closed(stranger)
  const plain = connectPlain(port, '127.0.0.1')
  plain.on('data', (bytes: Buffer) => heard.push(bytes)).on('error', () => {})
  plain.write(Buffer.alloc(64))
  await closed(plain)
  // The second gets an alert of TLS at most.
  expect(Buffer.concat(heard).length).toBeLessThanOrEqual(7)
})

test('a running cluster is switched node by node', async () => {
  const [plain, mixed] = await pair({}, { tls: by(ours, false) })
  await until(() => allUp([plain!, mixed!]), 'a node without TLS and one that is being switched')
  plain!.close()
  const [other, strict] = await pair({ tls: by(ours, false) }, { tls: by(ours) })
  await until(() => allUp([other!, strict!]), 'one that is being switched and one that has been')
  const isPlain = (node: TestNode): boolean => node.seen.values.get('peer_plain_links') === 1
  await until(
    () => isPlain(mixed!) === false && !isPlain(other!) && !isPlain(strict!),
    'no plain link',
  )
})

test('a link that fell back to plain is encrypted if the other node comes by TLS', async () => {
  const settings = { ...patientSettings, plainForMs: 500 }
  let current: TlsCredentials = ours
  const credentials = { current: () => current, onChange: () => {} }
  const one = await startNode({ index: 1 }, { tls: { credentials, isRequired: false }, settings })
  const two = await startNode({ index: 2 }, { tls: by(ours, false), settings })
  open.push(one, two)
  current = { ...ours, ca: others.ca } // only for the connections that it makes
  introduce([one, two])
  const plainLinks = () => one.seen.values.get('peer_plain_links')
  await until(() => plainLinks() === 1, 'a plain link')
  current = ours
  await until(() => plainLinks() === 0 && allUp([one, two]), 'an encrypted link')
})

/** Two nodes with optional TLS whose certificates are of different authorities. `mend` gives one of them other files. */
async function refusingEachOther() {
  const settings = { ...patientSettings, plainForMs: 500 }
  const listeners: ((fresh: TlsCredentials) => void)[] = []
  let current: TlsCredentials = others
  const credentials = {
    current: () => current,
    onChange: (listener: (fresh: TlsCredentials) => void) => void listeners.push(listener),
  }
  const nodes = await pair(
    { tls: { credentials, isRequired: false }, settings },
    { tls: by(ours, false), settings },
  )
  const have = (count: number): boolean =>
    allUp(nodes) && nodes.every(({ seen }) => seen.values.get('peer_plain_links') === count)
  await until(() => have(1), 'plain links')
  const mend = (fresh: TlsCredentials): void => {
    current = fresh
    for (const listener of listeners) listener(fresh)
  }
  return { nodes, have, mend }
}

test('links that both fell back to plain are encrypted when the certificates are mended', async () => {
  const { have, mend } = await refusingEachOther()
  mend(ours)
  await until(() => have(0), 'encrypted links')
})

test('a plain link is not broken while one side still refuses the certificate of the other', async () => {
  const { nodes, have, mend } = await refusingEachOther()
  // The first node now ends its part of TLS, and only then hears that it is refused.
  mend({ ...others, ca: ours.ca })
  const refusals = () => nodes[1]!.seen.values.get('peer_tls_refused_total') ?? 0
  const before = refusals()
  await until(() => refusals() >= before + 3, 'further tries')
  expect(have(1)).toBe(true)
  expect(nodes.map(({ seen }) => seen.values.get('peer_link_lost_total') ?? 0)).toEqual([0, 0])
})

test('a new certificate counts for new connections, and breaks none', async () => {
  const listeners: ((fresh: TlsCredentials) => void)[] = []
  let current: TlsCredentials = ours
  const credentials = {
    current: () => current,
    onChange: (listener: (fresh: TlsCredentials) => void) => void listeners.push(listener),
  }
  const nodes = await pair({ tls: { credentials, isRequired: true } }, { tls: by(ours) })
  await until(() => allUp(nodes), 'both up')
  current = { ...others, ca: ours.ca }
  for (const listener of listeners) listener(current)
  nodes[0]!.peers.post(2, [20, 'still here'])
  await until(() => nodes[1]!.got.length === 1, 'a message on the old connection')
  const client = connect({
    port: nodes[0]!.peers.port,
    host: '127.0.0.1',
    ...ours,
    rejectUnauthorized: false,
  })
  await once(client, 'secureConnect')
  expect(client.getPeerCertificate().issuer.CN).toBe('other')
  client.destroy()
})

test.for([true, false])(
  'a stranger who does not finish the handshake of TLS is closed (required: %s)',
  { timeout: 3_000 },
  async (isRequired) => {
    const node = await startNode(
      { index: 1 },
      { tls: by(ours, isRequired), settings: quickSettings },
    )
    open.push(node)
    const stranger = connectPlain(node.peers.port, '127.0.0.1')
    stranger.on('error', () => {}).resume()
    stranger.write(Buffer.from([0x16]))
    await closed(stranger)
    expect(node.seen.values.get('peer_tls_refused_total')).toBe(1)
  },
)

test.for([true, false])(
  'connections inside the handshake of TLS count as without proof (required: %s)',
  async (isRequired) => {
    const settings = { maxUnproven: 2, handshakeMs: 60_000 }
    const node = await startNode({ index: 1 }, { tls: by(ours, isRequired), settings })
    open.push(node)
    const strangers = Array.from({ length: 5 }, () => connectPlain(node.peers.port, '127.0.0.1'))
    for (const stranger of strangers)
      stranger
        .on('error', () => {})
        .resume()
        .write(Buffer.from([0x16]))
    await until(() => strangers.filter((one) => one.destroyed).length === 3, 'three closed')
    for (const stranger of strangers) stranger.destroy()
    // Neither those that have gone nor members keep a place.
    const nodes = [node]
    for (const index of [2, 3, 4]) nodes.push(await startNode({ index }, { tls: by(ours) }))
    open.push(...nodes.slice(1))
    introduce(nodes)
    await until(() => allUp(nodes), 'all up')
  },
)
