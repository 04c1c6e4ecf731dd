import type { Counter, Gauge, Histogram, Metrics } from '../ports.ts'

/** What clients take of the node's memory. */
interface MemoryMetrics {
  readonly requestBytes: Gauge
  readonly requestsRefusedFull: Counter
  readonly queuedBytes: Gauge
  readonly untakenBytes: Gauge
  readonly unfinishedBytes: Gauge
  readonly hoarders: Counter
  readonly delayedDownloads: Counter
  readonly scheduledLists: Gauge
}

/** The metrics of a node's client address. */
export interface SessionMetrics extends MemoryMetrics {
  readonly sessions: Gauge
  readonly users: Gauge
  readonly opened: Counter
  readonly refusedUpgrades: Counter
  readonly badApiKeys: Counter
  readonly badProxyHeaders: Counter
  readonly tlsFailures: Counter
  readonly rateLimited: Counter
  readonly filesAhead: Counter
  readonly framesIn: Counter
  readonly bytesIn: Counter
  readonly framesOut: Counter
  readonly bytesOut: Counter
  readonly overflows: Counter
  readonly keptNews: Counter
  readonly passedBy: Counter
  readonly malformed: Counter
  readonly tooLarge: Counter
  readonly tooDeep: Counter
  readonly tooManyKeys: Counter
  readonly badShape: Counter
  readonly droppedNotes: Counter
  readonly oboLookUps: Counter
  readonly paused: Counter
  readonly handshakeTimeouts: Counter
  readonly idleTimeouts: Counter
  readonly slowBodies: Counter
  readonly crowded: Counter
  readonly loginOk: Counter
  readonly loginRefused: Counter
  readonly loginUnavailable: Counter
  readonly accounts: Counter
  readonly passwordsRefused: Counter
  readonly deviceRetries: Counter
  readonly givenUp: Counter
  readonly owed: Gauge
  readonly latency: Histogram
  readonly roundTrip: Histogram
}

const seconds = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5]

export function sessionMetrics(from: Metrics): SessionMetrics {
  const counter = (name: string, help: string) => from.counter(`session_${name}_total`, help)
  return {
    ...memoryMetrics(from),
    sessions: from.gauge('sessions', 'Client sessions that are open.'),
    users: from.gauge('session_users', 'Users with a session here.'),
    opened: counter('opened', 'Sessions opened.'),
    refusedUpgrades: counter(
      'refused_upgrades',
      'Upgrades refused with 503: not ready, draining or full.',
    ),
    badApiKeys: counter('bad_api_keys', 'Requests refused for their API key.'),
    badProxyHeaders: counter(
      'bad_proxy_headers',
      'Connections of trusted proxies closed because they did not begin with a PROXY header.',
    ),
    tlsFailures: counter(
      'tls_failures',
      'Connections that did not get through the TLS handshake; also those of clients without TLS.',
    ),
    rateLimited: counter('rate_limited', 'Upgrades and requests refused with 429.'),
    filesAhead: counter('files_ahead', 'Requests and pieces of files that went ahead of a debt.'),
    framesIn: counter('frames_in', 'Messages of clients.'),
    bytesIn: counter('bytes_in', 'Bytes of messages of clients.'),
    framesOut: counter('frames_out', 'Messages written to clients.'),
    bytesOut: counter(
      'bytes_out',
      'Bytes of messages written to clients, with their frame headers.',
    ),
    overflows: counter('queue_overflows', 'Sessions closed with 1013 for reading too slowly.'),
    keptNews: counter('kept_news', 'News kept back for clients that read too slowly.'),
    passedBy: counter('passed_by', 'Typing that clients who read too slowly were not told.'),
    malformed: counter('malformed', 'Messages that are no object in their codec.'),
    tooLarge: counter('too_large', 'Messages above the size limit, refused.'),
    tooDeep: counter('too_deep', 'Messages refused for their nesting.'),
    tooManyKeys: counter(
      'too_many_keys',
      'Messages refused for the number of their keys and elements.',
    ),
    badShape: counter('bad_shape', 'Objects without a known verb, or with fields of a wrong type.'),
    droppedNotes: counter('dropped_notes', 'Notes dropped in silence, as the protocol wants it.'),
    oboLookUps: counter('obo_look_ups', 'Accounts read because an administrator acts for them.'),
    paused: counter('paused', 'Times a socket was not read because too many requests were open.'),
    handshakeTimeouts: counter(
      'handshake_timeouts',
      'Sessions closed that did not say hi or log in in time.',
    ),
    idleTimeouts: counter('idle_timeouts', 'Sessions closed that were silent for too long.'),
    slowBodies: counter('slow_bodies', 'Request bodies given up because they came too slowly.'),
    crowded: counter(
      'crowded_connections',
      'Connections cut because too many plain requests waited on them for their turn.',
    ),
    loginOk: counter('login_ok', 'Logins that succeeded.'),
    loginRefused: counter('login_refused', 'Logins refused for good.'),
    loginUnavailable: counter('login_unavailable', 'Logins that could not be decided now.'),
    accounts: counter('accounts', 'Accounts created.'),
    passwordsRefused: counter('passwords_refused', 'Password checks refused: too many wait.'),
    deviceRetries: counter('device_retries', 'Retries to take a device from an earlier user.'),
    givenUp: counter('given_up', 'Logouts and clean-ups that no owner carried out within 2 min.'),
    owed: from.gauge('session_owed', 'Logouts, clean-ups and new codes that wait for an owner.'),
    latency: from.histogram(
      'session_request_seconds',
      'From reading a request to its last answer, also if that is an error. Typing and receipts are left out.',
      seconds,
    ),
    roundTrip: from.histogram('session_rtt_seconds', 'From ping to pong.', seconds),
  }
}

function memoryMetrics(from: Metrics): MemoryMetrics {
  return {
    requestBytes: from.gauge(
      'session_request_bytes',
      'Requests of clients that have begun or wait, in bytes.',
    ),
    requestsRefusedFull: from.counter(
      'session_requests_refused_full_total',
      'Requests refused with 503 because those under way take too much memory.',
    ),
    unfinishedBytes: from.gauge(
      'session_unfinished_bytes',
      'Messages of clients of which only a part has come, in bytes.',
    ),
    hoarders: from.counter(
      'session_hoarders_total',
      'Connections cut because what they had sent, or had not taken, took too much memory.',
    ),
    scheduledLists: from.gauge(
      'session_scheduled_lists_waiting',
      'Lists of scheduled messages that wait for their turn.',
    ),
    delayedDownloads: from.counter(
      'session_downloads_delayed_total',
      'Downloads that had to wait, because others held the memory for them.',
    ),
    untakenBytes: from.gauge(
      'session_untaken_bytes',
      'Memory of frames that clients have not taken; one that waits for many counts once.',
    ),
    queuedBytes: from.gauge(
      'session_queued_bytes',
      'Messages that wait for clients, in bytes. One that waits for several counts for each.',
    ),
  }
}
