import { isLocalRefusal } from './api-calls.ts'
import type { ApiCalls } from './api-calls.ts'
import type { KnownRoot } from './import-progress.ts'

/**
 * False if a message of an earlier run, or the account of its author, was deleted here since. A quote would bring name and
 * text back. `as`: one of a chat of two.
 */
export async function mayQuote(
  calls: Pick<ApiCalls, 'call'>,
  { seq, uid }: KnownRoot,
  topic: string,
  as?: string,
): Promise<boolean> {
  try {
    const { state } = await calls.call<{ state: string }>('GET', `/v1/users/${uid}`)
    if (state === 'del') return false
    const query = `after=${seq - 1}&limit=1${as === undefined ? '' : `&as=${as}`}`
    const path = `/v1/topics/${topic}/messages?${query}`
    return (await calls.call<{ messages: unknown[] }>('GET', path)).messages.length > 0
  } catch (error) {
    if (isLocalRefusal(error)) return false // what cannot be seen is not quoted
    throw error
  }
}
