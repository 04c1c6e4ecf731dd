import { expect, test } from 'vitest'
import { forwardedCommand } from '../../src/meta/forwarded.ts'
import { encodeCommand } from '../../src/meta/codec.ts'
import { RemovalGate } from '../../src/meta/removal-gate.ts'
import { seedState } from '../../src/meta/seed.ts'
import { seedOf } from '../meta/seeds.ts'
import { viewOf } from '../meta/view-of.ts'
import { administrationOf, FakeMeta } from './fake-meta.ts'

/**
 * Five of seven nodes keep the partition, and only 4 and 5 have all its files. Both have just died, so their last reports still
 * count. `asked` is the state at the node that the administrators ask; the leader has the newest one.
 */
function scene() {
  const seed = seedState({ ...seedOf(7), partitions: 1, replicationFactor: 5 })
  const state = { ...seed, table: { version: 7, partitions: [{ replicas: [1, 2, 3, 4, 5] }] } }
  const lacks = { lacks: [1] }
  const { reports } = viewOf(state, { reports: { 1: lacks, 2: lacks, 3: lacks } })
  const [leader, asked, gate] = [new FakeMeta(state), new FakeMeta(state), new RemovalGate()]
  gate.judgeBy(() => reports)
  asked.submit = async (sent) => {
    const command = forwardedCommand(encodeCommand(sent))!
    const error = gate.refusal(command, 1, { state: leader.state(), index: 1, term: 1 })
    return error === null ? leader.submit(command) : ({ ok: false, error } as never)
  }
  const admin = administrationOf(asked, new Uint8Array(32), { reports: () => reports })
  return { leader, asked, admin }
}

test.for(['has heard', 'has not heard'])(
  'of two nodes with the last copies only one goes, if the node that is asked %s of the first',
  async (what) => {
    const { leader, asked, admin } = scene()
    expect(await admin.remove('node-4', true)).toMatchObject({ ok: true })
    if (what === 'has heard') asked.catchUp(leader.state())
    expect(await admin.remove('node-5', true)).toMatchObject({ error: 'endangers-files' })
    expect(await admin.remove('node-5', true, true)).toMatchObject({ ok: true })
  },
)

test('a report by a newer table says nothing of the partitions that the node has lost in it', async () => {
  const seed = seedState({ ...seedOf(4), partitions: 1 })
  const state = { ...seed, table: { version: 7, partitions: [{ replicas: [1, 2, 3] }] } }
  const [lacks, movedAway] = [{ lacks: [1] }, { tableVersion: 8, lacks: [] }]
  const { reports } = viewOf(state, { dead: [3], reports: { 1: lacks, 2: movedAway } })
  const admin = administrationOf(new FakeMeta(state), new Uint8Array(32), {
    reports: () => reports,
  })
  expect(await admin.remove('node-3', true)).toMatchObject({ error: 'endangers-files' })
})
