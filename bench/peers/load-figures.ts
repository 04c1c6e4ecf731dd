import type { Latencies } from '../load/latencies.ts'
import type { MachineUsage } from './machine-usage.ts'

/** What every load on a system is measured by, besides its rate. */
export interface LoadFigures {
  readonly p50Ms: number
  readonly p99Ms: number
  /** For each thing whose latency was taken. */
  readonly serverCpuUs: number
  readonly clientCpuPercent: number
  readonly flushesPerS: number
  readonly stealPercent: number
  readonly errors: number
}

export function loadFigures(
  latencies: Latencies,
  usage: MachineUsage,
  errors: number,
): LoadFigures {
  return {
    p50Ms: latencies.quantile(0.5),
    p99Ms: latencies.quantile(0.99),
    serverCpuUs: (usage.serverCpuSeconds * 1e6) / latencies.count,
    clientCpuPercent: usage.clientCpuPercent,
    flushesPerS: usage.flushesPerS,
    stealPercent: usage.stealPercent,
    errors,
  }
}
