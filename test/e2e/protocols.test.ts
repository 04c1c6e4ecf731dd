import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { bodies } from '../../src/kim/bodies.ts'
import { json, StockGrpcClient } from '../grpc/stock-client.ts'
import { StockGoimClient } from '../goim/stock-client.ts'
import { kimSecret, kimToken, StockKimClient } from '../kim/stock-client.ts'
import { loadWebSdk, webSdkFolder } from '../kim/web-sdk.ts'
import { ApiClient } from './api-client.ts'
import { TestCluster, until } from './cluster.ts'
import { connectStock } from './stock-client.ts'
import type { StockClient } from './stock-client.ts'

/** Clients of different protocols hold one conversation over three nodes, while the owner of its topic dies. */
let cluster: TestCluster
const ports = new Map<
  string,
  { readonly tcp: number; readonly web: number; readonly kim: number; readonly grpc: number }
>()
const opened: { close(): void }[] = []
/** Each sends so many messages; the owner dies after some of them. */
const count = 40

beforeAll(async () => {
  const options = { 'goim-trust-mids': true, 'kim-tokens': 'kim.json' }
  cluster = await TestCluster.start(
    3,
    options,
    16,
    3,
    async (nodes, dir) => {
      const tokens = { secret: kimSecret, app: 'kim', makesAccounts: true }
      writeFileSync(join(dir, 'kim.json'), JSON.stringify(tokens), { mode: 0o600 })
      for (const node of nodes) {
        const [tcp = 0, web = 0, kim = 0, grpc = 0] = await freePorts(4)
        ports.set(node.name, { tcp, web, kim, grpc })
        node.environment = {
          FLOTILLA_GOIM_LISTEN: `tcp://127.0.0.1:${tcp},ws://127.0.0.1:${web}`,
          FLOTILLA_KIM_LISTEN: `ws://127.0.0.1:${kim}`,
          FLOTILLA_GRPC_LISTEN: `127.0.0.1:${grpc}`,
        }
      }
    },
    true,
  )
}, 120_000)

afterAll(async () => {
  for (const client of opened) client.close()
  await cluster?.[Symbol.asyncDispose]()
})

async function person(name: string, node: number): Promise<StockClient> {
  const client = await connectStock(name, cluster.nodes[node]!.client)
  opened.push(client)
  await client.tinode.createAccountBasic(name, 'secret-secret', { public: { fn: name } })
  return client
}

test('clients of Tinode, by WebSocket and gRPC, of goim and of KIM in one group, while its owner dies', async () => {
  const maker = await person('maker', 0)
  const made = maker.tinode.getTopic(maker.tinode.newGroupTopicName())
  const { topic: group } = await made.subscribe()
  maker.close() // its node may be the one that dies
  const room = `grp://${group.slice(3)}`
  const victim = (await until('an owner', () => cluster.ownerOf(group))) as number
  const [one, two] = [0, 1, 2].filter((node) => node !== victim) as [number, number]
  const at = (node: number) => ports.get(cluster.nodes[node]!.name)!

  const tcp = await StockGoimClient.tcp(at(one).tcp)
  const web = await StockGoimClient.webSocket(at(two).web)
  const kim = await StockKimClient.login(at(one).kim, 'kim')
  opened.push(tcp, web, kim)
  await tcp.auth({ mid: 1, room_id: room, accepts: [1000] })
  await web.auth({ mid: 2, room_id: room, platform: 'web', accepts: [1000] })
  await kim.index()
  const member = { account: 'kim', groupId: group }
  expect((await kim.ask('chat.group.join', '', bodies.groupMember, member)).header.status).toBe(0)

  const grpc = new StockGrpcClient(`127.0.0.1:${at(two).grpc}`)
  opened.push(grpc)
  await grpc.signUp('grpc')
  expect((await grpc.ask('sub', { topic: group })).code).toBe(200)

  const { tinode } = await person('tina', two)
  const heard: string[] = []
  tinode.onDataMessage = ({ content }: { content: string }) => heard.push(content)
  const topic = tinode.getTopic(group)
  topic.noteRecv = () => {} // the SDK marks from a timer, also when its socket is gone
  await topic.subscribe()

  const publishers: Readonly<Record<string, (text: string) => Promise<Outcome>>> = {
    tcp: (text) => viaGoim(tcp, text),
    web: (text) => viaGoim(web, text),
    kim: (text) => viaKim(kim, group, text),
    grpc: async (text) => {
      const content = json(text)
      const { code } = await grpc.ask('pub', { topic: group, no_echo: true, content })
      return code === 202 ? 'ok' : code === 503 ? 'no' : 'unknown'
    },
    tina: (text) =>
      tinode.publish(group, text, false).then(
        () => 'ok',
        ({ code }: { code: number }) => (code === 503 ? 'no' : 'unknown'),
      ),
  }
  const unsure = new Set<string>()
  const send = async (name: string, text: string): Promise<void> => {
    const outcome = await publishers[name]!(text)
    if (outcome === 'unknown') unsure.add(text)
    if (outcome === 'no') await send(name, text) // certainly not stored: the owner is gone
  }
  const sendAll = async (name: string): Promise<void> => {
    for (let n = 0; n < count; n++) {
      await send(name, `${name} ${n}`)
      if (name === 'tcp' && n === 10) await cluster.stop(victim, 'SIGKILL')
    }
  }
  await Promise.all(Object.keys(publishers).map(sendAll))
  await send('tina', 'end')

  const seenBy = {
    tcp: () => tcp.pushed.map((text) => text.replace('5 ', '')),
    web: () => web.pushed.map((text) => text.replace('5 ', '')),
    kim: () => kim.pushes.map(({ body }) => body),
    grpc: () => grpc.heard.flatMap(({ data }) => (data ? [JSON.parse(data.content)] : [])),
  }
  await until('the end at the Tinode client', () => heard.includes('end'), 60_000)
  // One order for all. The Tinode client gets its own messages back, the others do not.
  for (const name of ['tcp', 'web', 'kim', 'grpc'] as const) {
    await until(`the end at ${name}`, () => seenBy[name]().includes('end'), 60_000)
    expect(seenBy[name]()).toEqual(heard.filter((text) => !text.startsWith(name)))
  }
  for (const name of Object.keys(publishers)) {
    const own = heard.filter((text) => text.startsWith(name))
    const sent = Array.from({ length: count }, (_, n) => `${name} ${n}`)
    expect(own).toEqual(sent.filter((text) => !unsure.has(text) || own.includes(text)))
  }
}, 180_000)

test.runIf(webSdkFolder !== undefined)(
  "KIM's web SDK as it is",
  async () => {
    const { KIMClient, Content } = await loadWebSdk(webSdkFolder as string, cluster.dir)
    const nodes = cluster.nodes.filter(({ process }) => process !== null)
    const [one, two] = [ports.get(nodes[0]!.name)!, ports.get(nodes.at(-1)!.name)!]
    const friend = await StockKimClient.login(two.kim, 'friend')
    opened.push(friend)
    await friend.index()

    const connect = () => new KIMClient(`ws://127.0.0.1:${one.kim}`, { token: kimToken('web') })
    const web = connect()
    const heard: string[] = []
    const events: string[] = []
    web.register(['Closed', 'Kickout'], (event) => events.push(event))
    web.onmessage(({ sender, body }) => heard.push(`${sender}: ${body}`))
    expect(await web.login()).toMatchObject({ success: true })
    expect((await web.talkToUser('friend', new Content('hello'))).status).toBe(0)
    await friend.holds('the greeting', () => friend.pushes.some(({ body }) => body === 'hello'))
    await friend.talk('user', 'web', 'hello yourself')
    const { resp } = await web.createGroup({ name: 'Lunch', members: ['friend'] })
    expect((await web.talkToGroup(resp.groupId, new Content('who is hungry?'))).status).toBe(0)
    await friend.holds('the question', () => friend.pushes.length === 2)
    await friend.talk('group', resp.groupId, 'I am')
    await until('both', () => heard.length === 2)
    expect(heard).toEqual(['friend: hello yourself', 'friend: I am'])

    // A later login replaces it, and finds what came while nobody was there.
    const later = connect()
    expect(await later.login()).toMatchObject({ success: true })
    await until('the notice', () => events.includes('Kickout'))
    await later.logout()
    await friend.talk('user', 'web', 'are you there?')
    const last = connect()
    let missed: readonly { body: string }[] = []
    last.onofflinemessage((messages) => {
      void messages.loadUser('friend', 1).then((found) => (missed = found))
    })
    expect(await last.login()).toMatchObject({ success: true })
    await until('what was missed', () => missed.some(({ body }) => body === 'are you there?'))
    await last.logout()
  },
  60_000,
)

describe("goim's HTTP API", () => {
  let key = ''
  const node = (): number => cluster.nodes.findIndex(({ process }) => process !== null)
  const call = async (
    method: string,
    path: string,
    body?: string | Buffer,
    more: Record<string, string> = {},
  ): Promise<any> => {
    const headers = { authorization: `Bearer ${key}`, 'content-type': 'text/x-any', ...more }
    const request = { method, headers, ...(body === undefined ? {} : { body }) }
    const response = await fetch(`http://${cluster.nodes[node()]!.api}/goim/${path}`, request)
    return response.json()
  }

  beforeAll(async () => {
    const make = async (...words: string[]): Promise<string> => {
      const { out, error } = await cluster.flotilla(
        'app',
        'new',
        '--note',
        'goim',
        ...words,
        '--json',
      )
      expect(error).toBe('')
      return (JSON.parse(out) as { key: string }).key
    }
    const users = new ApiClient(cluster.nodes[node()]!.api, await make())
    expect(await users.post('/v1/users', { externalId: 'goim:bot' })).toMatchObject({ status: 201 })
    key = await make('--as', 'goim:bot')
  }, 60_000)

  test('pushes to keys, users, rooms and all, on every node', async () => {
    const nodes = cluster.nodes.filter(({ process }) => process !== null)
    const [one, two] = [ports.get(nodes[0]!.name)!, ports.get(nodes.at(-1)!.name)!]
    const [a, b] = [await StockGoimClient.tcp(one.tcp), await StockGoimClient.webSocket(two.web)]
    opened.push(a, b)
    await a.auth({ mid: 11, key: 'ka', room_id: 'push://1', accepts: [1000] })
    await b.auth({ mid: 12, key: 'kb', room_id: 'push://1', accepts: [1000, 1001] })
    const done = { code: 0, message: '' }
    expect(await call('POST', 'push/room?operation=7&type=push&room=1', 'room')).toEqual(done)
    await until('the message in the room', () =>
      [a, b].every(({ pushed }) => pushed.includes('7 room')),
    )
    expect(await call('POST', 'push/mids?operation=1000&mids=11&mids=12', 'mids')).toEqual(done)
    await until('it at both', () => [a, b].every(({ pushed }) => pushed.includes('1000 mids')))
    expect(await call('POST', 'push/keys?operation=1000&keys=ka&keys=kb&keys=kc', 'keys')).toEqual(
      done,
    )
    await until('it at both', () => [a, b].every(({ pushed }) => pushed.includes('1000 keys')))
    const bytes = Buffer.from([0xff, 0x00])
    expect(await call('POST', 'push/all?operation=1001&speed=100', bytes)).toEqual(done)
    await until('it at the one that wants it', () => b.pushed.length === 4)
    const tooLong = await call('POST', 'push/all?operation=1001', 'x'.repeat(8 * 1024 * 1024))
    expect(tooLong).toMatchObject({ code: -400, message: expect.stringContaining('too large') })
    // The last one is nobody, so the first gets nothing either.
    expect(await call('POST', 'push/mids?operation=1000&mids=11&mids=0', 'x')).toMatchObject({
      code: -400,
    })
    // A push that failed half-way is sent again, to all.
    const once = { 'idempotency-key': 'one' }
    for (const mids of ['mids=11', 'mids=11&mids=12']) {
      const path = `push/mids?operation=1000&${mids}`
      expect(await call('POST', path, 'once', once)).toEqual(done)
    }
    await until('it at the second', () => b.pushed.includes('1000 once'))
    expect(await call('POST', 'push/room?operation=7&type=push&room=1', 'end')).toEqual(done)
    await until('the end', () => a.pushed.includes('7 end'))
    const all = ['7 room', '1000 mids', '1000 keys', '1000 once', '7 end']
    expect(a.pushed).toEqual(all)

    expect(await call('GET', 'online/top?type=push&limit=5')).toEqual({
      ...done,
      data: [{ room_id: '1', count: 2 }],
    })
    expect(await call('GET', 'online/top?type=grp&limit=5')).toMatchObject({ code: -400 })
    const rooms = await call('GET', 'online/room?type=push&rooms=1&rooms=2')
    expect(rooms).toEqual({ ...done, data: { '1': 2, '2': 0 } })
    const total = (await call('GET', 'online/total')).data
    expect(total.conn_count).toBeGreaterThan(1)
    expect(total.ip_count).toBe(cluster.nodes.filter(({ process }) => process !== null).length)
    const { tcp, web } = ports.get(cluster.nodes[node()]!.name)!
    expect((await call('GET', 'nodes/weighted?platform=web')).data).toMatchObject({
      nodes: ['127.0.0.1'],
      tcp_port: tcp,
      ws_port: web,
      wss_port: 0,
      heartbeat: 240,
    })
  }, 60_000)

  test.for([
    'push/keys?operation=1',
    'push/mids?operation=1&mids=1,2',
    'push/mids?operation=x&mids=1',
    'push/room?operation=0&type=push&room=1',
    'push/room?operation=1&room=1',
    'push/all?operation=1&speed=-1',
  ])('%s is a bad request', async (path) => {
    expect(await call('POST', path, 'x')).toMatchObject({ code: -400 })
  })
})

/** `no`: certainly not stored. */
type Outcome = 'ok' | 'no' | 'unknown'

async function viaGoim(client: StockGoimClient, text: string): Promise<Outcome> {
  const answer = (await client.ask(4, text)).body.toString()
  return answer === '' ? 'ok' : answer === '{"code":503}' ? 'no' : 'unknown'
}

/** No answer means that nobody knows. */
async function viaKim(client: StockKimClient, group: string, body: string): Promise<Outcome> {
  const asked = client.ask('chat.group.talk', group, bodies.talk, { type: 1, body })
  const status = await asked.then(
    ({ header }) => header.status,
    () => null,
  )
  return status === 0 ? 'ok' : status === 300 ? 'no' : 'unknown'
}
