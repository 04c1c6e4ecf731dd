import type { IncomingHttpHeaders } from 'node:http2'
import { proxyHeaders } from '../session/client-address.ts'

/** Of the headers that a call keeps, together. Above: HTTP 431. */
const maxKeptBytes = 4_096
/**
 * What the library or we read, and what Node keeps anyway. `grpc-timeout` is left out: the library keeps 32 bits of a deadline, so one
 * of 30 days would end its call at once. Clients cancel their calls themselves, and the bounds of a call do not depend on it.
 */
const keptNames = [':path', ':scheme', ':authority', 'host', 'content-type', ...proxyHeaders]
/**
 * What is inflated before a login has no bound of ours, and the library has no option against compression.
 * With an encoding that it does not know, a compressed message ends the call with UNIMPLEMENTED.
 */
const noCompression = { 'grpc-encoding': 'any: turn compression off' }

/**
 * The headers that the library gets. It keeps them as long as the call lasts, some in a hundred times their size, and
 * has no bound for them. Null: they are too long.
 */
export function keptHeaders(all: IncomingHttpHeaders): IncomingHttpHeaders | null {
  const names = keptNames.filter((name) => all[name] !== undefined)
  const bytes = names.reduce((sum, name) => sum + String(all[name]).length, 0)
  if (bytes > maxKeptBytes) return null
  const kept = names.map((name) => [name, printable(String(all[name]))] as const)
  return { ...Object.fromEntries(kept), ...noCompression }
}

/** The library writes a header with other letters to the log, and drops it, with what a proxy has added to it. */
function printable(value: string): string {
  return value.replaceAll('\t', ' ').replaceAll(/[^ -~]/g, '?')
}
