import type { Metrics } from '../../src/ports.ts'

export function countingMetrics(counts: Map<string, number>): Metrics {
  return {
    counter: (name) => ({ add: (n = 1) => void counts.set(name, (counts.get(name) ?? 0) + n) }),
    gauge: (name) => ({ set: (value) => void counts.set(name, value) }),
    histogram: (name) => ({ observe: () => void counts.set(name, (counts.get(name) ?? 0) + 1) }),
  }
}
