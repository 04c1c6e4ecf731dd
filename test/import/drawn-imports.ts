import { isDeepStrictEqual } from 'node:util'
import { JsonText } from '../../src/api/operation.ts'
import { bodyOf, Problem } from '../../src/api/problem.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import { fileIdBytes, fileIdFromBytes, fileUrl } from '../../src/ids/file-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { ApiRefused } from '../../src/import/api-calls.ts'
import type { ApiBody } from '../../src/import/api-calls.ts'
import type { Archive, OldMessage } from '../../src/import/archive.ts'
import { ImportProgress } from '../../src/import/import-progress.ts'
import { Importer } from '../../src/import/importer.ts'
import type { ImportReport } from '../../src/import/importer.ts'
import { Scene } from '../conformance/topic.ts'
import type { Dice } from '../topic/chaos-time.ts'
import { pass, truthOf } from '../topic/drawn-links.ts'
import type { Move, Tell } from '../topic/drawn-links.ts'
import { Apis } from '../topic/drawn-programs.ts'
import { whenDone } from '../topic/operator.ts'
import type { World } from '../topic/world.ts'
import { drawExports } from './drawn-exports.ts'
import type { Exports } from './drawn-exports.ts'

const never = new Promise<never>(() => {})
const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b, 0)
const filesOf = (messages: readonly OldMessage[]) => messages.flatMap(({ files }) => files)
let folders = 0

/** A cluster, as programs reach it. */
class Cluster {
  /** Of attempts whose connection breaks, before or after they are carried out. */
  brokenPercent = 0
  readonly world: World
  readonly dice: Dice
  /** Who has uploaded what, by its address. These nodes keep no files; `files.test.ts` has one that does. */
  readonly uploads = new Map<string, string>()
  readonly #apis: Apis
  /** Some are random, and a seed must always mean the same run. */
  readonly #keys = new Map<string, string>()

  constructor(world: World, dice: Dice) {
    this.world = world
    this.dice = dice
    this.#apis = new Apis(world)
  }

  pause(ms: number): Promise<void> {
    return new Promise((go) => this.world.time.after(ms, go))
  }

  /** Null: no answer, or one after which to try again. Rejects with ApiRefused. */
  attempt(line: string, { json, key, file }: ApiBody = {}): Promise<object | null> {
    const node = this.dice.pick(this.world.nodes)
    const header = key && this.#keys.getOrInsert(key, `key ${this.#keys.size}`)
    return new Promise((resolve, reject) => {
      const lose = (): void => resolve(null)
      node.sockets.add(lose)
      const isBroken = this.dice.chance(this.brokenPercent)
      if (isBroken) this.world.time.after(this.dice.pick([0, 100]), lose)
      // A request may lie in a proxy, or before a node that stands still.
      void this.pause(this.dice.pick(isBroken ? [0, 150, 300, 1_000] : [0, 0, 40]))
        .then(() => {
          if (node.isDead) return null
          return file ? this.#keep(line, file) : this.#apis.call(node.index, line, json, header)
        })
        .then(
          (it) => isBroken || resolve(it instanceof JsonText ? JSON.parse(it.text) : it),
          (error: unknown) => {
            if (!(error instanceof Problem)) return reject(error)
            if (!isBroken && bodyOf(error).retry === 'no') reject(new ApiRefused(bodyOf(error)))
            else lose()
          },
        )
        .finally(() => node.sockets.delete(lose))
    })
  }

  async #keep(line: string, file: ApiBody['file'] & {}): Promise<object> {
    const content: string = (await file.open()).read()
    const id = Buffer.alloc(fileIdBytes)
    id.writeUInt32BE(this.uploads.size)
    const url = fileUrl(fileIdFromBytes(id), 'txt')
    this.uploads.set(url, `${content} of ${line.split('/')[3]}`)
    return { url, expires: '9999-01-01T00:00:00Z' }
  }

  /** While all links work. */
  read(path: string): Promise<any> {
    return whenDone(this.world, this.attempt(`GET ${path}`))
  }
}

/** One start of the command. */
class Run {
  isBrokenOff = false
  /** Changes of groups that have no answer yet. */
  changes = 0
  ended: ImportReport | Error | undefined
  readonly done: Promise<unknown>
  readonly archive: Archive

  constructor(cluster: Cluster, archive: Archive, folder: string) {
    this.archive = archive
    const call = async (method: string, path: string, body?: ApiBody): Promise<any> => {
      const count = Number(method !== 'GET' && path.startsWith('/v1/groups/'))
      this.changes += count
      for (let ms = 50; !this.isBrokenOff; ms = Math.min(2 * ms, 2_000)) {
        const answer = await cluster.attempt(`${method} ${path}`, body).catch((it: Error) => it)
        if (answer === null) await cluster.pause(ms)
        else if (!this.isBrokenOff) {
          this.changes -= count
          if (answer instanceof Error) throw answer
          return answer
        }
      }
      return never
    }
    const progress = new Proxy(new ImportProgress(folder), {
      get: (it: any, name) => (this.isBrokenOff ? () => never : it[name].bind(it)),
    })
    const options = { sameLogins: false, withFiles: true }
    const importer = new Importer({ archive, calls: { call }, progress, options, shown() {} })
    const end = (how: ImportReport | Error) => (this.ended = how)
    this.done = importer.run().then(end, end)
  }
}

interface SeenChat {
  /** With their rights. */
  readonly members: readonly string[]
  /** Only admins write. */
  readonly isClosed: boolean
  readonly messages: readonly string[]
}

/** What the cluster has of each chat, with the ids of the archive for people. */
async function chatsIn(cluster: Cluster, { chats }: Archive, folder: string): Promise<SeenChat[]> {
  const progress = new ImportProgress(folder)
  const people = [...(await progress.people())]
  const withFiles = (key: string, it: any): unknown =>
    key === 'ref' ? cluster.uploads.get(it) : it
  const named = (it: unknown): string =>
    people.reduce((text, [id, { uid }]) => text.replaceAll(uid, id), JSON.stringify(it, withFiles))
  const seen: SeenChat[] = []
  for (const { id } of chats) {
    const { topic = '' } = await progress.chat(id)
    const members: string[] = []
    let isClosed = false
    for (const [name, { uid, login }] of people) {
      const ask = { kind: 'row', uid: uid as UserId } as const
      const row = await truthOf<MeRow | null>(cluster.world, topic, ask)
      if (row !== null) members.push(`${name} ${login} ${row.acs.want} ${row.acs.given}`)
      if (row === null || !name.startsWith('cat')) continue
      // One that is too old is refused in any case.
      const json = { from: uid, content: 'probe', ts: new Date(1).toISOString() }
      const probe = cluster.attempt(`POST /v1/topics/${topic}/messages`, { json })
      isClosed = (await whenDone(cluster.world, probe).catch((it) => it)).status === 403
    }
    const page = await cluster.read(`/v1/topics/${topic}/messages?after=0&limit=100`)
    const messages = page.messages.map(({ from, ts, head, content, react = [] }: any) => {
      const reacted = react.flatMap(({ users }: any) => users.map(named)).toSorted()
      return content === 'new'
        ? content
        : `${named([from, ts, head, content]).replaceAll('"', '')} ${reacted}`
    })
    seen.push({ members: members.toSorted(), isClosed, messages })
  }
  return seen
}

/** An operator who starts the command until it has brought the later export. */
class Import {
  readonly #cluster: Cluster
  readonly #exports: Exports
  readonly #folder = `import${folders++}`
  readonly #progress = new ImportProgress(this.#folder)
  #run: Run | undefined
  /** What the progress knew when the last run began. */
  #known = { people: 0, messages: [] as OldMessage[] }
  readonly #failures: string[] = []

  constructor(cluster: Cluster, word: string) {
    this.#cluster = cluster
    this.#exports = drawExports(cluster.dice, word)
  }

  moves(): Move[] {
    const { dice, world } = this.#cluster
    const { earlier, later } = this.#exports
    if (this.#run === undefined) return [['start', () => this.#start(dice.pick([earlier, later]))]]
    const ms = dice.pick([10, 50, 100, 300, 1_000])
    const goOn: Move = [`go on ${ms}`, () => pass(world, ms)]
    const next = dice.pick([this.#run.archive, later])
    const again: Move =
      // A change of a group that is held up could come behind those of the next run (importing.md). That one waits for the quiet.
      this.#run.changes > 0
        ? ['break off', () => (this.#run!.isBrokenOff = true)]
        : ['start again', () => this.#start(next)]
    if (this.#run.isBrokenOff) return [goOn]
    if (this.#run.ended !== undefined && this.#run.archive === earlier) return [again]
    return [goOn, goOn, goOn, goOn, again, dice.chance(30) ? ['write', () => this.#write()] : goOn]
  }

  async #start(archive: Archive): Promise<void> {
    if (this.#run?.ended instanceof Error) this.#failures.push(String(this.#run.ended.stack))
    if (this.#run !== undefined) this.#run.isBrokenOff = true
    this.#known = { people: (await this.#progress.people()).size, messages: [] }
    for (const chat of archive.chats)
      for await (const it of archive.messages(chat))
        if (await this.#progress.message(chat.id, it.id)) this.#known.messages.push(it)
    this.#run = new Run(this.#cluster, archive, this.#folder)
  }

  /** Its last owner writes in a group. */
  async #write(): Promise<void> {
    const { id, owner = '' } = this.#cluster.dice.pick(this.#exports.later.chats.slice(0, 2))
    const { topic } = await this.#progress.chat(id)
    if (topic === undefined) return
    const json = { from: (await this.#progress.people()).get(owner)?.uid, content: 'new' }
    void this.#cluster.attempt(`POST /v1/topics/${topic}/messages`, { json }).catch((error) => {
      if (!(error instanceof ApiRefused)) throw error // the import may have closed the group
    })
  }

  /** `calm`: a cluster to which nothing happens. */
  async wrongs(calm: Cluster): Promise<string[]> {
    const [cluster, { later }] = [this.#cluster, this.#exports]
    if (this.#run?.archive !== later || this.#run.isBrokenOff) await this.#start(later)
    await whenDone(cluster.world, this.#run!.done)
    cluster.brokenPercent = 0
    await pass(cluster.world, 1_500)
    const report = this.#run!.ended!
    if (report instanceof Error) return [String(report.stack)]
    const folder = `import${folders++}`
    await whenDone(calm.world, new Run(calm, later, folder).done)
    const due = await chatsIn(calm, later, folder)
    const found = await chatsIn(cluster, later, this.#folder)
    const wrongs = [...this.#failures]
    const compare = (what: string, is: unknown, should: unknown): void => {
      if (!isDeepStrictEqual(is, should))
        wrongs.push(`${what}: ${JSON.stringify(is)}, and not ${JSON.stringify(should)}`)
    }
    const brought: OldMessage[] = []
    /** A file that the export lacks is told, although the cluster then refuses its message. */
    const refused: OldMessage[] = []
    let lacking = 0
    for (const [i, { messages, ...rest }] of found.entries()) {
      const { messages: all, ...dueRest } = due[i]!
      // Nothing older can follow once people write.
      const old = messages.includes('new') ? all.slice(0, messages.indexOf('new')) : all
      const { name } = later.chats[i]!
      compare(name, rest, dueRest)
      compare(
        name,
        messages.filter((it) => it !== 'new'),
        old,
      )
      const listed = await Array.fromAsync(later.messages(later.chats[i]!))
      brought.push(
        ...listed.slice(0, old.length).filter((it) => !this.#known.messages.includes(it)),
      )
      refused.push(...listed.slice(old.length))
      lacking += all.length - old.length
    }
    for (const [id, { uid, password }] of await this.#progress.people()) {
      const isOut = id.startsWith('eve') && password !== undefined
      compare(id, (await cluster.read(`/v1/users/${uid}`)).state, isOut ? 'susp' : 'ok')
    }
    const { done: _, leftOut, ...counts } = report
    const left = [...leftOut].map(([why, count]) => (/^(messages|files)/.test(why) ? count : NaN))
    lacking += filesOf([...brought, ...refused]).filter(({ lack }) => lack).length
    compare(`left out (${[...leftOut.keys()].join()})`, sum(left), lacking)
    compare('the summary', counts, {
      people: later.people.length - this.#known.people,
      chats: later.chats.length,
      messages: brought.length,
      reactions: sum(brought.map(({ reactions }) => reactions.length)),
      files: filesOf(brought).filter(({ lack }) => !lack).length,
    })
    return wrongs
  }
}

/**
 * In each round an export is imported. The command is broken off and started again, also with a later export, its connections
 * break, and people write already. The cluster ends as after an import to which nothing has happened, and the summary is true.
 */
export const imports: Tell = async ({ world, clients }, dice) => {
  for (const client of clients) client.gone()
  const cluster = new Cluster(world, dice)
  const calm = new Cluster(
    (await Scene.make({ nodes: 1, owner: 1, place: () => 1 }, 1)).world,
    dice,
  )
  let round = 0
  const begin = (): Import => {
    cluster.brokenPercent = dice.pick([0, 10, 25])
    return new Import(cluster, `r${round++}`)
  }
  let current = begin()
  return {
    entities: Array.from({ length: 16 }, (_, i) => `nam:any:${i}`),
    moves: () => current.moves(),
    async wrongs() {
      const wrongs = await current.wrongs(calm)
      current = begin()
      return wrongs
    },
  }
}
