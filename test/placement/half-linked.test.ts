import { expect, test } from 'vitest'
import type { MetaCommand } from '../../src/meta/command.ts'
import { memberAt } from '../../src/meta/meta-state.ts'
import { Dice } from '../topic/chaos-time.ts'
import { MovingWorld } from './moving-world.ts'

/** A new node has joined, and links between it and `other` are cut. That one does not lead meta. */
async function joinedBehindFirewall(way: 'to it' | 'from it' | 'both ways') {
  const world = new MovingWorld(3, new Dice(1), 1)
  await world.start()
  await world.time.run(2_000)
  const leader = world.living.find(({ meta }) => meta.isLeader)!
  const other = world.living.find((node) => node !== leader)!.index
  const joiner = world.state.nextIndex
  if (way !== 'from it') world.links.cut.add(`${other} ${joiner}`)
  if (way !== 'to it') world.links.cut.add(`${joiner} ${other}`)
  const submit = async (command: MetaCommand): Promise<void> => {
    const outcome = leader.meta.submit(command)
    await world.time.run(500)
    expect(await outcome).toMatchObject({ ok: true })
  }
  await submit({ kind: 'new-token', hash: 'h', expiresAtMs: 2 ** 50, nowMs: 0, sealed: '' })
  const node = { name: 'new', address: 'new:1', clientAddress: '', zone: '', bootId: 1 }
  await submit({ kind: 'add-member', ...node, incarnation: 'a', tokenHash: 'h', nowMs: 0 })
  world.absent.delete(joiner)
  await world.boot(joiner)
  const stateSoon = async () => {
    await world.time.run(5_000)
    return memberAt(world.state, joiner)?.state
  }
  return { world, other, submit, stateSoon }
}

test.for(['to it', 'from it', 'both ways'] as const)(
  'a new node gets no partitions before it is linked with all: one link is cut %s',
  async (way) => {
    const { world, stateSoon } = await joinedBehindFirewall(way)
    expect(await stateSoon()).toBe('joining')
    world.links.cut.clear()
    expect(await stateSoon()).toBe('active')
  },
)

test.for(['is dead', 'drains'])('a member that %s keeps no new node waiting', async (fate) => {
  const { world, other, submit, stateSoon } = await joinedBehindFirewall('both ways')
  if (fate === 'is dead') world.kill(other)
  else await submit({ kind: 'set-state', index: other, expect: 'active', state: 'draining' })
  expect(await stateSoon()).toBe('active')
})
