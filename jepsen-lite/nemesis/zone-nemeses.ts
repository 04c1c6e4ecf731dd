import { sleep } from '../sleep.ts'
import { majorityOf } from '../world/world.ts'
import type { Need, Roles, World, Zones } from '../world/world.ts'
import { cut } from './lost-majority.ts'
import { memberChange } from './member-change.ts'
import type { Story } from './member-change.ts'
import { healLinks, lasting } from './nemesis.ts'
import type { Complaint, Fault, Nemesis, NemesisContext } from './nemesis.ts'

/** A zone stays lost for so many steps, 20 s: a node that takes itself for cut off sends its clients away after 15 s. */
const lostSteps = 8
const lostMs = 20_000
/** Votes find their zones, and groups their leaders, within so many steps. */
const settleSteps = 8

const replacement = memberChange(
  'zone-replace',
  'Z3: a node of the largest zone dies for good, and is replaced by the command that `nodes replace` prints.',
  replaceInZone,
  1,
)

/** Faults of the largest zone. It is the hardest to do without, and `kill` takes a zone of one node anyway. */
export const zoneNemeses: readonly Nemesis[] = [
  loss('zone-kill', 'Z1: SIGKILL of all nodes of the largest zone at once.', 'processes', {
    begin: (world, nodes) => Promise.all(nodes.map((node) => world.kill(node))),
    isDone: async (world, nodes) =>
      !(await Promise.all(nodes.map((node) => world.isAlive(node)))).includes(true),
    end: (world, nodes) => Promise.all(nodes.map((node) => world.restart(node))),
  }),
  loss('zone-cut', 'Z2: the largest zone is cut off from all others.', 'links', {
    begin: async (world, nodes) => cut(world, nodes, outside(world, nodes)),
    isDone: async (world, nodes) =>
      outside(world, nodes).some((other) =>
        nodes.every((node) => world.link(node, other)?.openConnections === 0),
      ),
    end: async (world) => healLinks(world),
  }),
  { ...replacement, needs: [...replacement.needs, 'zones'] },
]

function loss(
  name: string,
  says: string,
  need: Need,
  doing: {
    begin(world: World, nodes: readonly string[]): Promise<unknown>
    isDone(world: World, nodes: readonly string[]): Promise<boolean>
    end(world: World, nodes: readonly string[]): Promise<unknown>
  },
): Nemesis {
  return {
    name,
    says,
    needs: ['zones', need],
    lastsMs: lostMs,
    async start(context): Promise<Fault | undefined> {
      const { world, stepMs } = context
      const zones = await world.zones()
      const [zone, targets] = largest(context, zones)
      if (zone === undefined) return undefined
      const before = await world.roles()
      const isOwed = isPromised(world, zones, before)
      // Meta gives its votes to the zones a moment after the founding, or a change of members.
      if (isOwed) await lasting(() => crowded(world, targets), settleSteps * stepMs)
      const groups = [...before.groups.keys()]
      return {
        targets,
        scope: isOwed ? 'minority' : 'majority',
        how: { zone },
        async carryOut() {
          await doing.begin(world, targets)
          await sleep(lostSteps * stepMs)
        },
        effect: async () =>
          (await doing.isDone(world, targets)) ? `zone ${zone} is lost` : undefined,
        complaint: async () =>
          isOwed ? lasting(() => outage(world, targets, groups), settleSteps * stepMs) : undefined,
        stop: async () => void (await doing.end(world, targets)),
      }
    },
  }
}

function largest({ prng }: NemesisContext, zones: Zones): [string | undefined, readonly string[]] {
  const bySize = prng.shuffled([...zones]).toSorted(([, a], [, b]) => b.length - a.length)
  return bySize[0] ?? [undefined, []]
}

/**
 * Whether the replicas fit into the zones so that none holds more than a partition can lose (docs/questions.md). Where the
 * cluster has really put them does not count: that is under test.
 */
function isPromised(world: World, zones: Zones, { groups }: Roles): boolean {
  const partitions = [...groups].filter(([group]) => group !== 'meta')
  const replicas = Math.max(...partitions.map(([, { voters }]) => voters.length))
  const room = [...zones.values()].map(({ length }) => Math.min(length, world.tolerates))
  return world.out.size === 0 && room.reduce((sum, one) => sum + one, 0) >= replicas
}

/** A group that has no majority without these nodes. */
async function crowded(world: World, nodes: readonly string[]): Promise<string | undefined> {
  const { groups } = await world.roles()
  const left = (voters: readonly string[]): number =>
    voters.filter((it) => !nodes.includes(it)).length
  return [...groups].find(([, { voters }]) => left(voters) < majorityOf(voters.length))?.[0]
}

/** A group that none of the other nodes leads, or one of them that takes no clients. Clients alone would not miss meta. */
async function outage(
  world: World,
  lost: readonly string[],
  groups: readonly string[],
): Promise<Complaint | undefined> {
  const others = outside(world, lost)
  const without = `with a zone lost (${lost.join(', ')})`
  const now = (await world.roles()).groups
  const dead = groups.filter((group) => !others.includes(now.get(group)?.leader ?? ''))
  if (dead.length > 0)
    return { node: others[0] ?? '', says: `${without}, nobody leads ${dead.join(', ')}` }
  for (const node of others)
    if (!(await world.isReady(node))) return { node, says: `${without}, ${node} takes no clients` }
  return undefined
}

function outside(world: World, zone: readonly string[]): string[] {
  return world.nodes.filter((node) => !zone.includes(node))
}

async function replaceInZone(context: NemesisContext, story: Story): Promise<void> {
  const { world, prng } = context
  const [zone, nodes] = largest(context, await world.zones())
  if (zone === undefined) return story.missPoint()
  const old = prng.pick(nodes)
  await world.kill(old)
  const fresh = await story.step(`${old} replaced`, () => story.admin.replace(old))
  if (fresh === undefined)
    return story.complain(old, `${old} could not be replaced as the command said`)
  const misplaced = async (): Promise<Complaint | undefined> =>
    (await world.zones()).get(zone)?.includes(fresh)
      ? undefined
      : { node: fresh, says: `${fresh} has replaced ${old}, and is not in its zone ${zone}` }
  const wrong = await lasting(misplaced, settleSteps * context.stepMs)
  if (wrong) story.complain(wrong.node, wrong.says)
}
