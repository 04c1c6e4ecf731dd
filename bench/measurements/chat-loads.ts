import { setTimeout as pause } from 'node:timers/promises'
import { say } from '../../src/cli/output.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { payload } from '../load/payload.ts'
import { SteadyPublisher } from '../load/steady-publisher.ts'
import { number, timing, value, valuesOf } from '../measurement.ts'
import type { Arguments } from '../measurement.ts'
import { sampleMachine, usageBetween } from '../peers/machine-usage.ts'
import type { MachineUsage } from '../peers/machine-usage.ts'
import { publishLoad } from '../peers/publish-load.ts'

/** What happened during one load. `failed`: messages. */
export interface LoadUsage extends MachineUsage {
  readonly load: string
  readonly failed: number
}

/** The options of {@link runLoads}, with these defaults. */
export function loadOptions(inflight: number, rates: string) {
  return {
    inflight: number(inflight, 'messages under way while they write as fast as they can'),
    rates: {
      type: 'string',
      default: rates,
      requiresArg: true,
      describe: 'messages a second of all users together afterwards, several by comma',
    },
    warmup: number(15, 'seconds before the first load'),
    seconds: number(10, 'length of each load'),
    size: timing.size,
  } as const
}

export interface Loads {
  readonly inflight: number
  readonly rates: readonly number[]
  readonly warmup: number
  readonly seconds: number
  readonly size: number
  /** A chat has one message under way, which may take most of a second. So the loads need so many. */
  readonly chats: number
}

/** Throws CommandFailed if an option is out of its bounds. */
export function loadsOf(argv: Arguments): Loads {
  const [inflight, rates] = [value(argv, 'inflight'), valuesOf(argv, 'rates')]
  const [warmup, seconds] = [value(argv, 'warmup'), value(argv, 'seconds')]
  const chats = Math.max(inflight, ...rates)
  return { inflight, rates, warmup, seconds, size: value(argv, 'size'), chats }
}

/** Warms up, writes as fast as it can, and then at each rate. `rowOf` is called after each of these, before the next begins. */
export async function runLoads<Row>(
  target: BenchTarget,
  chats: { publish(body: string): Promise<void> },
  { inflight, rates, warmup, seconds, size }: Loads,
  rowOf: (usage: LoadUsage) => Row,
): Promise<Row[]> {
  const atMost = async (forSeconds: number): Promise<number> => {
    const load = { inflight, seconds: forSeconds, size, mostPublishes: Infinity }
    return (await publishLoad(target, [chats], load)).errors
  }
  const steadily = async (perSecond: number): Promise<number> => {
    const writer = new SteadyPublisher(() => chats.publish(payload(0, size)), perSecond)
    await pause(seconds * 1_000)
    await writer.stop()
    return writer.failed
  }
  const rows: Row[] = []
  const measure = async (load: string, run: () => Promise<number>): Promise<void> => {
    say(`  ${load}`)
    const before = sampleMachine(target.pids())
    const failed = await run()
    rows.push(rowOf({ ...usageBetween(before, sampleMachine(target.pids())), load, failed }))
  }
  await measure('warm-up', () => atMost(warmup))
  await measure(`${inflight} in flight`, () => atMost(seconds))
  for (const rate of rates) await measure(`${rate} a second`, () => steadily(rate))
  return rows
}
