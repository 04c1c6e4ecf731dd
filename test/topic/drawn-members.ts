import { J } from '../../src/chat/access-mode.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import type { Command } from '../../src/chat/command.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { group } from '../conformance/topic.ts'
import { alive, App, truthOf } from './drawn-links.ts'
import type { Move, Tell } from './drawn-links.ts'

/**
 * Sessions enter while their users are banned, removed, or block or delete the topic. In the end only members with J are
 * attached, the owner knows who is, and the topic is in the lists of its members alone.
 */
export const members: Tell = async ({ world, uids, clients }, dice) => {
  const [ann, ben] = [uids[0]!, uids[1]!]
  const topic = dice.chance(50) ? p2pName(ann, ben) : group
  for (const client of clients) client.gone()
  const apps = [ann, ben, ben].map(
    (uid, i) => new App(world, 1 + dice.below(3), uid, `${uid === ann ? 'ann' : 'ben'}${i}`),
  )
  let count = 0

  const moves = (): Move[] => {
    const app = alive(apps, dice, ({ uid }, node) => new App(world, node, uid, `app${++count}`))
    const ask = (what: string, command: Command): Move => [
      `${app.sid} ${what}`,
      () => app.request(topic, command),
    ]
    const isHost = topic === group && app.uid === ann
    const enter = ask('enters', { kind: 'sub' })
    const erase = ask('deletes', { kind: 'del', what: 'topic', hard: true })
    if (!app.isIn(topic)) return isHost ? [enter] : [enter, enter, erase]
    const leave = ask('leaves', { kind: 'leave', unsub: false })
    const write: Move = [`${app.sid} writes`, () => app.publish(topic, `${++count}`)]
    const give = (mode: string) => ask(`gives ${mode}`, { kind: 'set', sub: { user: ben, mode } })
    const remove = ask('removes', { kind: 'del', what: 'sub', user: ben, hard: false })
    if (isHost) return [leave, write, give('N'), give('JRWP'), give('JRWP'), remove, remove]
    const block = ask('blocks', { kind: 'set', sub: { mode: 'N' } })
    return [leave, write, erase, block, ask('quits', { kind: 'leave', unsub: true })]
  }

  const wrongs = async (): Promise<string[]> => {
    const found: string[] = []
    const { owner } = world.node(world.groupOf(topic).lead)
    for (const uid of [ann, ben]) {
      const row = await truthOf<MeRow | null>(world, topic, { kind: 'row', uid })
      const list = await truthOf<TopicName[]>(world, uid, { kind: 'list' })
      const isIn = apps.some((it) => it.uid === uid && it.isIn(topic))
      const mode = row === null ? 0 : row.acs.want & row.acs.given
      if (isIn && (mode & J) === 0) found.push(`${uid} is still attached`)
      if (isIn !== owner.reads(topic, uid)) found.push(`the owner is wrong about ${uid}`)
      if (list.includes(topic) === (row === null)) found.push(`the list of ${uid} is wrong`)
    }
    return found
  }
  return { entities: [topic, topic, topic, ann, ben], moves, wrongs }
}
