import type { TopicName } from '../ids/topic-name.ts'
import { leaveToLater } from './look.ts'
import type { NoticeLook, Sending } from './look.ts'

/**
 * Looks of one topic that wait, whatever they are about: the latest, which count if later ones are deleted meanwhile. Above:
 * earlier ones end if nobody would hear of them. Their deliveries would hold up the whole partition (P10).
 */
const maxWaiting = 16

interface Line {
  /** Messages whose readers are being found out, or get their notices, in the order in which they came. */
  readonly looks: NoticeLook[]
  /** Those that have not begun, each with what ends its wait. */
  readonly waiting: Map<NoticeLook, (isTurn: boolean) => void>
  isBusy: boolean
  isThinning: boolean
}

/** Lets the looks of each topic take place one after the other. In a large topic one may last for minutes. */
export class LookLines {
  readonly #lines = new Map<TopicName, Line>()

  /** `work` begins when the earlier looks of the topic know who must hear. Resolves when its notices have ended. */
  async inTurn(
    look: NoticeLook,
    work: (looks: readonly NoticeLook[]) => Sending,
  ): Promise<boolean> {
    const { entity: topic } = look.delivery
    const line = this.#lines.get(topic) ?? newLine()
    this.#lines.set(topic, line)
    line.looks.push(look)
    try {
      const isTurn = new Promise<boolean>((end) => line.waiting.set(look, end))
      if (!line.isBusy) beginNext(line)
      else if (!line.isThinning && line.waiting.size > maxWaiting) void thin(line)
      if (!(await isTurn)) return true
      const sending = await work(line.looks).finally(() => beginNext(line))
      return (await Promise.all(sending)).every(Boolean)
    } finally {
      line.looks.splice(line.looks.indexOf(look), 1)
      if (line.looks.length === 0) this.#lines.delete(topic)
    }
  }
}

function newLine(): Line {
  return { looks: [], waiting: new Map(), isBusy: false, isThinning: false }
}

function beginNext(line: Line): void {
  const [next] = line.waiting.keys()
  line.isBusy = next !== undefined
  if (next !== undefined) endWait(line, next, true)
}

function endWait({ waiting }: Line, look: NoticeLook, isTurn: boolean): void {
  waiting.get(look)?.(isTurn)
  waiting.delete(look)
}

/** Never rejects: a look whose message cannot be read stays, and fails in its turn. */
async function thin(line: Line): Promise<void> {
  line.isThinning = true
  const last = line.looks.at(-1)
  const early = [...line.waiting.keys()]
    .filter(({ only }) => only === undefined)
    .slice(0, -maxWaiting)
  const isSpare = async (look: NoticeLook): Promise<boolean> =>
    (await look.worth()) === null || (line.waiting.has(look) && leaveToLater(look, early))
  for (const look of early) if (await isSpare(look).catch(() => false)) endWait(line, look, false)
  line.isThinning = false
  // Those that came meanwhile may have filled the partition, and then no further one comes.
  if (line.looks.at(-1) !== last && line.waiting.size > maxWaiting) await thin(line)
}
