import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Backups } from '../backup/backups.ts'
import type { FileFacts } from '../chat/ask.ts'
import { asError } from '../errors.ts'
import { parseFileUrl } from '../ids/file-id.ts'
import type { FileId } from '../ids/file-id.ts'
import { nextHeader } from './admin-call.ts'
import { sendRefusal } from './admin-changes.ts'

export interface BackupRoutesDeps {
  /** Undefined until the node has started. */
  backups(): Backups | undefined
  /** Null if the request has the admin token. Otherwise the reply has been sent. */
  refuse(request: FastifyRequest, reply: FastifyReply): FastifyReply | null
}

/** Rows, or bytes of a file, in one request or reply. */
export const backupPartBytes = 4 * 1024 * 1024
const maxBodyBytes = 2 * backupPartBytes

/** What a route takes of its request. */
interface BackupRequest {
  readonly params: Readonly<Record<string, string>>
  readonly query: Readonly<Record<string, string | undefined>>
  readonly body: Buffer
  readonly reply: FastifyReply
}

type Run = (to: Backups, request: BackupRequest) => Promise<unknown>

const routes: readonly (readonly ['GET' | 'POST' | 'DELETE', url: string, run: Run])[] = [
  ['POST', '/v1/cuts', (to, { query }) => to.cut(query['run'])],
  ['GET', '/v1/cuts/:cut/partitions/:partition', rows],
  ['GET', '/v1/cuts/:cut/files/:file', filePart],
  ['DELETE', '/v1/cuts/:cut', (to, { params }) => to.end(params['cut'] ?? '')],
  ['POST', '/v1/restores/:backup', (to, { params }) => to.prepare(params['backup'] ?? '')],
  [
    'POST',
    '/v1/restores/:backup/partitions/:partition',
    (to, { params, query, body }) => to.put(Number(params['partition']), body, query['run']),
  ],
  ['POST', '/v1/restores/:backup/files/:file', putFile],
  ['POST', '/v1/restores/:backup/finish', (to) => to.finish()],
]

/** Cuts of the cluster for backups, and the way back. Each needs the admin token. */
export function backupRoutes(app: FastifyInstance, deps: BackupRoutesDeps): void {
  const takeBytes = { parseAs: 'buffer', bodyLimit: maxBodyBytes } as const
  app.addContentTypeParser('application/octet-stream', takeBytes, (_request, body, done) =>
    done(null, body),
  )
  for (const [method, url, run] of routes) {
    app.route({
      method,
      url,
      bodyLimit: maxBodyBytes,
      handler: async (request, reply) => {
        const refused = deps.refuse(request, reply)
        if (refused !== null) return refused
        const backups = deps.backups()
        if (backups === undefined) return sendRefusal(reply, 'not-started')
        const { params, query } = request as Pick<BackupRequest, 'params' | 'query'>
        const body = Buffer.isBuffer(request.body) ? request.body : Buffer.alloc(0)
        try {
          return reply.send((await run(backups, { params, query, body, reply })) ?? {})
        } catch (error) {
          const says = asError(error).message
          // By its name, because this room only knows the types of that one.
          const isPassing =
            error instanceof Error && 'isPassing' in error && error.isPassing === true
          return sendRefusal(reply, isPassing ? 'backup-not-now' : 'backup-failed', says)
        }
      },
    })
  }
}

async function rows(to: Backups, { params, query, reply }: BackupRequest): Promise<Buffer> {
  const after = query['after'] === undefined ? null : Buffer.from(query['after'], 'base64url')
  const [found, next] = await to.rows(params['cut'] ?? '', Number(params['partition']), after)
  if (next !== null) reply.header(nextHeader, Buffer.from(next).toString('base64url'))
  return Buffer.from(found.buffer, found.byteOffset, found.byteLength)
}

/** Files never change, so no cut holds them and any name of one will do. `backup restore --files` counts on that. */
function filePart(to: Backups, { params, query }: BackupRequest): Promise<Buffer> {
  const from = Number(query['from'])
  const size = Number(query['size'])
  const facts: FileFacts = { size, type: '', hash: '', at: 0 }
  return to.files.read(fileOf(params), facts, from, Math.min(size, from + backupPartBytes))
}

/**
 * A part of a file at `at`. With `hash`, which is that of the whole file, it is the last. It writes no row, so a cluster in use
 * takes it, too. `inUse` says that this is one.
 */
async function putFile(
  to: Backups,
  { params, query, body, reply }: BackupRequest,
): Promise<unknown> {
  const file = fileOf(params)
  const { at, hash, type = '', inUse } = query
  if (!(await to.files.write(file, Number(at), body)))
    throw new Error('a part of the file is missing')
  if (hash === undefined) return {}
  // Nothing moves here while the whole file goes to its keepers. Those streams have deadlines of their own.
  reply.raw.setTimeout(0)
  if (await to.files.finish(file, { hash, type }, inUse === 'true')) return {}
  throw new Error(
    `${file} could not be stored: the bucket has failed, too few nodes could take it, or it does not have its hash. flotilla doctor tells of the bucket and the nodes`,
  )
}

function fileOf(params: BackupRequest['params']): FileId {
  const file = parseFileUrl(params['file'] ?? '')
  if (file === null) throw new Error('this is no file')
  return file
}
