import { styleText } from 'node:util'
import type { CommandModule } from 'yargs'
import { busiestOf, healthOf, percentile, ratesOf, waitedBetween } from '../../admin/figures.ts'
import type { Look } from '../../admin/figures.ts'
import { askAny, findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { KnownNode, Whereabouts } from '../cluster/find-cluster.ts'
import { CommandFailed } from '../exit-codes.ts'
import { bad, firstScreen, good, print, printJson, say, table } from '../output.ts'

const everyMs = 1_000
const maxBusy = 5

export const topCommand: CommandModule<object, Whereabouts & { json: boolean }> = {
  command: 'top',
  describe: 'show what the cluster does now, second by second; Ctrl-C ends it',
  builder: (y) =>
    y.options(whereaboutsOptions).option('json', {
      type: 'boolean',
      default: false,
      describe: 'print the figures of one second as JSON, and end',
    }),
  handler: async (argv) => {
    const nodes = findCluster(argv)
    const goesOn = process.stdout.isTTY && !argv.json
    if (!argv.json) say(`asking ${nodes.map(({ admin }) => admin.address).join(', ')} …`)
    let before = await look(nodes)
    if (goesOn) draw(shown(undefined, before)) // a busy machine may take seconds for the next look
    do {
      await new Promise((go) => setTimeout(go, everyMs))
      const now = await look(nodes).catch((error: unknown) => {
        if (!goesOn || !(error instanceof CommandFailed)) throw error
        return error
      })
      if (now instanceof CommandFailed) {
        draw(bad(now.message)) // they may come back
        continue
      }
      if (argv.json) printJson(figures(before, now))
      else if (goesOn) draw(shown(before, now))
      else print(shown(before, now))
      before = now
    } while (goesOn)
  },
}

/** In place of what was on the terminal. */
function draw(text: string): void {
  const { columns, rows } = windowSize()
  print(`\x1b[2J\x1b[H${firstScreen(text, columns, rows)}`)
}

/** A pipe has no size, and a terminal that does not know its own says 0. */
function windowSize(): { columns: number; rows: number } {
  return { columns: process.stdout.columns || Infinity, rows: process.stdout.rows || Infinity }
}

async function look(nodes: readonly KnownNode[]): Promise<Look> {
  const [vitals, ring] = await Promise.all([
    askAny(nodes, (admin) => admin.vitals()),
    askAny(nodes, (admin) => admin.ring()),
  ])
  return { at: performance.now(), nodes: vitals.nodes, ring }
}

function figures(before: Look, now: Look): object {
  const waited = waitedBetween(before, now)
  return {
    ...healthOf(now, before),
    busiest: busiestOf(now, maxBusy),
    waitedS: { p50: percentile(waited, 0.5), p99: percentile(waited, 0.99) },
    nodes: now.nodes.map(({ name, role = 'data', state, vitals }) => ({
      name,
      role,
      state,
      leads: leadsOf(now, name),
      rates: ratesOf(name, before, now),
      vitals,
    })),
  }
}

/** Without `before` there are no rates yet. */
function shown(before: Look | undefined, now: Look): string {
  const { isWell, says } = healthOf(now, before)
  const rates = now.nodes.map(({ name }) => ratesOf(name, before, now))
  const sum = (of: 'stored' | 'sent'): string =>
    Math.round(rates.reduce((all, rate) => all + (rate?.[of] ?? 0), 0)).toLocaleString('en-US')
  const waited = waitedBetween(before, now)
  const head = [
    'node',
    'role',
    'ready',
    'leads',
    'clients',
    'topics',
    'stored/s',
    'sent/s',
    'cpu %',
    'memory MiB',
    'disk free GiB',
    'clock ms',
  ]
  const rows = now.nodes.map(({ name, role = 'data', vitals }, i) => [
    name,
    role,
    vitals?.ready ?? false,
    leadsOf(now, name),
    vitals?.sessions,
    vitals?.topics,
    whole(rates[i]?.stored),
    whole(rates[i]?.sent),
    whole((rates[i]?.cpu ?? Number.NaN) * 100),
    whole((vitals?.memoryBytes ?? Number.NaN) / 2 ** 20),
    whole((vitals?.diskFreeBytes ?? Number.NaN) / 2 ** 30),
    whole(vitals?.clockAheadMs),
  ])
  const busiest = busiestOf(now, maxBusy).map(({ topic, perSecond }) => `${topic} ${perSecond}/s`)
  return [
    isWell ? good(says) : bad(says),
    before === undefined
      ? 'rates follow'
      : `${sum('stored')} messages stored a second, ${sum('sent')} sent to clients; they wait ${ms(percentile(waited, 0.5))}, 1 in 100 ${ms(percentile(waited, 0.99))}`,
    '',
    table(head, rows, windowSize().columns),
    '',
    `partitions  ${drawn(now)}`,
    ...(busiest.length === 0 ? [] : ['', `busiest     ${busiest.join(', ')}`]),
  ].join('\n')
}

function leadsOf({ ring }: Look, name: string): number {
  return ring.partitions.filter(({ actual }) => actual === name).length
}

/** A letter for each partition, in the colour of its leader. Without colours: the index of the leader. */
function drawn({ nodes, ring }: Look): string {
  const colours = ['blue', 'yellow', 'green', 'magenta', 'cyan', 'red'] as const
  return ring.partitions
    .map(({ actual }) => {
      const at = nodes.findIndex(({ name }) => name === actual)
      if (at < 0) return '?'
      const letter = (nodes[at]!.index % 36).toString(36)
      return process.stdout.isTTY ? styleText(colours[at % colours.length]!, letter) : letter
    })
    .join('')
}

/** Null if it is not known. */
function whole(n: number | undefined): number | null {
  return n === undefined || Number.isNaN(n) ? null : Math.round(n)
}

function ms(seconds: number | null): string {
  return seconds === null ? '–' : `${(seconds * 1_000).toFixed(1)} ms`
}
