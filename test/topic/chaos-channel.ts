import type { ServerMessage } from '../../src/edge/server-message.ts'
import { ChaosClient } from './chaos-client.ts'
import type { ChaosRun } from './chaos-run.ts'
import type { Dice } from './chaos-time.ts'

/** A session of the user who only reads the channel, by its `chn` name. */
class Listener extends ChaosClient {
  override asChan = true
  /** True once a frame has told it who has written something, or who is there. */
  hasSeenOthers = false

  override deliver(frame: ServerMessage): boolean {
    const { data, info, pres } = JSON.parse(frame.json)
    this.hasSeenOthers ||= data?.from !== undefined || info !== undefined || pres?.what === 'on'
    return super.deliver(frame)
  }
}

/** A reader comes to the channel, perhaps with a cursor, reads slowly for a while, and goes or stays. */
export function listen(run: ChaosRun, dice: Dice): void {
  const { world, truth, channel, channelReader } = run
  if (channel === undefined) return
  const sid = `c${run.listeners.length}`
  const listener = new Listener(world, dice.pick(world.living), channelReader, sid, truth)
  run.listeners.push(listener)
  const top = truth.messages(channel).size
  const cursor = dice.chance(50) ? Math.max(0, top - dice.below(60)) : undefined
  listener.send(channel, { kind: 'sub', get: { what: ['desc'] } }, () => {}, cursor)
  world.time.after(dice.below(1_000), () => (listener.isSlow = dice.chance(30)))
  world.time.after(1_000 + dice.below(1_000), () => {
    listener.ease()
    if (dice.chance(50)) listener.leaveForGood()
  })
}

export function checkAnonymous({ listeners, truth }: ChaosRun): void {
  for (const listener of listeners) {
    if (listener instanceof Listener && listener.hasSeenOthers)
      truth.wrong(`${listener.sid} reads a channel, and was told of its members`)
  }
}
