import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Ajv } from 'ajv'
import { onTestFinished, vi } from 'vitest'
import { Hub } from '../../src/edge/hub.ts'
import { HttpSender } from '../../src/hooks/http-sender.ts'
import type { HttpAnswer } from '../../src/hooks/http-sender.ts'
import { deliverySideOf } from '../../src/node/delivery-side.ts'
import type { DeliverySide, DeliverySideDeps } from '../../src/node/delivery-side.ts'
import { Courier } from '../../src/partition/courier.ts'
import { sentOf } from '../../src/push/push-way.ts'
import { WebPush } from '../../src/push/web-push.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import type { Dice } from './chaos-time.ts'
import { pass } from './drawn-links.ts'
import type { Move } from './drawn-links.ts'
import type { World } from './world.ts'

/** A request that has left the cluster. */
export interface Outward {
  readonly id: string
  readonly type: string
  readonly data: any
  /** The program has stored it, though its answer may be lost. */
  readonly isTaken: boolean
}

/** `web`: push to servers that users have named. */
type Way = 'hooks' | 'push' | 'web'

const secret = `whsec_${'A'.repeat(43)}=`
const moods = ['well', 'slow', 'down', 'down', 'moody', 'mute'] as const
/** Longer than the longest pauses of a sender together, ms. */
const patienceMs = 200_000
const parkedMs = 130_000

/** Hooks or push as each node wires them, and the program of the operator that gets their requests. */
export class Outside {
  readonly #world: World
  readonly #dice: Dice
  readonly #option: Way
  readonly #sides = new Map<number, { side: DeliverySide; hearers: readonly unknown[] }>()
  readonly #errors: string[] = []
  #mood: (typeof moods)[number]
  /** When a node has last forgotten the notices that it had parked. */
  forgotAt = 0
  /** When push last got no answer from each entity. */
  readonly silentAt = new Map<string, number>()

  constructor(world: World, dice: Dice, option: Way, hear: (it: Outward) => void) {
    this.#world = world
    this.#dice = dice
    this.#option = option
    this.#mood = dice.pick(moods)
    const post = vi.spyOn(HttpSender.prototype, 'post').mockClear()
    onTestFinished(() => post.mockRestore())
    const answer = async (request: Omit<Outward, 'isTaken'>): Promise<HttpAnswer> => {
      const mood = this.#mood === 'moody' ? dice.pick(moods) : this.#mood
      const isTaken = mood !== 'down'
      hear({ ...request, isTaken })
      const ms = mood === 'slow' || mood === 'mute' ? dice.pick([300, 3_000, 9_000]) : 1
      await new Promise<void>((resolve) => world.time.after(ms, resolve))
      if (mood === 'mute') throw new Error('no answer')
      return { status: isTaken ? 200 : 503, retryAfterMs: null, body: '' }
    }
    post.mockImplementation((_url, { headers, body }) =>
      answer({ ...JSON.parse(String(body)), id: headers['webhook-id'] }),
    )
    // Nothing is encrypted, and each notice that waits is in the way of others.
    const isWeb = option === 'web'
    const spies = [
      vi.spyOn(WebPush.prototype, 'takes').mockReturnValue(true),
      vi.spyOn(Courier.prototype, 'isHeldUp', 'get').mockClear().mockReturnValue(isWeb),
      vi
        .spyOn(WebPush.prototype, 'send')
        .mockImplementation((user, device, notice) =>
          answer({ id: '', type: '', data: { user, device, notice } }).then(sentOf),
        ),
    ]
    onTestFinished(() => spies.forEach((spy) => spy.mockRestore()))
    for (const { index } of world.nodes) this.#start(index)
    world.onRestart.push(({ index }) => this.#start(index))
  }

  moves(): Move[] {
    const [mood, node] = [this.#dice.pick(moods), 1 + this.#dice.below(3)]
    const change: Move = [`the program is ${mood}`, () => (this.#mood = mood)]
    return [change, change, change, [`node ${node} begins anew`, () => this.#start(node)]]
  }

  /** Sometimes the program stays as it is for the next round. Otherwise it is well until it has all that waits. */
  async recovers(): Promise<boolean> {
    if (this.#mood !== 'well' && this.#dice.chance(40)) return false
    const before = this.#mood
    this.#mood = 'well'
    for (let ms = 0; ms < patienceMs && this.#waiting > 0; ms += 500) await pass(this.#world, 500)
    if (this.#option === 'web') await pass(this.#world, parkedMs)
    if (this.#waiting > 0) this.#errors.push('deliveries wait for ever')
    this.#mood = before
    return true
  }

  wrongs(): string[] {
    return this.#errors
  }

  get #waiting(): number {
    const world = this.#world
    return world.groups
      .slice(1)
      .flatMap(({ id, lead }) => world.node(lead).partition(id).deliveries?.status ?? [])
      .reduce((sum, { waiting }) => sum + waiting, 0)
  }

  /** The node forgets all that hooks and push had in memory, and its partitions have a new term. */
  #start(index: number): void {
    const world = this.#world
    const { topics, outside } = world.node(index)
    const { hub, owner, overhearers } = topics
    hub.askIfReadable = (...question) => {
      const asked = Hub.prototype.askIfReadable.apply(hub, question)
      void asked.then((it) => it === undefined && this.silentAt.set(question[0], world.time.now()))
      return asked
    }
    const { side: before, hearers = [] } = this.#sides.get(index) ?? {}
    const others = overhearers.filter((it) => !hearers.includes(it))
    overhearers.splice(0, Infinity, ...others)
    const folder = mkdtempSync(join(tmpdir(), 'flotilla-outside-'))
    const path = join(folder, 'settings.json')
    const part = { hooks: 'after', push: 'webhook', web: 'web' }[this.#option]
    const settings = { [part]: { url: 'http://127.0.0.1/', secret } }
    const option = this.#option === 'hooks' ? 'hooks' : 'push'
    writeFileSync(path, JSON.stringify(settings), { mode: 0o600 })
    const times = { 'idle-timeout-ms': 2_000, 'presence-grace-ms': 1_000, 'delivery-keep-s': 1e6 }
    const options = { hooks: '', push: '', [option]: path, 'delivery-keep-bytes': 1e9 }
    const error = (facts: object, says: string) =>
      void this.#errors.push(`${says}: ${JSON.stringify(facts)}`)
    const logger = { ...silentLogger, error, child: () => logger }
    const system = {
      clock: world.node(index).clock,
      timers: world.node(index).timers,
      logger,
      metrics: noMetrics,
    }
    const node = { ...system, random: this.#dice, keys: { pushKey: Buffer.alloc(32, 1) } }
    const config = { options: { ...options, ...times } }
    const deps = { config, node, hub, owner, overhearers, partitions: world.partitions }
    // To compile the schema of the settings would take as long as the story.
    const check = vi.spyOn(Ajv.prototype, 'validate').mockReturnValue(true)
    const side = deliverySideOf(deps as unknown as DeliverySideDeps)
    check.mockRestore()
    rmSync(folder, { recursive: true })
    this.#sides.set(index, { side, hearers: overhearers.slice(others.length) })
    outside.deliveries = side.options
    for (const group of world.groups)
      if (group.lead === index && !group.isOrphan) group.elect(index)
    before?.close()
    if (this.#option === 'web') this.forgotAt = world.time.now()
  }
}
