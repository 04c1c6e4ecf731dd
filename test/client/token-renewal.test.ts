import { expect, onTestFinished, test, vi } from 'vitest'
import { realClientDeps } from '../../src/client/client-deps.ts'
import { FlotillaClient } from '../../src/client/client.ts'
import { startNode } from '../../src/node/start-node.ts'
import { FakeCluster } from './fake-server.ts'

const dayMs = 86_400_000

/** A client whose timers of an hour and more wait for the test. The clock of its device is wrong. It closes at a `{ctrl}` without id. */
function clientOf(address: string, apiKey: string) {
  const planned = new Set<{ readonly ms: number; readonly task: () => void }>()
  const { timers, clock } = realClientDeps
  const after = (ms: number, task: () => void) => {
    if (ms < 3_600_000) return timers.after(ms, task)
    const timer = { ms, task }
    planned.add(timer)
    return () => void planned.delete(timer)
  }
  const deps = {
    ...realClientDeps,
    timers: { ...timers, after },
    clock: { ...clock, now: () => 0 },
  }
  const heard: string[] = []
  const events = {
    ready: () => heard.push('ready'),
    lost: () => heard.push('lost'),
    loggedOut: () => heard.push('logged out'),
    ctrl: () => client.close(),
  }
  const client: FlotillaClient = new FlotillaClient({ addresses: [address], apiKey, deps, events })
  onTestFinished(() => client.close())
  return {
    client,
    heard,
    daysPlanned: () => [...planned].map(({ ms }) => Math.round((ms / dayMs) * 100) / 100),
    letThemPass: () => {
      const due = [...planned]
      planned.clear()
      for (const { task } of due) task()
    },
  }
}

/** Logged in with a token, which the cluster has changed for one of 14 days. */
async function loggedIn() {
  const cluster = new FakeCluster()
  onTestFinished(() => cluster.stop())
  const node = await cluster.start()
  cluster.tokens.set('first', 'usrAnn')
  cluster.tokensExpire = Date.now() + 14 * dayMs
  const it = clientOf(node.address, cluster.apiKey)
  await it.client.connect()
  await it.client.loginToken('first')
  const renew = async (): Promise<void> => {
    const before = node.connections
    it.letThemPass()
    await vi.waitUntil(() => node.connections > before && node.sessions.size === 1, 20_000)
  }
  return { ...it, cluster, node, renew }
}

test('a connection that outlasts its token loses no user, and is not disturbed', async () => {
  const { client, cluster, node, heard, daysPlanned, renew } = await loggedIn()
  const old = [...cluster.tokens.keys()]
  cluster.tokensExpire += 2 * dayMs
  await renew()
  expect([heard, daysPlanned()]).toEqual([['ready'], [8]])
  for (const token of old) cluster.tokens.set(token, undefined as never)
  node.cut()
  await vi.waitUntil(() => heard.length >= 3, 20_000)
  expect([heard, client.user]).toEqual([['ready', 'lost', 'ready'], 'usrAnn'])
})

test('each renewal counts from its own time, also if the first connection has been silent', async () => {
  const { cluster, daysPlanned, renew } = await loggedIn()
  for (let round = 0; round < 3; round++) {
    cluster.aheadMs += 7 * dayMs
    cluster.tokensExpire += 7 * dayMs
    await renew()
    expect(daysPlanned()).toEqual([7])
  }
})

test('the program can read the newest token, and none once it is logged out', async () => {
  const { client, cluster, node, heard, renew } = await loggedIn()
  const first = client.token
  await renew()
  expect(client.token).toBe([...cluster.tokens.keys()].at(-1))
  expect(client.token).not.toBe(first)
  cluster.tokens.clear()
  node.cut()
  await vi.waitUntil(() => heard.length >= 3 && client.isReady, 20_000)
  expect(client.token).toBeNull()
})

test('a limited token is asked for once', async () => {
  const { daysPlanned, renew } = await loggedIn()
  await renew()
  expect(daysPlanned()).toEqual([])
})

test.each([
  [503, [3.5]],
  ['close', [3.5]],
  [401, []],
] as const)('after %s the next attempt comes in %j days', async (fault, days) => {
  const { client, node, daysPlanned, renew } = await loggedIn()
  node.fault = (verb) => (verb === 'login' ? fault : undefined)
  await renew()
  await expect.poll(daysPlanned).toEqual(days)
  expect(client.user).toBe('usrAnn')
})

test('the time that a failed attempt has taken is no longer left', async () => {
  const { cluster, node, daysPlanned, renew } = await loggedIn()
  node.fault = (verb) => (verb === 'login' ? 503 : undefined)
  cluster.aheadMs += 13 * dayMs
  await renew()
  await expect.poll(daysPlanned).toEqual([0.5])
})

test('a token that ends earlier than the one before is renewed earlier', async () => {
  const { cluster, node, daysPlanned } = await loggedIn()
  cluster.tokensExpire = Date.now() + dayMs
  node.cut()
  await expect.poll(daysPlanned, { timeout: 20_000 }).toEqual([0.5])
})

test('nothing is planned for a user who is logged out', async () => {
  const { cluster, node, heard, daysPlanned } = await loggedIn()
  cluster.tokens.clear()
  node.cut()
  await vi.waitUntil(() => heard.includes('logged out'), 20_000)
  expect(daysPlanned()).toEqual([])
})

test('`close` ends a renewal that is under way', async () => {
  const { client, cluster, node, daysPlanned, letThemPass } = await loggedIn()
  node.fault = (verb) => (verb === 'login' ? 'silent' : undefined)
  letThemPass()
  await vi.waitUntil(() => cluster.log.filter((it) => it === 'login').length === 2, 20_000)
  client.close()
  await vi.waitUntil(() => node.sessions.size === 0, 20_000)
  expect(daysPlanned()).toEqual([])
})

test('a client that is closed just behind the answer to its login plans nothing', async () => {
  const { client, cluster, node, daysPlanned } = await loggedIn()
  cluster.tokensExpire += dayMs
  const [session] = node.sessions
  const params = { user: 'usrAnn', token: 'next', expires: new Date(cluster.tokensExpire) }
  const send = session!.send.bind(session)
  // Both arrive in one piece, so the handler of the second runs before the caller of the first goes on.
  session!.send = ({ ctrl }: { ctrl?: object }) => {
    send({ ctrl: { ...ctrl, code: 200, params } })
    send({ ctrl: { code: 205, text: 'evicted', ts: new Date() } })
  }
  expect((await client.loginToken('first')).kind).toBe('ok')
  expect([client.isReady, daysPlanned()]).toEqual([false, []])
})

test("a node's token is renewed after 7 days, by the clock of the cluster", async () => {
  const node = await startNode()
  onTestFinished(() => node.close())
  const { client, daysPlanned } = clientOf(node.client, node.apiKey)
  await client.connect()
  await client.createAccount({ login: 'ann', password: 'correct horse' })
  expect(daysPlanned()).toEqual([7])
})
