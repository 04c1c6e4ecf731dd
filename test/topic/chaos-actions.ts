import { kindOf, meTopic } from '../../src/ids/topic-name.ts'
import { listen } from './chaos-channel.ts'
import type { ChaosRun } from './chaos-run.ts'
import { kickInTheMiddle, manage, pileUp, takeReading } from './chaos-kicks.ts'
import { browse, react } from './chaos-pages.ts'
import { deleteSome, edit, produce, publish, schedule } from './chaos-publishes.ts'
import type { Dice } from './chaos-time.ts'

/** Something that clients do, and how often. */
export type Action = (run: ChaosRun, dice: Dice) => void

const enter = { kind: 'sub', get: { what: ['desc'] } } as const

function join(run: ChaosRun, dice: Dice): void {
  const client = dice.pick(run.living)
  const topic = dice.pick(run.topicsOf(client.uid))
  if (client.stay(topic) === undefined || dice.chance(20)) client.send(topic, enter)
  if (dice.chance(5)) client.send(topic, enter)
}

function leave(run: ChaosRun, dice: Dice): void {
  const [client, topic] = run.attached(dice)
  const unsub = kindOf(topic) === 'grp' && dice.chance(20)
  if (unsub) run.truth.leavers.add(`${client?.uid} ${topic}`)
  client?.send(topic, { kind: 'leave', unsub })
}

function note(run: ChaosRun, dice: Dice): void {
  const [client, topic] = run.attached(dice)
  const top = run.truth.messages(topic).size
  if (client === undefined || top === 0) return
  client.send(topic, { kind: 'note', what: dice.pick(['read', 'recv']), seq: 1 + dice.below(top) })
}

function history(run: ChaosRun, dice: Dice): void {
  const client = dice.pick(run.living)
  const topic = dice.pick(run.topicsOf(client.uid))
  const what = dice.chance(70) ? (['data'] as const) : (['desc', 'sub', 'data', 'del'] as const)
  if (!client.historic)
    return void client.send(topic, { kind: 'get', query: { what: ['desc', 'sub'] } })
  const query = { what, data: { limit: 1 + dice.below(30) } }
  if (client.stay(topic) === undefined) client.send(topic, { kind: 'sub', get: query })
  else client.send(topic, { kind: 'get', query })
}

function remove(run: ChaosRun, dice: Dice): void {
  const [client, topic] = run.attached(dice)
  if (client !== undefined) deleteSome(run, dice, client, topic)
}

function vanish(run: ChaosRun, dice: Dice): void {
  const client = dice.pick(run.living)
  if (run.living.length > 2) client.leaveForGood()
}

export function arrive(run: ChaosRun, dice: Dice): void {
  if (run.living.length > run.crowd || run.world.living.length === 0) return
  const client = run.client(dice.pick(run.uids), dice.pick(run.world.living))
  client.historic = dice.chance(20)
  if (dice.chance(50)) client.send(meTopic(client.uid), enter)
  for (const topic of run.topicsOf(client.uid)) {
    if (!dice.chance(70)) continue
    const top = run.truth.messages(topic).size
    // Some come back, and say what they have.
    const cursor = dice.chance(40) && top > 0 ? Math.max(0, top - dice.below(60)) : undefined
    client.send(topic, enter, () => {}, cursor)
  }
}

/** Reads nothing for a while, and then again. */
function dawdle(run: ChaosRun, dice: Dice): void {
  const client = dice.pick(run.living)
  client.isSlow = true
  run.world.time.after(dice.below(3_000), () => client.ease())
}

/** Out and in again, with what it has. */
function resume(run: ChaosRun, dice: Dice): void {
  const [client, topic] = run.attached(dice)
  const stay = client?.stay(topic)
  if (client === undefined || stay === undefined) return
  const cursor = stay.seqs.at(-1) ?? stay.from ?? undefined
  client.send(topic, { kind: 'leave', unsub: false }, (code) => {
    if (code < 400) client.send(topic, enter, () => {}, cursor)
  })
}

/** A session asks to enter, and its client does not wait for the answer. */
function giveUp(run: ChaosRun, dice: Dice): void {
  const client = run.client(dice.pick(run.uids), dice.pick(run.world.living))
  client.send(dice.pick([meTopic(client.uid), ...run.topicsOf(client.uid)]), enter)
  run.world.time.after(dice.below(100), () => client.leaveForGood())
}

export type Actions = readonly (readonly [weight: number, action: Action])[]

export const actions: Actions = [
  [30, publish],
  [20, produce],
  [14, join],
  [5, leave],
  [8, note],
  [8, history],
  [2, remove],
  [4, manage],
  [4, kickInTheMiddle],
  [4, takeReading],
  [3, vanish],
  [6, arrive],
  [4, dawdle],
  [3, resume],
]

export const crampedActions: Actions = [
  ...actions,
  [5, browse],
  [4, react],
  [6, remove],
  [3, pileUp],
  [4, edit],
  [3, schedule],
  [3, listen],
  [4, giveUp],
]
