import { expect, test } from 'vitest'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import { TestCluster, until } from './cluster.ts'
import { apiKey, RawClient } from './raw-client.ts'
import type { Ctrl, Data } from './raw-client.ts'

/** So many messages are published. The owner dies in the middle. */
const count = 20
const producer = makeProducerId(Date.now(), 1)

function post(address: string, sid: string, body = ''): Promise<Response> {
  const url = `http://${address}/v0/channels/lp?apikey=${apiKey}&sid=${sid}`
  return fetch(url, { method: 'POST', body })
}

/** A client behind a balancer, which gives each poll to the next node, and each message as well. */
class Poller {
  readonly data: Data[] = []
  /** Settles with the status of the first poll that is refused, or with the error of one that fails. */
  readonly ended: Promise<unknown>
  readonly #sid: string
  readonly #through: readonly string[]
  readonly #answers = new Map<string | undefined, Ctrl>()
  #sent = 0

  /** Its session is at `home`. `through` may change later. */
  static async logIn(home: string, through: readonly string[], token: string): Promise<Poller> {
    const { ctrl } = (await (await post(home, '')).json()) as { ctrl: Ctrl }
    const client = new Poller(ctrl.params.sid, through)
    expect(await client.ask('hi', { ver: '0.25' })).toBe(200)
    expect(await client.ask('login', { scheme: 'token', secret: token })).toBe(200)
    return client
  }

  private constructor(sid: string, through: readonly string[]) {
    this.#sid = sid
    this.#through = through
    this.ended = this.#poll().catch((error: unknown) => error)
  }

  /** The code of the answer. */
  async ask(verb: string, body: object, extra?: object): Promise<number> {
    const id = String(++this.#sent)
    const message = JSON.stringify({ [verb]: { id, ...body }, extra })
    expect((await post(this.#node(this.#sent), this.#sid, message)).status).toBe(200)
    return (await until(`an answer to ${message}`, () => this.#answers.get(id))).code
  }

  async #poll(): Promise<number> {
    for (let turn = 0; ; turn++) {
      const response = await post(this.#node(turn), this.#sid)
      if (response.status !== 200) return response.status
      const { ctrl, data } = JSON.parse((await response.text()) || '{}')
      if (ctrl !== undefined) this.#answers.set(ctrl.id, ctrl)
      if (data !== undefined) this.data.push(data)
    }
  }

  #node(turn: number): string {
    return this.#through[turn % this.#through.length]!
  }
}

test('P4: clients that poll through all nodes get each message once and in order, while its owner dies', async () => {
  await using cluster = await TestCluster.start(3, {}, 4)
  const through = cluster.nodes.map(({ client }) => client)
  const maker = await RawClient.signUp(through[0]!, 'ann')
  const topic = await maker.newGroup()
  maker.close()
  const owner = await until('an owner', () => cluster.ownerOf(topic))
  const survivors = through.toSpliced(owner, 1)
  const doomed = await Poller.logIn(through[owner]!, survivors, maker.token)
  const clients = await Promise.all(survivors.map((it) => Poller.logIn(it, through, maker.token)))
  for (const client of clients) expect(await client.ask('sub', { topic })).toBe(200)

  const numbers = Array.from({ length: count }, (_, at) => at + 1)
  const allHave = (n: number) =>
    until(`message ${n}`, () => clients.every(({ data }) => data.at(-1)?.seq === n))
  for (const n of numbers) {
    // A poll that dies with a node is a broken connection. So the balancer takes that node out some messages before.
    if (n === count / 2 - 3) through.splice(owner, 1)
    if (n === count / 2) await allHave(n - 1).then(() => cluster.signal(owner, 'SIGKILL'))
    let code
    do code = await clients[0]!.ask('pub', { topic, content: `${n}` }, { producer, n })
    while (code === 503 || code === 504)
    expect(code).toBe(202)
  }

  await allHave(count)
  for (const { data } of clients) {
    expect(data.map(({ seq, content }) => [seq, content])).toEqual(numbers.map((n) => [n, `${n}`]))
  }
  expect(await doomed.ended).toBe(403)
})
