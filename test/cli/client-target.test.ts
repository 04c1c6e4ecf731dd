import { X509Certificate } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, createServer as createTlsServer } from 'node:tls'
import type { SecureContext } from 'node:tls'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocketServer } from 'ws'
import { clientTargetOf, trusting } from '../../src/cli/cluster/client-target.ts'
import { makeOwnCertificates, ownTlsOptions } from '../../src/cli/cluster/own-certificates.ts'
import { FlotillaClient } from '../../src/client/client.ts'
import { peerCertificate, readCertificate } from '../../src/config/certificates.ts'
import type { ResolvedCluster } from '../../src/config/config.ts'
import { defaultOptions } from '../../src/config/options.ts'

test('a certificate for the name that people use is enough where the file has addresses', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-target-'))
  await makeOwnCertificates(dir, Date.now())
  const options = ownTlsOptions(dir)
  const [cert, key] = [options['client-tls-cert']!, options['client-tls-key']!]
  // As most authorities hand it out: without their own.
  writeFileSync(cert, new X509Certificate(readFileSync(cert)).toString())
  const node = createServer({ cert: readFileSync(cert), key: readFileSync(key) })
  const sockets = new WebSocketServer({ server: node })
  await new Promise<void>((go) => node.listen(0, '127.0.0.2', go)) // the certificate has 127.0.0.1
  const client = `127.0.0.2:${(node.address() as AddressInfo).port}`
  const target = clientTargetOf({ nodes: [{ client }], options } as unknown as ResolvedCluster)
  const met = new EventEmitter()
  sockets.on('connection', () => met.emit('end', 'connected'))
  const person = new FlotillaClient({ ...target, events: { lost: (why) => met.emit('end', why) } })
  void person.connect()
  expect(await once(met, 'end')).toEqual(['connected'])
  person.close()
  for (const socket of sockets.clients) socket.terminate()
  node.close()
  rmSync(dir, { recursive: true })
})

describe('a file of authorities', () => {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-authorities-'))
  const [own, other, file] = [join(dir, 'own'), join(dir, 'other'), join(dir, 'saved.pem')]
  const read = (folder: string, name: string) =>
    `${readFileSync(join(folder, 'tls', name), 'utf8').trim()}\n`
  const indented = (text: string): string => text.replaceAll(/^(?=.)/gm, '  ')
  beforeAll(() =>
    Promise.all([own, other].map((it) => makeOwnCertificates(it, Date.now()))).then(() => {}),
  )
  afterAll(() => rmSync(dir, { recursive: true }))

  /** Whether the certificate in `other` is accepted. */
  async function acceptsOther(secureContext: SecureContext | undefined): Promise<boolean> {
    const credentials = { cert: read(other, 'node.pem'), key: read(other, 'node-key.pem') }
    const server = createTlsServer(credentials, (socket) => socket.end())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void server.close())
    const { port } = server.address() as AddressInfo
    const socket = connect({ port, host: '127.0.0.1', secureContext, rejectUnauthorized: false })
    await once(socket.resume(), 'close')
    return socket.authorized
  }

  test.for([
    [
      'is indented',
      (a: string, b: string) => a + indented(b),
      /certificate 2 in .* start of a line/,
    ],
    [
      'begins behind a blank',
      (a: string, b: string) => `${a} ${b}`,
      /certificate 2 in .* start of a line/,
    ],
    [
      'begins in the last line of another',
      (a: string, b: string) => a.trim() + b,
      /certificate 2 in .* start of a line/,
    ],
    [
      'is cut off',
      (a: string, b: string) => a + b.slice(0, -100),
      /certificate 2 in .* cannot be read/,
    ],
    ['is not in it', () => 'nonsense', /holds no certificate/],
  ] as const)('is refused by commands and nodes alike if one %s', ([, saved, says]) => {
    writeFileSync(file, saved(read(own, 'ca.pem'), read(other, 'ca.pem')))
    const options = { ...defaultOptions(), ...ownTlsOptions(own), 'peer-tls-ca': file }
    expect.soft(() => trusting(file)).toThrow(says)
    expect.soft(() => readCertificate(options, peerCertificate)).toThrow(says)
  })

  test('may be joined of files that Windows has saved', async () => {
    const saved = [own, other].map((it) => `\ufeff${read(it, 'ca.pem').replaceAll('\n', '\r\n')}`)
    writeFileSync(file, saved.join(''))
    expect(await acceptsOther(trusting(file))).toBe(true)
  })

  test('in NODE_EXTRA_CA_CERTS counts as it does for Node: not if it is indented', async () => {
    vi.stubEnv('NODE_EXTRA_CA_CERTS', file)
    onTestFinished(() => void vi.unstubAllEnvs())
    const accepts = (text: string): Promise<boolean> => {
      writeFileSync(file, text)
      return acceptsOther(trusting(join(own, 'tls/ca.pem')))
    }
    expect(await accepts(read(other, 'ca.pem'))).toBe(true)
    expect(await accepts(indented(read(other, 'ca.pem')))).toBe(false)
  })

  test('is not what client-tls-cert names: that may be indented, as for nodes', async () => {
    writeFileSync(file, indented(read(other, 'node.pem')))
    const cluster = { nodes: [{ client: '127.0.0.1:1' }], options: { 'client-tls-cert': file } }
    const { secureContext } = clientTargetOf(cluster as unknown as ResolvedCluster)
    expect(await acceptsOther(secureContext)).toBe(true)
  })
})
