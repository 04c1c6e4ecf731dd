import { Advances } from '../edge/advances.ts'
import type { WorkDebts } from '../edge/work-debts.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock, Counter } from '../ports.ts'
import { httpPayer } from './read-meter.ts'

/**
 * Work for files that is advanced to each user of an address in debt, ms: some 25 pictures, or an upload of 5 MB. It comes back at a
 * tenth of a user's free work, so accounts add little to what one address can cause. Above: the user waits with the address.
 */
const advance = { maxMs: 100, forgottenPerS: 6, maxPayers: 16_384 } as const
/** A request or a piece takes this much of it at least, ms: whatever goes ahead holds memory and a descriptor. */
const leastMs = 2

export interface HttpDebtsDeps {
  readonly debts: Pick<WorkDebts, 'charge' | 'isInDebt' | 'paid'>
  readonly clock: Pick<Clock, 'monotonic'>
  readonly wentAhead: Counter
}

/**
 * Charges addresses for plain HTTP and files, so that more accounts bring no larger share. But an address may be an office or a
 * mobile network. So a user who transfers little does not wait for the large files of a neighbour (P10).
 */
export class HttpDebts {
  readonly #deps: HttpDebtsDeps
  readonly #advances: Advances

  constructor(deps: HttpDebtsDeps) {
    this.#deps = deps
    this.#advances = new Advances(deps.clock, advance)
  }

  /** As in HttpCall. `uid`: the user who transfers a file, if there is one. */
  pays(address: string, ms: number, uid: UserId | null): Promise<void> | undefined {
    if (this.goesAhead(address, ms, uid)) return undefined
    const payer = httpPayer(address)
    this.#deps.debts.charge(payer, ms)
    return this.#deps.debts.paid(payer)
  }

  /** True: the address is in debt, and `ms` were advanced to the user. Do not charge them, or a crowd could make that debt endless. */
  goesAhead(address: string, ms: number, uid: UserId | null): boolean {
    if (uid === null || !this.#deps.debts.isInDebt(httpPayer(address))) return false
    if (this.#advances.uncovered(uid, Math.max(ms, leastMs)) > 0) return false
    this.#deps.wentAhead.add()
    return true
  }
}
