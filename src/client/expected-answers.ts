import { getWords } from '../chat/command.ts'
import { outcomeOf, unfit, type CallOutcome } from './outcome.ts'
import { requestVerbs, type RequestVerb } from './protocol.ts'

/** The parts of a `{set}` (protocol.md 5.7). */
const setParts = ['desc', 'sub', 'tags', 'cred', 'aux', 'react']

/** A node answers a larger request by closing the connection (`max-message-size` in docs/config.md). */
const maxRequestBytes = 16 * 2 ** 20

/** How many answers a request gets; or why it must not be sent. */
export type ExpectedAnswers = number | CallOutcome

export function answersToGet(what: string): ExpectedAnswers {
  const words = what.split(' ').filter((word) => word !== '')
  return oneForEach([...new Set(words)], getWords)
}

export function answersToSet(topic: string, parts: object): ExpectedAnswers {
  const given = Object.entries(parts).filter(([, part]) => part !== undefined && part !== null)
  const names = given.map(([name]) => name)
  return oneForEach(names, topic === 'fnd' ? ['desc'] : setParts)
}

/** Why no answer would name this request, whose JSON is `text`. Undefined: one will. */
export function whyNotToSend(verb: RequestVerb, text: string): CallOutcome | undefined {
  if (!requestVerbs.includes(verb)) return unfit(`name one of ${requestVerbs.join(', ')}`)
  const isHuge = 3 * text.length > maxRequestBytes && new Blob([text]).size > maxRequestBytes
  return isHuge ? outcomeOf({ code: 413, text: 'too large' }) : undefined
}

/** A node passes over what it does not know, without an answer. Only if that is all, it refuses the request by itself. */
function oneForEach(names: readonly string[], known: readonly string[]): ExpectedAnswers {
  const other = names.find((name) => !known.includes(name))
  if (other === undefined || names.length === 1) return names.length
  return unfit(`leave out ${other}; name only ${known.join(', ')}`)
}
