/** A row's key. All but the first part are numbers, or there are only two. */
type Key = readonly (string | number)[]
interface Range {
  readonly low: Key
  readonly high: Key
  readonly isOpen: boolean
}
/** The fields that make the key of each table of the SDK, and of its one index. */
const keyPaths: Record<string, readonly string[]> = {
  topic: ['name'],
  user: ['uid'],
  subscription: ['topic', 'uid'],
  message: ['topic', 'seq'],
  dellog: ['topic', 'low', 'hi'],
  topic_clear: ['topic', 'clear'],
}

function compare(a: Key, b: Key): number {
  const at = a.findIndex((part, i) => part !== b[i])
  return at < 0 ? 0 : a[at]! < b[at]! ? -1 : 1
}

const only = (key: any): Range =>
  key.low ? key : { low: [key].flat(), high: [key].flat(), isOpen: false }
const keyOf = (path: string, row: any): Key => keyPaths[path]!.map((field) => row[field])

export const IDBKeyRange = {
  only,
  bound: (low: Key, high: Key, _isLowOpen = false, isOpen = false): Range => ({
    low,
    high,
    isOpen,
  }),
}

/** As much of IndexedDB as the SDK uses. Transactions run one after the other, each request in a task of its own. */
export class VirtualStore {
  readonly #tables = new Map<string, any[]>()

  /** For one tab. `task` runs something there later, and `copy` makes a value of that tab. */
  open(task: (run: () => void) => void, copy: (value: unknown) => unknown): object {
    const transactions: (() => void)[][] = []
    const step = (): void => {
      transactions[0]!.shift()?.()
      if (transactions[0]!.length === 0) transactions.shift()
      if (transactions.length > 0) task(step)
    }
    const transaction = (): object => {
      const requests: (() => void)[] = []
      if (transactions.push(requests) === 1) task(step)
      const ask = (find: () => unknown, request: any = {}): object => {
        requests.push(() => {
          request.result = find()
          request.onsuccess?.({ target: request })
        })
        return request
      }
      return { commit: () => {}, objectStore: (name: string) => this.#table(name, ask, copy) }
    }
    const open = (): object => {
      const request: any = { result: { transaction } }
      task(() => request.onsuccess({ target: request }))
      return request
    }
    return { open }
  }

  #table(
    name: string,
    ask: (find: () => unknown, request?: object) => object,
    copy: (value: unknown) => unknown,
  ): object {
    const rows = (range?: Range, path = name): any[] => {
      const isIn = (row: unknown): boolean =>
        range === undefined ||
        (compare(keyOf(path, row), range.low) >= 0 &&
          compare(keyOf(path, row), range.high) < (range.isOpen ? 0 : 1))
      const found = (this.#tables.get(name) ?? []).filter(isIn)
      return found.toSorted((a, b) => compare(keyOf(path, a), keyOf(path, b)))
    }
    const replace = (range: Range, ...more: unknown[]): void => {
      const gone = new Set(rows(range))
      this.#tables.set(name, [
        ...(this.#tables.get(name) ?? []).filter((it) => !gone.has(it)),
        ...more,
      ])
    }
    /** It goes backwards. */
    const openCursor = (range: Range, path = name): object => {
      let left: unknown[] | undefined
      const next = (): object | null => {
        const value = (left ??= rows(range, path)).pop()
        return value ? { value: copy(value), continue: () => ask(next, request) } : null
      }
      const request = ask(next)
      return request
    }
    return {
      get: (key: unknown) => ask(() => copy(rows(only(key))[0])),
      getAll: (range?: Range) => ask(() => copy(rows(range))),
      delete: (range: Range) => ask(() => replace(range)),
      put: (row: unknown) => {
        const kept = structuredClone(row)
        return ask(() => replace(only(keyOf(name, kept)), kept))
      },
      openCursor: (range: Range) => openCursor(range),
      index: (path: string) => ({ openCursor: (range: Range) => openCursor(range, path) }),
    }
  }
}
