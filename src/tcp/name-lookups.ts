import { lookup } from 'node:dns'
import type { LookupAddress } from 'node:dns'
import { Resolver } from 'node:dns/promises'
import { isIP } from 'node:net'
import type { LookupFunction, Socket } from 'node:net'
import type { Cancel, Timers } from '../ports.ts'

/** How long a connection waits for its lookup, ms. A silent name server costs 5 s for each domain that is searched. */
export const lookupMs = 30_000

/**
 * Lets connections to one name share the lookup that is under way. A lookup cannot be given up, and holds one of the few
 * threads that all lookups of the process have. Nothing is remembered after the answer.
 */
export function sharing(lookUp: LookupFunction): LookupFunction {
  const waiting = new Map<string, Parameters<LookupFunction>[2][]>()
  return (name, options, answer) => {
    const others = waiting.get(name)
    if (others !== undefined) return void others.push(answer)
    const all = [answer]
    lookUp(name, options, (...result) => {
      waiting.delete(name)
      for (const tell of all) tell(...result)
    })
    waiting.set(name, all)
  }
}

/** For the option `lookup` of connections that all ask in the same way: they name no `family` and no `hints`. */
export const sharedLookup = sharing(lookup)

/** If a name has several addresses and none answers, Node's error has no message. This gives it those of all attempts. */
export function withEachAttempt<T>(error: T): T {
  if (error instanceof AggregateError && error.message === '') {
    error.message = (error.errors as Error[]).map(({ message }) => message).join('; ')
  }
  return error
}

/** How long `lookupWithoutThreads` waits before it asks again, and in all, ms. */
const askMs = { again: 1_000, inAll: 5_000 }

/**
 * For names that strangers give, and whose servers may be silent on purpose: these would hold all threads for lookups, and no node could
 * find another. This asks the name servers itself, and gives up. It knows no /etc/hosts, and tries no search domains.
 */
export async function lookupWithoutThreads(
  name: string,
  nameServers?: readonly string[],
): Promise<[LookupAddress, ...LookupAddress[]]> {
  if (/(^|\.)localhost\.?$/.test(name)) return [{ address: '127.0.0.1', family: 4 }] // RFC 6761
  const resolver = new Resolver({ timeout: askMs.again })
  if (nameServers !== undefined) resolver.setServers(nameServers)
  const late = setTimeout(() => resolver.cancel(), askMs.inAll)
  const [four, six] = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)])
  clearTimeout(late)
  const [first, ...others] = [four, six]
    .flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []))
    .map((address) => ({ address, family: isIP(address) }))
  if (first !== undefined) return [first, ...others]
  const code = four.status === 'rejected' ? (four.reason as NodeJS.ErrnoException).code : 'ENODATA'
  const why = code === 'ECANCELLED' ? 'no answer from the name servers' : code
  throw new Error(`no address for ${name}: ${why}`)
}

/** For callers of `afterLookup` that are given no timers. */
export const machineTimers: Pick<Timers, 'after'> = {
  after(ms, task) {
    const timer = setTimeout(task, ms)
    return () => clearTimeout(timer)
  },
}

/**
 * Calls `late` after `ms`, counted from when the address of `host` is known; or after `lookupMs`, if it is not known by
 * then. `socket` has just begun to connect.
 */
export function afterLookup(
  { socket, host }: { readonly socket: Socket; readonly host: string },
  timers: Pick<Timers, 'after'>,
  ms: number,
  late: (why: 'deadline' | 'no answer from the name servers') => void,
): Cancel {
  const begin = (): Cancel => timers.after(ms, () => late('deadline'))
  if (isIP(host) !== 0 || !socket.connecting) return begin()
  let cancel = timers.after(lookupMs, () => late('no answer from the name servers'))
  const found = (): void => {
    cancel()
    cancel = begin()
  }
  socket.once('lookup', found)
  return () => {
    socket.off('lookup', found)
    cancel()
  }
}
