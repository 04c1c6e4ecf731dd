import { sleep } from '../sleep.ts'
import { ChangeRefused, majorityOf } from '../world/world.ts'
import type { Roles } from '../world/world.ts'
import { cut } from './lost-majority.ts'
import { memberChange, settleDeadlineMs, settlePollMs } from './member-change.ts'
import type { Story } from './member-change.ts'
import { healLinks, pickTarget, usable } from './nemesis.ts'
import type { Nemesis, NemesisContext } from './nemesis.ts'

/** Who belongs to the cluster changes, by an administrator’s commands, while clients work. */
export const memberNemeses: readonly Nemesis[] = [
  memberChange(
    'join-leave',
    'M1: a node joins, and later another one leaves.',
    async (context, story) => {
      await joined(story)
      await story.settle()
      await removed(story, await pickTarget(context), false)
    },
  ),
  memberChange(
    'replace',
    'M1: a node dies for good, is removed, and a new one joins.',
    async (context, story) => {
      const node = await pickTarget(context)
      await context.world.kill(node)
      await removed(story, node, true)
      await joined(story)
    },
    1,
  ),
  memberChange(
    'remove-leader',
    'M2: the meta leader leaves, and a new node joins first.',
    async (context, story) => {
      await joined(story)
      const { metaLeader } = await context.world.roles()
      await removed(story, metaLeader ?? (await pickTarget(context)), false)
    },
  ),
  memberChange(
    'remove-cut-off',
    'M2: a node that is cut off is removed, and comes back.',
    async (context, story) => {
      const { world, stepMs } = context
      await joined(story)
      await story.settle()
      const node = await pickTarget(context)
      cut(
        world,
        [node],
        world.nodes.filter((other) => other !== node),
      )
      await sleep(stepMs)
      await removed(story, node, true, () => healLinks(world))
    },
    1,
  ),
  memberChange(
    're-add',
    'M7: a removed node comes back, with its old disk and then with an empty one under a new token.',
    async (context, story) => {
      await joined(story)
      await story.settle()
      const node = await pickTarget(context)
      await removed(story, node, false)
      if (context.world.nodes.includes(node)) return
      const { refused, served, words } = await story.admin.comeBack(node)
      story.tell(`with its old disk ${node} ${refused ? 'refused' : 'did not refuse'}: ${words}`)
      if (served === true)
        story.complain(node, `${node} was let in with the disk of its earlier life`)
      const back = await story.step(`${node} joined with an empty disk`, () =>
        story.admin.join(node),
      )
      if (back === undefined) story.complain(node, `${node} was not let in with an empty disk`)
    },
  ),
  memberChange(
    'two-administrators',
    'M3: changes that contradict each other are asked for at once.',
    async (context, story) => {
      const [a = '', b = ''] = context.prng.shuffled(usable(context.world))
      const { admin } = story
      await Promise.all([
        story.step(`drain ${a}`, () => admin.drain(a)),
        story.step(`activate ${a}`, () => admin.activate(a)),
        story.step(`drain ${b}`, () => admin.drain(b)),
      ])
      for (const node of [a, b]) await activated(story, node)
    },
  ),
  memberChange(
    'kill-in-change',
    'M4: while a node joins, the leader that moves most dies, and then the new node.',
    async (context, story) => {
      const { world, stepMs } = context
      const node = await joined(story)
      await bounce(context, await pickTarget(context))
      await sleep(stepMs)
      if (node !== undefined) await bounce(context, node)
      await story.settle()
      if (node !== undefined) await removed(story, world.nodes.includes(node) ? node : '', false)
    },
    1,
  ),
  memberChange(
    'rebalance',
    'M5: a node gives up its partitions, and takes them back half way.',
    async (context, story) => {
      const node = await pickTarget(context)
      await story.step(`drain ${node}`, () => story.admin.drain(node))
      await sleep(context.stepMs * context.prng.between(0.2, 1))
      await activated(story, node)
    },
  ),
  memberChange(
    'grow-shrink',
    'M6: two nodes join, one after the other, and two leave.',
    async (context, story) => {
      for (let i = 0; i < 2; i++) {
        await joined(story)
        await story.settle()
      }
      for (let i = 0; i < 2; i++) {
        await removed(story, context.prng.pick(usable(context.world)), false)
        await story.settle()
      }
    },
  ),
  memberChange(
    'flood',
    'M8: leadership is sent to and fro, to a node that has just died as well.',
    async (context, story) => {
      const { world, prng, stepMs } = context
      const { admin } = story
      for (let i = 0; i < 3; i++) {
        const [a = '', b = ''] = prng.shuffled(usable(world))
        await story.step(`drain ${a}`, () => admin.drain(a))
        if (i === 1) await bounce(context, b)
        await sleep(stepMs / 5)
        await story.step(`activate ${a}`, () => admin.activate(a))
      }
    },
    1,
  ),
  memberChange(
    'trust-settled',
    'M9: two replicas of a partition are drained; as soon as the cluster says that all is in place, they and the third die for good.',
    trustSettled,
    1,
  ),
  memberChange(
    'remove-under-fire',
    'X4: a node is removed, the rest is parted, a majority is killed and started again.',
    async (context, story) => {
      const { world, prng, stepMs } = context
      await joined(story)
      await story.settle()
      const leaving = await pickTarget(context)
      const going = removed(story, leaving, false)
      const rest = prng.shuffled(world.nodes.filter((node) => node !== leaving))
      cut(world, rest.slice(0, 1), rest.slice(1))
      await sleep(stepMs)
      const killed = rest.slice(0, majorityOf(rest.length))
      for (const node of killed) await world.kill(node)
      healLinks(world)
      for (const node of killed) await world.restart(node)
      await going
    },
    'majority',
  ),
  memberChange(
    'move-under-fire',
    'X8: while partitions move to a new node, the node that gives most and the new one die.',
    async (context, story) => {
      const { world, stepMs } = context
      const from = await pickTarget(context)
      const node = await joined(story)
      await story.step(`drain ${from}`, () => story.admin.drain(from))
      await sleep(stepMs / 5)
      await world.kill(from)
      if (node !== undefined) await world.kill(node)
      await sleep(stepMs)
      for (const name of [from, node]) if (name !== undefined) await world.restart(name)
      await activated(story, from)
      await story.settle()
      if (node !== undefined) await removed(story, node, false)
    },
    'majority',
  ),
]

/** Two nodes are drained, and three must be left to hold the replicas. */
const fewestToDrainTwo = 5

/**
 * Two empty machines and one more are a loss that every partition must survive. But these three had all copies of some
 * files, so whatever was not yet copied when the cluster said so is lost.
 */
async function trustSettled({ world, prng }: NemesisContext, story: Story): Promise<void> {
  const size = world.nodes.length
  const old = prng.shuffled(commonestReplicas(await world.roles()))
  const drained = old.slice(0, 2)
  for (let nodes = size; nodes < fewestToDrainTwo; nodes++) await joined(story)
  const isPossible = old.length > drained.length && world.nodes.length >= fewestToDrainTwo
  if (!isPossible) return story.missPoint()
  await Promise.all(drained.map((it) => story.step(`drain ${it}`, () => story.admin.drain(it))))
  if (!(await story.settle(drained))) {
    for (const node of drained) await activated(story, node)
    return story.missPoint()
  }
  await Promise.all(old.map((node) => world.kill(node)))
  for (const node of old) await removed(story, node, true)
  const needed = old.find((node) => world.nodes.includes(node))
  if (needed !== undefined)
    story.complain(
      needed,
      `all was said to be in place, but the cluster cannot do without ${needed}`,
    )
  for (let nodes = world.nodes.length; nodes < size; nodes++) await joined(story)
}

/** The nodes that hold most partitions together. */
function commonestReplicas({ groups }: Roles): readonly string[] {
  const all = [...groups].flatMap(([group, { voters }]) =>
    group === 'meta' || voters.length === 0 ? [] : [voters.toSorted()],
  )
  const count = (one: string[]): number => all.filter((it) => it.join() === one.join()).length
  return all.toSorted((a, b) => count(b) - count(a))[0] ?? []
}

async function joined(story: Story): Promise<string | undefined> {
  return story.step('a node joined', () => story.admin.join())
}

/** `between`: once it is no member, and before its process is ended. */
async function removed(
  story: Story,
  node: string,
  dead: boolean,
  between?: () => void,
): Promise<void> {
  if (node === '') return
  await story.step(`${node} removed${dead ? ' as dead' : ''}`, () =>
    story.admin.remove(node, { dead }),
  )
  between?.()
}

/** Insists for a while: a node that drains for ever would change what the rest of the run is about. */
async function activated(story: Story, node: string): Promise<void> {
  const deadline = performance.now() + settleDeadlineMs / 2
  const attempt = async (): Promise<void> => {
    for (;;)
      try {
        return await story.admin.activate(node)
      } catch (error) {
        if (!(error instanceof ChangeRefused) || performance.now() > deadline) throw error
        await sleep(settlePollMs)
      }
  }
  await story.step(`activate ${node}`, attempt)
}

async function bounce({ world, stepMs }: NemesisContext, node: string): Promise<void> {
  await world.kill(node)
  await sleep(stepMs / 2)
  await world.restart(node)
}
