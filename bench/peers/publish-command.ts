import type { CommandModule } from 'yargs'
import { say } from '../../src/cli/output.ts'
import { textKinds } from '../load/texts.ts'
import type { TextKind } from '../load/texts.ts'
import { checked, commonFlags, mostPublishes, systemsOf } from './arguments.ts'
import type { CommonArguments } from './arguments.ts'
import type { TableWords } from './comparison-table.ts'
import { finish } from './finish.ts'
import { withFresh } from './fresh-system.ts'
import { publishLoad } from './publish-load.ts'
import type { PublishFigures, PublishLoad } from './publish-load.ts'
import { runRounds } from './rounds.ts'
import { startedOnce } from './started-once.ts'
import type { Sampled } from './rounds.ts'
import type { Connection, System } from './system.ts'

export interface PublishSettings {
  readonly rounds: number
  readonly inflight: readonly number[]
  readonly load: Omit<PublishLoad, 'inflight'>
  readonly warmup: number
  /** Connections, spread over the nodes. */
  readonly clients: number
  readonly tmp: string | undefined
  /** All systems run from the first round to the last; see started-once.ts. */
  readonly together?: boolean
}

/** What is in flight while a fresh system warms up. */
const warmupInflight = 64
const defaultClients = 3

/** Every system at every `inflight`, once a round. */
export function measurePublish(
  systems: readonly System[],
  settings: PublishSettings,
  tell: (line: string) => void,
): Promise<Sampled<PublishFigures>> {
  const { inflight, load, warmup, clients, tmp, together = false } = settings
  const measure = (system: System) =>
    withFresh(system, tmp, async (running) => {
      const connections: Connection[] = []
      for (let i = 0; i < clients; i++) connections.push(await running.connect(i))
      await publishLoad(running, connections, {
        ...load,
        inflight: Math.max(warmupInflight, clients),
        seconds: warmup,
      })
      const samples: { setting: number; figures: PublishFigures }[] = []
      for (const setting of inflight) {
        const figures = await publishLoad(running, connections, { ...load, inflight: setting })
        samples.push({ setting, figures })
        tell(
          `  ${setting} in flight: ${figures.acksPerS.toFixed(0)} acks/s, p99 ${figures.p99Ms.toFixed(2)} ms`,
        )
      }
      for (const connection of connections) connection.close()
      return samples
    })
  const rounds = (them: readonly System[]) => runRounds(them, settings.rounds, measure, tell)
  return together ? startedOnce(systems, tmp, rounds) : rounds(systems)
}

export const publishCommand: CommandModule<
  object,
  CommonArguments & { inflight: string; clients: number; text: TextKind; together: boolean }
> = {
  command: 'publish',
  describe: 'acknowledged publishes a second, and how long an acknowledgement takes',
  builder: (y) =>
    y.options({
      ...commonFlags,
      inflight: {
        type: 'string',
        default: '1,64,512',
        requiresArg: true,
        describe: 'publishes outstanding, several by comma',
      },
      clients: {
        type: 'number',
        default: defaultClients,
        requiresArg: true,
        describe: 'connections, spread over the nodes; with as many in flight each has one',
      },
      text: {
        choices: textKinds,
        default: 'letters',
        requiresArg: true,
        describe: 'what bodies are made of: letters repeat, the others are like a language',
      },
      together: {
        type: 'boolean',
        default: false,
        describe: 'start every system once, and load them in turns: tells small differences',
      },
    }) as never,
  handler: async (argv) => {
    const inflight = argv.inflight.split(',').map((n) => checked('inflight', Number(n)))
    const settings = {
      rounds: checked('rounds', argv.rounds),
      inflight,
      warmup: checked('warmup', argv.warmup),
      clients: checked('clients', argv.clients),
      load: {
        seconds: checked('seconds', argv.seconds),
        size: checked('size', argv.size),
        text: argv.text,
        mostPublishes,
      },
      tmp: argv.tmp,
      together: argv.together,
    }
    const systems = systemsOf(argv.systems)
    const sampled = await measurePublish(systems, settings, say)
    finish(argv.json, { settings, systems, sampled, headline: 'acksPerS', words })
  },
}

const words: TableWords<PublishFigures> = {
  meaning: 'acknowledged means',
  of: ({ acknowledges }) => acknowledges,
  setting: 'in flight',
  rate: 'acks/s',
  each: 'publish',
  cpuDigits: 1,
}
