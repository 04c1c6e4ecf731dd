import type { World } from './world.ts'

/** How node 3 comes to hear the owner again. */
const repairs = {
  'its link is back': (world: World) => world.node(1).topics.nodeUp(3),
  'another node owns the topic': (world: World) => {
    world.kill(1)
    for (const each of world.groups.slice(1)) each.elect(2)
  },
}
export const ways = Object.keys(repairs) as (keyof typeof repairs)[]

/** Node 3 hears nothing from node 1 while `act` runs. */
export async function unheard(
  world: World,
  act: () => Promise<unknown>,
  way = ways[0]!,
): Promise<void> {
  world.cut.add('1 3')
  await act()
  world.cut.clear()
  repairs[way](world)
  await world.settle()
}
