import { asError } from '../errors.ts'

/**
 * Runs `work`, and then `end` in any case. What has made the work fail often makes the end fail, too. A `finally` would
 * then throw only the second error. This throws the first, and adds the second to its message.
 */
export async function endingWith<T>(work: () => Promise<T>, end: () => Promise<void>): Promise<T> {
  let result: T
  try {
    result = await work()
  } catch (error) {
    await end().catch((later: unknown) => {
      const first = asError(error)
      const value = `${first.message} (and afterwards: ${asError(later).message})`
      // The message of a DOMException cannot be assigned.
      throw Object.defineProperty(first, 'message', { value, configurable: true })
    })
    throw error
  }
  await end()
  return result
}
