import { Readable } from 'node:stream'
import { actAs } from '../../src/api/acting.ts'
import { Problem } from '../../src/api/problem.ts'
import type { AccountFacts } from '../../src/chat/admin-views.ts'
import type { Command, PubCommand } from '../../src/chat/command.ts'
import { maxComingMs, usageOf, usageOfAll } from '../../src/chat/file-manifest.ts'
import type { FileUsage } from '../../src/chat/file-request.ts'
import { loginNameOf } from '../../src/chat/name.ts'
import { newUserDefaults } from '../../src/chat/rights.ts'
import { fileUrl, parseFileUrl } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { grpTopic, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { Dice } from '../topic/chaos-time.ts'
import { pass, truthOf } from '../topic/drawn-links.ts'
import type { Move, Story } from '../topic/drawn-links.ts'
import { Operator, Stopped, whenDone } from '../topic/operator.ts'
import { account } from '../topic/world.ts'
import type { World } from '../topic/world.ts'
import { Ledger } from './drawn-ledger.ts'
import type { Use } from './drawn-ledger.ts'
import { FileNodes, graceMs, nodes } from './drawn-nodes.ts'

/** An upload that was answered. */
interface Upload {
  readonly file: FileId
  /** Empty for the avatar of a sign-up. */
  readonly uid: UserId | ''
  readonly content: string
  /** An operator has ordered its deletion, or has heard that it is done. */
  takenDown?: 'asked' | 'done'
}

/**
 * People upload files and name them in messages, edits, messages for later and descriptions. They forward them and delete
 * all that, operators delete files and erase users, the keepers change, and the rounds collect what is left.
 */
export class DrawnFiles implements Story {
  readonly ledger: Ledger
  readonly #world: World
  readonly #dice: Dice
  readonly #nodes: FileNodes
  readonly #uids: UserId[]
  readonly #everybody: UserId[]
  /** The first user owns the first, and the second the second. */
  readonly #groups: TopicName[] = []
  readonly #erasures = new Map<string, 'begun' | 'done'>()
  readonly #seqs = new Map<TopicName, number>()
  #uploads: Upload[] = []
  #count = 0
  #aheadMs = 0

  constructor(world: World, dice: Dice, uids: UserId[], keeping = new FileNodes(world)) {
    this.#world = world
    this.#dice = dice
    this.#uids = uids
    this.#everybody = [...uids]
    this.#nodes = keeping.start()
    this.ledger = new Ledger(world, graceMs)
    world.time.now = () => world.time.monotonic() + this.#aheadMs
  }

  get entities(): string[] {
    return [...this.#topics, ...this.#uploads.slice(-3).map(({ file }) => file), usageOfAll]
  }

  get #topics(): TopicName[] {
    return [...this.#groups, p2pName(this.#uids[0]!, this.#uids[1]!)]
  }

  moves(): Move[] {
    const dice = this.#dice
    const [uid, node] = [dice.pick(this.#uids), dice.pick(nodes)]
    if (this.#uploads.length === 0 || dice.chance(15))
      return [[`${uid} uploads at ${node}`, () => void this.upload(uid, node)]]
    const upload = dice.pick(this.#uploads.slice(-3))
    if (dice.chance(8)) return [[`somebody signs up at ${node}`, () => void this.#signUp(node)]]
    if (dice.chance(15)) return this.#operating(upload, node)
    if (dice.chance(20)) return this.#racing(uid, node)
    return this.#talking((dice.chance(50) && upload.uid) || uid, upload.file, node)
  }

  #talking(uid: UserId, file: FileId, node: number): Move[] {
    const dice = this.#dice
    const topic = dice.pick(this.#uids.slice(0, 2).includes(uid) ? this.#topics : this.#groups)
    const act = (what: string, to: TopicName, command: Command, by = uid): Move => [
      `${by} ${what} in ${to} at ${node}`,
      () => void this.#act(by, to, command, node),
    ]
    const [last, pub] = [this.#seqs.get(topic) ?? 1, this.#message(uid, file)]
    const sendAt = this.#world.time.now() + dice.pick([300, 3_000, 30_000])
    const by = dice.pick(['shown', 'listed'] as const)
    const described = this.#groups[this.#uids.indexOf(uid)] ?? meTopic(uid)
    const card = dice.pick([described, meTopic(uid)])
    const show = (photo: string, files: FileId[]) =>
      ({ kind: 'set', desc: { public: { photo } }, files }) as const
    const owner = this.#uids[this.#groups.indexOf(topic)] ?? this.#uids[0]!
    const delseq = [{ low: dice.pick([1, last, last]), hi: last + 2 }]
    const remove = { kind: 'del', what: 'msg', delseq, hard: true } as const
    if (dice.chance(3))
      return [act('deletes all', topic, { kind: 'del', what: 'topic', hard: true }, owner)]
    return [
      act(`sends ${file}`, topic, pub),
      act(`sends ${file}`, topic, pub),
      act(`edits with ${file}`, topic, { ...pub, head: `{"replace":":${last}"}` }),
      act(`schedules ${file}`, topic, { ...pub, sendAt }),
      act(
        `shows ${file}`,
        card,
        show(this.ledger.urlFor({ file, uid, by }), by === 'listed' ? [file] : []),
      ),
      act('shows nothing', card, show('none', [])),
      act(`deletes from ${delseq[0]!.low}`, topic, remove, owner),
      act(`deletes from ${delseq[0]!.low}`, topic, remove, owner),
    ]
  }

  #message(uid: UserId, file: FileId): PubCommand {
    const hash = ++this.#count
    const idempotencyKey = { key: `${hash}`.padStart(16, '0'), request: 1 }
    const content = JSON.stringify(this.ledger.urlFor({ file, uid, by: 'message' }))
    const keys = { producer: '', n: 0, hash, idempotencyKey }
    return { kind: 'pub', ...keys, head: null, content, files: [file], noecho: true }
  }

  /** Steps that single moves seldom bring so close together. */
  #racing(uid: UserId, node: number): Move[] {
    const [world, dice] = [this.#world, this.#dice]
    const at = dice.below(2)
    const [owner, from, to] = [this.#uids[at]!, this.#groups[at]!, this.#groups[1 - at]!]
    const unused = this.#uploads.findLast((it) => this.ledger.everUsesOf(it.file).length === 0)
    const upload = unused ?? this.#uploads.at(-1)!
    const [file, uploader] = [upload.file, upload.uid || uid]
    const step = (by: UserId, topic: TopicName, command: Command, ms = 0): Promise<void> => {
      void this.#act(by, topic, command, world.groupOf(topic).lead)
      return pass(world, ms)
    }
    const forward = async (): Promise<void> => {
      await step(uploader, from, this.#message(uploader, file))
      await step(uid, to, this.#message(uid, file))
      const delseq = [{ low: 1, hi: 1_000 }]
      await step(owner, from, { kind: 'del', what: 'msg', delseq, hard: true })
    }
    const sendLate = async (): Promise<void> => {
      await step(uploader, from, this.#message(uploader, file))
      this.#aheadMs += graceMs
      await pass(world, dice.pick([600, 2_500]))
    }
    return [
      [`${uid} forwards ${file} to ${to}, and ${from} is emptied`, forward],
      [`${file} is sent to ${from} at the end of its grace time`, sendLate],
      [`${uid} uploads at ${node}`, () => void this.upload(uid, node)],
    ]
  }

  #operating(upload: Upload, node: number): Move[] {
    const [dice, { file }] = [this.#dice, upload]
    const uid = upload.uid || this.#everybody.at(-1)!
    const { id } = this.#world.groupOf(file)
    const keepers = dice.pick([[node], nodes, nodes.filter((it) => it !== node)])
    const ms = dice.pick([3_000, graceMs - 2_000])
    const give = (command: (by: Operator) => Promise<unknown>) => () =>
      void this.#give(command, node)
    const erase = async (): Promise<void> => {
      const isLate = dice.chance(50)
      if (isLate) this.#nodes.holdCommits(3_000)
      else this.#nodes.stall(dice.pick([0, 1_500]))
      void this.upload(uid, dice.pick(nodes))
      await pass(this.#world, isLate ? 500 : 0)
      give((by) => this.#erase(by, uid))()
      if (isLate) await pass(this.#world, 2_000)
    }
    if (dice.chance(20))
      return [
        [`erase ${uid} at ${node}, who uploads`, erase],
        [
          `delete ${uid} at ${node}`,
          give((by) => by.people.deleteUser(uid, false, { admin: 'a' })),
        ],
      ]
    return [
      [`delete ${file} at ${node}`, give((by) => this.#takeDown(by, file))],
      ['the disks are slow', () => this.#nodes.stall(1_500)],
      this.#nodes.move(id, keepers),
      [`the clocks go on by ${ms}`, () => (this.#aheadMs += ms)],
    ]
  }

  async upload(uid: UserId | '', node: number): Promise<FileId | undefined> {
    const content = `file ${++this.#count}`.padEnd(20 + this.#dice.below(100))
    const body = Readable.from([Buffer.from(content)])
    const sent = { body, size: content.length, address: '', type: 'text/plain' }
    const kept = await this.#nodes
      .at(node)
      ?.uploads.takeFor((uid ? { uid, serial: 1 } : null)!, sent)
    if (typeof kept !== 'object') return undefined
    const file = parseFileUrl(kept.url)!
    this.#uploads.push({ file, uid, content })
    return file
  }

  isAnswered(file: FileId): boolean {
    return this.#uploads.some((it) => it.file === file)
  }

  /** With an avatar, and at times under a name that is taken. */
  async #signUp(node: number): Promise<void> {
    const file = await this.upload('', node)
    if (file === undefined) return
    const { hub, clock } = this.#world.node(node)
    const uid = userIdFromBigInt(BigInt(5_000 + ++this.#count))
    const login = this.#dice.pick(['user0', `new${this.#count}`, `new${this.#count}`])
    const photo = this.ledger.urlFor({ file, uid, by: 'listed' })
    const fields = { uid, login, at: clock.now(), tags: [], public: { photo }, files: [file] }
    const made = { ...fields, level: 'auth', defacs: newUserDefaults } as const
    const create = { kind: 'login-create', account: made, secret: '', key: uid } as const
    if ((await hub.order(loginNameOf(login), create)) === 'ok') this.#everybody.push(uid)
  }

  async #act(uid: UserId, topic: TopicName, command: Command, node = 1): Promise<void> {
    const user = { uid, serial: 1, level: 'auth' } as const
    if (command.kind === 'pub') this.#seqs.set(topic, (this.#seqs.get(topic) ?? 0) + 1)
    try {
      await actAs(this.#world.node(node).hub, user, `s${++this.#count}`, topic, command)
    } catch (error) {
      if (!(error instanceof Problem)) throw error
    }
  }

  /** If its answer is lost, the command is given again at another node. */
  async #give(command: (by: Operator) => Promise<unknown>, node: number): Promise<void> {
    try {
      await new Operator(this.#world, node).give(command)
      if (this.#dice.chance(30)) await this.#give(command, (node % 3) + 1)
    } catch (error) {
      if (!(error instanceof Stopped)) throw error
    }
  }

  async #takeDown({ people }: Operator, file: FileId): Promise<void> {
    const upload = this.#uploads.find((it) => it.file === file) ?? { takenDown: undefined }
    upload.takenDown ??= 'asked'
    const answer = await people.files.delete(file, 'a')
    if (answer.ok) upload.takenDown = 'done'
    else if (answer.error !== 'no-such-file') throw new Stopped(answer.error)
  }

  /** The steps of src/cli/commands/erase-user.ts. */
  async #erase(by: Operator, uid: UserId): Promise<void> {
    if (!this.#erasures.has(uid)) this.#erasures.set(uid, 'begun')
    await by.erase(uid, this.#groups, [])
    for (let after: string | null = ''; after !== null;) {
      const page = await by.people.files.list(uid, after)
      if (!page.ok) throw new Stopped(page.error)
      for (const { file } of page.value.files) await this.#takeDown(by, file)
      after = page.value.next
    }
    this.#erasures.set(uid, 'done')
  }

  /** New users and groups take the places of those that are gone. */
  async prepare(): Promise<this> {
    const [world, uids] = [this.#world, this.#uids]
    let isNew = false
    for (const [at, uid] of uids.entries()) {
      if ((await truthOf<AccountFacts>(world, uid, { kind: 'account' })).state === 'ok') continue
      uids[at] = userIdFromBigInt(BigInt(5_000 + ++this.#count))
      this.#everybody.push(uids[at])
      await account(world, 1, uids[at], `new${this.#count}`)
      isNew = true
    }
    for (const at of [0, 1]) {
      const before = this.#groups[at]
      if (!isNew && before && (await truthOf(world, before, { kind: 'topic' })) !== null) continue
      const group = (this.#groups[at] = grpTopic(9, ++this.#count))
      await whenDone(world, this.#act(uids[at]!, group, { kind: 'sub', create: 'grp' }))
      await whenDone(world, Promise.all(uids.map((it) => this.#act(it, group, { kind: 'sub' }))))
    }
    await whenDone(world, this.#act(uids[0]!, this.#topics[2]!, { kind: 'sub' }))
    await whenDone(world, this.upload(this.#dice.pick(uids), 1))
    return this
  }

  async wrongs(): Promise<string[]> {
    const [world, ledger] = [this.#world, this.ledger]
    for (const [uid, state] of this.#erasures)
      if (state === 'begun')
        await whenDone(world, this.#erase(new Operator(world, 1), uid as UserId))
    const kept = [...ledger.manifests].filter(([, it]) => it.file && this.#erasures.has(it.uid))
    if (kept.length > 0) return kept.map(([file, { uid }]) => `${file} of erased ${uid} stays`)
    // Otherwise the grace times end during the next round.
    const isOver = this.#dice.chance(40)
    if (isOver) this.#aheadMs += maxComingMs + graceMs
    await pass(world, isOver ? 5_000 : 0)
    const found = [...ledger.wrongs, ...(await this.#wrongUsage())]
    for (const upload of this.#uploads) {
      const wrongs = await whenDone(world, this.#wrongsOf(upload))
      found.push(...wrongs.map((it) => `${upload.file} ${it}`))
    }
    // The guard may have put off the sweep until now, and other keepers follow a round later.
    if (isOver && this.#leftOvers().length > 0) await pass(world, 3_000)
    if (isOver) found.push(...this.#leftOvers())
    if (isOver) this.#uploads = this.#uploads.filter(({ file }) => !ledger.ended.has(file))
    await this.prepare()
    return found
  }

  async #wrongsOf({ file, uid, content, takenDown }: Upload): Promise<string[]> {
    const ledger = this.ledger
    const node = this.#dice.pick(nodes)
    const fetched = nodes.map((it) => this.#fetch(file, it).catch(String))
    const [isPublic, ...all] = await Promise.all([this.#isPublic(file, node), ...fetched])
    const got = all[node - 1]
    const [uses, ever] = [ledger.usesOf(file), ledger.everUsesOf(file)]
    const manifest = ledger.manifests.get(file)
    const found: string[] = []
    for (const it of all) if (it !== content && it !== 'not-found') found.push(`gives ${it}`)
    if (got !== content && takenDown === undefined && uses.some((it) => it.isOwed))
      found.push(`is named, and ${manifest === undefined ? 'swept' : 'hidden'}`)
    if (got === content && takenDown === 'done') found.push('was taken down, and is served')
    if (got === content && ever.length > 0 && uses.length === 0)
      found.push('was deleted, and is served')
    const isShown = (it: Use): boolean => it.by !== 'message'
    const mayShow = (it: Use): boolean => isShown(it) && (it.uid === uid || uid === '')
    if (isPublic && !(uses.some(isShown) && ever.some(mayShow)))
      found.push('is served without a login')
    if (!isPublic && got === content && uses.some(mayShow)) found.push('needs a login')
    if (manifest?.file === undefined) return found
    const names = uses.length + uses.filter(({ by }) => by === 'listed').length
    if (manifest.named !== names) found.push(`counts ${manifest.named} of ${names} names`)
    return found
  }

  /** → the content, or the error. */
  async #fetch(file: FileId, node: number): Promise<string> {
    const found = await this.#nodes.at(node)!.downloads.find(fileUrl(file, ''))
    if (typeof found === 'string') return found
    let text = ''
    for await (const chunk of found.chunks(async () => {})) text += Buffer.from(chunk).toString()
    return text
  }

  async #isPublic(file: FileId, node: number): Promise<boolean> {
    let status = 0
    const request = { method: 'HEAD', headers: {} }
    const response = {
      req: request,
      writeHead: (it: number) => ((status = it), response),
      end() {},
    }
    const call = { request, response, path: fileUrl(file, ''), query: new URLSearchParams() }
    const stranger = { hasKey: () => true, who: async () => null }
    await this.#nodes.at(node)!.downloads.serve({ ...call, ...stranger } as never)
    return status === 200
  }

  async #wrongUsage(): Promise<string[]> {
    const found: string[] = []
    for (const uid of [null, ...this.#everybody]) {
      const truth = () => {
        const own = [...this.ledger.manifests.values()].filter((it) => !uid || it.uid === uid)
        const sizes = own.flatMap((it) => it.file?.size ?? [])
        return `${sizes.length} ${sizes.reduce((sum, it) => sum + it, 0)}`
      }
      // A round may sweep meanwhile, one file after the other.
      const isRight = async (tries: number): Promise<boolean> => {
        const name = uid === null ? usageOfAll : usageOf(uid)
        const it = await truthOf<FileUsage>(this.#world, name, { kind: 'file-usage' })
        return `${it.files} ${it.bytes}` === truth() || (tries > 1 && isRight(tries - 1))
      }
      if (!(await isRight(5))) found.push(`the usage of ${uid} is wrong`)
    }
    return found
  }

  /** All grace times are over, and the rounds have come by. */
  #leftOvers(): string[] {
    const ledger = this.ledger
    const kept = [...ledger.manifests].filter(([, it]) => it.isTakenDown !== true)
    const unused = kept.filter(([file, it]) => ledger.usesOf(file).length === 0 || it.isDeleted)
    const files = kept.map(([file]) => file)
    return [...unused.map(([file]) => `${file} stays`), ...this.#nodes.wrongCopies(files, ledger)]
  }
}
