import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { realSystem } from '../../src/node/system.ts'
import { pushRoutes } from '../../src/push/push-routes.ts'
import type { HttpCall } from '../../src/session/http-route.ts'
import { refusal } from '../../src/session/refusal.ts'
import { eventually, stockKey, TestEdge } from '../session/edge-fixture.ts'
import { RawClient } from '../session/raw-client.ts'

test('a subscription of another user is refused, and so is one whose login ended while it was sent', async () => {
  const orders: unknown[] = []
  const { clock } = realSystem(() => {})
  let result: string | true = true
  const order = (_entity: string, { kind }: { kind: string }): Promise<string | true> => {
    if (kind === 'name-claim') orders.push(kind)
    return Promise.resolve(result)
  }
  const [, route] = pushRoutes({ topics: { order }, clock, publicKey: '', allowsPrivate: false })
  let isRevoked = false
  let begun = 0
  const who: HttpCall['who'] = () =>
    Promise.resolve(
      isRevoked
        ? refusal('auth-failed')
        : { uid: 'usrFYHpffQQIhE' as never, level: 'auth', login: '', serial: 1 },
    )
  const handle = (call: HttpCall): void | Promise<void> => {
    begun++
    return route?.handle({ ...call, who })
  }
  await using edge = await TestEdge.open({}, [{ ...route!, handle }])
  const keys = { p256dh: 'A'.repeat(87), auth: 'A'.repeat(22) }
  const body = JSON.stringify({ endpoint: 'https://push.example.org/1', keys })
  const send = async (between: () => void): Promise<string> => {
    const socket = connect(edge.port, '127.0.0.1')
    const path = `/v0/push/subscription?apikey=${stockKey}`
    const before = begun
    socket.write(
      `POST ${path} HTTP/1.1\r\nhost: x\r\ncontent-length: ${body.length}\r\n\r\n${body.slice(0, 9)}`,
    )
    await eventually(() => begun > before)
    await new Promise((resolve) => setImmediate(resolve))
    between()
    socket.write(body.slice(9))
    const [answer] = (await once(socket, 'data')) as [Buffer]
    socket.destroy()
    return answer.toString().split('\r\n')[0] as string
  }
  expect(await send(() => {})).toContain(' 200 ')
  expect(orders).toHaveLength(1)
  expect(await send(() => (result = 'taken'))).toContain(' 409 ')
  expect(await send(() => (isRevoked = true))).toContain(' 401 ')
  expect(orders).toHaveLength(1)
  // The clock of this node may be behind, so a claim that yields to a later login goes once more.
  isRevoked = false
  expect(await send(() => (result = 'later'))).toContain(' 409 ')
  expect(orders).toHaveLength(3)
})

test('a body that is too large or breaks off is the fault of its client alone', async () => {
  const { clock } = realSystem(() => {})
  const topics = { order: () => Promise.resolve(true) }
  const [, route] = pushRoutes({ topics, clock, publicKey: '', allowsPrivate: false })
  const handled: (void | Promise<void>)[] = []
  const handle = (call: HttpCall): void => void handled.push(route?.handle(call))
  await using edge = await TestEdge.open({}, [{ ...route!, handle }])
  const token = edge.token(await edge.user('ann'))
  const head =
    `POST /v0/push/subscription?apikey=${stockKey} HTTP/1.1\r\nhost: x\r\n` +
    `authorization: Token ${token}\r\ncontent-length: 1000000\r\n\r\n`
  const client = await RawClient.open(edge.port)
  client.socket.write(`${head}${'x'.repeat(1_000_000)}`)
  expect(await client.status()).toBe(413)
  client.socket.write(`${head}{`)
  await eventually(() => handled.length === 2)
  client.close()
  await expect(handled[1]).resolves.toBeUndefined()
})
