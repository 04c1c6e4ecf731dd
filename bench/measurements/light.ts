import { setTimeout as pause } from 'node:timers/promises'
import { printTable, say } from '../../src/cli/output.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { useOver } from '../cluster/process-usage.ts'
import { rounded } from '../load/latencies.ts'
import { ManyChats } from '../load/many-chats.ts'
import { SteadyPublisher } from '../load/steady-publisher.ts'
import { measurement, number, value, valuesOf } from '../measurement.ts'

/** At one rate. CPU and memory: of one server process on average. */
export interface LightRow {
  readonly perSecond: number
  readonly cpuPercent: number | null
  readonly residentMb: number | null
  /** Until a publish was acknowledged. */
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  readonly failed: number
}

async function benchLight(
  target: BenchTarget,
  chats: ManyChats,
  perSecond: number,
  seconds: number,
): Promise<LightRow> {
  const writer = new SteadyPublisher(() => chats.publish(), perSecond)
  const { cpuPercent, residentMb } = await useOver(seconds, target.pids())
  await writer.stop()
  const latencies = writer.take()
  return {
    perSecond,
    cpuPercent: rounded(cpuPercent, 2),
    residentMb: rounded(residentMb, 0),
    p50Ms: rounded(latencies.quantile(0.5), 1),
    p99Ms: rounded(latencies.quantile(0.99), 1),
    failed: writer.failed,
  }
}

export const lightCommand = measurement(
  'light',
  'CPU and memory of nodes whose clients are silent, or write little',
  (y) =>
    y
      .option('users', number(300, 'who are logged in all the time'))
      .option('rates', {
        type: 'string',
        default: '0,1,10,200',
        requiresArg: true,
        describe: 'messages a second of all users together, several by comma',
      })
      .option(
        'fill',
        number(50_000, 'messages that are published first, so that V8 has compiled the code'),
      )
      .option('settle', number(60_000, 'ms of calm after that'))
      .option('seconds', number(30, 'at each rate')),
  async (target, argv) => {
    const rates = valuesOf(argv, 'rates')
    const seconds = value(argv, 'seconds')
    const settleMs = value(argv, 'settle')
    const chats = new ManyChats(target.urls, value(argv, 'users'))
    say('  users sign up')
    await chats.connect(target.urls.length)
    await chats.fill(value(argv, 'fill'))
    say(`  ${settleMs} ms of calm`)
    await pause(settleMs)
    const rows: LightRow[] = []
    for (const perSecond of rates) {
      say(`  ${perSecond} a second`)
      rows.push(await benchLight(target, chats, perSecond, seconds))
    }
    chats.close()
    return {
      result: { rows },
      clean: rows.every(({ failed }) => failed === 0),
      show: () =>
        printTable(
          ['messages/s', '% of a core', 'MB', 'p50 ms', 'p99 ms', 'failed'],
          rows.map((r) => [r.perSecond, r.cpuPercent, r.residentMb, r.p50Ms, r.p99Ms, r.failed]),
        ),
    }
  },
)
