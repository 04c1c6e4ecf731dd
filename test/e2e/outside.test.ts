import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { FlotillaClient } from '../../src/client/client.ts'
import { HookServer } from '../hooks/hook-server.ts'
import { PushService } from '../push/push-endpoints.ts'
import type { Subscription } from '../push/push-endpoints.ts'
import { ApiClient } from './api-client.ts'
import { runProgram, TestCluster, until } from './cluster.ts'
import { RawClient } from './raw-client.ts'

/** Hooks and push of real nodes, with receivers that check what they get. */
let cluster: TestCluster
let hook: HookServer
let before: HookServer
let service: PushService
/** What the operator's program for apps gets. */
let apps: HookServer
const apiKey = 'AQEAAAABAAD_rAp4DJh05a1HAwFT3A6K'

beforeAll(async () => {
  hook = await HookServer.start()
  before = await HookServer.start()
  service = await PushService.start()
  apps = await HookServer.start()
  const files = { hooks: 'hooks.json', push: 'push.json', 'presence-grace-ms': 500 }
  cluster = await TestCluster.start(
    3,
    files,
    16,
    3,
    async (_nodes, dir) => {
      const hooks = {
        after: {
          url: hook.url,
          secret: hook.secret,
          events: ['message', 'member', 'account', 'presence'],
        },
        before: { url: before.url, secret: before.secret, deadlineMs: 700, onFailure: 'refuse' },
      }
      const push = {
        web: { contact: 'mailto:ops@example.org' },
        privateAddresses: true,
        webhook: { url: apps.url, secret: apps.secret },
      }
      writeFileSync(join(dir, 'hooks.json'), JSON.stringify(hooks))
      writeFileSync(join(dir, 'push.json'), JSON.stringify(push))
    },
    true,
  )
  before.answer = () => ({ status: 200, body: '{}' })
}, 80_000)
afterAll(async () => {
  await cluster[Symbol.asyncDispose]()
  for (const server of [hook, before, service, apps]) await server[Symbol.asyncDispose]()
})

/** `flotilla hooks`, asking every node. */
async function hooks(...words: string[]): Promise<any> {
  const { code, out, error } = await runProgram('hooks', ...words, '--json')
  expect({ code, error }).toEqual({ code: 0, error: '' })
  return JSON.parse(out)
}

async function subscribed(client: RawClient, node = 0): Promise<Subscription> {
  const at = `http://${cluster.nodes[node]!.client}/v0/push`
  const { ctrl } = (await (await fetch(`${at}/key`)).json()) as { ctrl: any }
  const subscription = await service.subscribe(ctrl.params.key)
  const answer = await fetch(`${at}/subscription`, {
    method: 'POST',
    headers: { 'x-tinode-apikey': apiKey, 'x-tinode-auth': `Token ${client.token}` },
    body: JSON.stringify(subscription),
  })
  expect([answer.status, await answer.text()]).toMatchObject([200, expect.any(String)])
  return subscription
}

test('the hook hears of a message as it was sent, of members and accounts', async () => {
  const anna = await RawClient.signUp(cluster.nodes[0]!.client, 'hookanna')
  const group = await anna.newGroup()
  expect(await anna.publish(group, 'hello hook')).toMatchObject({ code: 202 })
  const said = await until('the event', () =>
    hook.events.find(({ data }) => data['content'] === 'hello hook'),
  )
  expect(said).toMatchObject({
    type: 'message.created',
    data: { topic: group, seq: 1, from: anna.uid },
  })
  const types = hook.events.map(({ type, data }) => `${type} ${data['topic'] ?? ''}`)
  await until('the account', () => hook.events.some(({ type }) => type === 'account.created'))
  expect(types).toContain(`member.joined ${group}`)
  anna.close()
})

test('what happens while the hook is away arrives later, in order and once by its id', async () => {
  const anna = await RawClient.signUp(cluster.nodes[1]!.client, 'awayanna')
  const group = await anna.newGroup()
  hook.answer = () => 503
  for (let n = 1; n <= 20; n++) await anna.publish(group, `m${n}`)
  await until('a refused request', () => hook.requests > 0)
  const waiting = await until('events that say why they wait', async () => {
    const found = await hooks('--config', join(cluster.dir, 'cluster.json'))
    return found.open.some(({ entity, why }: any) => entity === group && why !== '') ? found : null
  })
  expect(waiting).toMatchObject({ seen: 16, partitions: 16, missing: [] })
  expect(waiting.receivers.find(({ receiver }: any) => receiver === 'hooks')).toMatchObject({
    waiting: expect.any(Number),
    lost: 0,
  })
  expect(waiting.open.find(({ entity }: any) => entity === group)).toMatchObject({
    receiver: 'hooks',
    why: 'it answered 503',
  })
  const ours = () =>
    hook.distinct.filter(({ type, data }) => type === 'message.created' && data['topic'] === group)
  expect(ours()).toEqual([])
  hook.answer = () => 204
  await until('all events', () => ours().length === 20, 60_000)
  expect(ours().map(({ data }) => data['seq'])).toEqual(Array.from({ length: 20 }, (_, i) => i + 1))

  const times = () => hook.events.filter(({ id }) => id === ours()[19]!.id).length
  const accepted = times()
  const again = await hooks(
    'replay',
    '--since',
    '1h',
    '--config',
    join(cluster.dir, 'cluster.json'),
  )
  expect(again).toMatchObject({ missing: [] })
  expect(again.events).toBeGreaterThanOrEqual(20)
  await until('the last one again', () => times() > accepted)
  const last = hook.events.findLast(({ id }) => id === ours()[19]!.id)
  expect(last?.data['content']).toBe('m20')
  const { out } = await cluster.flotilla('admin', 'audit', '--json')
  const entry = expect.objectContaining({ what: 'replay hooks', whom: 'n1' })
  expect(JSON.parse(out).entries).toContainEqual(entry)
  anna.close()
}, 80_000)

test('the hook refuses a message, changes one, and holds up only the topic that it is slow about', async () => {
  const anna = await RawClient.signUp(cluster.nodes[2]!.client, 'askanna')
  const [slow, quick] = [await anna.newGroup(), await anna.newGroup()]
  before.answer = ({ data }) => {
    if (data['topic'] === slow) return 'hang'
    if (data['content'] === 'bad') return { status: 200, body: '{"refuse":"no such words here"}' }
    if (data['content'] === 'secret')
      return { status: 200, body: '{"content":"***","head":{"n":9007199254740993}}' }
    return { status: 200, body: '' }
  }
  const answers: string[] = []
  const held = anna.publish(slow, 'late').then((answer) => {
    answers.push('slow')
    return answer
  })
  expect(await anna.publish(quick, 'bad')).toMatchObject({
    code: 422,
    params: { what: 'hook', reason: 'no such words here' },
  })
  expect(await anna.publish(quick, 'secret')).toMatchObject({ code: 202, params: { seq: 1 } })
  answers.push('quick')
  expect(await held).toMatchObject({ code: 503, params: { error: 'hook-failed' } })
  expect(answers).toEqual(['quick', 'slow'])
  const changed = await until('the event', () =>
    hook.events.find(({ data }) => data['topic'] === quick && data['seq'] === 1),
  )
  expect(changed.data).toMatchObject({ content: '***' })
  before.answer = () => ({ status: 200, body: '{}' })
  anna.close()
})

test('the hook is asked about messages that programs send through the API', async () => {
  const made = await cluster.flotilla('app', 'new', '--json')
  const { key } = JSON.parse(made.out) as { key: string }
  const api = new ApiClient(cluster.nodes[0]!.api, key)
  for (const externalId of ['shop:bot', 'shop:ann']) await api.post('/v1/users', { externalId })
  before.answer = ({ data }) => {
    if (data['content'] === 'bad') return { status: 200, body: '{"refuse":"no such words here"}' }
    return { status: 200, body: '{"content":"***"}' }
  }
  const send = (content: string) =>
    api.post('/v1/topics/shop:ann/messages', { from: 'shop:bot', content })
  expect(await send('bad')).toMatchObject({
    status: 422,
    body: { error: 'policy', detail: 'no such words here' },
  })
  const { status, body } = await send('secret')
  expect({ status, body }).toMatchObject({ status: 201, body: { seq: 1 } })
  const stored = await until('the event', () =>
    hook.events.find(
      ({ type, data }) => type === 'message.created' && data['topic'] === body.topic,
    ),
  )
  expect(stored.data).toMatchObject({ seq: 1, content: '***' })
  before.answer = () => ({ status: 200, body: '{}' })
})

test('who is away gets a notice in their browser, who reads does not, and a dead browser is forgotten', async () => {
  const anna = await RawClient.signUp(cluster.nodes[0]!.client, 'pushanna')
  const ben = await RawClient.signUp(cluster.nodes[1]!.client, 'pushben')
  const eve = await RawClient.signUp(cluster.nodes[2]!.client, 'pusheve')
  const group = await anna.newGroup()
  await anna.must({ set: { topic: group, desc: { public: { fn: 'Lunch' } } } })
  for (const member of [ben, eve]) await member.must({ sub: { topic: group } })
  const [bens, eves] = [await subscribed(ben, 1), await subscribed(eve, 2)]
  ben.close()
  await until('the end of his session', async () => {
    const { params } = await anna.must({ get: { topic: group, what: 'sub' } })
    return params !== undefined
  })
  const content = { txt: 'who is hungry?', fmt: [{ at: 7, len: 6, tp: 'ST' }] }
  await anna.must({ pub: { topic: group, head: { mime: 'text/x-drafty' }, content } })
  const [notice] = await until('the notice', () => {
    const found = service.notices(bens)
    return found.length > 0 ? found : null
  })
  expect(notice).toMatchObject({
    topic: group,
    seq: 1,
    title: 'Lunch',
    text: 'who is hungry?',
    badge: 1,
    unread: 1,
  })
  expect(service.notices(eves)).toEqual([])

  service.refusals.push({ status: 429, headers: { 'retry-after': '1' } }, { status: 410 })
  const sent = Date.now()
  await anna.publish(group, 'again')
  await until('both attempts', () => service.refusals.length === 0)
  expect(Date.now() - sent).toBeGreaterThanOrEqual(1_000)
  const asked = service.requests.length
  await anna.publish(group, 'and again')
  const other = await subscribed(await RawClient.logIn(cluster.nodes[1]!.client, ben.token), 1)
  expect(other.endpoint).not.toBe(bens.endpoint)
  expect(service.requests.length).toBe(asked)
  anna.close()
  eve.close()
})

test('an app hears by the token of its {hi}, until it takes the token back', async () => {
  const anna = await RawClient.signUp(cluster.nodes[0]!.client, 'appanna')
  const group = await anna.newGroup()
  const members = await Promise.all(
    ['appben', 'appeve'].map((name, i) => RawClient.signUp(cluster.nodes[i + 1]!.client, name)),
  )
  for (const member of members) {
    await member.must({ sub: { topic: group } })
    await member.must({ hi: { dev: `phone of ${member.uid}` } })
    member.close()
  }
  const [ben, eve] = members as [RawClient, RawClient]
  const heard = (of: RawClient) =>
    apps.events
      .filter(({ data }) => data['device'].id === `phone of ${of.uid}`)
      .map(({ data }) => data['notice'].seq as number)
  // A phone is registered behind the answer to its {hi}, so a message may still come before that.
  await until('a notice for both', async () => {
    const { params } = await anna.publish(group, 'for both')
    const hasHeard = (member: RawClient) => heard(member).includes(params['seq'])
    return until('one about this', () => members.every(hasHeard), 2_000)
  })

  const again = await RawClient.logIn(cluster.nodes[0]!.client, ben.token)
  await again.must({ hi: { dev: `phone of ${ben.uid}` } })
  await again.must({ hi: { dev: '\u2421' } })
  again.close()
  // It is taken back behind the answer, too.
  await until('notices for Eve alone', async () => {
    const before = heard(ben).length
    for (const text of ['more', 'and more', 'and the last']) {
      const { params } = await anna.publish(group, text)
      await until('a notice for Eve', () => heard(eve).includes(params['seq']))
    }
    return heard(ben).length === before
  })
  anna.close()
})

test('our library names the device by which people hear, also after a reconnect', async () => {
  const anna = await RawClient.signUp(cluster.nodes[0]!.client, 'libanna')
  const addresses = cluster.nodes.map((node) => node.client)
  const ben = new FlotillaClient({ addresses, apiKey, language: 'de-CH' })
  await ben.connect()
  await ben.createAccount({ login: 'libben', password: 'secret-secret' })
  expect(await ben.pushTo('old phone')).toMatchObject({ kind: 'ok' })
  expect(await ben.pushTo('phone of libben')).toMatchObject({ kind: 'ok' })
  ben.reconnect()
  await until('the client to be back', () => ben.isReady)
  await anna.must({ sub: { topic: ben.user } })
  const heard = () =>
    apps.events.filter(({ data }) => data['user'] === ben.user).map(({ data }) => data['device'])
  await anna.publish(ben.user as string, 'one')
  await until('the notice', () => heard().length > 0)
  expect(heard()[0]).toMatchObject({ id: 'phone of libben', lang: 'de-CH' })
  expect(await ben.pushTo(null)).toMatchObject({ kind: 'ok' })
  ben.close()
  anna.close()
})

test('who logs in on a phone takes it over: the user before hears nothing there any more', async () => {
  const anna = await RawClient.signUp(cluster.nodes[0]!.client, 'lendanna')
  const group = await anna.newGroup()
  const ben = await RawClient.signUp(cluster.nodes[1]!.client, 'lendben')
  const eve = await RawClient.signUp(cluster.nodes[2]!.client, 'lendeve')
  const phone = 'a phone that was lent'
  /** The messages of which the phone has heard as that of this user. */
  const heard = ({ uid }: RawClient): number[] =>
    apps.events
      .filter(({ data }) => data['device'].id === phone && data['user'] === uid)
      .map(({ data }) => data['notice'].seq as number)
  for (const member of [ben, eve]) {
    await member.must({ sub: { topic: group } })
    await member.must({ hi: { dev: phone } })
    member.close() // without logging out
    // A phone is registered behind the answer to its {hi}, so a message may still come before that.
    await until('a notice', async () => {
      const { params } = await anna.publish(group, 'for whoever has the phone')
      return until('one about this', () => heard(member).includes(params['seq']), 2_000)
    })
  }
  const takenOver = Math.max(...heard(eve))
  for (const text of ['more', 'and more']) {
    const { params } = await anna.publish(group, text)
    await until('a notice for Eve', () => heard(eve).includes(params['seq']))
  }
  expect(heard(ben).filter((seq) => seq >= takenOver)).toEqual([])
  anna.close()
})
