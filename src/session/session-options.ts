import type { IceOptions } from './ice-servers.ts'

/**
 * Options of a node's client address, each with its unit, its default and what happens above it.
 */
export interface SessionOptions {
  /** Largest message of a client, bytes, all fragments together. Above: ctrl 413. */
  readonly maxMessageBytes: number
  /** Bytes of the request line and headers of an HTTP request. Above: HTTP 431. */
  readonly maxHeaderBytes: number
  /** Time for all headers of a request, and then again for a valid `{hi}`, ms. */
  readonly handshakeMs: number
  /**
   * Time in which a request body must bring at least 64 KiB, and the client must take something of
   * a response, ms. Above: cut. A download waits as long for its turn. Above: HTTP 503.
   */
  readonly stallMs: number
  /** Time from the upgrade to the login, ms. Above: close 1008. */
  readonly loginMs: number
  /** The same, from the moment when a code for it was asked for. */
  readonly codeMs: number
  /**
   * A connection that brings nothing for this long is closed, ms. Pings are sent every 25 s, or
   * after 0.45 of it.
   */
  readonly idleMs: number
  /** The longest time between signs of life that a client may ask for, s. */
  readonly maxHeartbeatS: number
  /** Open client connections of this node. Above: HTTP 503 before the upgrade. */
  readonly maxConnections: number
  /** TCP connections for plain requests and handshakes, on top of those. Above: not accepted. As many descriptors again are kept for files. */
  readonly spareConnections: number
  /**
   * New connections from one address per second, with a burst of the same number. Above: HTTP 429.
   * 0: no limit.
   */
  readonly upgradesPerAddress: number
  /** Addresses and networks of proxies that are trusted to name the client. */
  readonly trustedProxies: readonly string[]
  /** Connections from trusted proxies begin with a PROXY header. */
  readonly proxyProtocol: boolean
  /** Requests of one user on this node per second, burst as many. Above: ctrl 429. 0: no limit. */
  readonly requestsPerUser: number
  /** Frames that may wait for one client. Above: close 1013; the client resumes from history. */
  readonly queueFrames: number
  /** Bytes that may wait for one client, including those in its socket. Above: close 1013. */
  readonly queueBytes: number
  /** Bytes that may wait for all clients together. Above: each may only have 64 KiB waiting. Above twice that: some are cut. */
  readonly allQueuesBytes: number
  /**
   * Bytes of all requests that have begun or wait. Above: new ones are refused with ctrl 503, and
   * sockets whose requests wait are not read.
   */
  readonly allRequestsBytes: number
  /** How long a login token is valid, s. */
  readonly tokenLifetimeS: number
  /** log2 of scrypt's cost. 14 takes 16 MiB and about 40 ms of one core for each login. */
  readonly passwordCostLog2: number
  /** Shortest new login name and password, in code points. Below: ctrl 422. */
  readonly minLoginLength: number
  readonly minPasswordLength: number
  /** Who may make an account: anybody, whoever has an invitation, or only administrators. */
  readonly signUp: 'open' | 'invitation' | 'closed'
  /** Accounts without a login name may be made, where sign-up is open. */
  readonly anonymousSignUp: boolean
  /** What one user may send to be stored, MiB per hour. Above: ctrl 429. 0: no limit. */
  readonly storedMibPerUser: number
  /** People whom one user may write to for the first time, or add to groups, per hour. Above: ctrl 429. 0: no limit. */
  readonly contactsPerUser: number
  /** Accounts that one address may make per minute, with a burst of as many. Above: ctrl 429. 0: no limit. */
  readonly accountsPerAddress: number
  /** True: only accounts without a password are counted. The others cost a password hash each. */
  readonly countsAnonymousOnly: boolean
  /** Give each new account the tag `basic:<login>`, by which people find it. */
  readonly loginAsTag: boolean
  /** Open groups (`live://1000`) are made when somebody enters them. */
  readonly openGroups: boolean
  /** Part of the answer to `{hi}`. Other rooms apply the rules behind these. */
  readonly build: string
  readonly maxSubscriberCount: number
  readonly maxTagCount: number
  readonly messageDeleteAgeS: number
  /** What topics keep at most. 0: everything. */
  readonly keepMessages: number
  readonly keepMessagesS: number
  readonly maxFileBytes: number
  /** With what people may react to messages. */
  readonly reactions: readonly string[]
  readonly ice: IceOptions
  /** Methods (`email`, `tel`) by which new users must prove an address. */
  readonly requiredCredentials: readonly string[]
  /** In development: the code that everybody gets. Empty: codes are random. */
  readonly fixedCode: string
  readonly callTimeoutS: number
  /** Devices of users get notices (push), so their tokens are kept. */
  readonly takesDevices: boolean
}

export const defaultSessionOptions: SessionOptions = {
  maxMessageBytes: 128 * 1024,
  maxHeaderBytes: 16 * 1024,
  handshakeMs: 8_000,
  stallMs: 120_000,
  loginMs: 60_000,
  codeMs: 900_000,
  idleMs: 55_000,
  maxHeartbeatS: 300,
  maxConnections: 100_000,
  spareConnections: 1_024,
  upgradesPerAddress: 2_000,
  trustedProxies: [],
  proxyProtocol: false,
  requestsPerUser: 20_000,
  queueFrames: 4_096,
  queueBytes: 4 * 1024 * 1024,
  allQueuesBytes: 512 * 1024 * 1024,
  allRequestsBytes: 256 * 1024 * 1024,
  tokenLifetimeS: 1_209_600,
  passwordCostLog2: 14,
  minLoginLength: 2,
  minPasswordLength: 6,
  signUp: 'open',
  anonymousSignUp: true,
  storedMibPerUser: 1_024,
  contactsPerUser: 1_000,
  accountsPerAddress: 60,
  countsAnonymousOnly: true,
  loginAsTag: true,
  openGroups: false,
  build: 'flotilla:0.1.0',
  maxSubscriberCount: 128,
  maxTagCount: 16,
  messageDeleteAgeS: 600,
  keepMessages: 0,
  keepMessagesS: 0,
  maxFileBytes: 8 * 1024 * 1024,
  reactions: ['👍', '👎'],
  ice: { urls: [], turnSecret: '', lifetimeS: 86_400 },
  callTimeoutS: 30,
  requiredCredentials: [],
  fixedCode: '',
  takesDevices: false,
}

/**
 * The oldest protocol version that is accepted (protocol.md 11). Our own version is in
 * wire/versions.
 */
export const oldestVersion = { major: 0, minor: 20 }
export const minTagLength = 2
export const maxTagLength = 96
