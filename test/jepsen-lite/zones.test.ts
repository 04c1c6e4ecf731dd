import { expect, test } from 'vitest'
import { zoneNemeses } from '../../jepsen-lite/nemesis/zone-nemeses.ts'
import { Prng } from '../../jepsen-lite/prng.ts'
import { ChangeRefused } from '../../jepsen-lite/world/world.ts'
import type { Need } from '../../jepsen-lite/world/world.ts'
import { foundingZones, zoneToJoin } from '../../jepsen-lite/world/zones.ts'
import { ToyWorld } from './toy-world.ts'

const uses = new Set<Need>(['zones'])

test.for([
  [{ nodes: 5 }, ''],
  [{ nodes: 5, uses }, 'aaabc'],
  [{ nodes: 3, uses }, 'abc'],
  [{ nodes: 5, uses, zones: ['x', 'y', 'z'] }, 'xyzxy'],
] as const)('founders %j are in "%s"', ([options, zones]) => {
  expect(foundingZones(options).join('')).toBe(zones)
})

test.for([
  ['', '', undefined],
  ['aaabc', 'aaac', 'b'],
  ['aaabc', 'aabc', 'a'],
  ['aaabc', 'aaaabc', 'b'],
] as const)('founded as "%s" and now "%s", a node joins %s', ([founded, present, zone]) => {
  expect(zoneToJoin(founded.split(''), present.split(''))).toBe(zone)
})

/** The groups of toys know nothing of zones: each three of five nodes hold a partition. */
function toys(zones: string): ToyWorld {
  const world = new ToyWorld(zones.length)
  for (const [i, node] of world.nodes.entries()) world.zoneOf.set(node, zones.charAt(i))
  return world
}

async function played(name: string, world: ToyWorld) {
  const nemesis = zoneNemeses.find((it) => it.name === name)
  const fault = await nemesis?.start({ world, prng: new Prng(1), stepMs: 1 })
  await fault?.carryOut?.()
  return { ...fault, says: (await fault?.complaint?.())?.says }
}

test.for(['zone-kill', 'zone-cut'])('%s: three zones must do without the largest', async (name) => {
  const { targets, scope, says } = await played(name, toys('baaac'))
  expect([targets, scope]).toEqual([['n2', 'n3', 'n4'], 'minority'])
  expect(says).toMatch(/nobody leads .*p7/)
})

test('two zones promise nothing', async () => {
  const { scope, says } = await played('zone-kill', toys('aaabb'))
  expect([scope, says]).toEqual(['majority', undefined])
})

test('those who are left must take clients', async () => {
  const world = toys('abc')
  world.isReady = async () => false
  expect((await played('zone-kill', world)).says).toMatch(/takes no clients/)
})

test.for([
  ['is in no zone', (world: ToyWorld) => world.administrator.join(), /not in its zone a/],
  ['is not let in', () => Promise.reject(new ChangeRefused('no')), /could not be replaced/],
] as const)('a replacement that %s is a finding', async ([, replace, says]) => {
  const world = toys('aaabc')
  world.administrator.replace = () => replace(world)
  expect((await played('zone-replace', world)).says).toMatch(says)
})
