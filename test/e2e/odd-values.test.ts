import { randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { unpack } from 'msgpackr'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import WebSocket from 'ws'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import { codecs } from '../../src/wire/client-codec.ts'
import type { ClientCodec } from '../../src/wire/client-codec.ts'
import { StockGrpcClient } from '../grpc/stock-client.ts'
import { ApiClient } from './api-client.ts'
import { TestCluster, until } from './cluster.ts'
import { filled, oddValues, packedValues, variantsFor } from './odd-values.ts'

/** No value that a client or an app chooses ends a node, makes it log an error, or stays without an answer. */
let cluster: TestCluster
let api: ApiClient
let grpcPorts: readonly number[] = []
const opened: { close(): void }[] = []
const apiKey = 'AQEAAAABAAD_rAp4DJh05a1HAwFT3A6K'
const everything = 'desc sub data del tags aux react'
const time = '2026-01-01T00:00:00Z'
/** A node closes a connection after a few more. */
const maxRefusals = 50
let lastId = 0

/** A connection with one request at a time. */
class Client {
  refusals = 0
  readonly #socket: WebSocket
  #heard: (answer: any) => void = () => {}

  private constructor(socket: WebSocket) {
    this.#socket = socket
    socket.on('message', (frame: Buffer, isBinary) => {
      const { ctrl, meta } = isBinary ? unpack(frame) : JSON.parse(frame.toString())
      if (ctrl ?? meta) this.#heard(ctrl ?? { ...meta, code: 200 })
    })
    socket.on('error', () => {}) // close follows
    socket.on('close', () => this.#heard(null))
    opened.push(this)
  }

  close(): void {
    this.#socket.terminate()
  }

  static async open(node: number, codec: ClientCodec): Promise<Client> {
    const url = `ws://${cluster.nodes[node]!.client}/v0/channels?apikey=${apiKey}`
    const socket = new WebSocket(url, codecs[codec].subprotocol ?? [])
    await new Promise((resolve, reject) => socket.once('open', resolve).once('error', reject))
    return new Client(socket)
  }

  /** Logs in, and attaches to the topics. */
  static async of(token: string, node: number, codec: ClientCodec, topics: readonly string[]) {
    const client = await Client.open(node, codec)
    await client.ask('hi', { ver: '0.26' })
    const login = await client.ask('login', { scheme: 'token', secret: token })
    expect(login.code, JSON.stringify(login)).toBe(200)
    for (const topic of topics) await client.ask('sub', { topic })
    return client
  }

  ask(verb: string, body: object): Promise<any> {
    const id = `#${++lastId}`
    return this.send(JSON.stringify({ [verb]: { id, ...body } }), (answer) => answer.id === id)
  }

  /** Rejects if the node has failed, or does not answer. Without `isAnswer` nothing is waited for. */
  async send(frame: string | Buffer, isAnswer?: (answer: any) => boolean): Promise<any> {
    this.#socket.send(frame)
    if (isAnswer === undefined) return { code: 200 }
    const answer = await new Promise<any>((resolve) => {
      const timer = setTimeout(resolve, 6_000, null)
      this.#heard = (heard) => {
        if (heard !== null && !isAnswer(heard)) return
        clearTimeout(timer)
        resolve(heard)
      }
    })
    // On a busy machine the many sign-ups of one address wait for too long.
    if (answer?.params?.error === 'queue-full') return this.send(frame, isAnswer)
    if (answer?.code === 400) this.refusals++
    if (answer !== null && (answer.code < 500 || answer.code === 501)) return answer
    throw new Error(`${String(frame).slice(0, 300)} was answered ${JSON.stringify(answer)}`)
  }
}

async function made(path: string, body?: object): Promise<any> {
  const key = randomUUID()
  const answer = await until(`an answer to ${path}`, async () => {
    const attempt = await api.post(path, body, key)
    return attempt.status < 503 ? attempt : null
  })
  expect(answer.status, JSON.stringify(answer.body)).toBe(201)
  return answer.body
}

async function newUser(): Promise<{ uid: string; token: string }> {
  const { user: uid } = await made('/v1/users', { externalId: `odd:${++lastId}` })
  return { uid, token: (await made(`/v1/users/${uid}/tokens`)).token }
}

/** Ann writes through one node, another owns her group, and Bob reads it in each encoding. */
async function newScene() {
  const [ann, bob] = await Promise.all([newUser(), newUser()])
  const group: string = (await made('/v1/groups', { owner: ann.uid, members: [bob.uid] })).topic
  const owner = await until('an owner', () => cluster.ownerOf(group))
  const [annAt, bobAt] = [(owner + 1) % 3, (owner + 2) % 3]
  const topics = ['me', group, ann.uid]
  const reader = await Client.of(bob.token, bobAt, 'msgpack', topics)
  await Client.of(bob.token, owner, 'json', topics)
  const grpc = new StockGrpcClient(`127.0.0.1:${grpcPorts[bobAt]}`)
  opened.push(grpc)
  await grpc.ask('hi', { ver: '0.26' })
  await grpc.ask('login', { scheme: 'token', secret: Buffer.from(bob.token, 'base64') })
  for (const topic of topics) await grpc.ask('sub', { topic })
  const writer = () => Client.of(ann.token, annAt, 'msgpack', ['me', 'fnd', group, bob.uid])
  const read = async (topic: string) => {
    grpc.call.write({ get: { topic, query: { what: 'desc sub aux' } } })
    return reader.ask('get', { topic, what: everything, data: { limit: 1 } })
  }
  return { ann, bob, group, writer, read }
}
type Scene = Awaited<ReturnType<typeof newScene>>

/** Requests of somebody who is logged in, with every field that they may have. */
function requestsIn({ group: topic, bob }: Scene): object[] {
  const desc = { defacs: { auth: 'JRWPS', anon: 'N' }, public: { fn: 'a' }, private: 1 }
  const page = { since: 1, before: 9, limit: 2 }
  const ranges = [{ low: 1, hi: 2 }]
  const cred = { meth: 'email', val: 'a@example.org', resp: '1' }
  const content = { txt: 'a', fmt: [{ at: 0, len: 1, key: 0 }], ent: [{ tp: 'IM', data: {} }] }
  const head = { mime: 'a', replace: ':1', forwarded: 'a' }
  const producer = makeProducerId(Date.now(), 1)
  const later = new Date(Date.now() + 3_600_000).toISOString()
  return [
    { pub: { topic, noecho: false, head, content } },
    { pub: { topic: 'fnd', content: 'refused' } },
    { pub: { topic, content: 'a' }, extra: { producer, n: 1, attachments: ['a'] } },
    { pub: { topic, content: 'a' }, extra: { producer, time: later } },
    { pub: { topic: bob.uid, head: { webrtc: 'started', mime: 'a' }, content: 'a' } },
    { note: { topic, what: 'data', seq: 1, event: 'a', payload: 1 } },
    { note: { topic, what: 'read', seq: 1 } },
    { set: { topic, desc, tags: ['tag'], aux: { pins: [1], keep: 1, write: 1 } } },
    { set: { topic, aux: { react: ['a'] }, react: { seq: 1, val: 'b' } } },
    { set: { topic, sub: { user: bob.uid, mode: 'JRWPS' } } },
    { set: { topic: 'me', desc: { public: 1, private: 1 }, tags: ['tag'], cred } },
    { set: { topic: 'me', desc: { trusted: 1 } }, extra: { obo: '', authlevel: '' } },
    { set: { topic: 'fnd', desc: { public: 'tag', private: 'tag' } } },
    { get: { topic, what: everything, desc: { ims: time }, data: page, del: page, react: page } },
    { get: { topic, what: 'data react', data: { ranges }, react: { ranges } } },
    { get: { topic: 'me', what: 'sub', sub: { ims: time, user: bob.uid, topic, limit: 1 } } },
    { get: { topic, what: 'data' }, extra: { search: 'a', from: bob.uid, time: '' } },
    { sub: { topic: 'new', set: { desc: { public: 1 }, sub: { mode: '' }, tags: ['tag'] } } },
    { sub: { topic, get: { what: 'data' } }, extra: { cursor: 1 } },
    { del: { topic, what: 'msg', delseq: ranges, hard: true } },
    { del: { topic: 'me', what: 'cred', user: bob.uid, cred } },
    { del: { topic, what: 'scheduled' }, extra: { scheduled: 'a' } },
    { hi: { ver: '0.26', dev: 'a', lang: 'en' } },
    { leave: { topic: 'fnd', unsub: false } },
  ]
}

/** Sends each variant of a request. `accepted`: is called after each that was carried out. */
async function sendAll(
  sample: object,
  odd: string | Buffer,
  connect: () => Promise<Client>,
  accepted: (client: Client) => Promise<unknown>,
): Promise<void> {
  const [verb, body] = Object.entries(sample)[0]!
  for (const [path, variant] of variantsFor({ ...sample, [verb]: { id: '', ...body } }, odd)) {
    const client = await connect()
    const id = `#${++lastId}`
    const hasId = path !== verb && path !== `${verb}.id`
    const sent = variant as Record<string, object>
    const frame = filled(hasId ? { ...sent, [verb]: { ...sent[verb], id } } : sent, odd)
    const isAnswer = (answer: any): boolean =>
      hasId
        ? answer.id === id || (answer.id === undefined && answer.code >= 400)
        : !String(answer.id).startsWith('#')
    const { code } = await client.send(frame, verb === 'note' ? undefined : isAnswer)
    if (verb === 'note') await client.ask('hi', {})
    else if (code < 300) await accepted(client)
  }
}

async function afterLogin(scene: Scene, odd: string | Buffer): Promise<void> {
  let writer = await scene.writer()
  const connect = async (): Promise<Client> => {
    if (writer.refusals < maxRefusals) return writer
    writer.close()
    return (writer = await scene.writer())
  }
  for (const sample of requestsIn(scene)) {
    const { topic } = (sample as { set?: { topic: string } }).set ?? {}
    await sendAll(sample, odd, connect, async () => {
      if (topic === 'fnd') await writer.ask('get', { topic, what: 'desc sub' })
      else if (topic !== undefined) await scene.read(topic === 'me' ? scene.ann.uid : topic)
    })
  }
  await scene.read(scene.ann.uid)
}

async function beforeLogin({ ann, read }: Scene, odd: string | Buffer): Promise<void> {
  const login = { scheme: 'token', secret: ann.token }
  const hi = { ver: '0.26', ua: 'a', dev: 'a', lang: 'en', platf: 'web', bkg: false }
  const open = () => Client.open(0, 'msgpack')
  const greeted = async () => {
    const client = await open()
    await client.ask('hi', { ver: '0.26' })
    return client
  }
  await sendAll({ hi, extra: { heartbeat: 60 } }, odd, open, async (client) => {
    await client.ask('login', login)
    await client.ask('sub', { topic: 'me' })
    await client.ask('leave', { topic: 'me' })
    await read(ann.uid)
  })
  const cred = [{ meth: 'email', resp: '1' }]
  const desc = { public: 1, private: 1 }
  const acc = { user: 'new', scheme: 'anonymous', secret: '', login: true, tags: ['tag'], desc }
  const nothing = async () => {}
  await sendAll({ login: { ...login, cred } }, odd, greeted, nothing)
  await sendAll({ acc: { ...acc, tmpscheme: '', status: '' } }, odd, greeted, nothing)
}

async function byApi({ ann, bob, group, read }: Scene, odd: string): Promise<void> {
  const messages = `/v1/topics/${group}/messages`
  const calls: [method: string, path: string, body: object][] = [
    ['POST', messages, { from: ann.uid, head: { a: 1 }, content: 1, attachments: [] }],
    ['POST', messages, { from: ann.uid, content: 1, ts: time }],
    ['POST', messages, { from: ann.uid, content: 1, sendAt: time }],
    ['POST', `${messages}/2/reactions`, { reactions: [{ user: bob.uid, reaction: 'a' }] }],
    ['POST', '/v1/users', { externalId: `odd:${++lastId}`, public: 1, tags: ['tag'] }],
    ['POST', '/v1/groups', { owner: ann.uid, public: 1, tags: ['tag'], members: [bob.uid] }],
    ['PATCH', `/v1/groups/${group}`, { public: { fn: 'a' } }],
    ['POST', '/v1/push', { users: [bob.uid], event: 'a', payload: 1 }],
  ]
  for (const [method, path, body] of calls) {
    for (const [field, variant] of variantsFor(body, odd)) {
      const { status } = await api.call(method, path, filled(variant, odd))
      expect(status, `${field} of ${method} ${path}`).toBeLessThan(500)
    }
  }
  const word = encodeURIComponent(odd.slice(0, 60).replaceAll('"', ''))
  const paths = [`/v1/users/${word}`, `/v1/groups/${group}`, `${messages}?since=${word}`, messages]
  for (const path of paths) expect((await api.get(path)).status, path).toBeLessThan(500)
  await read(group)
}

beforeAll(async () => {
  const options = { push: 'push.json', 'rate-accounts-per-address': 0, 'presence-grace-ms': 500 }
  const prepare: Parameters<typeof TestCluster.start>[4] = async (nodes, dir) => {
    writeFileSync(join(dir, 'push.json'), '{"stdout":true}')
    grpcPorts = await freePorts(nodes.length)
    for (const [i, node] of nodes.entries())
      node.environment = { FLOTILLA_GRPC_LISTEN: `127.0.0.1:${grpcPorts[i]}` }
  }
  cluster = await TestCluster.start(3, options, 8, 3, prepare, true)
  // A first {sub} may get 504 while a young cluster still passes its partitions on.
  await cluster.settled(cluster.nodes.map(({ name }) => name))
  const { out } = await cluster.flotilla('app', 'new', '--note', 'odd', '--json')
  api = new ApiClient(cluster.nodes[0]!.api, JSON.parse(out).key)
}, 90_000)

afterEach(() => {
  for (const client of opened.splice(0)) client.close()
  for (const { logFile, process } of cluster.nodes) {
    const lines = readFileSync(logFile, 'utf8').split('\n')
    expect(lines.filter((line) => /"level":"(error|fatal)"/.test(line)).slice(0, 3)).toEqual([])
    expect(process?.exitCode).toBe(null)
  }
})

afterAll(() => cluster?.[Symbol.asyncDispose]())

test('odd values in every field of every verb, and in calls of the API', async () => {
  const tryOut = async ([name, odd]: [string, string | Buffer]): Promise<string[]> => {
    try {
      const scene = await newScene()
      await beforeLogin(scene, odd)
      await afterLogin(scene, odd)
      if (typeof odd === 'string') await byApi(scene, odd)
      return []
    } catch (error) {
      return [`${name}: ${String(error)}`]
    }
  }
  const failures = await Promise.all(Object.entries({ ...oddValues, ...packedValues }).map(tryOut))
  expect(failures.flat()).toEqual([])
}, 180_000)

test.for(['"open', '{}"', '{"a":"\\"}'])('the API refuses the body %s', async (body) => {
  expect((await api.post('/v1/users', body)).status).toBe(400)
})
