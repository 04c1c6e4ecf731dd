/**
 * Lets V8's old space triple between two collections of all garbage. In a process that was idle once it may grow by only 30 %,
 * which also counts buffers, and V8 does not notice for a long time that there is much to do again. While a file was uploaded at 13 MB/s,
 * each node then stood still for 10 to 40 ms twice a second.
 */
const heapFlag = '--heap-growing-percent=200'

/**
 * Makes machine code of a function after a fifth of the usual number of calls. Most functions of a node run once for each commit, and
 * would stay slow for the first ten thousand. V8 12 (Node 22) has no such flag any more.
 */
const compileFlag = '--interrupt-budget=12000'

/** What a node tells V8 once it has started. `version`: as `process.versions.v8`. */
export function v8Flags(version: string): readonly string[] {
  return Number.parseInt(version, 10) < 12 ? [heapFlag, compileFlag] : [heapFlag]
}
