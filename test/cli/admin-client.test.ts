import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import type { Credentials } from '../../src/cli/cluster/admin-client.ts'
import { askAny, findCluster } from '../../src/cli/cluster/find-cluster.ts'

test('requests that begin together all get the token that the node asks for', async () => {
  const node = createServer(({ headers }, response) => {
    const isAllowed = headers.authorization === 'Bearer right'
    response.writeHead(isAllowed ? 200 : 401, {
      'content-type': 'application/json',
      ...(isAllowed ? {} : { 'www-authenticate': 'Bearer realm="c"' }),
    })
    response.end(isAllowed ? '{}' : '{"error":"not-allowed"}')
  }).listen(0, '127.0.0.1')
  await once(node, 'listening')
  const address = `127.0.0.1:${(node.address() as AddressInfo).port}`
  const admin = new AdminClient(address, 2_000, (name) => (name === 'c' ? ['right'] : []))
  const answers = Promise.all([admin.status(), admin.ring(), admin.vitals()])
  await expect(answers).resolves.toEqual([{}, {}, {}])
  node.closeAllConnections()
  node.close()
})

describe('the secret is changed while a command runs', () => {
  /** The node has taken the token `old` once, and now takes only `new`. */
  async function changedUnder(credentials: Credentials): Promise<AdminClient> {
    let token = 'old'
    const node = createServer(({ headers }, response) => {
      const isAllowed = headers.authorization === `Bearer ${token}`
      response.writeHead(isAllowed ? 200 : 401, {
        'content-type': 'application/json',
        ...(isAllowed ? {} : { 'www-authenticate': 'Bearer realm="c"' }),
      })
      response.end(isAllowed ? '{}' : '{"error":"not-allowed"}')
    }).listen(0, '127.0.0.1')
    onTestFinished(() => node.close().closeAllConnections())
    await once(node, 'listening')
    const address = `127.0.0.1:${(node.address() as AddressInfo).port}`
    const admin = new AdminClient(address, 2_000, credentials)
    await admin.status()
    token = 'new'
    return admin
  }

  test.each([
    ['has it', [['old'], ['new', 'old']]],
    ['gets it a moment later', [['old'], ['old'], ['new']]],
  ])('it goes on if the node of this machine %s', async (_when, readings) => {
    const admin = await changedUnder(() => (readings.length > 1 ? readings.shift()! : readings[0]!))
    await expect(Promise.all([admin.status(), admin.ring()])).resolves.toEqual([{}, {}])
    await expect(admin.token()).resolves.toBe('new')
  })

  test('without the new one it says what has happened', async () => {
    const admin = await changedUnder(() => ['old'])
    let now = performance.now()
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => (now += 60_000))
    onTestFinished(() => clock.mockRestore())
    await expect(admin.status()).rejects.toThrow(/changed while this command ran\. Run it again/)
  })
})

test('a node that starts is named once in the complaint', async () => {
  const node = createServer((_request, response) => {
    response.writeHead(503, { 'content-type': 'application/json' }).end('{"error":"starting"}')
  }).listen(0, '127.0.0.1')
  await once(node, 'listening')
  const address = `127.0.0.1:${(node.address() as AddressInfo).port}`
  const asked = askAny([{ name: 'n1', admin: new AdminClient(address) }], (it) => it.nodes())
  await expect(asked).rejects.toThrow(`no node answered:\n  ${address}: it is still starting`)
  await expect(asked).rejects.not.toThrow('flotilla up')
  node.close()
})

test('where nobody listens, the complaint says how to start', async () => {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`
  const asked = askAny([{ name: 'n1', admin: new AdminClient(address) }], (it) => it.status())
  await expect(asked).rejects.toThrow(
    /nobody listens there\nStart the nodes: systemctl start flotilla/,
  )
  // A new cluster on this machine is no cure for a node that somebody has named by its address.
  const named = askAny([{ name: null, admin: new AdminClient(address) }], (it) => it.status())
  await expect(named).rejects.toThrow(/nobody listens there\nStart that node, or name another/)
})

test('a node that could not ask for the token says why, and the secret is not blamed', async () => {
  const node = createServer((_request, response) => {
    response.writeHead(503, { 'content-type': 'application/json' }).end('{"error":"starting"}')
  }).listen(0, '127.0.0.1')
  await once(node, 'listening')
  const address = `127.0.0.1:${(node.address() as AddressInfo).port}`
  const admin = new AdminClient(address, 2_000, () => ['right'])
  await expect(admin.token()).rejects.toThrow('it is still starting')
  node.close()
})

test('the URL of the console is not looked up as the name of a machine', () => {
  expect(() => findCluster({ admin: 'http://127.0.0.1:6063' })).toThrow('without http://')
})
