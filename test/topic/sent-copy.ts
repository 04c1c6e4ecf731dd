/**
 * A message as another node gets it: it shares nothing with that of the sender. `structuredClone` alone would copy the whole
 * buffer behind a few bytes. That of msgpackr stays as large as the largest value of any earlier test in the same worker.
 */
export function sentCopy<T>(value: T): T {
  if (typeof value !== 'function' && (typeof value !== 'object' || value === null)) return value
  if (value instanceof Uint8Array) return new Uint8Array(value) as T
  if (Array.isArray(value)) return value.map(sentCopy) as T
  if (Object.getPrototypeOf(value) !== Object.prototype) return structuredClone(value)
  return Object.fromEntries(Object.entries(value).map(([key, it]) => [key, sentCopy(it)])) as T
}
