import type { PurgeReport } from '../../src/admin/purge-routes.ts'
import { sleep } from '../sleep.ts'
import { usable } from './nemesis.ts'
import type { Nemesis } from './nemesis.ts'

const askEveryMs = 500

/** A purge may fail beside another fault. It must harm nothing, and the usual checkers judge that. */
export const purge: Nemesis = {
  name: 'purge',
  says: 'D11: one node or another is asked to purge, twice a second, beside the other faults.',
  needs: ['members'],
  isBeside: true,
  async start({ world, prng }) {
    const ask = world.administrator?.ask
    if (ask === undefined) return undefined
    /** Boot id → the first purge that this turn has asked of it. */
    const firsts = new Map<string, number>()
    let isDone = false
    let isOver = false
    const asking = (async () => {
      while (!isOver) {
        const node = prng.pick(usable(world))
        const { status, body } = await ask('POST', '/v1/purge', 'harness', node)
        if (status === 200) {
          const { bootId, asked, ended, error } = body as PurgeReport
          if (!firsts.has(bootId)) firsts.set(bootId, asked)
          isDone ||= ended >= firsts.get(bootId)! && error === null
        }
        await sleep(askEveryMs)
      }
    })()
    return {
      targets: ['disks'],
      scope: 'client',
      optional: true, // another fault may leave no leader for the whole turn
      effect: async () => (isDone ? 'a node has purged its log and its store' : undefined),
      async stop() {
        isOver = true
        await asking
      },
    }
  },
}
