import { onTestFinished, vi } from 'vitest'
import { errors } from '../../src/errors.ts'
import type { ErrorCode } from '../../src/errors.ts'
import { AskedTopics } from '../../src/hooks/asked-topics.ts'
import { BeforeHook } from '../../src/hooks/before-hook.ts'
import { HttpSender } from '../../src/hooks/http-sender.ts'
import type { HttpAnswer } from '../../src/hooks/http-sender.ts'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { group } from '../conformance/topic.ts'
import { VirtualEdge } from '../session/virtual-edge.ts'
import type { VirtualClient } from '../session/virtual-edge.ts'
import type { Dice } from './chaos-time.ts'
import { Annals } from './drawn-annals.ts'
import { pass, perNode } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import type { World } from './world.ts'

const secret = `whsec_${'A'.repeat(43)}=`
const deadlineMs = 3_000
const moods = ['well', 'well', 'slow', 'slow', 'down', 'strict'] as const

/** One `{pub}` on one connection. */
interface Attempt {
  readonly line: VirtualClient
  readonly id: string
  /** An earlier attempt had committed when it was sent. */
  readonly wasStored: boolean
}

interface Letter {
  readonly uid: UserId
  readonly text: string
  readonly head: object | undefined
  readonly extra: { producer?: string; n?: number; time?: string }
  readonly attempts: Attempt[]
  /** The contents that the hook has let in. */
  readonly passed: string[]
}

class Verdicts implements Story {
  readonly entities: readonly string[]
  readonly #world: World
  readonly #dice: Dice
  readonly #uids: readonly UserId[]
  readonly #onFailure: 'accept' | 'refuse'
  readonly #edges: readonly VirtualEdge[]
  readonly #annals: Annals
  /** The latest connection of each user, if it has asked to enter. */
  readonly #lines = new Map<UserId, VirtualClient>()
  readonly #letters: Letter[] = []
  /** In the order in which they were sent. */
  readonly #sent: (Attempt & { readonly letter: Letter })[] = []
  #mood: (typeof moods)[number] = 'slow'
  #count = 0

  constructor(world: World, dice: Dice, uids: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#uids = uids
    this.entities = [group, group, group, ...uids]
    this.#annals = new Annals(world, group)
    this.#onFailure = dice.pick(['accept', 'refuse'])
    const post = vi.spyOn(HttpSender.prototype, 'post').mockClear()
    onTestFinished(() => post.mockRestore())
    post.mockImplementation((_url, { body }) => this.#judge(JSON.parse(String(body)).data.content))
    const settings = { url: '', secret, deadlineMs, onFailure: this.#onFailure }
    this.#edges = perNode(world, (node) => {
      const { clock, timers, hub } = node
      const system = { clock, timers, logger: silentLogger, metrics: noMetrics }
      const edge = new VirtualEdge(world, node)
      const topics = new AskedTopics(hub, new BeforeHook(settings, system), clock)
      Object.assign(edge.deps, { topics })
      return edge
    })
    for (const uid of uids) this.#connect(uid)
  }

  /** The program of the operator. Like a filter for spam, it mostly refuses what it has let in before. */
  async #judge(text: string): Promise<HttpAnswer> {
    const [dice, mood] = [this.#dice, this.#mood]
    const { passed } = this.#letters.find((it) => it.text === text)!
    const isRefused = dice.chance(mood === 'strict' || passed.length > 0 ? 60 : 5)
    const content = dice.chance(50) ? `${text} as ${this.#count++}` : null
    if (mood === 'down' ? this.#onFailure === 'accept' : !isRefused)
      passed.push(mood === 'down' ? text : (content ?? text))
    const ms = mood === 'well' ? 1 : dice.pick([1, 30, 300, deadlineMs])
    await new Promise<void>((resolve) => this.#world.time.after(ms, resolve))
    const body = JSON.stringify(isRefused ? { refuse: 'no' } : { content })
    return { status: mood === 'down' ? 503 : 200, retryAfterMs: null, body }
  }

  #connect(uid: UserId): void {
    const at = this.#dice.below(this.#edges.length)
    const line = this.#edges[at]!.connect(uid, `line${this.#count++}`)
    this.#world.nodes[at]!.sockets.add(() => line.cut())
    this.#lines.set(uid, line)
    line.send('sub', { topic: group })
  }

  moves(): Move[] {
    const dice = this.#dice
    const [uid, mood] = [dice.pick(this.#uids), dice.pick(moods)]
    if (dice.chance(10)) return [[`the hook is ${mood}`, () => (this.#mood = mood)]]
    const line = this.#lines.get(uid)!
    // The node may not learn that the old connection is dead.
    const move = (): void => void [dice.chance(50) && line.cut(), this.#connect(uid)]
    if (line.session.hasEnded || dice.chance(12)) return [[`${uid} connects anew`, move]]
    const keyed = this.#letters.filter((it) => it.uid === uid && it.extra.producer !== undefined)
    if (keyed.length > 0 && dice.chance(35)) {
      const letter = dice.pick(keyed.slice(-2))
      return [[`${uid} repeats ${letter.text}`, () => this.#send(letter)]]
    }
    const again = () => ['leave', 'sub'].map((verb) => line.send(verb, { topic: group }))
    if (dice.chance(12)) return [[`${uid} leaves and comes`, again]]
    const letters = Array.from({ length: dice.pick([1, 1, 3]) }, () => this.#letter(uid))
    const write = (): void => {
      this.#letters.push(...letters)
      for (const letter of letters) this.#send(letter)
    }
    return [[`${uid} writes ${letters.map(({ text }) => text).join()}`, write]]
  }

  #letter(uid: UserId): Letter {
    const [dice, now] = [this.#dice, this.#world.time.now()]
    const text = `m${this.#count++}`
    const producer = makeProducerId(now, this.#count)
    const time = new Date(now + dice.pick([2_500, 6_000])).toISOString()
    const extra = dice.pick([{}, {}, { producer, n: 1 }, { producer, time }])
    const seq = this.#annals.messages.size
    const head = seq > 0 && dice.chance(25) ? { replace: `:${seq}` } : undefined
    return { uid, text, head, extra, attempts: [], passed: [] }
  }

  #send(letter: Letter): void {
    const { uid, text, head, extra, attempts } = letter
    const line = this.#lines.get(uid)!
    const id = line.send('pub', { topic: group, content: text, head }, extra)
    const attempt = { line, id, wasStored: this.#stored(letter).length > 0 }
    attempts.push(attempt)
    this.#sent.push({ ...attempt, letter })
  }

  #stored({ text }: Letter): (readonly [seq: number, content: string])[] {
    return [...this.#annals.messages]
      .map(([seq, { content }]) => [seq, JSON.parse(content) as string] as const)
      .filter(([, content]) => content.split(' ')[0] === text)
  }

  async wrongs(): Promise<string[]> {
    const lines = new Set(this.#letters.flatMap(({ attempts }) => attempts.map((it) => it.line)))
    const isOpen = ({ line, id }: Attempt) => !line.session.hasEnded && !line.answer(id)
    const waits = () => this.#letters.some(({ attempts }) => attempts.some(isOpen))
    for (let left = 20; left > 0 && waits(); left--) await pass(this.#world, deadlineMs)
    await pass(this.#world, 10_000) // what was scheduled goes out
    const got = new Map([...lines].map((line) => [line, line.got]))
    const found = this.#letters.flatMap((letter) =>
      this.#wrongsOf(letter, got).map((wrong) => `${letter.text} ${wrong}`),
    )
    found.push(...[...lines].flatMap((line) => this.#overtakers(line)))
    this.#sent.length = 0
    this.#letters.length = 0
    return found
  }

  /** P2. What was repeated may have been stored by another attempt: earlier, or later unless this one was accepted. */
  #overtakers(line: VirtualClient): string[] {
    const found: string[] = []
    let highest = 0
    for (const { id, letter } of this.#sent.filter((it) => it.line === line)) {
      const [seq] = this.#stored(letter)[0] ?? []
      if (seq === undefined || letter.extra.time !== undefined) continue
      const isOnly = letter.attempts.length === 1
      if (isOnly && seq < highest) found.push(`${letter.text} has overtaken message ${highest}`)
      if (isOnly || line.answer(id)?.code === 202) highest = Math.max(highest, seq)
    }
    return found
  }

  #wrongsOf(letter: Letter, got: ReadonlyMap<VirtualClient, any[]>): string[] {
    const stored = this.#stored(letter)
    if (stored.length > 1) return ['is there twice']
    const [seq, content] = stored[0] ?? []
    if (content !== undefined && !letter.passed.includes(content))
      return [`is there as ${content}, which the hook has not let in`]
    return letter.attempts.flatMap(({ line, id, wasStored }) => {
      const answers = got.get(line)!.filter(({ ctrl }) => ctrl?.id === id)
      if (answers.length === 0 && line.session.hasEnded) return []
      if (answers.length !== 1) return [`has ${answers.length} answers`]
      const { code, params = {} } = answers[0].ctrl
      if (code === 202)
        return seq !== undefined && seq === (params.seq ?? seq) ? [] : ['is not where it was said']
      if (wasStored && code === 422) return ['was stored, and its repetition is refused']
      const isFinal = code < 500 || errors[params.error as ErrorCode].definite
      const isWrong = isFinal && seq !== undefined && letter.attempts.length === 1
      return isWrong ? [`was answered ${code}, and is there`] : []
    })
  }
}

/**
 * People write, edit, schedule and repeat, while the hook before messages is slow, down, rewrites and refuses. Each message is
 * stored once at most, in its order and as the hook has let it in, and each answer tells the truth (integrating.md).
 */
export const verdicts: Tell = async ({ world, uids, clients }, dice) => {
  for (const client of clients) client.gone()
  return new Verdicts(world, dice, uids.slice(0, 2))
}
