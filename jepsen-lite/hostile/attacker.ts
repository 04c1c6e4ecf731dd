import { setPriority } from 'node:os'
import type { ClientAddress } from '../client/connection.ts'
import { trust } from '../client/trust.ts'
import { attacks, bounded } from './attacks.ts'
import type { AttackName } from './attacks.ts'

/** What the process is told to do. */
export interface AttackOrder {
  readonly addresses: readonly ClientAddress[]
  readonly names: readonly AttackName[]
  /** Attacks begin together when all are prepared, or after so long, ms. */
  readonly prepareMs: number
  /** Each attack ends when it has sent so much. Undefined: never. */
  readonly maxBytes: number | undefined
  /** Those that the parent trusts, PEM. */
  readonly authorities: string | undefined
}

/** What the process says again and again. */
export interface AttackReport {
  /** How often each attack has acted so far. */
  readonly counts: Readonly<Record<string, number>>
  /** The attacks that still make what they need. */
  readonly preparing: readonly AttackName[]
}

/**
 * The process of the attackers. It reports how often each attack has acted, and ends with its
 * parent. Real attackers have machines of their own, so this one only gets the time that servers
 * and measured clients leave.
 */
const reportMs = 200
/** As somebody has who has used a chat for some years. */
const belongings = 150
const lowPriority = 10
const over = new AbortController()

setPriority(lowPriority)
process.on('disconnect', () => process.exit())
process.once('message', ({ addresses, names, prepareMs, maxBytes, authorities }: AttackOrder) => {
  if (authorities !== undefined) trust(authorities)
  const counts: Record<string, number> = {}
  const preparing = new Set(names)
  let begin = (): void => undefined
  const begun = new Promise<void>((resolve) => (begin = resolve))
  setTimeout(begin, prepareMs)
  for (const name of names) {
    counts[name] = 0
    const prepared = (): Promise<void> => {
      preparing.delete(name)
      if (preparing.size === 0) begin()
      return begun
    }
    const count = (): void => void (counts[name] = (counts[name] ?? 0) + 1)
    const attack = maxBytes === undefined ? attacks[name] : bounded(attacks[name], maxBytes)
    void attack({ addresses, belongings, over: over.signal, prepared, count })
  }
  const report = (): AttackReport => ({ counts, preparing: [...preparing] })
  setInterval(() => process.send?.(report()), reportMs)
})
