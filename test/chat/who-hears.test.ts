import { expect, test } from 'vitest'
import { P, R, W, modeText } from '../../src/chat/access-mode.ts'
import type { Command } from '../../src/chat/command.ts'
import type { PresEvent } from '../../src/chat/event.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { anna, ben, chat, people, pub, team } from './world.ts'
import type { World } from './world.ts'

/** Anna has written a message that Ben has not read. */
function talk(where: 'grp' | 'chn' | 'p2p'): [World, TopicName] {
  const w = people()
  const topic = where === 'p2p' ? chat : team
  const desc = { defacs: { auth: 'JRWPS' } }
  w.run(anna, topic, where === 'p2p' ? { kind: 'sub' } : { kind: 'sub', create: where, desc })
  w.run(ben, topic, { kind: 'sub' })
  w.run(anna, topic, pub('hi'))
  w.told.clear()
  return [w, topic]
}

type Deed = (w: World, topic: TopicName) => unknown
const by =
  (uid: typeof anna, command: Command): Deed =>
  (w, topic) =>
    w.run(uid, topic, command)
const reactions = [{ uid: ben, val: '👍' }]
const deeds = {
  publish: by(anna, pub('more')),
  read: by(ben, { kind: 'note', what: 'read', seq: 1 }),
  pin: by(anna, { kind: 'set', aux: { pins: [1] } }),
  react: by(ben, { kind: 'set', react: { seq: 1, val: '👍' } }),
  delete: by(anna, { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true }),
  erase: (w, topic) => w.ask(topic, { kind: 'erase', seq: 1, admin: 'kim' }),
  import: (w, topic) => w.ask(topic, { kind: 'import-reactions', seq: 1, reactions }),
  call(w, topic) {
    w.run(anna, topic, pub('', { head: '{"webrtc":"started"}' }))
    w.run(ben, topic, { kind: 'note', what: 'call', event: 'hang-up', seq: 2 })
  },
} satisfies Record<string, Deed>

function newsOf(deed: keyof typeof deeds, where: Parameters<typeof talk>[0]): PresEvent[] {
  const [w, topic] = talk(where)
  deeds[deed](w, topic)
  const news = (w.told.get(topic) ?? []).filter((event) => event.kind === 'pres')
  expect(news).not.toEqual([])
  return news
}

test.for(Object.keys(deeds) as (keyof typeof deeds)[])(
  '%s: only who may read hears of it, and on me only who has not muted the topic',
  (deed) => {
    for (const { to, needs } of newsOf(deed, 'p2p')) {
      expect(modeText(needs & (R | P))).toBe(to === 'watchers' ? 'RP' : 'R')
    }
  },
)

test.for(['react', 'delete', 'import'] as const)(
  '%s: a channel does not tell who it was',
  (deed) => {
    const isNamed = (where: 'grp' | 'chn') => newsOf(deed, where).some((it) => it.act ?? it.src)
    expect([isNamed('grp'), isNamed('chn')]).toEqual([true, false])
  },
)

test.each([
  ['JRP', 1],
  ['JWP', 0],
  ['JRW', 0],
  ['RWP', 0],
])('a member with %s gets %i notices of a message', (mode, count) => {
  const [w] = talk('grp')
  w.run(anna, team, { kind: 'set', sub: { user: ben, mode } })
  const answer = w.ask(team, { kind: 'notice-readers', seq: 1, from: anna })
  expect(answer).toHaveProperty('readers.length', count)
})

test('a writer with a new name is introduced to who may write in a channel, and so not to its readers', () => {
  const [w] = talk('chn')
  w.run(ben, ben, { kind: 'set', desc: { public: { fn: 'Benjamin' } } })
  const { events } = w.run(ben, team, pub('hi'))
  expect(events).toContainEqual(expect.objectContaining({ what: 'upd', src: ben, needs: R | W }))
})
