import { expect, test } from 'vitest'
import { People } from '../../src/admin/people.ts'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import { Searches } from '../../src/edge/search.ts'
import type { ServerMessage } from '../../src/edge/server-message.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { silentLogger } from '../../src/ports.ts'
import { faultOfLogin } from '../../src/session/secret.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const [anna, ben] = [userIdFromHalves(3, 1), userIdFromHalves(3, 2)]

/** What three entities say of a tag. They are in different partitions, and hear of a change one after the other. */
interface Known {
  readonly name?: string
  readonly index?: string
  readonly isInAccount?: true
  readonly isSuspended?: true
  readonly isUnproved?: true
}

function entities(tag: string, { name, index, isInAccount, isSuspended, isUnproved }: Known) {
  const answers: Record<string, unknown> = {
    [`name-find nam:${tag}`]: name,
    [`tag-find tag:${tag}`]: index && [index],
    [`account ${ben}`]: { uid: ben, tags: isInAccount ? [tag] : [] },
    [`serial ${ben}`]: isSuspended ? 0 : 1,
    [`found-row ${ben}`]: isSuspended || isUnproved ? null : {},
  }
  return async (entity: string, { kind }: EntityRequest) =>
    (answers[`${kind} ${entity}`] ?? null) as EntityResponse
}

/** What Anna hears when she asks who has the tag. */
async function holderOf(tag: string, known: Known): Promise<unknown> {
  const debts = { charge() {}, stopwatch() {}, chargeTime() {} } as never
  const searches = new Searches({
    askIfReadable: async () => null,
    pass() {},
    isAttached: () => true,
    ask: entities(tag, known),
    clock: new VirtualTime(),
    timers: new VirtualTime(),
    logger: silentLogger,
    rows: null as never,
    pages: null as never,
    debts,
  })
  const got: ServerMessage[] = []
  const from = { uid: anna, sid: 'sa', deliver: (it: ServerMessage) => got.push(it) } as never
  for (const command of [
    { kind: 'set', desc: { public: tag } },
    { kind: 'get', query: { what: ['tags'] } },
  ]) {
    await new Promise<void>((done) =>
      searches.request(from, { command, id: '1', said: 'fnd' } as never, done),
    )
  }
  const { meta, ctrl } = JSON.parse(got[1]!.json)
  return meta?.tags[0] ?? ctrl.code
}

const unique = ['alias:lunch', 'basic:benny', 'email:ben@example.com']

test.each(unique)(
  '%s is free once it is given up, though the index has not heard of that',
  async (tag) => {
    expect(await holderOf(tag, { name: ben })).toBe(ben)
    expect(await holderOf(tag, { index: ben })).toBe(204)
    expect(await holderOf(tag, { index: grpTopic(9, 1) })).toBe(204)
  },
)

test.each(unique)('%s from a login provider has no name, and is found', async (tag) => {
  expect(await holderOf(tag, { index: ben, isInAccount: true })).toBe(ben)
})

test.each([...unique, 'city:rome'])('%s does not lead to a suspended user', async (tag) => {
  const known = { index: ben, isInAccount: true, isSuspended: true } as const
  expect(await holderOf(tag, known)).toBe(204)
  expect(await holderOf(tag, { ...known, name: ben })).toBe(204)
})

test('a login name leads to nobody whom a search hides, but to an account that is still being made', async () => {
  expect(await holderOf('basic:benny', { name: ben, isUnproved: true })).toBe(204)
  const unknown = userIdFromHalves(3, 3)
  expect(await holderOf('basic:benny', { name: unknown })).toBe(unknown)
})

test.each(['shop:42', 'device:abc'])(
  '%s is found as a tag, but users learn nothing of external ids and devices',
  async (tag) => {
    expect(await holderOf(tag, { name: ben })).toBe(204)
    expect(await holderOf(tag, { index: ben })).toBe(ben)
  },
)

test.each(unique)(
  'an administrator who names %s does not reach who has given it up',
  async (tag) => {
    const find = (known: Known) =>
      new People({ topics: { order: entities(tag, known) } } as never).account(tag)
    expect(await find({ index: ben, isInAccount: true })).toMatchObject({ value: { uid: ben } })
    expect(await find({ index: ben })).toMatchObject({ ok: false })
  },
)

test('no new login can be taken for the notes of whoever writes to it', () => {
  expect(faultOfLogin('slf', 2)).toMatch(/own notes/)
  expect(faultOfLogin('slfish', 2)).toBeNull()
})

test('no new login can be taken for the id of a user', () => {
  expect(faultOfLogin('usrabcdefghijk', 2)).toMatch(/id of a user/)
  expect(faultOfLogin('usrlocal', 2)).toBeNull()
})
