import { existsSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Readable } from 'node:stream'
import sirv from 'sirv'
import type { HttpCall, HttpRoute } from '../session/http-route.ts'

/** Files whose address carries their version never change. Seconds. */
const yearS = 365 * 24 * 3_600
/** A file is read in pieces of 64 KiB. One waits for the client, and one is read ahead. */
const downloadBytes = 128 * 1024

export interface WebAppDeps {
  /** The files that `web/collect.mjs` has collected. */
  readonly folder: string
  /** The API key with which the page connects. */
  readonly apiKey: string
  /** With which browsers subscribe to notices, base64url. Undefined: there is no Web Push. */
  readonly pushKey?: string
  /** The `host:port` at which clients reach this node. */
  readonly address: string
  /** The same for every node, including this one. */
  addresses(): readonly string[]
  /** Those to which the page should connect now, the best one first (session/best-addresses.ts). */
  best(): readonly string[]
  readonly ways: WaysIn
}

/** What the page offers to people who are not logged in. `web/sign-in.js` reads it. */
export interface WaysIn {
  /** Where else people may log in. Undefined: with a name and password only. */
  readonly signIn?: SignIn | undefined
  /** Who may make an account. */
  readonly signUp: 'open' | 'invitation' | 'closed'
  /** To what kind of address codes can be sent: `email`, `tel`. Undefined: nobody is asked for an address. */
  readonly codesBy?: string | undefined
  /** True: nobody gets an account without an address. */
  readonly needsAddress: boolean
}

/** Another system at which people log in to the chat page. */
export interface SignIn {
  /** What the button calls it. */
  readonly name: string
  /** Where the login begins: an absolute URL. */
  readonly address: string
}

/** Serves the chat page at `/` of the client address. No routes if the page was not built. */
export function webAppRoutes(deps: WebAppDeps): HttpRoute[] {
  if (!existsSync(deps.folder)) return []
  let files: Serve | undefined // it lists the folder, for which no start should wait
  const methods = ['GET', 'HEAD']
  return [
    {
      path: '/',
      methods,
      needsKey: false,
      holdsFile: true,
      downloadBytes,
      handle: (call) => servePage(call, (files ??= fileServer(deps.folder)), deps),
    },
    {
      path: '/cluster.js',
      methods,
      needsKey: false,
      handle: (call) => serveCluster(call, deps),
    },
  ]
}

type Serve = (request: IncomingMessage, response: ServerResponse) => void

function fileServer(folder: string): Serve {
  return sirv(folder, {
    etag: true,
    gzip: true,
    dotfiles: false,
    onNoMatch: (_request, response) => {
      response.writeHead(404, { 'content-type': 'text/plain' }).end('there is no such page')
    },
    setHeaders: (response, path) => {
      // True if the request asks for one version of the file, not for the current one.
      const isVersioned = (response.req.url ?? '').includes('?v=')
      const lasts = isVersioned ? `public, max-age=${yearS}, immutable` : 'no-cache'
      response.setHeader('cache-control', path.startsWith('/img/') ? 'max-age=86400' : lasts)
    },
  })
}

/** Resolves when the response has ended, and with it the reading of its file. */
async function servePage(
  { request, response }: HttpCall,
  files: Serve,
  deps: WebAppDeps,
): Promise<void> {
  protect(response, nodesFor(request, deps))
  response.once('pipe', (file) => tie(file, response))
  if (!isPlainRange(request.headers.range ?? '')) delete request.headers.range
  files(request, response)
  if (!response.closed) await new Promise((ended) => response.once('close', ended))
}

/** The library throws at some other ranges, or sends the wrong part. They get the whole file, as HTTP allows. */
function isPlainRange(range: string): boolean {
  const [, from, to] = /^bytes=(\d{1,15})-(\d{0,15})$/.exec(range) ?? []
  return to === '' || Number(to) >= Math.max(1, Number(from))
}

/** The library neither closes a file when its client has gone, nor listens for its errors, which would end the process. */
function tie(file: Readable, response: ServerResponse): void {
  file.on('error', () => response.destroy())
  if (response.destroyed) file.destroy()
  else response.once('close', () => file.destroy())
}

/** Sends the page what it must know about this cluster. The scripts in `web/` read it. */
function serveCluster({ request, response }: HttpCall, deps: WebAppDeps): void {
  const { apiKey, pushKey, ways } = deps
  const cluster = { apiKey, nodes: nodesFor(request, deps), pushKey, ...ways }
  protect(response, cluster.nodes)
  response.writeHead(200, {
    'content-type': 'text/javascript; charset=utf-8',
    'cache-control': 'no-store',
  })
  response.end(`window.flotilla=${JSON.stringify(cluster)}\n`)
}

/**
 * The nodes to which the page may connect, in this order. Only pages that were loaded from this
 * node's own address get them: behind a proxy, the proxy chooses the node. A content security policy
 * cannot name an IPv6 address, so of such nodes the page can reach only its own.
 */
function nodesFor({ headers }: IncomingMessage, deps: WebAppDeps): string[] {
  const host = headers.host?.replace(/^localhost:/, '127.0.0.1:')
  if (host !== deps.address) return []
  const all = new Set([...deps.best(), ...deps.addresses()])
  return [...all].filter((node) => node === host || !node.startsWith('['))
}

/** Nothing from elsewhere may run in the page, and no other page may frame it. */
function protect(response: ServerResponse, nodes: readonly string[]): void {
  const others = nodes.flatMap((node) => [`http://${node}`, `https://${node}`])
  const sockets = nodes.flatMap((node) => [`ws://${node}`, `wss://${node}`])
  const policy = [
    "default-src 'none'",
    "script-src 'self'",
    // React writes style attributes.
    "style-src 'self' 'unsafe-inline'",
    ["img-src 'self' data: blob:", ...others].join(' '),
    ["media-src 'self' data: blob:", ...others].join(' '),
    "font-src 'self'",
    ["connect-src 'self' data: blob:", ...others, ...sockets].join(' '),
    "manifest-src 'self'",
    "frame-ancestors 'none'",
    "form-action 'self'",
    "base-uri 'none'",
  ]
  response.setHeader('content-security-policy', policy.join('; '))
  response.setHeader('x-content-type-options', 'nosniff')
  response.setHeader('referrer-policy', 'no-referrer')
}
