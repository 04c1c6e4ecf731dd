import { Advances } from '../edge/advances.ts'
import type { WorkDebts } from '../edge/work-debts.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock, Counter } from '../ports.ts'
import { httpPayer } from './read-meter.ts'

/** Work for files that is advanced to a user of an address in debt, ms: some 25 pictures. Above: the user waits with the address. */
const forUser = { maxMs: 100, forgottenPerS: 6, maxPayers: 16_384 } as const
/** The same for all its users together. It comes back more slowly than the free work that the address has without a debt. */
const forAddress = { maxMs: 400, forgottenPerS: 30, maxPayers: 16_384 } as const
/** A request or a piece takes this much at least, ms: whatever goes ahead holds memory and a descriptor. */
const leastMs = 2

export interface HttpDebtsDeps {
  readonly debts: Pick<WorkDebts, 'charge' | 'isInDebt' | 'paid'>
  readonly clock: Pick<Clock, 'monotonic'>
  readonly wentAhead: Counter
}

/** Takes the work of one request, ms. */
export interface HttpBill {
  /** True: the address is in debt, and `ms` were advanced to the user. Do not charge them, or a crowd could make that debt endless. */
  readonly goesAhead: (ms: number) => boolean
  /** As in HttpCall. */
  readonly pays: (ms: number) => Promise<void> | undefined
}

/**
 * Charges addresses for plain HTTP and files, so that more accounts bring no larger share. But an address may be an office or a
 * mobile network. So a user who transfers little does not wait for the large files of a neighbour (P10).
 */
export class HttpDebts {
  readonly #deps: HttpDebtsDeps
  readonly #users: Advances
  readonly #addresses: Advances

  constructor(deps: HttpDebtsDeps) {
    this.#deps = deps
    this.#users = new Advances(deps.clock, forUser)
    this.#addresses = new Advances(deps.clock, forAddress)
  }

  /**
   * For one request. Once it has got no advance it gets none again, so a large file leaves what comes back to small ones.
   * `user` names who transfers a file, or null. It is asked once at most, and only while the address is in debt.
   */
  bill(address: string, user: () => UserId | null): HttpBill {
    const { debts } = this.#deps
    const payer = httpPayer(address)
    let uid: UserId | null = null
    let isBehind = false
    const goesAhead = (ms: number): boolean => {
      if (isBehind || !debts.isInDebt(payer)) return false
      uid ??= user()
      isBehind = uid === null || !this.#advance(address, uid, Math.max(ms, leastMs))
      return !isBehind
    }
    const pays = (ms: number): Promise<void> | undefined => {
      if (goesAhead(ms)) return undefined
      debts.charge(payer, ms)
      return debts.paid(payer)
    }
    return { goesAhead, pays }
  }

  /** All of `ms` or nothing: who asks too often must still collect enough for the next. */
  #advance(address: string, uid: UserId, ms: number): boolean {
    if (this.#users.left(uid) < ms || this.#addresses.left(address) < ms) return false
    this.#users.uncovered(uid, ms)
    this.#addresses.uncovered(address, ms)
    this.#deps.wentAhead.add()
    return true
  }
}
