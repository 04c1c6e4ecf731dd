import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseClusterFile } from '../config/cluster-file.ts'
import { nodeConfig, noOverrides, resolveCluster } from '../config/config.ts'
import { freePorts } from './free-ports.ts'
import { exitForced } from './lifecycle.ts'
import { FlotillaNode } from './node.ts'
import { NodeRun, readyDeadlineMs } from './run-node.ts'
import type { RunningNode } from './running-node.ts'

/** Everything may be left out. Addresses are `host:port`. */
export interface EmbeddedOptions {
  /** The folder of its data. Default: a new one, which `close` removes. */
  readonly data?: string
  /** Where clients connect. Default: a free port of 127.0.0.1, as for the next two. */
  readonly client?: string
  /** The server's API (docs/api.md). */
  readonly api?: string
  readonly admin?: string
  /** As in the `options` of a cluster file (docs/config.md). */
  readonly options?: Readonly<Record<string, unknown>>
}

/** A cluster of one node in this process. */
export interface EmbeddedNode {
  readonly client: string
  readonly api: string
  readonly admin: string
  /** With which clients connect. */
  readonly apiKey: string
  /** Resolves with an exit code (docs/operating/exit-codes.md) when the node has ended, asked or not. */
  readonly ended: Promise<number>
  /** A key for the server's API that may do everything. `as`: the key of a bot, which acts for this user only. */
  newAppKey(options?: { readonly as?: string }): Promise<string>
  /** Stops the node in order. You may call it twice. */
  close(): Promise<void>
}

const maxPortTries = 5

/**
 * Starts a node for a test, or inside another program. It is of the profile `development`: anybody who reaches its
 * address can sign up. Rejects if it cannot start, and has then closed what it opened.
 */
export async function startNode(options: EmbeddedOptions = {}): Promise<EmbeddedNode> {
  if (options.data !== undefined) return startIn(options.data, options, () => undefined)
  const data = mkdtempSync(join(tmpdir(), 'flotilla-'))
  const remove = (): void => rmSync(data, { recursive: true, force: true })
  return startIn(data, options, remove).catch((error: unknown) => {
    remove()
    throw error
  })
}

/** Another program may take a free port before the node listens there. Then it tries others. */
async function startIn(
  data: string,
  options: EmbeddedOptions,
  remove: () => void,
): Promise<EmbeddedNode> {
  for (let tries = 1; ; tries++) {
    const ports = await freePorts(4, '127.0.0.1')
    try {
      return await startOn(ports, data, options, remove)
    } catch (error) {
      if (tries === maxPortTries || !isTaken(ports, error)) throw error
    }
  }
}

function isTaken(ports: readonly number[], error: unknown): boolean {
  // In Jest the errors of Node are no instances of the test's Error.
  if (typeof error !== 'object' || error === null) return false
  const { code, port = 0, cause } = error as { code?: string; port?: number; cause?: unknown }
  return code === 'EADDRINUSE' ? ports.includes(port) : isTaken(ports, cause)
}

async function startOn(
  ports: readonly number[],
  data: string,
  options: EmbeddedOptions,
  remove: () => void,
): Promise<EmbeddedNode> {
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  const [client, api, admin, peer] = addresses as [string, string, string, string]
  const seed = { name: 'n1', data: resolve(data), client, api, admin, peer }
  const self = { ...seed, ...given(options) }
  const path = join(resolve(data), 'cluster.json')
  const cluster = { name: 'embedded', partitions: 4, replicationFactor: 1 }
  const chosen = { 'log-level': 'warn', ...options.options }
  const file = JSON.stringify({ cluster, nodes: [self], options: chosen })
  const resolved = resolveCluster(parseClusterFile(file, 'startNode'), path, noOverrides)
  let node: RunningNode | undefined
  let apiKey = ''
  let exitCode: number | undefined
  const { promise: ended, resolve: end } = Promise.withResolvers<number>()
  // A fatal error would end a process of its own. Here the node must be stopped, or it would go on in doubt (P11).
  const exit = (code: number): void => {
    exitCode = code
    if (code <= exitForced) return end(code)
    // What a start under way still opens must be closed, too.
    void Promise.allSettled([started])
      .then(() => run.close())
      .then(() => end(code))
  }
  const run: NodeRun = new NodeRun(
    nodeConfig(resolved, undefined, path),
    async (config, deps) => {
      apiKey = deps.keys.apiKey
      return (node = await FlotillaNode.start(config, deps))
    },
    { on: () => undefined, exit },
  )
  const started: Promise<void> = run.start()
  await started
  const isReady = await run.untilReady()
  if (exitCode !== undefined)
    throw new Error(`the node ended with code ${await ended} as it started`)
  if (!isReady) {
    await run.close()
    throw new Error(`the node was not ready within ${readyDeadlineMs} ms`)
  }
  let closing: Promise<void> | undefined
  const close = async (): Promise<void> => {
    run.lifecycle.signal('closed by its program')
    await ended
    remove()
  }
  return {
    client: self.client,
    api: self.api,
    admin: self.admin,
    apiKey,
    ended,
    newAppKey: ({ as = '' } = {}) => appKeyOf(node as RunningNode, as),
    close: () => (closing ??= close()),
  }
}

function given({ client, api, admin }: EmbeddedOptions): Pick<EmbeddedOptions, 'client'> {
  return Object.fromEntries(
    Object.entries({ client, api, admin }).filter(([, address]) => address !== undefined),
  )
}

async function appKeyOf({ people }: RunningNode, as: string): Promise<string> {
  const scopes = [
    'send',
    'read',
    'groups',
    ...(as === '' ? (['users', 'push'] as const) : []),
  ] as const
  const request = { note: 'made by its program', scopes, as, perSecond: 100_000 }
  const made = await people.apps.create(request, 'operator')
  if (made.ok) return made.value.key
  throw new Error(made.says)
}
