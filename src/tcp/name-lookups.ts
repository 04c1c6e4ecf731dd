import { lookup } from 'node:dns'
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
