import { expect, test } from 'vitest'
import { publishAs } from '../../src/api/acting.ts'
import type { Command } from '../../src/chat/command.ts'
import type { Topics } from '../../src/edge/topics.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import { Scene } from '../conformance/topic.ts'

const block: Command = { kind: 'sub', mode: 'N' }
const leave: Command = { kind: 'leave', unsub: true }

test.for<[string, Command[], number]>([
  ['does nothing', [], 202],
  ['blocks the other', [block], 403],
  ['blocks the other and leaves', [block, leave], 403],
])('a user %s while a program begins a chat in their name', async ([, commands, code]) => {
  const { world, clients } = await Scene.make({ nodes: 1, owner: 1, place: () => 1 }, 2)
  const [ann, pest] = [clients[0]!, clients[1]!]
  const chat = p2pName(ann.uid, pest.uid)
  const { hub } = world.node(1)
  const [asked, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const topics: Pick<Topics, 'act' | 'ask'> = {
    act: (...request) => hub.act(...request),
    async ask(...question) {
      const answer = await hub.ask(...question)
      asked.resolve()
      await done.promise
      return answer
    },
  }
  const user = { uid: ann.uid, serial: ann.serial, level: 'auth' } as const
  const text = { head: null, content: '"hi"', hash: 1, noecho: false }
  const sent = publishAs(topics, user, 'api', chat, {
    kind: 'pub',
    producer: 'p',
    n: 1,
    ...text,
  }).then(
    (result) => result.code,
    (problem: { status: number }) => problem.status,
  )
  await world.settle()
  await asked.promise
  for (const command of commands) expect(await ann.ask(chat, command)).toMatchObject({ code: 200 })
  done.resolve()
  await world.settle()
  expect(await sent).toBe(code)
  const isBlocked = hub.ask(chat, { kind: 'blocks', uid: ann.uid })
  await world.settle()
  expect(await isBlocked).toBe(code === 403)
})
