import type { Entity, Row } from '../chat/entity.ts'
import { openEntity, openInSteps, rowsPerStep } from '../chat/open.ts'
import type { Timers } from '../ports.ts'

/**
 * The entity of these rows. One with very many is opened over several turns of the event loop: in one go it would hold up the node
 * for longer than its followers wait, and then the next owner as well.
 */
export async function entityFrom(
  name: string,
  rows: readonly Row[],
  timers: Timers,
): Promise<Entity> {
  if (rows.length <= rowsPerStep) return openEntity(name, rows)
  const steps = openInSteps(name, rows)
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
    await new Promise<void>((resolve) => timers.after(1, resolve))
  }
}
