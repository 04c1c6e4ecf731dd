import { peerKinds } from '../../src/wire/peer-kinds.ts'
import { afterEach, expect, test } from 'vitest'
import type { MetaState } from '../../src/meta/meta-state.ts'
import { AddressAnnouncer } from '../../src/placement/announce.ts'
import type { AnnounceDeps } from '../../src/placement/announce.ts'
import { membersToLink, type HeardAddresses } from '../../src/placement/member-list.ts'
import type { PeersOptions } from '../../src/peer/peers.ts'
import { silentLogger } from '../../src/ports.ts'
import { realTimers, Seen, startNode, until } from '../peer/surroundings.ts'
import type { TestNode } from '../peer/surroundings.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { FakeMeta, foundedBy } from '../admin/fake-meta.ts'

/** What stands for Raft here: the leader sends the committed state to whom it can reach. */
const stateKind = 90
const leader = 1
const disk = (index: number) => `${index}`.repeat(32)

interface Member {
  readonly index: number
  readonly node: TestNode
  readonly meta: FakeMeta
  readonly announcer: AddressAnnouncer
  readonly removals: string[]
  close(): void
}

const open: { close(): void }[] = []
afterEach(() => {
  for (const one of open.splice(0)) one.close()
})

/** A member over real links: it knows `state`, and listens where it likes. */
async function start(index: number, state: MetaState, bootId = 10): Promise<Member> {
  const meta = new FakeMeta(state)
  const removals: string[] = []
  const heard: HeardAddresses = new Map()
  let announcer: AddressAnnouncer | null = null
  const incarnation = disk(index)
  const options: Partial<PeersOptions> = {
    members: () => membersToLink(meta.state(), [], heard),
    handlers: {
      message: (from, m) => {
        if (m[0] === peerKinds.announce) announcer?.receive(from, m)
        if (m[0] === stateKind) meta.catchUp(m[1] as MetaState)
      },
      up: (other) => announcer?.up(other),
      down: () => undefined,
    },
  }
  const node = await startNode({ index, bootId, previousBoot: bootId - 1, incarnation }, options)
  const self = {
    index,
    address: `127.0.0.1:${node.peers.port}`,
    clientAddress: '',
    bootId,
    incarnation,
  }
  const others = () => meta.state().members.map((it) => it.index)
  const deps: AnnounceDeps = {
    self,
    meta,
    lead: () => leader,
    linked: () => others().filter((it) => it !== index && node.peers.isUp(it)),
    unlinked: () => node.peers.unlinked(),
    post: (to, m) => node.peers.post(to, m),
    beforeTelling: () => undefined,
    onHeard: (announced) => {
      heard.set(announced.index, { ...announced, name: `n${announced.index}` })
      node.peers.refresh()
    },
    onRemoved: () => void removals.push('removed'),
    timers: { ...realTimers, every: (_ms, task) => realTimers.every(10, task) },
    logger: node.seen.logger,
  }
  // Only the leader can carry anything out; the others would hand it to their leader.
  if (index !== leader) meta.failing = 'no-owner'
  meta.onChange(() => node.peers.refresh())
  announcer = new AddressAnnouncer(deps)
  const spread = realTimers.every(10, () => {
    if (index !== leader) return
    for (const it of deps.linked()) node.peers.post(it, [stateKind, meta.state()])
  })
  const member: Member = {
    index,
    node,
    meta,
    announcer,
    removals,
    close: () => {
      announcer?.close()
      spread()
      node.close()
    },
  }
  open.push(member)
  return member
}

const addressOf = (state: MetaState, index: number) => state.members[index - 1]?.address
const placeOf = (member: Member) => `127.0.0.1:${member.node.peers.port}`

/** Three that know each other, each having announced itself. */
async function three(): Promise<[Member, Member, Member]> {
  const members = [
    await start(1, foundedBy(3)),
    await start(2, foundedBy(3)),
    await start(3, foundedBy(3)),
  ]
  const places = foundedBy(3)
  const state = {
    ...places,
    members: places.members.map((it, at) => ({ ...it, address: placeOf(members[at]!) })),
  }
  for (const { meta } of members) meta.catchUp(state)
  await until(
    () => members.every(({ meta }) => meta.state().members.every((it) => it.bootId === 10)),
    'everybody to know everybody',
  )
  return members as [Member, Member, Member]
}

test('boot id and disk become known; then it is quiet', async () => {
  const [one] = await three()
  expect(one.meta.state().members.map((it) => it.incarnation)).toEqual([1, 2, 3].map(disk))
  const state = one.meta.state()
  await new Promise((go) => setImmediate(go))
  expect(one.meta.state()).toBe(state)
})

test('a node that comes back on another port, where nobody can dial it, is found again', async () => {
  const [one, two, three_] = await three()
  const known = three_.meta.state()
  three_.close()
  await until(() => !one.node.peers.isUp(3) && !two.node.peers.isUp(3), 'it to be gone')
  const moved = await start(3, known, 20)
  expect(addressOf(known, 3)).not.toBe(placeOf(moved))
  await until(() => addressOf(two.meta.state(), 3) === placeOf(moved), 'the new address to spread')
  await until(() => one.node.peers.isUp(3) && two.node.peers.isUp(3), 'the others to dial it')
  await until(() => moved.meta.state().members[2]?.bootId === 20, 'it to hear that it is known')
})

test.for([
  ['nobody knows its address', false],
  ['the other has missed that its address was committed', true],
] as const)('without a leader a node that has moved is dialled: %s', async ([, isCommitted]) => {
  const [one, two, three_] = await three()
  const known = three_.meta.state()
  one.close()
  three_.close()
  await until(() => !two.node.peers.isUp(3), 'it to be gone')
  const moved = await start(3, known, 20)
  const now = { ...known.members[2]!, address: placeOf(moved), bootId: 20 }
  if (isCommitted) moved.meta.catchUp({ ...known, members: [...known.members.slice(0, 2), now] })
  await until(() => two.node.peers.isUp(3), 'the other to dial it')
  expect(addressOf(two.meta.state(), 3)).toBe(addressOf(known, 3))
})

test('nodes that were linked before the address was committed are told, too, and once', async () => {
  const time = new VirtualTime()
  const meta = new FakeMeta(foundedBy(3))
  const self = { index: 3, address: 'new:1', clientAddress: '', bootId: 20, incarnation: disk(3) }
  const told: number[] = []
  const announcer = new AddressAnnouncer({
    self,
    meta,
    lead: () => leader,
    linked: () => [1, 2],
    unlinked: () => ({}),
    post: (to) => told.push(to) > 0,
    beforeTelling: () => undefined,
    onHeard: () => undefined,
    onRemoved: () => undefined,
    timers: time,
    logger: silentLogger,
  })
  open.push(announcer)
  for (const node of [1, 2]) announcer.up(node)
  time.advance(100)
  expect(told).toEqual([leader])
  await meta.submit({ kind: 'set-address', ...self })
  time.advance(1_000)
  expect(told.filter((it) => it === 2)).toEqual([2])
})

test('a node that waits for the others says why each is not linked', () => {
  const [time, seen] = [new VirtualTime(), new Seen()]
  const announcer = new AddressAnnouncer({
    self: { index: 3, address: 'new:1', clientAddress: '', bootId: 20, incarnation: disk(3) },
    meta: new FakeMeta(foundedBy(3)),
    lead: () => 0,
    linked: () => [],
    unlinked: () => ({ n1: 'n1:6062: ENOTFOUND' }),
    post: () => false,
    beforeTelling: () => undefined,
    onHeard: () => undefined,
    onRemoved: () => undefined,
    timers: time,
    logger: seen.logger,
  })
  open.push(announcer)
  time.advance(10_000)
  expect(seen.lines).toEqual([expect.stringMatching(/waits for the others.*n1:6062: ENOTFOUND/)])
})

test('an address that was heard gives way to the committed one of the same or a later start', () => {
  const state = foundedBy(1)
  const heard: HeardAddresses = new Map([[1, { name: 'n1', address: 'heard:1', bootId: 20 }]])
  const hosts = [10, 20, 30].map((bootId) => {
    const members = [{ ...state.members[0]!, address: 'committed:1', bootId }]
    return membersToLink({ ...state, members }, [], heard).get(1)?.host
  })
  expect(hosts).toEqual(['heard', 'committed', 'committed'])
})

test.for([
  ['two others swap', { 2: 3, 3: 2 }],
  ['the leader and another swap', { 1: 2, 2: 1 }],
  ['three pass on', { 2: 3, 3: 4, 4: 2 }],
] as const)('%s their addresses', async ([, takesFrom]) => {
  const [time, before] = [new VirtualTime(), foundedBy(4)]
  const meta = new FakeMeta(before)
  const nodes = before.members.map(({ index }) => {
    const address = addressOf(before, (takesFrom as Record<number, number>)[index] ?? index)!
    return { index, address, clientAddress: '', bootId: 20, incarnation: disk(index) }
  })
  const announcers: AddressAnnouncer[] = nodes.map(
    (self) =>
      new AddressAnnouncer({
        self,
        meta,
        lead: () => leader,
        linked: () => (self.index === leader ? [] : [leader]),
        unlinked: () => ({}),
        post: (to, m) => (announcers[to - 1]!.receive(self.index, m), true),
        beforeTelling: () => undefined,
        onHeard: () => undefined,
        onRemoved: () => undefined,
        timers: time,
        logger: silentLogger,
      }),
  )
  open.push(...announcers)
  for (let round = 0; round < 5; round++) {
    time.advance(100)
    await new Promise((go) => setImmediate(go))
  }
  expect(meta.state().members).toMatchObject(nodes)
})

test('a refusal is told, once, with what to do', async () => {
  const [one, two, three_] = await three()
  const known = three_.meta.state()
  two.close() // it would say where it really is
  three_.close()
  // Somebody has taken the address that it comes back with.
  const moved = await start(3, known, 20)
  const taken = { ...one.meta.state() }
  const members = taken.members.map((it) =>
    it.index === 2 ? { ...it, address: placeOf(moved) } : it,
  )
  one.meta.catchUp({ ...taken, members })
  await until(() => moved.node.seen.lines.some((it) => it.includes('address-taken')), 'the refusal')
  const told = one.node.seen.lines.filter((it) => it.includes('address-taken'))
  expect(told).toHaveLength(1)
  expect(told[0]).toContain('Choose another')
})

test('who is removed is told by the committed state', async () => {
  const [one, , three_] = await three()
  await one.meta.submit({ kind: 'remove-member', index: 3, expect: 'active', force: true })
  three_.meta.catchUp(one.meta.state())
  expect(three_.removals).toEqual(['removed'])
})

test.for([
  [[53, 5, '', 1, 'a']],
  [[53, '127.0.0.1:1', 5, 1, 'a']],
  [[53, '127.0.0.1:1', '', -1, 'a']],
  [[53, '127.0.0.1:1', '', 1, '']],
  [[53]],
] as const)('%j is not taken', async ([message]) => {
  const [one] = await three()
  const before = one.meta.state()
  one.announcer.receive(2, message as never)
  await new Promise((go) => setImmediate(go))
  expect(one.meta.state()).toBe(before)
})
