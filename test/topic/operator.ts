import type { AdminAnswer } from '../../src/admin/administration.ts'
import { orderFrom } from '../../src/admin/order-from.ts'
import { People } from '../../src/admin/people.ts'
import { fileIn, rowsIn, topicRowOf } from '../../src/backup/row-facts.ts'
import { BackupUnusable } from '../../src/backup/seal.ts'
import { SingleRestore } from '../../src/backup/single.ts'
import type { RunningCluster, SingleRestored } from '../../src/backup/single.ts'
import type { AccountFacts } from '../../src/chat/admin-views.ts'
import type { Topics } from '../../src/edge/topics.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { encodeEffects } from '../../src/partition/effect.ts'
import { isEntityRow, isTopicRow } from '../../src/partition/rows.ts'
import { groupRange } from '../../src/store/keys.ts'
import { restorationsOf } from '../admin/restorations-of.ts'
import type { World } from './world.ts'

const admin = 'root'

export interface Backup {
  readonly at: number
  /** The rows of each partition. */
  readonly chunks: readonly Uint8Array[]
}

/** All must be quiet. */
export async function backUp(world: World): Promise<Backup> {
  const chunks = world.groups.slice(1).map(async ({ id }) => {
    const range = groupRange(id)
    const pairs = await world.node(1).store.range(range)
    const rows = pairs.map(([key, value]) => ({ key: key.subarray(range.gte.length), value }))
    return encodeEffects(rows.filter(({ key }) => isEntityRow(key)))
  })
  return { at: world.time.now(), chunks: await Promise.all(chunks) }
}

/** A restore reads its rows through thousands of promises. They go as far as they can here. */
export const promisesGoOn = (): Promise<void> => new Promise((go) => process.nextTick(go))

/** Lets time pass until the work has ended. */
export async function whenDone<T>(world: World, work: Promise<T>): Promise<T> {
  const state = { isDone: false }
  const ended = (): boolean => (state.isDone = true)
  work.then(ended, ended)
  while (!state.isDone) await world.settle(0).then(promisesGoOn)
  return work
}

/** A command has ended without being done. The message is the code of the refusal. */
export class Stopped extends Error {}

function valueOf<T>(answer: AdminAnswer<T>): T {
  if (!answer.ok) throw new Stopped(answer.error)
  return answer.value
}

const rowsOf = (body: Uint8Array) => rowsIn(body).flatMap((row) => topicRowOf(row) ?? [])
const loginIn = (body: Uint8Array) =>
  rowsIn(body).find(({ key }) => !isTopicRow(key))?.value ?? undefined

/** The commands of the command line at one node, without HTTP. Each rejects with {@link Stopped}. */
export class Operator {
  readonly people: People
  readonly #topics: Pick<Topics, 'order'>
  readonly #sockets: Set<() => void>

  /** `step` runs before each order to an entity. It may wait, or break the command off. */
  constructor(world: World, node: number, step: () => Promise<void> = async () => {}) {
    const { hub, sockets } = world.node(node)
    this.#sockets = sockets
    const order: typeof hub.order = (...args) => step().then(() => hub.order(...args))
    this.#topics = { order }
    const deps = { topics: this.#topics, inspection: hub.inspection, clock: world.time }
    this.people = new People(deps as never)
  }

  /** The command is broken off if the node dies. */
  give<T>(command: (by: Operator) => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#sockets.add(() => reject(new Stopped('broken-off')))
      command(this).then(resolve, reject)
    })
  }

  restoreTopic(backup: Backup, topic: TopicName): Promise<SingleRestored | null> {
    return this.#restore(backup, (it) => it.topic(topic))
  }

  restoreUser(backup: Backup, uid: UserId, isResumed = false): Promise<SingleRestored | null> {
    return this.#restore(backup, (it) => it.user(uid, isResumed))
  }

  /** The steps of src/cli/commands/erase-user.ts. `groups`, `files`: all that there can be. */
  async erase(uid: UserId, groups: readonly TopicName[], files: readonly FileId[]): Promise<void> {
    const { people } = this
    const read = async (): Promise<AccountFacts> => valueOf(await people.account(uid))
    if ((await read()).state === 'ok') valueOf(await people.setState(uid, 'susp', { admin }))
    const { topics, leftTopics, isListWhole, erased } = await read()
    const unlisted = isListWhole ? [] : groups
    const written = new Set([...topics, ...leftTopics, ...unlisted])
    for (const topic of written) await this.removeAllOf(topic, uid)
    if (!erased) valueOf(await people.deleteUser(uid, true, { admin }))
    for (const file of files)
      valueOf(await orderFrom(this.#topics, file, { kind: 'file-delete', admin }))
    for (const topic of written) {
      const found = await people.topic(topic)
      if (!found.ok && found.error === 'no-such-topic') continue
      if (valueOf(found).gaps !== undefined) await this.removeAllOf(topic, uid)
    }
    for (const topic of unlisted) valueOf(await people.deleteTraces(topic, uid, 2 ** 52, admin))
  }

  /** As `topic delete --unfinished`. */
  async discard(topic: TopicName): Promise<void> {
    while (!valueOf(await this.people.discardRestore(topic, admin)).isDone);
  }

  /** → the numbers of the messages. */
  async removeAllOf(topic: TopicName, from: UserId): Promise<number[]> {
    const { messages } = valueOf(await this.people.messages(topic, { since: 1, from }, admin))
    const seqs = messages.map(({ seq }) => seq)
    if (seqs.length > 0) valueOf(await this.people.deleteMessages(topic, seqs, admin))
    return seqs
  }

  async #restore<T>({ at, chunks }: Backup, run: (it: SingleRestore) => Promise<T>): Promise<T> {
    const files = chunks
      .flatMap((chunk) => rowsIn(chunk).flatMap((row) => fileIn(row) ?? []))
      .map(({ id, uid, facts }) => ({ id, uid, ...facts, chunks: [] }))
    const partitions = chunks.map((_, i) => [i])
    const manifest = { at, partitions, files, areFilesChecked: true } as never
    const from = { get: async (i: number) => chunks[i] } as never
    try {
      return await run(
        new SingleRestore(manifest, from, this.#cluster(), { progress() {} } as never),
      )
    } catch (error) {
      throw error instanceof BackupUnusable ? new Stopped('unusable') : error
    }
  }

  #cluster(): RunningCluster {
    const { people } = this
    const to = restorationsOf(this.#topics)
    return {
      async madeAt(topic) {
        const found = await people.topic(topic)
        return !found.ok && found.error === 'no-such-topic' ? null : valueOf(found).created
      },
      async stateOf(uid) {
        const { erased, state } = valueOf(await people.account(uid))
        return erased ? 'erased' : state
      },
      messages: async (topic, rows, life) => valueOf(await to.messages(topic, rowsOf(rows), life)),
      topic: async (topic, rows, life) =>
        void valueOf(await to.topic(topic, rowsOf(rows), life, admin)),
      member: async (topic, uid, rows) => valueOf(await to.member(topic, uid, rowsOf(rows))).back,
      account: async (uid, rows) =>
        void valueOf(await to.account(uid, rowsOf(rows), loginIn(rows), admin)),
      resumeAccount: async (uid, rows) =>
        valueOf(await to.resumeAccount(uid, rowsOf(rows), loginIn(rows))),
      hasFile: async ({ id, uid }) => valueOf(await to.hasFile(id, uid as UserId)),
      file: async ({ id, uid, size, type, hash, at = 0 }) =>
        void valueOf(await to.file(id, { size, type, hash, at }, uid as UserId)),
    }
  }
}
