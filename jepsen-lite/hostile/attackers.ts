import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { ClientAddress } from '../client/connection.ts'
import { trustedAuthorities } from '../client/trust.ts'
import { sleep } from '../sleep.ts'
import type { AttackOrder, AttackReport } from './attacker.ts'
import type { AttackName } from './attacks.ts'

// Built beside this file.
const program = fileURLToPath(new URL('attacker.js', import.meta.url))
const pollMs = 100

/** Attackers in a process of their own, so that their work does not slow down the clients that are measured. */
export class Attackers {
  readonly #process: ChildProcess
  #report: AttackReport

  /** Those that need nothing for it wait for the others until `prepareMs` have passed. `maxBytes`: of each attack. */
  constructor(
    addresses: readonly ClientAddress[],
    names: readonly AttackName[],
    prepareMs = 0,
    maxBytes?: number,
  ) {
    this.#report = { counts: {}, preparing: names }
    this.#process = fork(program)
    this.#process.on('message', (report: AttackReport) => {
      this.#report = report
    })
    const order: AttackOrder = {
      addresses,
      names,
      prepareMs,
      maxBytes,
      authorities: trustedAuthorities(),
    }
    this.#process.send(order)
  }

  /** How often each attack has acted so far. */
  get counts(): Readonly<Record<string, number>> {
    return this.#report.counts
  }

  /** The attacks that still make what they need. */
  get preparing(): readonly AttackName[] {
    return this.#report.preparing
  }

  /** Resolves when each of these has acted, or after `withinMs`: a process takes a while to start, and attacks to prepare. */
  async atWork(names: readonly AttackName[], withinMs: number): Promise<boolean> {
    const deadline = performance.now() + withinMs
    const isAtWork = (): boolean => names.every((name) => (this.counts[name] ?? 0) > 0)
    while (!isAtWork() && performance.now() < deadline) await sleep(pollMs)
    return isAtWork()
  }

  /** They do nothing until `resume`; their connections stay open. */
  pause(): void {
    this.#process.kill('SIGSTOP')
  }

  resume(): void {
    this.#process.kill('SIGCONT')
  }

  /** May be called twice. */
  async stop(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return
    const gone = once(this.#process, 'exit')
    this.#process.kill('SIGKILL')
    await gone
  }
}
