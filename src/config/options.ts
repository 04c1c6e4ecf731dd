import { backupOptions } from './backup-options.ts'
import { chatOptions } from './chat-options.ts'
import { edgeOptions } from './edge-options.ts'
import { fileOptions } from './file-options.ts'
import { integrationOptions } from './integration-options.ts'
import type { OptionRow } from './option-row.ts'
import { protocolOptions } from './protocol-options.ts'
import { shownUrl } from './url-password.ts'

const kib = 1024
const mib = 1024 * 1024

/**
 * All options of a node. The command line, the environment, the schema of cluster files, `flotilla
 * config print` and docs/config.md are made from this table.
 */
export const optionTable = {
  'tick-ms': {
    type: 'number',
    unit: 'ms',
    default: 50,
    min: 10,
    max: 1_000,
    section: 'raft',
    says: 'Length of a Raft tick. All Raft times are counted in it. While 512 or more partitions of a node are active, it lasts up to three times as long.',
  },
  'election-ticks': {
    type: 'number',
    unit: 'ticks',
    default: 12,
    min: 3,
    max: 1_000,
    section: 'raft',
    says: 'A follower that hears no leader for this long, plus a random share of it, stands for election.',
  },
  'heartbeat-ticks': {
    type: 'number',
    unit: 'ticks',
    default: 2,
    min: 1,
    max: 100,
    section: 'raft',
    says: 'A leader lets its followers hear from it at least this often.',
  },
  'log-segment-bytes': {
    type: 'number',
    unit: 'bytes',
    default: 16 * mib,
    min: 1 * mib,
    max: 1_024 * mib,
    section: 'storage',
    says: 'Size of a segment of the log, preallocated. A node keeps about four, more for a follower that lags, and reads all at its start.',
  },
  'log-memory-bytes': {
    type: 'number',
    unit: 'bytes',
    default: 64 * mib,
    min: 1 * mib,
    max: 4_096 * mib,
    section: 'storage',
    says: 'Recent log entries kept in memory; older ones are read from disk for followers that lag.',
  },
  'compact-every-entries': {
    type: 'number',
    unit: 'entries',
    default: 50_000,
    min: 100,
    max: 10_000_000,
    section: 'storage',
    says: 'A group cuts its log when this many applied entries have gathered since the last cut.',
  },
  'disk-reserve-bytes': {
    type: 'number',
    unit: 'bytes',
    default: 128 * mib,
    min: 64 * mib,
    max: 4_096 * mib,
    section: 'storage',
    says: 'Space that a node keeps for a full disk. With less than twice this free, the disk counts as full: reading and deleting go on, and nothing that grows is taken.',
  },
  'upgrade-store': {
    type: 'boolean',
    default: false,
    section: 'storage',
    says: 'A store that an earlier version made gets the newest format at the next start, which is faster in busy topics. The earlier version cannot open it any more.',
  },
  'move-bytes-per-second': {
    type: 'number',
    unit: 'bytes',
    default: 64 * mib,
    min: 1 * mib,
    max: 16_384 * mib,
    section: 'storage',
    says: 'Rows and files that a node sends per second, to all others together, when partitions move, a node is refilled or a copy is repaired.',
  },
  ...chatOptions,
  ...fileOptions,
  ...backupOptions,
  'token-lifetime-s': {
    type: 'number',
    unit: 's',
    default: 1_209_600,
    min: 60,
    max: 315_360_000,
    section: 'sessions',
    isShared: true,
    says: 'A login token is good for this long.',
  },
  'login-lease-s': {
    type: 'number',
    unit: 's',
    default: 10,
    min: 5,
    max: 86_400,
    section: 'sessions',
    isShared: true,
    says: 'How long sessions go on while nobody can be asked whether their login still counts, because most of the nodes with the account are down or cut off. As long a login that is revoked meanwhile may work on a node that does not hear of it.',
  },
  'code-delivery': {
    type: 'path',
    default: '',
    section: 'sessions',
    says: 'JSON that says how codes reach people: an SMTP server for e-mail addresses, a webhook for phone numbers (docs/operating/codes.md). Empty: users have no addresses.',
  },
  'login-providers': {
    type: 'path',
    default: '',
    section: 'sessions',
    isShared: true,
    says: 'JSON that says who else tells this cluster who somebody is: signed tokens, a service of yours, OpenID Connect (docs/operating/own-logins.md). Empty: nobody else.',
  },
  'required-credentials': {
    type: 'list',
    default: [],
    example: 'email',
    section: 'sessions',
    isShared: true,
    says: 'Methods (email, tel) by which new users must prove an address before they can log in.',
  },
  'debug-code': {
    type: 'number',
    unit: 'code',
    default: 0,
    min: 0,
    max: 999_999,
    section: 'sessions',
    says: 'In development: every code is this one, and nothing has to be sent. 0: codes are random.',
  },
  'sign-up': {
    type: 'choice',
    default: 'profile',
    choices: ['profile', 'open', 'invitation', 'closed'],
    section: 'sessions',
    isShared: true,
    says: 'Who may make an account: anybody, whoever has an invitation (`flotilla invite new`), or only administrators. Profile: anybody in a development cluster, by invitation in production.',
  },
  'anonymous-sign-up': {
    type: 'choice',
    default: 'development',
    choices: ['development', 'yes', 'no'],
    section: 'sessions',
    isShared: true,
    says: 'Accounts without a login name may be made, where sign-up is open. Development: only in a development cluster.',
  },
  'handshake-timeout-ms': {
    type: 'number',
    unit: 'ms',
    default: 8_000,
    min: 100,
    max: 120_000,
    section: 'sessions',
    says: 'A connection that has not sent a valid hi by then is closed, whatever else it sent.',
  },
  'idle-timeout-ms': {
    type: 'number',
    unit: 'ms',
    default: 55_000,
    min: 1_000,
    max: 3_600_000,
    section: 'sessions',
    says: 'A connection from which nothing came for this long, pongs included, is closed.',
  },
  'max-heartbeat-s': {
    type: 'number',
    unit: 's',
    default: 300,
    min: 60,
    max: 3_600,
    section: 'sessions',
    says: 'Phones may ask for longer pauses between signs of life, up to this. The node closes their connections when they are silent for that time and idle-timeout-ms more.',
  },
  'session-queue-messages': {
    type: 'number',
    unit: 'messages',
    default: 4_096,
    min: 16,
    max: 1_000_000,
    section: 'sessions',
    says: 'Messages that may wait for one client. From half of it on its topics are pulled at its own pace instead of pushed; above: answers do not fit either, and its connection is closed with status 1013.',
  },
  'session-queue-bytes': {
    type: 'number',
    unit: 'bytes',
    default: 4 * mib,
    min: 64 * kib,
    max: 256 * mib,
    section: 'sessions',
    says: 'Bytes that may wait for one client. From half of it on its topics are pulled at its own pace instead of pushed; above: answers do not fit either, and its connection is closed with status 1013. Where one message could fill it, there is room for that message besides.',
  },
  ...protocolOptions,
  'web-app': {
    type: 'boolean',
    default: true,
    section: 'sessions',
    says: 'Serve the chat page at the root of the client address.',
  },
  ...integrationOptions,
  'client-tls-cert': {
    type: 'path',
    default: '',
    section: 'tls',
    says: 'Certificate of the client address, PEM, with the intermediate ones behind it. With it clients connect by wss:// and https:// only. A new file is taken within seconds.',
  },
  'client-tls-key': {
    type: 'path',
    default: '',
    section: 'tls',
    says: 'Private key of client-tls-cert, PEM.',
  },
  'peer-tls': {
    type: 'choice',
    default: 'off',
    choices: ['off', 'optional', 'required'],
    section: 'tls',
    says: 'Links between nodes by TLS, with certificates on both sides. optional: links without it are made and accepted, too, for the time in which the nodes of a running cluster are switched one by one.',
  },
  'peer-tls-cert': {
    type: 'path',
    default: '',
    section: 'tls',
    says: 'Certificate of this node for the other nodes, PEM. A new file is taken within seconds.',
  },
  'peer-tls-key': {
    type: 'path',
    default: '',
    section: 'tls',
    says: 'Private key of peer-tls-cert, PEM.',
  },
  'peer-tls-ca': {
    type: 'path',
    default: '',
    section: 'tls',
    says: 'Certificate of the authority that signs those of all nodes, PEM. It must sign nothing else: whoever has a certificate of it is let in as far as the cluster secret.',
  },
  'trusted-proxies': {
    type: 'list',
    default: [],
    example: '10.0.0.0/8',
    section: 'tls',
    says: 'Addresses and networks of the proxies in front of the nodes. What they say of a client counts as its address, for all limits; what anybody else says is ignored.',
  },
  'proxy-protocol': {
    type: 'boolean',
    default: false,
    section: 'tls',
    says: 'Connections of trusted proxies to the client address, and to those of grpc-listen, goim-listen and kim-listen, begin with a PROXY protocol header, version 1 or 2.',
  },
  'rate-connections-per-address': {
    type: 'number',
    unit: 'per second',
    default: 2_000,
    min: 0,
    max: 1_000_000,
    section: 'limits',
    says: 'New connections from one address. Above: refused with HTTP 429. 0: no limit.',
  },
  'rate-accounts-per-address': {
    type: 'number',
    unit: 'per minute',
    default: 60,
    min: 0,
    max: 1_000_000,
    section: 'limits',
    says: 'New accounts from one address, on one node. Above: refused with code 429. In a development cluster only accounts without a password count. 0: no limit.',
  },
  'rate-messages-per-user': {
    type: 'number',
    unit: 'per second',
    default: 20_000,
    min: 0,
    max: 1_000_000,
    section: 'limits',
    says: 'Requests of one user on one node. Above: refused with code 429. 0: no limit.',
  },
  ...edgeOptions,
  'drain-timeout-ms': {
    type: 'number',
    unit: 'ms',
    default: 10_000,
    min: 100,
    max: 600_000,
    section: 'running',
    says: 'A node that was told to stop may take this long to hand over and to flush; then it stops anyway.',
  },
  'log-level': {
    type: 'choice',
    default: 'info',
    choices: ['debug', 'info', 'warn', 'error'],
    section: 'running',
    says: 'The least serious lines that are written.',
  },
  'trace-collectors': {
    type: 'list',
    default: [],
    example: 'http://127.0.0.1:4318/v1/traces',
    section: 'running',
    says: 'OpenTelemetry collectors that get spans of publishes, by OTLP over HTTP. The packages of OpenTelemetry must be installed beside Flotilla; the node names them if they are not.',
  },
  'trace-every': {
    type: 'number',
    default: 100,
    min: 1,
    max: 1_000_000_000,
    unit: 'messages',
    section: 'running',
    isShared: true,
    says: 'One of so many publishes is traced.',
  },
} as const satisfies Record<string, OptionRow>

export type OptionName = keyof typeof optionTable

/** The value of each option, by its name. */
export type Options = {
  readonly [N in OptionName]: (typeof optionTable)[N] extends { type: 'number' }
    ? number | ((typeof optionTable)[N] extends { orAuto: true } ? 'auto' : never)
    : (typeof optionTable)[N] extends { type: 'boolean' }
      ? boolean
      : (typeof optionTable)[N] extends { choices: readonly (infer C)[] }
        ? C
        : (typeof optionTable)[N] extends { type: 'list' }
          ? readonly string[]
          : (typeof optionTable)[N] extends { type: 'path' }
            ? string
            : never
}

export const optionNames = Object.keys(optionTable) as readonly OptionName[]

/** The row of `name` with the general type, for code that goes through the whole table. */
export function optionRow(name: OptionName): OptionRow {
  const row: OptionRow = optionTable[name]
  return row.isShared === true ? { ...row, says: `${row.says} The same on every node.` } : row
}

/** For example `tick-ms` → `FLOTILLA_TICK_MS`. */
export function environmentName(name: string): string {
  return `FLOTILLA_${name.toUpperCase().replaceAll('-', '_')}`
}

export function defaultOptions(): Options {
  const entries = optionNames.map((name) => [name, optionTable[name].default] as const)
  return Object.fromEntries(entries) as unknown as Options
}

/** Only the options that differ from their defaults. */
export function changedOptions(options: Options): Partial<Options> {
  const standard = defaultOptions()
  const changed = optionNames.filter((name) => options[name] !== standard[name])
  return Object.fromEntries(changed.map((name) => [name, options[name]]))
}

/** For logs and screens: the address of a collector may hold a password. */
export function shownOptions<T extends Partial<Options>>(options: T): T {
  const collectors = options['trace-collectors']?.map(shownUrl)
  return collectors === undefined ? options : { ...options, 'trace-collectors': collectors }
}
