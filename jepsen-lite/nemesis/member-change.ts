import { sleep } from '../sleep.ts'
import { ChangeRefused } from '../world/world.ts'
import type { Administrator, World } from '../world/world.ts'
import { healLinks, scopeOf, usable } from './nemesis.ts'
import type { Complaint, Fault, Nemesis, NemesisContext, Scope } from './nemesis.ts'

/** Partitions must be where the table wants them before the next step; above, it goes on and tells so. ms */
export const settleDeadlineMs = 60_000
export const settlePollMs = 500
/** Joins and moves with a few partitions and little data. */
const storyMs = 25_000

/** What is done, told step by step: a change that the cluster refuses is told like one that it makes. */
export interface Story {
  readonly admin: Administrator
  readonly world: World
  /** Rejects only when the world fails; a refusal is part of the story. */
  step<T>(what: string, change: () => Promise<T>): Promise<T | undefined>
  /** Ends at the moment when the cluster says that all is in place, and nothing on `without`. False: it did not in time. */
  settle(without?: readonly string[]): Promise<boolean>
  /** The story has not come to its point, so it has had no effect, whatever was changed. */
  missPoint(): void
  /** What was seen and is no change. */
  tell(what: string): void
  complain(node: string, says: string): void
}

/** A fault in which an administrator changes the members, as `tell` has it. */
export function memberChange(
  name: string,
  says: string,
  tell: (context: NemesisContext, story: Story) => Promise<void>,
  /** Nodes that are down at times. */
  lost: number | Scope = 0,
): Nemesis {
  return {
    name,
    says,
    needs: ['members', ...(lost === 0 ? [] : (['processes', 'links'] as const))],
    costsNode: true,
    lastsMs: storyMs,
    async start(context): Promise<Fault | undefined> {
      const { world } = context
      const admin = world.administrator
      // A dead member would make every change wait for it.
      if (!admin || world.out.size > 0 || usable(world).length < 3) return undefined
      const steps: Steps = { told: [], changes: 0, isInVain: false, complaint: undefined }
      const story = storyOf(world, admin, steps)
      return {
        targets: usable(world),
        scope: typeof lost === 'number' ? scopeOf(lost, world) : lost,
        async carryOut() {
          await tell(context, story)
          await story.settle()
        },
        effect: async () =>
          steps.changes === 0 || steps.isInVain ? undefined : steps.told.join('; '),
        needsTheRest: true,
        complaint: async () => steps.complaint,
        async stop() {
          healLinks(world)
          for (const node of usable(world)) await world.restart(node)
        },
      }
    },
  }
}

interface Steps {
  readonly told: string[]
  /** That the cluster made. If it refuses all, the fault has had no effect. */
  changes: number
  isInVain: boolean
  complaint: Complaint | undefined
}

function storyOf(world: World, admin: Administrator, steps: Steps): Story {
  return {
    admin,
    world,
    tell: (what) => void steps.told.push(what),
    complain: (node, says) => void (steps.complaint = { node, says }),
    missPoint: () => void (steps.isInVain = true),
    async step(what, doing) {
      try {
        const result = await doing()
        steps.told.push(what)
        steps.changes++
        return result
      } catch (error) {
        if (!(error instanceof ChangeRefused)) throw error
        steps.told.push(`${what} was refused (${error.message})`)
        return undefined
      }
    },
    async settle(without) {
      const deadline = performance.now() + settleDeadlineMs
      while (performance.now() < deadline) {
        if (await isSettled(admin, without)) return true
        await sleep(settlePollMs)
      }
      steps.told.push(`not settled within ${settleDeadlineMs / 1000} s`)
      return false
    },
  }
}

async function isSettled(admin: Administrator, without?: readonly string[]): Promise<boolean> {
  try {
    return await admin.settled(without)
  } catch (error) {
    if (error instanceof ChangeRefused) return false
    throw error
  }
}
