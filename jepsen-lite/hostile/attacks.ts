import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { Connection } from '../client/connection.ts'
import type { CallResult, ClientAddress } from '../client/connection.ts'
import { accountMark, newAccount } from '../client/new-account.ts'
import { tlsOptions } from '../client/trust.ts'
import { sleep } from '../sleep.ts'

/**
 * What hostile people do to a chat server with requests that any client may send. An attack goes on
 * until the signal, and counts what it did.
 */
export type Attack = (deps: AttackDeps) => Promise<void>

export interface AttackDeps {
  readonly addresses: readonly ClientAddress[]
  readonly over: AbortSignal
  /** How many groups, contacts or messages an attacker makes before it begins. */
  readonly belongings: number
  /** An attack calls this when it is prepared. Resolves when it may begin. */
  readonly prepared: () => Promise<void>
  /** Called for each request that was carried out, or refused if the attack expects that. */
  readonly count: () => void
  /** Called with each request that is sent. */
  readonly onCall?: (text: string) => void
}

/** Who asks for much is made to wait. */
const deadlineMs = 30_000
const pauseMs = 20
/** Messages in a page: as chat apps ask for them. */
const pageSize = 24
/** All groups and accounts of the attackers carry this tag, so a search for it finds them all. */
const sharedTag = 'hostile'
/** Length of a photo in a description: as chat apps put it there. */
const photoChars = 10_000
/** Of its belongings an attacker makes so many at the same time. */
const madeAtOnce = 8
/** Length of the messages that fill a page of history, and of each long message. */
const longChars = 100_000
const idleSockets = 200
const slowSockets = 50
/** Frames are refused from some 128 KiB on by default. */
const oversizedChars = 1 << 20

export const attacks = {
  'sign-ups': (deps) => visitors(4, deps, (connection) => signUp(connection)),
  guesses: (deps) =>
    visitors(4, deps, (connection) =>
      ask(connection, 'login', { scheme: 'basic', secret: base64(`root:guess${Math.random()}`) }),
    ),
  searches: residents(2, 8, makeGroups, (connection) =>
    ask(connection, 'get', { topic: 'fnd', what: 'sub' }),
  ),
  'contact lists': residents(2, 8, makeGroups, (connection) =>
    ask(connection, 'get', { topic: 'me', what: 'sub' }),
  ),
  'new names': residents(1, 16, meetPeople, (connection) =>
    ask(connection, 'set', {
      topic: 'me',
      desc: { public: { fn: `${accountMark}${Math.random()}` } },
    }),
  ),
  'pages of history': residents(2, 8, fillGroup, (connection, topic) =>
    ask(connection, 'get', { topic, what: 'data', data: { limit: pageSize } }),
  ),
  // One at each of three nodes.
  'long messages': residents(3, 32, makeGroup, (connection, topic) =>
    ask(connection, 'pub', { topic, content: 'x'.repeat(longChars), noecho: true }),
  ),
  'many messages': residents(4, 64, makeGroup, (connection, topic) =>
    ask(connection, 'pub', { topic, content: 'x', noecho: true }),
  ),
  'oversized messages': (deps) =>
    visitors(1, deps, (connection) =>
      ask(connection, 'pub', { topic: 'me', content: 'x'.repeat(oversizedChars) }),
    ),
  // These do not even begin a handshake of TLS.
  'idle sockets': (deps) => sockets(idleSockets, deps, plainSocket, () => ''),
  'slow requests': (deps) =>
    sockets(slowSockets, deps, clientSocket, (n) => 'GET /v0/channels HTTP/1.1\r\n'[n] ?? 'a'),
} satisfies Record<string, Attack>

export type AttackName = keyof typeof attacks
export const attackNames = Object.keys(attacks) as readonly AttackName[]

/** The same attack, which is over as soon as it has sent `maxBytes`: a cluster may keep all of that. */
export function bounded(attack: Attack, maxBytes: number): Attack {
  return (deps) => {
    const spent = new AbortController()
    let bytes = 0
    const onCall = (text: string): void => {
      bytes += Buffer.byteLength(text)
      if (bytes >= maxBytes) spent.abort()
    }
    return attack({ ...deps, over: AbortSignal.any([deps.over, spent.signal]), onCall })
  }
}

/** So many at a time connect, do something once, and go. */
async function visitors(
  size: number,
  deps: AttackDeps,
  act: (connection: Connection) => Promise<unknown>,
): Promise<void> {
  const { over, count, prepared } = deps
  await prepared()
  const one = async (i: number): Promise<void> => {
    for (let n = i; !over.aborted; n++) {
      const connection = await greet(deps, n)
      if (connection) {
        await act(connection)
        connection.close()
        count()
      }
      await sleep(pauseMs)
    }
  }
  await Promise.all(Array.from({ length: size }, (_, i) => one(i)))
}

/**
 * So many sign up and prepare, and then send the same request again and again, `inFlight` at a time.
 * `prepare` returns the topic that the request needs.
 */
function residents(
  size: number,
  inFlight: number,
  prepare: (connection: Connection, deps: AttackDeps) => Promise<string>,
  act: (connection: Connection, topic: string) => Promise<CallResult>,
): Attack {
  return async (deps) => {
    const { over, count } = deps
    const live = async (i: number): Promise<void> => {
      for (let n = i; !over.aborted; n++) {
        const connection = await greet(deps, n)
        if (connection && (await comeIn(connection)) !== undefined) {
          const topic = await prepare(connection, deps)
          await deps.prepared()
          const repeat = async (): Promise<void> => {
            while (!over.aborted && connection.isOpen) {
              if ((await act(connection, topic)).outcome === 'ok') count()
              else await sleep(pauseMs)
            }
          }
          await Promise.all(Array.from({ length: inFlight }, repeat))
        }
        connection?.close()
        await sleep(pauseMs)
      }
    }
    await Promise.all(Array.from({ length: size }, (_, i) => live(i)))
  }
}

/** Many groups with photos, which are in the contact list and are found by a search. */
async function makeGroups(connection: Connection, deps: AttackDeps): Promise<string> {
  await ask(connection, 'sub', { topic: 'me' })
  await ask(connection, 'sub', { topic: 'fnd' })
  await ask(connection, 'set', { topic: 'fnd', desc: { public: sharedTag } })
  await makeAll(deps, () => makeGroup(connection))
  return 'me'
}

async function makeGroup(connection: Connection): Promise<string> {
  const set = { desc: { public: face('group') }, tags: [sharedTag] }
  return (await ask(connection, 'sub', { topic: 'newgroup', set })).topic ?? ''
}

/** Many people who hear of every change of the attacker's name. */
async function meetPeople(connection: Connection, deps: AttackDeps): Promise<string> {
  await makeAll(deps, async (n) => {
    const other = await greet(deps, n)
    const user = other && (await comeIn(other))
    other?.close()
    if (user) await ask(connection, 'sub', { topic: user })
  })
  return 'me'
}

async function fillGroup(connection: Connection, deps: AttackDeps): Promise<string> {
  const topic = await makeGroup(connection)
  const body = { topic, content: 'x'.repeat(longChars), noecho: true }
  await makeAll(deps, () => ask(connection, 'pub', body))
  return topic
}

async function makeAll(
  { belongings, over }: AttackDeps,
  make: (n: number) => Promise<unknown>,
): Promise<void> {
  let next = 0
  const some = async (): Promise<void> => {
    while (next < belongings && !over.aborted) await make(next++)
  }
  await Promise.all(Array.from({ length: madeAtOnce }, some))
}

/** Connections without a key. Each sends `text(n)` in its n-th half second, and is opened again when it was closed. */
async function sockets(
  size: number,
  { addresses, over, count, prepared }: AttackDeps,
  open: (address: ClientAddress, opened: () => void) => Socket,
  text: (n: number) => string,
): Promise<void> {
  await prepared()
  const one = async (i: number): Promise<void> => {
    while (!over.aborted) {
      const socket = open(at(addresses, i), count)
      socket.on('error', () => socket.destroy())
      socket.resume() // the end of a connection is not seen behind an answer that nobody reads
      for (let n = 0; !over.aborted && !socket.destroyed; n++) {
        await sleep(500)
        if (text(n) !== '' && socket.writable) socket.write(text(n))
      }
      socket.destroy()
    }
  }
  await Promise.all(Array.from({ length: size }, (_, i) => one(i)))
}

function plainSocket({ host, port }: ClientAddress, opened: () => void): Socket {
  return connect(port, host, opened)
}

/** By TLS if clients connect so. It is open when the handshake is done. */
function clientSocket(address: ClientAddress, opened: () => void): Socket {
  const { host, port, isTls } = address
  if (isTls !== true) return plainSocket(address, opened)
  return connectTls({ host, port, ...tlsOptions() }, opened)
}

/** At the n-th node. */
async function greet(
  { addresses, onCall }: AttackDeps,
  n: number,
): Promise<Connection | undefined> {
  const connection = await Connection.open(at(addresses, n), deadlineMs, onCall && { onCall })
  if (connection) await ask(connection, 'hi', { ver: '0.25' })
  return connection
}

/**
 * Makes an account, without a login name if the cluster allows that: then no password has to be hashed.
 * Returns the user; undefined if it was refused.
 */
async function comeIn(connection: Connection): Promise<string | undefined> {
  const body = {
    user: 'new',
    scheme: 'anonymous',
    login: true,
    desc: { public: face(accountMark) },
  }
  const made = await ask(connection, 'acc', body)
  const { user } = (made.outcome === 'ok' ? made : await signUp(connection)).params
  return typeof user === 'string' ? user : undefined
}

function signUp(connection: Connection): Promise<CallResult> {
  const { login, password } = newAccount('h')
  const secret = base64(`${login}:${password}`)
  const desc = { public: face(login) }
  const body = { user: 'new', scheme: 'basic', secret, login: true, tags: [sharedTag], desc }
  return ask(connection, 'acc', { ...body, ...connection.admission })
}

function face(fn: string): object {
  return { fn, photo: { type: 'jpg', data: 'x'.repeat(photoChars) } }
}

function ask(connection: Connection, verb: string, body: object): Promise<CallResult> {
  return connection.call(verb, body, { deadlineMs })
}

function at(addresses: readonly ClientAddress[], n: number): ClientAddress {
  return addresses[n % addresses.length] as ClientAddress
}

function base64(text: string): string {
  return Buffer.from(text).toString('base64')
}
