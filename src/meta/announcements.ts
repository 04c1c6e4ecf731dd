import type { NodeIndex } from '../ids/node-index.ts'
import { apply } from './apply.ts'
import type { MetaCommand } from './command.ts'
import type { MetaOutcome } from './meta-group.ts'
import type { MetaState } from './meta-state.ts'

type SetAddress = Extract<MetaCommand, { kind: 'set-address' }>

/**
 * A node repeats its announcement ten times a second until it sees it committed, and for ever if it
 * is refused. The leader of meta puts it into the log only if it is new and would change something.
 */
export class Announcements {
  /** For each member, the last announcement that waits for its outcome. */
  readonly #underWay = new Map<NodeIndex, { text: string; outcome: Promise<MetaOutcome> }>()

  /** `state`: null unless the leader has applied all that earlier leaders have committed. */
  take(
    command: SetAddress,
    { term, state }: { readonly term: number; readonly state: MetaState | null },
    propose: () => Promise<MetaOutcome>,
  ): Promise<MetaOutcome> {
    const text = JSON.stringify([term, command])
    const earlier = this.#underWay.get(command.index)
    if (earlier?.text === text) return earlier.outcome
    if (state !== null && earlier === undefined) {
      const applied = apply(state, command)
      if (applied.state === state) return Promise.resolve(applied.result)
    }
    const own = { text, outcome: propose() }
    this.#underWay.set(command.index, own)
    void own.outcome.then(() => {
      if (this.#underWay.get(command.index) === own) this.#underWay.delete(command.index)
    })
    return own.outcome
  }
}
