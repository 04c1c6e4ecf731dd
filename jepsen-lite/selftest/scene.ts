import { heal } from '../nemesis/nemesis.ts'
import { finalReads } from '../workload/final-reads.ts'
import type { Workload } from '../workload/workload.ts'
import type { Need } from '../world/world.ts'
import { Stage, Stuck } from './stage.ts'
import type { StageOptions } from './stage.ts'

/**
 * Clients and faults in one script, which leads the cluster to where a bug must show. Each step waits for
 * something that nodes or clients tell, never for a time. A scene does not know whether a bug is planted, and
 * judges nothing: the checkers do, by the history.
 */
export interface Scene {
  readonly name: string
  readonly needs: readonly Need[]
  /** Missing: the history has the whole scene as one fault. */
  readonly logsItsFaults?: boolean
  /** Rejects with Stuck. */
  play(stage: Stage): Promise<void>
}

/** For a run without other faults. `stuck` is told why the scene was not played to its end. */
export function asWorkload(
  scene: Scene,
  options: StageOptions,
  stuck: (why: string) => void,
): Workload {
  const { name, needs } = scene
  return {
    name,
    needs,
    says: 'a scene of the selftest.',
    mustSucceed: ['read-all'],
    async prepare(context) {
      const stage = await Stage.prepare(options, context)
      const log = (f: 'start' | 'effect' | 'stop', value?: object): void => {
        if (scene.logsItsFaults !== true) stage.log(f, name, value)
      }
      return {
        run: async () => undefined,
        // Not in `run`: when its time is up, the schedule heals whatever the scene has broken.
        async finish(deadlineMs) {
          log('start', { targets: context.world.nodes, scope: 'all' })
          try {
            await scene.play(stage)
            log('effect', { what: 'it was played to its end' })
          } catch (error) {
            if (!(error instanceof Stuck)) throw error
            stage.log('skip', name, { why: error.message })
            stuck(error.message)
          }
          stage.closeActors()
          await heal(context.world)
          log('stop')
          await finalReads(context, { seat: stage.seat, topics: stage.topics, deadlineMs })
        },
      }
    },
  }
}
