import { expect, test } from 'vitest'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { bodies, decodeBody, encodeBody } from '../../src/kim/bodies.ts'
import { Groups } from '../../src/kim/groups.ts'
import type { KimHistory } from '../../src/kim/history.ts'
import type { KimClientDeps } from '../../src/kim/results.ts'
import type { TranslatedClient } from '../../src/session/translated-client.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

test('a member whose invitation got no answer is invited again', async () => {
  const [ann, ben, carl] = [1, 2, 3].map((n) => userIdFromHalves(1, n)) as [UserId, UserId, UserId]
  const accounts = new Map([
    ['ben', ben],
    ['carl', carl],
  ])
  const time = new VirtualTime()
  const invited: string[] = []
  const client = {
    paysForQuestions: async () => {},
    isOpen: true,
    async ask(verb: string, { sub }: { sub?: { user: string } }) {
      if (verb === 'sub') return { code: 200, topic: 'grpLunch' }
      invited.push(sub!.user)
      return { code: invited.length === 1 ? 503 : 200 }
    },
  } as unknown as TranslatedClient
  const deps = {
    timers: time,
    accounts: { userOf: async (name: string) => accounts.get(name) ?? null },
  } as unknown as KimClientDeps
  const history = { made() {} } as unknown as KimHistory
  const groups = new Groups(client, deps, history, ann)
  const group = {
    name: 'Lunch',
    avatar: '',
    introduction: '',
    owner: 'ann',
    members: ['ben', 'carl'],
  }
  const made = await groups.carryOut('chat.group.create', encodeBody(bodies.newGroup, group))
  expect(decodeBody(bodies.group, made!.body!)).toEqual({ groupId: 'grpLunch' })
  expect(invited).toEqual([ben, carl])
  time.advance(2_000)
  expect(invited).toEqual([ben, carl, ben])
})

test('thousands of members that do not exist are not all looked for', async () => {
  let asked = 0
  const userOf = async (): Promise<null> => {
    asked++
    return null
  }
  const deps = { accounts: { userOf } } as unknown as KimClientDeps
  const client = { paysForQuestions: async () => {} } as unknown as TranslatedClient
  const groups = new Groups(client, deps, {} as KimHistory, userIdFromHalves(1, 1))
  const members = Array.from({ length: 8_000 }, (_, n) => String(n))
  const made = await groups.carryOut('chat.group.create', encodeBody(bodies.newGroup, { members }))
  expect([made?.status, asked]).toEqual([100, 16])
})

test('P10: invitations that are refused for now wait in one line, which has an end', async () => {
  const time = new VirtualTime()
  let [groups, invited] = [0, 0]
  const client = {
    paysForQuestions: async () => {},
    isOpen: true,
    async ask(verb: string) {
      if (verb === 'sub') return { code: 200, topic: `grp${++groups}` }
      invited++
      return { code: 429 }
    },
  } as unknown as TranslatedClient
  const deps = { timers: time, accounts: { userOf: async (name: string) => name } }
  const history = { made() {} } as unknown as KimHistory
  const it = new Groups(client, deps as unknown as KimClientDeps, history, userIdFromHalves(1, 1))
  const members = Array.from({ length: 5_000 }, (_, n) => String(n))
  const create = async () =>
    (await it.carryOut('chat.group.create', encodeBody(bodies.newGroup, { members })))?.status
  const answers = [await create(), await create()]
  invited = 0
  time.advance(1_000)
  await new Promise((go) => setImmediate(go))
  expect({ answers, groups, invited }).toEqual({ answers: [0, 300], groups: 1, invited: 1 })
})
