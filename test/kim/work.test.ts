import { expect, onTestFinished, test, vi } from 'vitest'
import { work } from '../../src/edge/work-debts.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { bodies, encodeBody } from '../../src/kim/bodies.ts'
import { KimHistory } from '../../src/kim/history.ts'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import { readPacket, statuses, writePacket } from '../../src/kim/packets.ts'
import type { ProtocolServices } from '../../src/session/client-protocol.ts'
import type { ConnectionListener } from '../../src/session/connection.ts'
import type { TurnFlusher } from '../../src/session/turn-flusher.ts'
import { TranslatedClient } from '../../src/session/translated-client.ts'
import type { Carrier } from '../../src/session/translated-client.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { eventually } from '../session/edge-fixture.ts'
import { kimSecret, kimToken } from './stock-client.ts'

const turn = (): Promise<void> => new Promise((go) => setImmediate(go))
const groupId = 'grpAbcDefGhiJk'
const members = Array.from({ length: 100 }, (_, n) => userIdFromHalves(1, n + 1))
const answers: Readonly<Record<string, unknown>> = {
  list: members.map(() => groupId),
  replaces: true,
  row: { acs: { want: 47, given: 47 }, touched: 0 },
  topic: { owner: '', created: 0, members },
}

/** A connection whose session agrees to everything, after the answer to its login. */
async function connected(token = kimToken('ann')) {
  const seen = { questions: 0, ms: 0, sent: [] as Buffer[] }
  const world = { debt: undefined as Promise<void> | undefined, endsAt: Infinity }
  const askTopic = (_: string, it: { kind: string }) => ask(answers[it.kind])
  const ask = async (answer: unknown): Promise<unknown> => {
    if (++seen.questions === world.endsAt) client.gone(1006)
    return answer
  }
  const debts = {
    charge: (payer: string, ms: number) => void (seen.ms += payer === 'ann' ? ms : 0),
    paid: () => world.debt,
  }
  const timers = new VirtualTime()
  const services = {
    timers,
    clock: { now: () => Date.now(), monotonic: () => 0 },
    vouching: { forLogin: async () => ({ token: 'T' }), userOf: () => ask({ uid: members[0] }) },
    topics: { ask: askTopic, order: askTopic, isSure: () => true },
  } as unknown as ProtocolServices
  const kim = kimProtocol({ listen: [], tokens: { secret: kimSecret }, maxMessageBytes: 65_536 })
  const carrier = { outlet: {}, close() {} } as unknown as Carrier
  const flusher = { memory: { add() {} } } as unknown as TurnFlusher
  const memory = { add() {}, isFull: () => false }
  const client = new TranslatedClient(
    carrier,
    flusher,
    (it) => kim.translator(it, services),
    debts,
    memory,
  )
  const session = { payer: 'ann', heardBytes() {}, heardMessage() {}, forget() {}, closed() {} }
  client.listener = session as unknown as ConnectionListener
  client.ask = async () => ({ code: 200, text: '', ts: '', params: { user: members[0] } })
  client.send = (bytes) => void seen.sent.push(bytes)
  client.heard(writePacket({ command: 'login.signin' }, encodeBody(bodies.login, { token })))
  await eventually(() => seen.sent.length === 1)
  return { client, seen: Object.assign(seen, { questions: 0, ms: 0 }), world, timers }
}

const requests = [
  ['chat.group.detail', encodeBody(bodies.group, { groupId })],
  ['chat.group.create', encodeBody(bodies.newGroup, { members: members.map((_, n) => `m${n}`) })],
  ['chat.offline.index', Buffer.alloc(0)],
] as const

test.for(requests)('the questions of %s are charged', async ([command, body]) => {
  const { client, seen } = await connected()
  client.heard(writePacket({ command }, body))
  await eventually(() => seen.sent.length === 2)
  expect(seen.questions).toBeGreaterThanOrEqual(100)
  expect(seen.ms).toBeGreaterThanOrEqual(seen.questions * work.question)
})

test.for(requests)('%s waits while its user is in debt', async ([command, body]) => {
  const { client, seen, world } = await connected()
  let pay = (): void => {}
  world.debt = new Promise((resolve) => (pay = resolve))
  client.heard(writePacket({ command }, body))
  await turn()
  expect(seen.questions).toBe(0)
  pay()
  await eventually(() => seen.sent.length === 2)
})

test.for(requests)(
  '%s ends with its connection, as do those behind it',
  async ([command, body]) => {
    const { client, seen, world } = await connected()
    world.endsAt = 5
    for (let n = 0; n < 3; n++) client.heard(writePacket({ command }, body))
    await turn()
    expect(client.isOpen).toBe(false)
    expect(seen.questions).toBeLessThanOrEqual(50) // those about the first 16
  },
)

test.for(['client', 'session'])(
  'nothing waits for the next page of an index when the %s has closed the connection',
  async (who) => {
    const { client, seen, timers } = await connected()
    const found = { id: 7n, seq: 1, topic: groupId, from: members[1], ts: '2026-01-01T00:00:00Z' }
    const later = vi.spyOn(KimHistory.prototype, 'later').mockResolvedValue([found])
    onTestFinished(() => later.mockRestore())
    client.heard(writePacket({ command: 'chat.offline.index' }, Buffer.alloc(0)))
    await eventually(() => seen.sent.length === 2)
    expect(timers.waiting).toBe(1)
    if (who === 'client') client.gone(1006)
    else client.end(1012, '', false)
    expect(timers.waiting).toBe(0)
  },
)

test('a header above 4 KiB is not read', () => {
  const packet = (bytes: number) => writePacket({ dest: 'x'.repeat(bytes - 3) }, Buffer.alloc(0))
  expect([4_096, 4_097].map((n) => readPacket(packet(n))?.kind)).toEqual(['logic', undefined])
})

test('a login above 16 KiB is not read', async () => {
  const { seen } = await connected(kimToken('ann', { more: 'x'.repeat(16_384) }))
  expect(readPacket(seen.sent[0]!)).toMatchObject({ header: { status: statuses.malformed } })
})
