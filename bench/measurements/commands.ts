import { losses } from './loss.ts'
import type { Loss } from './loss.ts'
import { benchBackup } from './backup.ts'
import type { BackupSettings } from './backup.ts'
import { benchChange, changes } from './change.ts'
import type { ChangeKind } from './change.ts'
import { benchFailover } from './failover.ts'
import { attackNames } from '../../jepsen-lite/hostile/attacks.ts'
import type { AttackName } from '../../jepsen-lite/hostile/attacks.ts'
import { ownCluster } from '../cluster/bench-target.ts'
import { benchFairness } from './fairness.ts'
import { benchFanout } from './fanout.ts'
import { filesCommand } from './files.ts'
import { benchIdle } from './idle.ts'
import {
  valuesOf,
  inflights,
  measurement,
  number,
  showMap,
  showRow,
  timing,
  timingOf,
  value,
} from '../measurement.ts'
import type { Arguments } from '../measurement.ts'
import { benchPublish } from './publish.ts'
import { restCommand } from './rest.ts'
import { benchRetain } from './retain.ts'
import type { RetainSettings } from './retain.ts'
import { printTable, say } from '../../src/cli/output.ts'

const publishCommand = measurement(
  'publish',
  'durable publishes a second, and how long an acknowledgement takes',
  (y) =>
    y
      .option('inflight', inflights('1,64,512'))
      .option('topics', number(1, 'topics to spread them over'))
      .options(timing),
  async (target, argv) => {
    const settings = {
      inflight: valuesOf(argv, 'inflight'),
      topics: value(argv, 'topics'),
      ...timingOf(argv),
    }
    const result = await benchPublish(target, settings, say)
    return {
      result,
      clean: result.clean,
      show: () => {
        printTable(
          [
            'in flight',
            'acks/s',
            'p50 ms',
            'p99 ms',
            'max ms',
            'server µs/publish',
            'client cpu %',
            'errors',
            'spurious elections',
            'by lost link',
            'by transfer',
            'loop p99 ms',
            'loop max ms',
          ],
          result.rows.map((r) => [
            r.inflight,
            r.acksPerS,
            r.p50Ms,
            r.p99Ms,
            r.maxMs,
            r.serverCpuUs,
            r.clientCpuPercent,
            r.errors,
            r.spuriousElections,
            r.lostLinkElections,
            r.transferElections,
            r.loopP99Ms,
            r.loopMaxMs,
          ]),
        )
        showMap('history', result.history)
        showMap('errors', result.codes)
      },
    }
  },
)

const fanoutCommand = measurement(
  'fanout',
  'deliveries a second of one room to many subscribers on all nodes',
  (y) =>
    y
      .option('subs', number(1_000, 'subscribers'))
      .option('users', number(1_000, 'different users among them'))
      .option('window', number(8, 'messages not yet seen by all, at any time'))
      .options(timing),
  async (target, argv) => {
    const settings = {
      subscribers: value(argv, 'subs'),
      users: value(argv, 'users'),
      window: value(argv, 'window'),
      ...timingOf(argv),
    }
    const result = await benchFanout(target, settings, say)
    return { result, clean: result.clean, show: () => showRow(result) }
  },
)

const failoverCommand = measurement(
  'failover',
  'time from the loss of the owner to the next acknowledgement and the next live message; on a cluster of its own',
  (y) =>
    y
      .option('how', {
        choices: losses,
        default: 'kill' as Loss,
        requiresArg: true,
        describe: 'kill -9; SIGSTOP; or a partition that nobody is told of',
      })
      .option('trials', number(50, 'times'))
      .option('size', number(200, 'bytes of a body'))
      .option('pace', number(10, 'ms from one publish to the next'))
      .option('settle', number(1_000, 'ms of calm before each')),
  async (target, argv) => {
    const settings = {
      how: argv['how'] as Loss,
      trials: value(argv, 'trials'),
      size: value(argv, 'size'),
      everyMs: value(argv, 'pace'),
      settleMs: value(argv, 'settle'),
    }
    const result = await benchFailover(target, settings, say)
    return {
      result,
      clean: result.clean,
      show: () => {
        const { history, codes, ack, live, ...row } = result
        printTable(
          ['', 'p50 ms', 'p99 ms', 'max ms'],
          [
            ['next ack', ack.p50Ms, ack.p99Ms, ack.maxMs],
            ['next live message', live.p50Ms, live.p99Ms, live.maxMs],
          ],
        )
        showRow(row)
        showMap('history', history)
        showMap('errors', codes)
      },
    }
  },
  (argv) => ({ withCuts: argv['how'] === 'cut' }),
)

const idleCommand = measurement(
  'idle',
  'memory of the servers per logged-in connection that does nothing',
  (y) =>
    y
      .option('conns', number(5_000, 'connections'))
      .option('users', number(300, 'different users among them'))
      .option('me', { type: 'boolean', default: false, describe: 'attach each to its me topic' })
      .option('settle', number(5_000, 'ms of calm before memory is read')),
  async (target, argv) => {
    const settings = {
      connections: value(argv, 'conns'),
      users: value(argv, 'users'),
      me: argv['me'] === true,
      settleMs: value(argv, 'settle'),
    }
    const result = await benchIdle(target, settings, say)
    return { result, clean: result.clean, show: () => showRow(result) }
  },
)

const changeCommand = measurement(
  'change',
  'what clients see of a rolling restart, a join and a drain; on a cluster of its own',
  (y) =>
    y
      .option('what', {
        choices: changes,
        array: true,
        default: [...changes] as ChangeKind[],
        requiresArg: true,
        describe: 'which, in this order',
      })
      .option('topics', number(32, 'topics to spread the load over'))
      .option('rate', number(500, 'publishes a second, whatever the answers do'))
      .option('quiet', number(20, 'seconds of calm before and after'))
      .option('size', number(200, 'bytes of a body')),
  async (target, argv) => {
    const settings = {
      what: argv['what'] as ChangeKind[],
      topics: value(argv, 'topics'),
      rate: value(argv, 'rate'),
      size: value(argv, 'size'),
      quietS: value(argv, 'quiet'),
    }
    const result = await benchChange(target, settings, say)
    return {
      result,
      clean: result.clean,
      show: () => {
        printTable(
          [
            '',
            's',
            'acks',
            'p50 ms',
            'p99 ms',
            'max ms',
            'live p99 ms',
            'retried',
            'failed',
            'spurious elections',
            'by lost link',
            'by transfer',
          ],
          result.rows.map((r) => [
            r.part,
            r.seconds,
            r.acks,
            r.p50Ms,
            r.p99Ms,
            r.maxMs,
            r.liveP99Ms,
            r.retried,
            r.failed,
            r.elections.byTimeout,
            r.elections.byLostLink,
            r.elections.byTransfer,
          ]),
        )
        showMap('live gaps', { seen: result.liveGaps })
        showMap('history', result.history)
        showMap('answers to first attempts', result.codes)
      },
    }
  },
)

const retainCommand = measurement(
  'retain',
  'what the disks hold of very many messages when topics keep few; on a cluster of its own',
  (y) =>
    y
      .option('messages', number(2_000_000, 'messages published'))
      .option('per-topic', number(10_000, 'messages that a topic keeps'))
      .option('topics', number(5, 'topics to spread them over'))
      .option('inflight', number(256, 'publishes outstanding'))
      .option('every', number(100_000, 'messages between two looks at the disks'))
      .option('rest', number(60, 'seconds of calm at the end'))
      .option('size', number(200, 'bytes of a body')),
  async (target, argv) => {
    const result = await benchRetain(target, retainSettings(argv), say)
    return {
      result,
      clean: result.clean,
      show: () => {
        const { rows, ...sums } = result
        const names = (what: string) => target.names.map((name) => `${name} ${what} MiB`)
        printTable(
          ['messages', 'acks/s', 'p99 ms', ...names('log'), ...names('data')],
          rows.map((r) => [r.messages, r.acksPerS, r.p99Ms, ...r.log, ...r.data]),
        )
        showRow(sums)
      },
    }
  },
  (argv) => ({ options: { 'keep-messages-per-topic': value(argv, 'per-topic') } }),
)

function retainSettings(argv: Arguments): RetainSettings {
  return {
    messages: value(argv, 'messages'),
    keep: value(argv, 'per-topic'),
    topics: value(argv, 'topics'),
    inflight: value(argv, 'inflight'),
    every: value(argv, 'every'),
    restS: value(argv, 'rest'),
    size: value(argv, 'size'),
  }
}

const backupCommand = measurement(
  'backup',
  'backing up very many messages while others are written, and restoring them; on a cluster of its own',
  (y) =>
    y
      .option('messages', number(1_000_000, 'messages before the first backup'))
      .option('topics', number(100, 'topics to spread them over'))
      .option('inflight', number(256, 'publishes outstanding'))
      .option('seconds', number(5, 'length of the comparison without a backup'))
      .option('size', number(200, 'bytes of a body')),
  async (target, argv) => {
    const names = ['messages', 'topics', 'inflight', 'seconds', 'size'] as const
    const settings = Object.fromEntries(names.map((name) => [name, value(argv, name)]))
    const result = await benchBackup(target, settings as unknown as BackupSettings, say)
    return { result, clean: result.clean, show: () => showRow({ ...result }) }
  },
)

const fairnessCommand = measurement(
  'fairness',
  'how long publishes take while attackers do all that they are allowed to',
  (y) =>
    y
      .option('attacks', {
        choices: attackNames,
        array: true,
        default: [...attackNames],
        requiresArg: true,
        describe: 'which; each alone, then all together',
      })
      .option('each', { type: 'boolean', default: true, describe: 'each alone, too' })
      .option('rate', number(100, 'publishes a second of each of three users'))
      .option('runs', number(3, 'quiet and attack take turns so often; medians count'))
      .option('seconds', number(5, 'length of each part'))
      .option('link-mbit', number(0, 'what a link between two nodes carries, Mbit/s; 0: no limit')),
  async (target, argv) => {
    const mbit = value(argv, 'link-mbit')
    if (mbit > 0) ownCluster(target).narrow((mbit * 1e6) / 8)
    const attacks = argv['attacks'] as AttackName[]
    const settings = {
      attacks,
      isEachAlone: argv['each'] === true,
      rounds: value(argv, 'runs'),
      rate: value(argv, 'rate'),
      seconds: value(argv, 'seconds'),
    }
    const result = await benchFairness(target, settings, say)
    return {
      result,
      clean: result.clean,
      show: () =>
        printTable(
          [
            '',
            'p50 ms',
            'p99 ms',
            'max ms',
            '× quiet',
            'failed',
            'acts/s',
            'server cpu %',
            'loop max ms',
          ],
          result.rows.map((r) => [
            r.part,
            r.p50Ms,
            r.p99Ms,
            r.maxMs,
            r.timesQuiet,
            r.failed,
            r.actsPerS,
            r.serverCpuPercent,
            r.loopMaxMs,
          ]),
        ),
    }
  },
  // Where users are people (SECURITY.md). The measured ones send 100 a second.
  (argv) => ({
    options: { 'rate-messages-per-user': 200, 'rate-connections-per-address': 2_000 },
    withCuts: value(argv, 'link-mbit') > 0,
  }),
)

export const measurements = [
  publishCommand,
  fanoutCommand,
  failoverCommand,
  idleCommand,
  restCommand,
  changeCommand,
  retainCommand,
  backupCommand,
  filesCommand,
  fairnessCommand,
] as const
