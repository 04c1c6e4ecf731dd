import { ChatClient } from '../client/chat-client.ts'
import type { CallResult } from '../client/connection.ts'
import { messageBody } from '../client/message-body.ts'
import { Lane } from '../workload/lane.ts'
import type { Answer, Operation } from '../workload/lane.ts'
import { messageRow } from '../workload/message-row.ts'
import { makeSeats, makeTopics } from '../workload/seats.ts'
import type { Seat } from '../workload/seats.ts'
import type { WorkloadContext } from '../workload/workload.ts'
import type { World } from '../world/world.ts'
import { download, Uploads } from './uploads.ts'
import type { Uploaded } from './uploads.ts'

/** Enough to fill segments of the log and tables of the store soon. */
const padBytes = 1_000
/** So many of the messages are followed by the deletion of an earlier one. */
const deleteShare = 0.1
/** Accounts that only wait for their end. One goes with each of the first talks. */
const bystanders = 2
/** So long the recovered cluster is asked again, ms. Above: the last failure stands in the history. */
const askAgainMs = 20_000

interface Writer {
  readonly topic: string
  readonly partition: string | undefined
  readonly lane: Lane
  /** Acknowledged, and not yet chosen for deletion. */
  readonly seqs: number[]
  sent: number
}

/** The clients of a disaster: what they do before it, and what they find after it. */
export class People {
  readonly #context: WorkloadContext
  readonly #seats: readonly Seat[]
  readonly #leaving: Seat[]
  /** The last one sends the files, and nothing else. */
  readonly #writers: readonly Writer[]
  readonly #uploads: Uploads
  /** Files of which it was acknowledged that they are an avatar, or that their message is deleted. */
  readonly #changed: Uploaded[] = []
  #isSilent = false

  private constructor(context: WorkloadContext, seats: readonly Seat[], writers: Writer[]) {
    this.#context = context
    this.#seats = seats
    this.#leaving = seats.slice(1)
    this.#writers = writers
    this.#uploads = new Uploads(context, seats[0] as Seat)
  }

  /** Rejects with CouldNotRun. */
  static async gather(context: WorkloadContext): Promise<People> {
    const seats = await makeSeats(context, 1 + bystanders)
    const seat = seats[0] as Seat
    const writers: Writer[] = []
    const topics = await makeTopics({ ...context, topics: context.topics + 1 }, seat)
    for (const [i, topic] of topics.entries()) {
      const lane = laneOf(context, `writer${i}`, seat)
      writers.push({ topic, partition: await context.world.locate(topic), lane, seqs: [], sent: 0 })
    }
    return new People(context, seats, writers)
  }

  get files(): readonly Uploaded[] {
    return this.#uploads.all
  }

  /** Sends so many messages to each topic, deletes some, uploads so many files, and deletes an account. */
  async talk(messages: number, files: number): Promise<void> {
    const writing = this.#writers.map((writer) =>
      writer === this.#writers.at(-1) ? this.#share(writer, files) : this.#write(writer, messages),
    )
    await Promise.all([...writing, this.#deleteAccount()])
  }

  /** True when the avatar is public, and the files of deleted messages are gone. A file may hear of that after the answer. */
  async seeFiles(node: string): Promise<true | undefined> {
    for (const { url, use } of this.#changed) {
      const isAvatar = use === 'avatar'
      const reader = isAvatar ? undefined : this.#seats[0]
      const { outcome, told } = await download(this.#context, node, url, reader)
      if (outcome !== 'ok' || Object.hasOwn(told as object, 'absent') === isAvatar) return undefined
    }
    return true
  }

  /** For good. What is under way gets its end. */
  fallSilent(): void {
    this.#isSilent = true
  }

  /**
   * A newcomer reads each topic and writes to it, everybody tries to get in, and each file is asked for with a login and
   * without. `withoutCopy`: files for which nobody waits.
   */
  async lookAround(world: World, withoutCopy: readonly string[]): Promise<void> {
    const context = { ...this.#context, world }
    const [newcomer] = await makeSeats(context, 1)
    const lane = laneOf(context, 'newcomer', newcomer as Seat)
    const until = performance.now() + askAgainMs
    const ask = async (operation: Operation, act: (client: ChatClient) => Promise<Answer>) => {
      let answer = await lane.operate(operation, act)
      while (answer.outcome !== 'ok' && performance.now() < until)
        answer = await lane.operate(operation, act)
    }
    for (const { topic, partition } of this.#writers) {
      await ask({ f: 'found', key: topic, asked: () => ({ partition }) }, (it) => read(it, topic))
      await ask({ f: 'go-on', key: topic }, (client) => goOn(client, topic))
    }
    for (const seat of this.#seats)
      await ask({ f: 'get-in', key: seat.user }, () => getIn(context, seat))
    for (const { url } of this.files) {
      for (const [by, reader] of Object.entries({ user: newcomer, stranger: undefined })) {
        const operation = { f: 'download', key: 'files', asked: () => ({ url, by }) }
        const act = ({ node }: ChatClient) => download(context, node, url, reader)
        await (withoutCopy.includes(url) ? lane.operate(operation, act) : ask(operation, act))
      }
    }
    lane.close()
  }

  async #write(writer: Writer, messages: number): Promise<void> {
    const { lane, seqs } = writer
    for (let i = 0; i < messages && !this.#isSilent; i++) {
      const sent = await publish(writer)
      if (sent !== undefined) seqs.push(sent)
      if (seqs.length === 0 || !lane.prng.chance(deleteShare)) continue
      const [seq = 0] = seqs.splice(lane.prng.below(seqs.length), 1)
      await deleteMessage(writer, seq)
    }
    lane.leave()
  }

  async #share(writer: Writer, files: number): Promise<void> {
    for (let i = 0; i < files && !this.#isSilent; i++) {
      const file = await this.#uploads.next(writer.lane)
      if (!file || file.use === 'unsent') continue
      if (file.use === 'avatar') {
        if (await show(writer, file.url)) this.#changed.push(file)
        continue
      }
      const seq = await publish(writer, file.url)
      if (seq === undefined || file.use === 'attached') continue
      if (await deleteMessage(writer, seq, file.url)) this.#changed.push(file)
    }
    writer.lane.leave()
  }

  async #deleteAccount(): Promise<void> {
    const seat = this.#leaving.pop()
    if (!seat) return
    const lane = laneOf(this.#context, seat.user, seat)
    await lane.operate({ f: 'delete-account', key: seat.user }, (client) => client.deleteAccount())
    lane.close()
  }
}

function laneOf(context: WorkloadContext, name: string, seat: Seat): Lane {
  return new Lane({ context, name, seat, prng: context.prng.split(name) })
}

/** Returns the seq, if it was acknowledged. `url`: of a file that the message lists. */
async function publish(writer: Writer, url?: string): Promise<number | undefined> {
  const { topic, lane } = writer
  const id = `${lane.name}.${++writer.sent}`
  const operation = { f: 'publish', key: topic, topics: [topic], asked: () => ({ id, url }) }
  const attachments = url === undefined ? undefined : [url]
  let seq: number | undefined
  await lane.operate(operation, async (client) => {
    const body = messageBody(id, padBytes)
    const { outcome, error, params } = await client.publish(topic, body, { attachments })
    if (outcome === 'ok') seq = Number(params['seq'])
    return { outcome, error, told: { id, seq } }
  })
  return seq
}

/** True if it was acknowledged. `url`: of the file that the message lists. */
async function deleteMessage({ topic, lane }: Writer, seq: number, url?: string): Promise<boolean> {
  const operation = {
    f: 'delete-message',
    key: topic,
    topics: [topic],
    asked: () => ({ seq, url }),
  }
  const { outcome } = await lane.operate(operation, (client) => client.deleteMessages(topic, seq))
  return outcome === 'ok'
}

/** Makes the file the writer's avatar. True if that was acknowledged. */
async function show({ lane }: Writer, url: string): Promise<boolean> {
  const operation = { f: 'show', key: 'files', asked: () => ({ url }) }
  const { outcome } = await lane.operate(operation, async (client) => {
    await client.subscribe('me')
    return client.describe('me', { public: { photo: { ref: url } } })
  })
  return outcome === 'ok'
}

/** A topic that is not there has no messages. */
async function read(client: ChatClient, topic: string): Promise<Answer> {
  const attached = await client.subscribe(topic)
  if (isRefusal(attached)) return { outcome: 'ok', told: { messages: [] } }
  if (attached.outcome !== 'ok') return attached
  const { outcome, error, messages } = await client.history(topic)
  return { outcome, error, told: { messages: messages.map(messageRow) } }
}

/** Nobody can write to a topic that is not there. */
async function goOn(client: ChatClient, topic: string): Promise<Answer> {
  const attached = await client.subscribe(topic)
  if (isRefusal(attached)) return { outcome: 'ok', told: {} }
  const { outcome, error, params } = await client.publish(topic, messageBody('newcomer'))
  return { outcome, error, told: { seq: params['seq'] } }
}

async function getIn({ world, callDeadlineMs }: WorkloadContext, seat: Seat): Promise<Answer> {
  const ways: Readonly<Record<string, (client: ChatClient) => Promise<CallResult>>> = {
    password: (client) => client.login(seat.account),
    token: (client) => client.resume(seat.token),
  }
  const by: string[] = []
  for (const [way, logIn] of Object.entries(ways)) {
    const client = await ChatClient.open(world.clientAddress(world.nodes[0] ?? ''), callDeadlineMs)
    if (!client) return { outcome: 'fail', error: 'not connected' }
    const result = await logIn(client)
    client.close()
    if (result.outcome === 'ok') by.push(way)
    else if (!isRefusal(result)) return { outcome: 'fail', error: result.error }
  }
  return { outcome: 'ok', told: { by } }
}

/** That is how the server says that a topic or account is not there. After all other failures it is asked again. */
function isRefusal({ code = 0 }: CallResult): boolean {
  return [401, 403, 404].includes(code)
}
