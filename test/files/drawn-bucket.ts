import type { FilesDeps } from '../../src/files/files.ts'
import { objectKey } from '../../src/files/s3-store.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { pass } from '../topic/drawn-links.ts'
import type { Move } from '../topic/drawn-links.ts'
import type { WorldNode } from '../topic/world.ts'
import type { DrawnFiles } from './drawn-files.ts'
import type { Ledger } from './drawn-ledger.ts'
import { ChangingNodes } from './drawn-members.ts'
import { nodes } from './drawn-nodes.ts'
import { BucketFailed } from './memory-bucket.ts'
import type { Line } from './memory-bucket.ts'

/** When the bucket carries a request out, and when the node hears of it or gives up, ms. */
const moods = {
  'is well': { actsMs: 0, endsMs: 0, fails: false },
  'is slow': { actsMs: 400, endsMs: 900, fails: false },
  'is down': { actsMs: null, endsMs: 50, fails: true },
  'loses its answers': { actsMs: 0, endsMs: 600, fails: true },
  'acts when nobody waits any more': { actsMs: 3_000, endsMs: 600, fails: true },
}
type Mood = keyof typeof moods

/** Longer than the owner of a partition waits between two lists, ms. */
const listMs = 7 * 3_600_000

/** The same nodes keep their files in a bucket, which has bad days. */
export class BucketNodes extends ChangingNodes {
  readonly #objects = new Map<string, Buffer>()
  #mood: Mood = 'is well'
  #moodEnds = 0
  /** Of the monotonic clocks of the rooms. */
  #aheadMs = 0

  protected override moves(story: DrawnFiles): Move[] {
    if (this.dice.chance(30)) return super.moves(story)
    const ms = this.dice.pick([300, 1_500, 4_000])
    return (Object.keys(moods) as Mood[]).map((mood) => [
      `the bucket ${mood} for ${ms}`,
      () => ([this.#mood, this.#moodEnds] = [mood, this.world.time.monotonic() + ms]),
    ])
  }

  /** What was a file goes within a few rounds. What a failed upload has left goes with the next list. */
  protected override async wrongs(ledger: Ledger): Promise<string[]> {
    const stays = (files: readonly FileId[]) =>
      files.filter((it) => this.#objects.has(this.#keyOf(it)))
    const ended = stays([...ledger.ended])
    const strays = this.#strays(
      [...ledger.manifests].flatMap(([file, it]) => (it.isTakenDown ? [] : [file])),
    )
    if (ended.length > 0) await pass(this.world, 5_000)
    const found = stays(ended).map((file) => `${file} has ended, and is in the bucket`)
    if (strays.some((key) => this.#objects.has(key))) {
      this.#aheadMs += listMs
      await pass(this.world, 2_500)
    }
    found.push(
      ...strays.filter((key) => this.#objects.has(key)).map((key) => `${key} stays for ever`),
    )
    return [...found, ...(await super.wrongs(ledger))]
  }

  override wrongCopies(kept: readonly FileId[], { ended }: Ledger): string[] {
    const wrong = [
      ...kept.filter((file) => !this.#objects.has(this.#keyOf(file))),
      ...[...ended].filter((file) => this.#objects.has(this.#keyOf(file))),
    ]
    const stored = nodes.flatMap((node) => this.onDisk(node))
    return [
      ...wrong.map((file) => `the bucket is wrong about ${file}`),
      ...stored.map((it) => `a disk has ${it}`),
    ]
  }

  protected override changed(
    node: WorldNode,
    usual: FilesDeps,
    isOver: () => boolean,
  ): Partial<FilesDeps> {
    const { time } = this.world
    const line: Line = (request) =>
      new Promise((resolve, reject) => {
        if (isOver()) return
        const mood = time.monotonic() < this.#moodEnds ? this.#mood : 'is well'
        const { actsMs, endsMs, fails } = moods[mood]
        let answer: ReturnType<typeof request>
        if (actsMs !== null) time.after(actsMs, () => (answer = request(this.#objects)))
        node.timers.after(endsMs, () => (fails ? reject(new BucketFailed(mood)) : resolve(answer)))
      })
    const s3 = { endpoint: 'memory', accessKeyId: '', secretAccessKey: '', line }
    const clock = { now: () => node.clock.now(), monotonic: () => time.monotonic() + this.#aheadMs }
    return { ...super.changed(node, usual, isOver), s3, clock, incarnations: () => ['disk'] }
  }

  /** The objects of other files than these. */
  #strays(files: readonly FileId[]): string[] {
    const keys = new Set(files.map((file) => this.#keyOf(file)))
    return [...this.#objects.keys()].filter((key) => key.includes('/') && !keys.has(key))
  }

  #keyOf(file: FileId): string {
    return objectKey(this.world.groupOf(file).id, file)
  }
}
