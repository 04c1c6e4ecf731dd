import { expect, test } from 'vitest'
import { encodeCommand } from '../../src/meta/codec.ts'
import type { MetaCommand } from '../../src/meta/command.ts'
import { MetaGroup } from '../../src/meta/meta-group.ts'
import { MetaLink } from '../../src/placement/meta-link.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { MemoryStore } from '../../src/store/memory-store.ts'
import { peerKinds } from '../../src/wire/peer-kinds.ts'
import { HandRaft } from '../meta/hand-raft.ts'
import { frozenState } from '../meta/seeds.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const packed = (command: object): Uint8Array => encodeCommand(command as MetaCommand)

/** The leader of meta gets a request of node 2. Returns its answer, and how many entries that has put into the log. */
async function served(body: unknown): Promise<[unknown, number]> {
  const time = new VirtualTime()
  const ports = { clock: time, timers: time, metrics: noMetrics }
  const link = new MetaLink(ports, 1)
  const meta = await MetaGroup.open({
    ...ports,
    store: new MemoryStore(),
    seed: frozenState(),
    log: silentLogger,
    forward: (lead, command) => link.forward(lead, command),
    onFatal: (error) => expect.unreachable(error.message),
  })
  const raft = new HandRaft()
  meta.attach(raft)
  meta.lead(1)
  const answer = new Promise((resolve) => link.connect(meta, (_to, m) => (resolve(m[3]), true)))
  link.receive(2, [peerKinds.request, 1, 1, body])
  meta.committed(raft.log)
  return [await answer, raft.log.length - 1]
}

const where = { address: '127.0.0.1:9000', clientAddress: '', bootId: 5, incarnation: 'a' }
const drain = { kind: 'set-state', index: 2, expect: 'active', state: 'draining' } as const

test.for([
  ['no bytes', null],
  ['empty', new Uint8Array(0)],
  ['of a newer format', Uint8Array.of(2, 0x80)],
  ['cut off', packed(drain).subarray(0, 9)],
  ['of an unknown kind', packed({ kind: 'set-weight' })],
  ['a table that is missing', packed({ kind: 'set-table', base: frozenState().table.version })],
  ['an unknown state', packed({ ...drain, state: 'paused' })],
  ['an unknown role', packed({ kind: 'set-address', index: 2, ...where, role: 'witness' })],
  ['a token without a hash', packed({ kind: 'new-token', expiresAtMs: 9, nowMs: 0, sealed: '' })],
])('a request that is %s is refused, and stays out of the log', async ([, body]) => {
  expect(await served(body)).toEqual([{ ok: false, error: 'bad-request' }, 0])
})

test.for<MetaCommand>([
  { kind: 'add-member', name: 'n9', zone: '', tokenHash: 'a', nowMs: 0, ...where },
  { kind: 'set-address', index: 2, ...where },
  { kind: 'set-address', index: 2, ...where, role: 'edge' },
  drain,
  { kind: 'remove-member', index: 2, expect: 'joining', force: true },
  { kind: 'new-token', hash: 'a', expiresAtMs: 9, nowMs: 0, sealed: '' },
  { kind: 'revoke-token', hash: 'a' },
  { kind: 'set-format', expect: 1, version: 2 },
])('$kind goes into the log, also with a field that a later version adds', async (command) => {
  const [, entries] = await served(packed({ ...command, later: true }))
  expect(entries).toBe(1)
})
