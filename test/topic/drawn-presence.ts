import type { Command } from '../../src/chat/command.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import { App, pass } from './drawn-links.ts'
import type { Move, Tell } from './drawn-links.ts'

/** News wait so long for a list, ms. A later list may undo them (protocol.md 6.2). */
const listMs = 2_000

/** Believes what comes last. */
class Onlooker extends App {
  /** Who is online, on `me` and in the group. Nothing where the list has failed, or came too late. */
  readonly lists = new Map<string, Map<string, boolean>>()
  readonly #enteredAt = new Map<string, number>()

  protected override take({ pres, meta, ctrl }: any, asked: Command | undefined): void {
    if (asked?.kind === 'sub' && ctrl?.code === 200) {
      this.lists.set(ctrl.topic, new Map())
      this.#enteredAt.set(ctrl.topic, this.now)
    }
    if (ctrl?.code >= 500) this.lists.delete(ctrl.topic)
    if (meta !== undefined && this.now - this.#enteredAt.get(meta.topic)! >= listMs)
      this.lists.delete(meta.topic)
    for (const row of meta?.sub ?? [])
      this.lists.get(meta.topic)?.set(row.topic ?? row.user, row.online === true)
    if (pres?.what === 'on' || pres?.what === 'off')
      this.lists.get(pres.topic)?.set(pres.src, pres.what === 'on')
  }
}

/** Sessions of two users come and go. In the end each shows as online just those who are there. */
export const presence: Tell = async ({ world, uids, clients }, dice) => {
  const [ann, ben] = [uids[0]!, uids[1]!]
  const chat = p2pName(ann, ben)
  await clients[0]!.sub(chat)
  for (const client of clients) client.gone()
  await pass(world, 2_000)
  let count = 0
  const begin = (uid: UserId) =>
    new Onlooker(world, 1 + dice.below(3), uid, `${uid === ann ? 'ann' : 'ben'}${count++}`)
  const apps = [ann, ann, ben, ben].slice(dice.below(2), 3 + dice.below(2)).map(begin)

  const moves = (): Move[] => {
    const at = dice.below(apps.length)
    const app = apps[at]!
    const place = dice.chance(50) ? group : meTopic(app.uid)
    const name = place === group ? 'the group' : 'me'
    const turn: Move = app.isIn(place)
      ? [`${app.sid} leaves ${name}`, () => app.leave(place)]
      : [
          `${app.sid} enters ${name}`,
          () => app.request(place, { kind: 'sub', get: { what: ['sub'] } }),
        ]
    const end: Move = [`${app.sid} ends`, () => [app.gone(), (apps[at] = begin(app.uid))]]
    return app.hasEnded ? [end] : [turn, turn, turn, turn, turn, end]
  }

  const isAt = (topic: TopicName, uid?: UserId) =>
    apps.some((it) => it.isIn(topic) && (uid ?? it.uid) === it.uid)
  const wrongsOf = (app: Onlooker): string[] => {
    const other = app.uid === ann ? ben : ann
    const truths = [
      [meTopic(app.uid), 'me', other, isAt(meTopic(other))],
      [meTopic(app.uid), 'me', group, isAt(group)],
      [group, group, other, isAt(group, other)],
    ] as const
    return truths.flatMap(([topic, name, src, isOnline]) => {
      const list = app.isIn(topic) ? app.lists.get(name) : undefined
      if (list === undefined || (list.get(src) === true) === isOnline) return []
      return [`${app.sid} shows ${src} as ${isOnline ? 'offline' : 'online'} in ${name}`]
    })
  }
  const wrongs = async () => apps.flatMap(wrongsOf)
  return { entities: [group, group, chat, chat, ann, ben], moves, wrongs }
}
