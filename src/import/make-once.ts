import { isDeepStrictEqual } from 'node:util'
import { ApiRefused, isKeyRefused } from './api-calls.ts'
import type { ApiCalls } from './api-calls.ts'
import type { ImportProgress, MakingCall } from './import-progress.ts'

interface MakingDeps {
  readonly calls: Pick<ApiCalls, 'call'>
  readonly progress: ImportProgress
}

interface Answers {
  readonly '/v1/users': { readonly user: string }
  readonly '/v1/groups': { readonly topic: string }
}

/**
 * Makes an account or a group. The cluster recognises a repetition only if it is the same call, and this run may have another export
 * than the one that was interrupted. So the call that was last begun for `what` goes first. `sent`: the body that has made it.
 */
export async function makeOnce<Path extends keyof Answers, Body extends object>(
  { calls, progress }: MakingDeps,
  what: string,
  path: Path,
  call: MakingCall<Body>,
): Promise<Answers[Path] & { readonly sent: Body }> {
  const send = async (it: MakingCall<Body>) => ({
    ...(await calls.call<Answers[Path]>('POST', path, it)),
    sent: it.json,
  })
  const begun = await progress.begun<Body>(what)
  if (begun !== undefined && !isDeepStrictEqual(begun, call)) {
    try {
      return await send(begun)
    } catch (error) {
      if (!(error instanceof ApiRefused) || isKeyRefused(error)) throw error
    }
  }
  await progress.knowBegun(what, call)
  return send(call)
}
