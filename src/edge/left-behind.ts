/**
 * Changes that wait for the answer of an earlier owner, while later ones go to the present one. If that owner refuses one, it is sent
 * again, and would undo a later change of the same thing. At most as many as there are open calls.
 */
export class LeftBehind<Call extends object> {
  /** By what they change. */
  readonly #waiting = new Map<string, Set<Call>>()
  readonly #overtaken = new WeakSet<Call>()

  add(subject: string, call: Call): void {
    this.#waiting.getOrInsertComputed(subject, () => new Set()).add(call)
  }

  /** Call it before each attempt. False: a later change has gone ahead, so this one must not be carried out any more. */
  mayGo(subject: string, call: Call): boolean {
    if (this.#overtaken.has(call)) return false
    // Those that were left behind together are refused in their order.
    if (this.forget(subject, call)) return true
    for (const earlier of this.#waiting.get(subject) ?? []) this.#overtaken.add(earlier)
    this.#waiting.delete(subject)
    return true
  }

  /** False if it was not left behind. */
  forget(subject: string, call: Call): boolean {
    const calls = this.#waiting.get(subject)
    if (calls?.delete(call) !== true) return false
    if (calls.size === 0) this.#waiting.delete(subject)
    return true
  }
}
