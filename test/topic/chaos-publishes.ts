import type { PubCommand } from '../../src/chat/command.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { ChaosClient } from './chaos-client.ts'
import type { ChaosRun } from './chaos-run.ts'
import type { Dice } from './chaos-time.ts'

export function hash(text: string): number {
  let h = 0
  for (let i = 0; i < text.length; i++) h = (Math.imul(h, 31) + text.charCodeAt(i)) >>> 0
  return h
}

function pub(body: string, producer: string, n: number, noecho: boolean): PubCommand {
  const content = JSON.stringify(body)
  return { kind: 'pub', producer, n, hash: hash(content), head: null, content, noecho }
}

/** Publishes one after the other without waiting. */
export function publish(run: ChaosRun, dice: Dice): void {
  const [client, topic] = run.attached(dice)
  // A session has at most 256 requests under way (limits.maxOutstandingPerSession).
  const open = client?.sent.filter(({ done }) => done === 0).length ?? 0
  if (client === undefined || open > 100) return
  const count = dice.chance(5) ? 130 : 1 + dice.below(5)
  for (let i = 0; i < count; i++) send(run, client, topic, run.body(), '', 0, dice.chance(50))
}

export function send(
  run: ChaosRun,
  client: ChaosClient,
  topic: TopicName,
  body: string,
  producer: string,
  n: number,
  noecho: boolean,
  then: (code: number) => void = () => {},
): void {
  attempt(run, client, topic, pub(body, producer, n, noecho), then)
}

/** An edit between two other messages. In a channel the owner must first look up who has written the original. */
export function edit(run: ChaosRun, dice: Dice): void {
  const [client, topic] = run.attached(dice)
  const seq = run.truth.messages(topic).size - dice.below(10)
  if (client === undefined || seq < 1) return
  for (const head of [null, `{"replace":":${seq}"}`, null])
    attempt(run, client, topic, { ...pub(run.body(), '', 0, false), head })
}

export function schedule(run: ChaosRun, dice: Dice): void {
  const [client, topic] = run.attached(dice)
  if (client === undefined) return
  const sendAt = run.world.time.now() + dice.below(2_000)
  const idempotencyKey = { key: `${run.truth.attempts.size}`.padStart(16, '0'), request: 1 }
  attempt(run, client, topic, { ...pub(run.body(), '', 0, false), sendAt, idempotencyKey })
}

function attempt(
  run: ChaosRun,
  client: ChaosClient,
  topic: TopicName,
  command: PubCommand,
  then: (code: number) => void = () => {},
): void {
  const tries = run.truth.attempt(topic, JSON.parse(command.content))
  client.send(topic, command, (code) => {
    // 4xx, 503 and 507 say that it certainly did not happen.
    if (code === 503 || code === 507 || (code >= 400 && code < 500)) tries.refused++
    then(code)
  })
}

/** A client library: numbers its publishes, and sends the same again through whatever node. */
export class Producer {
  readonly #id: string
  readonly #uid: string
  readonly #topic: TopicName
  #n = 1
  #body = ''
  #open = 0

  constructor(id: string, uid: string, topic: TopicName) {
    this.#id = id
    this.#uid = uid
    this.#topic = topic
  }

  step(run: ChaosRun, dice: Dice): void {
    const ways = run.living.filter((c) => c.uid === this.#uid && c.stay(this.#topic) !== undefined)
    if (ways.length === 0) return
    if (this.#body === '') this.#body = run.body()
    if (this.#open > 2) return
    const n = this.#n
    this.#open++
    const noecho = dice.chance(50)
    const { node } = dice.pick(ways)
    const way = dice.pick(ways.filter((c) => c.node === node))
    let open = true
    const close = (): void => {
      if (open) this.#open--
      open = false
    }
    run.world.time.after(4_500, close) // its node died
    send(run, way, this.#topic, this.#body, this.#id, n, noecho, (code) => {
      close()
      if (code !== 202 || this.#n !== n) return
      this.#n++
      this.#body = ''
    })
    if (dice.chance(10) && n > 1) send(run, way, this.#topic, run.body(), this.#id, n - 1, false)
  }
}

export function produce(run: ChaosRun, dice: Dice): void {
  if (run.producers.length > 0) dice.pick(run.producers).step(run, dice)
}

export function deleteSome(run: ChaosRun, dice: Dice, client: ChaosClient, topic: TopicName): void {
  const top = run.truth.messages(topic).size
  if (top === 0) return
  // The newest may still be on their way to some sessions.
  const low = run.isCramped ? Math.max(1, top - dice.below(8)) : 1 + dice.below(top)
  const hi = low + 1 + dice.below(3)
  const hard = dice.chance(50)
  const deleted = run.truth.deleted.get(topic) ?? new Set()
  if (hard) for (let seq = low; seq < hi; seq++) deleted.add(seq)
  run.truth.deleted.set(topic, deleted)
  const own = run.truth.hidden.get(`${client.uid} ${topic}`) ?? new Set()
  for (let seq = low; seq < hi; seq++) own.add(seq)
  run.truth.hidden.set(`${client.uid} ${topic}`, own)
  client.send(topic, { kind: 'del', what: 'msg', delseq: [{ low, hi }], hard })
}
