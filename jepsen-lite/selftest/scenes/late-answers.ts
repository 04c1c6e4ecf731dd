import { slowToNotice } from '../../nemesis/restart-in-stall.ts'
import { groupName } from '../../world/admin-view.ts'
import type { Actor } from '../actor.ts'
import type { Scene } from '../scene.ts'
import { until } from '../stage.ts'
import type { Stage } from '../stage.ts'

/** Publishes of each run. The calls that two runs make before them differ by far fewer. */
const burst = 50

/**
 * A node that has just started passes publishes to an owner whose disk hangs, and dies. Its next run passes as many to another
 * owner, and these vanish on their way. While it waits for their answers, the disk goes on, and the first owner answers.
 */
export const lateAnswers: Scene = {
  name: 'late-answers',
  needs: ['disk', 'links', 'processes'],
  async play(stage) {
    const { world } = stage
    const { slow, other, third } = await cast(stage)
    const disk = await until(`${slow.owner} has a disk that can hang`, () => world.disk(slow.owner))
    const logOfSlow = () => stage.replica(slow.owner, slow.partition)
    const allWait = async () => ((await world.view(third).counter('calls_open')) ?? 0) >= burst
    await stage.restartWith(slow.owner, slowToNotice)
    await until(`${slow.owner} leads`, async () => (await logOfSlow())?.role === 'leader')

    const first = await runAnew(stage, third, slow.topic)
    await stage.allAgree()
    const { last } = await until('the owner answers', logOfSlow)
    disk.order({ hangSync: true })
    const owed = first.publishMany(slow.topic, burst)
    await until('they are proposed', async () => ((await logOfSlow())?.last ?? 0) > last)

    const second = await runAnew(stage, third, other.topic)
    await until(`${slow.owner} reaches the new run`, () => reaches(stage, slow.owner, third))
    world.link(third, other.owner)?.setFault({ kind: 'blackhole' })
    const vanished = second.publishMany(other.topic, burst)
    await until('the new run waits for its answers', allWait)
    disk.order({})
    await Promise.all([owed, vanished])
  },
}

interface Place {
  readonly partition: number
  readonly owner: string
  readonly topic: string
}

/** `other` has the account, too: so one can log in while the disk of `slow` hangs. `third` owns neither. */
async function cast(stage: Stage): Promise<{ slow: Place; other: Place; third: string }> {
  const { world, seat } = stage
  const topics = await stage.topicOfEachPartition()
  const home = await until('the account is found', () => world.locate(seat.user))
  const { partitions } = await until('the table is known', () => world.view(stage.owner).ring())
  const places = partitions.map(({ partition, replicas }) => ({
    partition,
    owner: replicas[0]!,
    topic: topics.get(groupName(partition))!,
  }))
  const other = places.find(({ partition }) => groupName(partition) === home)!
  const slow = places.find(({ owner }) => owner !== other.owner)!
  const third = world.nodes.find((node) => node !== slow.owner && node !== other.owner)!
  return { slow, other, third }
}

/** Kills and starts a node. Resolves with its first client. */
async function runAnew(stage: Stage, node: string, topic: string): Promise<Actor> {
  await stage.restartWith(node, {})
  const actor = stage.actor(node, [topic])
  await until(`a client is at ${node}`, () => actor.connect())
  return actor
}

async function reaches({ world }: Stage, from: string, to: string): Promise<boolean> {
  const [here, there] = await Promise.all([world.view(from).status(), world.view(to).status()])
  const known = here?.members.find(({ name }) => name === to)
  return there !== undefined && known?.bootId === there.node.bootId
}
