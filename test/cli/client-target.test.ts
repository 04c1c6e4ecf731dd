import { X509Certificate } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { WebSocketServer } from 'ws'
import { clientTargetOf } from '../../src/cli/cluster/client-target.ts'
import { makeOwnCertificates, ownTlsOptions } from '../../src/cli/cluster/own-certificates.ts'
import { FlotillaClient } from '../../src/client/client.ts'
import type { ResolvedCluster } from '../../src/config/config.ts'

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
