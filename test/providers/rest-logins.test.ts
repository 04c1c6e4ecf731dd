import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, test } from 'vitest'
import { realClock } from '../../src/node/system.ts'
import { silentLogger } from '../../src/ports.ts'
import { RestLogins } from '../../src/providers/rest-logins.ts'

test.for([
  [{ err: null, rec: { uid: 'FYHpffQQIhE' }, newacc: null }, { uid: 'usrFYHpffQQIhE' }],
  [{ rec: null, newacc: {} }, { profile: { tags: [] } }],
  [{ rec: null }, { error: 'provider-away' }],
  [{ rec: {}, newacc: null }, { error: 'provider-away' }],
  [{ error: null, rec: { uid: 'FYHpffQQIhE' } }, { uid: 'usrFYHpffQQIhE' }],
  [{ error: 'locked', rec: { uid: 'FYHpffQQIhE' } }, { error: 'provider-away' }],
  [{ error: 'failed' }, { error: 'auth-failed' }],
] as const)('the answer %j gives %j', async ([answer, expected]) => {
  await using server = createServer((_, response) => response.end(JSON.stringify(answer)))
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const logins = new RestLogins({ url }, realClock, silentLogger)
  expect(await logins.check(Buffer.from('secret'), '192.0.2.7')).toMatchObject(expected)
})

test.for([
  [{}, `Basic ${btoa('chat:a/b%c')}`],
  [{ Authorization: 'Bearer x' }, 'Bearer x'],
] as const)(
  'a password in the URL is sent, unless a header is named: %j',
  async ([headers, sent]) => {
    const heard: unknown[] = []
    await using server = createServer((request, response) => {
      heard.push(request.headers.authorization)
      response.end('{"newacc":{}}')
    })
    await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
    const url = `http://chat:a%2Fb%c@127.0.0.1:${(server.address() as AddressInfo).port}`
    const logins = new RestLogins({ url, headers }, realClock, silentLogger)
    expect(await logins.check(Buffer.from('secret'), '192.0.2.7')).toHaveProperty('profile')
    expect(heard).toEqual([sent])
  },
)

test('the log says what to change if the service names its user as the API does', async () => {
  await using server = createServer((_, response) =>
    response.end('{"rec":{"uid":"usrFYHpffQQIhE"}}'),
  )
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const lines: unknown[] = []
  const logger = { ...silentLogger, warn: (facts: unknown) => void lines.push(facts) }
  await new RestLogins({ url }, realClock, logger).check(Buffer.from('secret'), '192.0.2.7')
  expect(lines).toEqual([{ why: expect.stringContaining('without "usr"') }])
})
