import { expect, test } from 'vitest'
import { maxRemembered, OwnChats } from '../../src/goim/own-chats.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { DataObject, ProtocolServices } from '../../src/session/client-protocol.ts'
import type { TranslatedClient } from '../../src/session/translated-client.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const [ann, ben] = [1n, 2n].map(userIdFromBigInt) as [UserId, UserId]

test('an owner that does not answer is asked again: what was missed comes without a next message', async () => {
  const time = new VirtualTime(1e12)
  const row = { touched: 1e12, seq: 5, recv: 3 }
  const answers = [undefined, [p2pName(ann, ben)], undefined, row, row]
  const codes = [503, 200]
  const cursors: unknown[] = []
  const client = {
    paysForQuestions: async () => {},
    isOpen: true,
    request: (_verb: string, _body: object, answered: (ctrl: object) => void, extra: object) => {
      cursors.push(extra)
      answered({ code: codes.shift() })
    },
  } as unknown as TranslatedClient
  const services = {
    timers: time,
    clock: time,
    topics: { ask: async () => answers.shift() },
  } as unknown as ProtocolServices
  await new OwnChats(client, services, ben).catchUp()
  for (let second = 0; second < 5; second++) {
    time.advance(1_000)
    await new Promise((resolve) => setImmediate(resolve))
  }
  expect(cursors).toEqual([
    { cursor: 3, attachOnly: true },
    { cursor: 3, attachOnly: true },
  ])
})

test.each([
  [maxRemembered - 1, 4],
  [maxRemembered, 0],
])(
  'with %i other chats, one whose received mark is lost goes on behind %i',
  async (more, cursor) => {
    const time = new VirtualTime(1e12)
    const cursors: unknown[] = []
    const client = {
      paysForQuestions: async () => {},
      request: (_verb: string, _body: object, _answered: unknown, extra: object) =>
        cursors.push(extra),
    } as unknown as TranslatedClient
    const topics = { ask: async () => ({ touched: 1e12, seq: 5, recv: 0 }) }
    const services = { timers: time, clock: time, topics } as unknown as ProtocolServices
    const chats = new OwnChats(client, services, ben)
    for (const topic of [ann, ...Array.from({ length: more }, (_, n) => `usr${n}`)]) {
      chats.received({ topic, seq: 4 } as DataObject)
    }
    chats.heard(ann, 5)
    await new Promise((resolve) => setImmediate(resolve))
    expect(cursors).toEqual([{ cursor, attachOnly: true }])
  },
)
