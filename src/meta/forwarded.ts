import { decodeCommand } from './codec.ts'
import type { MetaCommand } from './command.ts'

type Fits = (value: unknown) => boolean

/** The others are made by the leader itself. */
type Forwarded = Exclude<MetaCommand, { kind: 'bootstrap' | 'set-table' }>

const text: Fits = (value) => typeof value === 'string'
const number: Fits = Number.isFinite

function oneOf(...values: readonly unknown[]): Fits {
  return (value) => values.includes(value)
}

const expect = oneOf('joining', 'active', 'draining', 'removed')
const run = { address: text, clientAddress: text, bootId: number, incarnation: text }

const fields: { [C in Forwarded as C['kind']]: Record<Exclude<keyof C, 'kind'>, Fits> } = {
  'add-member': { ...run, name: text, zone: text, tokenHash: text, nowMs: number },
  'set-address': { ...run, index: number, role: oneOf(undefined, 'edge') },
  'set-state': { index: number, expect, state: oneOf('active', 'draining') },
  'remove-member': {
    index: number,
    expect,
    force: oneOf(true, false),
    keepsFiles: oneOf(undefined, true, false),
  },
  'new-token': { hash: text, expiresAtMs: number, nowMs: number, sealed: text },
  'revoke-token': { hash: text },
  'set-format': { expect: number, version: number },
}

/**
 * Reads a command that another node has sent to the leader. Null: it is malformed, or of a later version. It must not get into
 * the log then: every node would stop at it, and again at each start. Further fields do no harm.
 */
export function forwardedCommand(body: unknown): MetaCommand | null {
  let command: MetaCommand
  try {
    command = decodeCommand(body as Uint8Array)
  } catch {
    return null
  }
  if (command.kind === 'bootstrap' || command.kind === 'set-table') return null
  const values: Record<string, unknown> = { ...command }
  const isWhole = Object.entries(fields[command.kind]).every(([key, fits]) => fits(values[key]))
  return isWhole ? command : null
}
