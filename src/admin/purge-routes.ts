import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { sendRefusal } from './admin-changes.ts'

/** The purges of one node since its start. They are counted from 1. */
export interface PurgeReport {
  /** Another one after each start. */
  readonly bootId: string
  /** The last one that was asked for. In the answer to a request for one: the caller's. */
  readonly asked: number
  /** The last one that has ended. */
  readonly ended: number
  /** Why that one has failed, with the cure. Null: it has not. */
  readonly error: string | null
  /** Folders that it has seen and left, although they may hold deleted texts. */
  readonly leftovers: readonly string[]
  /** Null: none runs. */
  readonly step: 'deletions' | 'log' | 'store' | null
  readonly waitsFor: string | null
  /** Of the store's table files. */
  readonly doneBytes: number
  readonly totalBytes: number
}

/** Takes what was deleted out of the files of this node: docs/decisions/0031-purge.md. */
export interface Purges {
  /** Waits until the deletions that the partitions here have to tell others have arrived. Changes nothing. */
  prepare(): Promise<Pick<PurgeReport, 'error'>>
  /** If one runs, another follows it. */
  start(): PurgeReport
  report(): PurgeReport
}

export interface PurgeRoutesDeps {
  /** Undefined until the node has started. */
  purges(): Purges | undefined
  /** Null if the request has the admin token. Otherwise the reply has been sent. */
  refuse(request: FastifyRequest, reply: FastifyReply): FastifyReply | null
}

const routes: readonly (readonly ['GET' | 'POST', url: string, run: (to: Purges) => unknown])[] = [
  ['POST', '/v1/purge/prepare', (to) => to.prepare()],
  ['POST', '/v1/purge', (to) => to.start()],
  ['GET', '/v1/purge', (to) => to.report()],
]

export function purgeRoutes(app: FastifyInstance, deps: PurgeRoutesDeps): void {
  for (const [method, url, run] of routes) {
    app.route({
      method,
      url,
      handler: async (request, reply) => {
        const refused = deps.refuse(request, reply)
        if (refused !== null) return refused
        const purges = deps.purges()
        if (purges === undefined) return sendRefusal(reply, 'not-started')
        reply.raw.on('timeout', () => {}) // the waits of a purge have bounds of their own
        return reply.send(await run(purges))
      },
    })
  }
}
