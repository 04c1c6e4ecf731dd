import { Attackers } from '../hostile/attackers.ts'
import { attackNames } from '../hostile/attacks.ts'
import type { AttackName } from '../hostile/attacks.ts'
import type { World } from '../world/world.ts'
import { usable } from './nemesis.ts'
import type { Fault, Nemesis, NemesisContext } from './nemesis.ts'

/** Runs beside every other fault. The checker `fairness` judges what it costs others. */
export const hostile: Nemesis = {
  name: 'hostile',
  says: 'L7: sign-up floods, guesses, heavy searches, huge lists, idle, slow and oversized requests, within what is allowed.',
  needs: [],
  isBeside: true,
  start: (context) => attack(context, attackNames),
}

const startDeadlineMs = 15_000
/** Sockets alone are no attack yet. This one needs an account and a group. */
const lastToBegin = 'long messages'

const turnsTaken = new WeakMap<World, number>()

/** Begins these attacks, unless the world's bound is reached. `names` must include `long messages`. */
export async function attack(
  { world }: NemesisContext,
  names: readonly AttackName[],
): Promise<Fault | undefined> {
  const { turns = Infinity, bytesPerAttack } = world.hostileBound ?? {}
  const taken = turnsTaken.get(world) ?? 0
  if (taken >= turns) return undefined
  turnsTaken.set(world, taken + 1)
  const addresses = usable(world).map((node) => world.directAddress(node))
  const attackers = new Attackers(addresses, names, 0, bytesPerAttack)
  return {
    targets: ['clients'],
    scope: 'client',
    async carryOut() {
      await attackers.atWork([lastToBegin], startDeadlineMs)
    },
    effect: async () => effectOf(attackers.counts),
    stop: () => attackers.stop(),
  }
}

/** Attacks that prepare for long may never begin in their turn; a valid run says nothing about them. */
export function effectOf(counts: Readonly<Record<string, number>>): string | undefined {
  const acts = Object.entries(counts).filter(([, count]) => count > 0)
  if (!acts.some(([name]) => name === lastToBegin)) return undefined
  const done = acts.map(([name, count]) => `${count} ${name}`).join(', ')
  const idle = Object.keys(counts).filter((name) => counts[name] === 0)
  return idle.length === 0 ? done : `${done}; not begun by then: ${idle.join(', ')}`
}
