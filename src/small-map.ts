type Key = string | number

/**
 * A `Map` for what each topic has, and that mostly holds one or two entries: the members of a chat, their sessions, their nodes.
 * It takes 64 bytes in one object, where a `Map` takes 184 in two, even if it is empty (decision 0034).
 * From the third entry on it keeps all in a `Map`, until it is empty again.
 *
 * It behaves as a `Map`, with one exception: an iteration may leave out entries that were added after it began.
 */
export class SmallMap<K extends Key, V> implements Iterable<[K, V]> {
  /** Undefined: there are no entries, or they are in `#all`. */
  #firstKey: K | undefined
  #first: V | undefined
  #secondKey: K | undefined
  #second: V | undefined
  #all: Map<K, V> | null = null

  get size(): number {
    if (this.#all !== null) return this.#all.size
    return this.#firstKey === undefined ? 0 : this.#secondKey === undefined ? 1 : 2
  }

  has(key: K): boolean {
    if (this.#all !== null) return this.#all.has(key)
    return key === this.#firstKey || key === this.#secondKey
  }

  get(key: K): V | undefined {
    if (this.#all !== null) return this.#all.get(key)
    return key === this.#firstKey ? this.#first : key === this.#secondKey ? this.#second : undefined
  }

  /** `key` must not be NaN. */
  set(key: K, value: V): void {
    if (this.#all !== null) this.#all.set(key, value)
    else if (this.#firstKey === undefined || key === this.#firstKey) {
      this.#firstKey ??= key
      this.#first = value
    } else if (this.#secondKey === undefined || key === this.#secondKey) {
      this.#secondKey ??= key
      this.#second = value
    } else {
      this.#all = new Map<K, V>()
        .set(this.#firstKey, this.#first as V)
        .set(this.#secondKey, this.#second as V)
        .set(key, value)
      this.#firstKey = this.#first = this.#secondKey = this.#second = undefined
    }
  }

  /** False: it had no such key. */
  delete(key: K): boolean {
    if (this.#all !== null) {
      const had = this.#all.delete(key)
      if (this.#all.size === 0) this.#all = null
      return had
    }
    if (!this.has(key)) return false
    if (key === this.#firstKey) {
      this.#firstKey = this.#secondKey
      this.#first = this.#second
    }
    this.#secondKey = this.#second = undefined
    return true
  }

  clear(): void {
    this.#all?.clear() // for iterations that are under way
    this.#all = null
    this.#firstKey = this.#first = this.#secondKey = this.#second = undefined
  }

  keys(): IterableIterator<K> {
    return this.#all?.keys() ?? remaining(this, this.#firstKey, this.#secondKey, keyOf)
  }

  values(): IterableIterator<V> {
    return this.#all?.values() ?? remaining(this, this.#firstKey, this.#secondKey, valueOf)
  }

  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.#all?.entries() ?? remaining(this, this.#firstKey, this.#secondKey, entryOf)
  }
}

/** What a `Map` and a `SmallMap` both offer to those who only look. */
export type Entries<K extends Key, V> = Pick<
  SmallMap<K, V>,
  'size' | 'has' | 'get' | 'keys' | 'values' | typeof Symbol.iterator
>

/** Goes through two keys, and leaves out one that is deleted when its turn comes. */
function* remaining<K extends Key, V, T>(
  map: SmallMap<K, V>,
  first: K | undefined,
  second: K | undefined,
  pick: (map: SmallMap<K, V>, key: K) => T,
): Generator<T> {
  if (first !== undefined && map.has(first)) yield pick(map, first)
  if (second !== undefined && map.has(second)) yield pick(map, second)
}

function keyOf<K>(_map: unknown, key: K): K {
  return key
}

function valueOf<K extends Key, V>(map: SmallMap<K, V>, key: K): V {
  return map.get(key) as V
}

function entryOf<K extends Key, V>(map: SmallMap<K, V>, key: K): [K, V] {
  return [key, map.get(key) as V]
}
