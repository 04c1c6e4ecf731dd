import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { group, Scene } from '../conformance/topic.ts'
import { LateLinks } from './late-links.ts'

type Change = (ben: string, cem: string) => Command
const name =
  (fn: string): Change =>
  () => ({ kind: 'set', desc: { public: { fn } } })
const give =
  (whom: 0 | 1, mode: string): Change =>
  (...users) =>
    ({ kind: 'set', sub: { user: users[whom], mode } }) as Command
const want: Change = () => ({ kind: 'set', sub: { mode: 'JRWPASO' } })
const enter =
  (more = {}): Change =>
  () => ({ kind: 'sub', ...more })
const remove: Change = (user) => ({ kind: 'del', what: 'sub', user }) as Command

test.for([
  ['the same thing', [name('one')], [name('two')], [503, 200]],
  ['the same member', [give(0, 'JRW')], [remove], [503, 200]],
  ['the same rights by a `{sub}`', [want], [enter({ mode: 'JRO' })], [503, 200]],
  ['nothing by a `{sub}`', [want], [enter()], [200, 200]],
  ['another member', [give(0, 'JRW')], [give(1, 'JR')], [200, 200]],
  ['nothing', [name('one'), name('two')], [], [200, 200]],
] as const)(
  'changes wait at the last owner of a topic, and the next one has changed %s',
  async ([, early, later, codes]) => {
    const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 3 }, 3)
    const [ann, ben, cem] = [clients[0]!, clients[1]!, clients[2]!]
    const send = (change: Change) => ann.send(group, change(ben.uid, cem.uid))
    const late = new LateLinks(world)
    late.hold(3, 1)
    const ids = early.map(send)
    await world.settle(10)
    world.groupOf(group).elect(2)
    await world.settle(100)
    ids.push(...later.map(send))
    await world.settle(100)
    late.release(3, 1)
    await world.settle(1_000)
    expect(ids.map((id) => ann.answer(id).code)).toEqual(codes)
  },
)
