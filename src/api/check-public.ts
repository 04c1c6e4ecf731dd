import { changeColumns } from '../chat/columns.ts'
import type { Json } from '../chat/command.ts'
import { errorOf, Problem } from './problem.ts'

/** Throws the Problem with which an owner would refuse to merge `said` into the `public` that is there `now`. */
export function checkPublic(said: Json, now: Json = null): void {
  const change = changeColumns({ public: now }, { public: said }, { owner: true })
  if (!('code' in change)) return
  const cure = change.params?.['cure'] as string | undefined
  throw new Problem(errorOf(change.code, '', change.error), cure)
}
