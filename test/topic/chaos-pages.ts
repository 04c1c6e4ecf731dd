import type { SessionId } from '../../src/chat/command.ts'
import type { ServerMessage } from '../../src/edge/server-message.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { ChaosClient } from './chaos-client.ts'
import type { ChaosRun } from './chaos-run.ts'
import type { Dice } from './chaos-time.ts'

/** One request for the messages [since, before), and those that have come. */
interface Page {
  readonly since: number
  readonly before: number
  readonly seqs: number[]
}

/** Asks for several pages of history at once. They do not overlap, and end before the live messages, so each message shows its page. */
class Pager extends ChaosClient {
  override historic = true
  readonly pages = new Map<string, Page>()
  /** Called when the last page has ended, with the code of each. */
  ended: (codes: ReadonlyMap<string, number>) => void = () => {}
  readonly #codes = new Map<string, number>()

  override deliver(frame: ServerMessage): boolean {
    const { data, ctrl } = JSON.parse(frame.json)
    if (!super.deliver(frame)) return false
    for (const { since, before, seqs } of this.pages.values())
      if (data?.seq >= since && data.seq < before) seqs.push(data.seq)
    if (!this.pages.has(ctrl?.id)) return true
    this.#codes.set(ctrl.id, ctrl.code)
    if (this.#codes.size === this.pages.size) this.ended(this.#codes)
    return true
  }
}

/** A new session reads history, perhaps slowly, and goes. */
export function browse(run: ChaosRun, dice: Dice): void {
  const { world, truth } = run
  const uid = dice.pick(run.uids)
  const topic = dice.pick(run.topicsOf(uid))
  const sid: SessionId = `p${dice.below(2 ** 30)}`
  const pager = new Pager(world, dice.pick(world.living), uid, sid, truth)
  const top = truth.messages(topic).size
  const withReactions = dice.chance(50)
  pager.send(topic, { kind: 'sub' }, (code) => {
    if (code >= 300 || top === 0) return world.time.soon(() => pager.leaveForGood())
    for (let before = top + 1; before > 1 && pager.pages.size < 12;) {
      const since = Math.max(1, before - 1 - dice.below(60))
      const query = { what: ['data'], data: { since, before, limit: 100 }, withReactions } as const
      pager.pages.set(pager.send(topic, { kind: 'get', query }).id, { since, before, seqs: [] })
      before = since
    }
    pager.isSlow = dice.chance(30)
    world.time.after(dice.below(1_000), () => pager.ease())
  })
  pager.ended = (codes) => {
    for (const [id, page] of pager.pages) checkPage(run, pager, topic, page, codes.get(id)! < 300)
    world.time.soon(() => pager.leaveForGood())
  }
  run.visitors.push(pager)
}

/** Messages come newest first, and once. An answer that ends well has all that are not deleted. */
function checkPage(
  { truth }: ChaosRun,
  pager: Pager,
  topic: TopicName,
  { since, before, seqs }: Page,
  isComplete: boolean,
): void {
  const wrong = (what: string): void =>
    truth.wrong(`${pager.sid}: [${since}, ${before}) of ${topic} ${what}: ${seqs.join(' ')}`)
  if (seqs.some((seq, i) => seq >= (seqs[i - 1] ?? Infinity))) wrong('is out of order')
  if (!isComplete || truth.leavers.has(`${pager.uid} ${topic}`)) return
  for (let seq = since; seq < before; seq++)
    if (!seqs.includes(seq) && !truth.isDeleted(pager.uid, topic, seq)) return wrong(`lacks ${seq}`)
}

/** Reactions travel with pages, and wait with them. */
export function react(run: ChaosRun, dice: Dice): void {
  const [client, topic] = run.attached(dice)
  const seq = run.truth.messages(topic).size - dice.below(10)
  if (seq > 0) client?.send(topic, { kind: 'set', react: { seq, val: dice.pick(['👍', '👎']) } })
}
