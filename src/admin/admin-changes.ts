import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { TokenBucket } from '../session/token-bucket.ts'
import { adminRefusals } from './admin-refusals.ts'
import type { AdminRefusal } from './admin-refusals.ts'
import type { AdminAnswer, Administration, JoinRequest } from './administration.ts'

/** What the routes that change the cluster need from the admin server. */
export interface ChangeRoutesDeps {
  /** Undefined until the node has started. */
  administration(): Administration | undefined
  /** Null if the request has the admin token. Otherwise the reply has been sent. */
  refuse(request: FastifyRequest, reply: FastifyReply): FastifyReply | null
}

/**
 * Join requests that this node takes, from everybody together. It answers further ones with 429;
 * joining nodes wait and ask again.
 */
const joinsPerSecond = 20

/** How long logins may outlast the secret that signed them. Above: 400. */
export const maxKeepLoginsDays = 400

const text = (maxLength: number) => ({ type: 'string', minLength: 1, maxLength })
const hex = (digits: number) => ({ type: 'string', pattern: `^[0-9a-f]{${digits}}$` })
const object = (properties: Record<string, object>, required = Object.keys(properties)) => ({
  type: 'object',
  additionalProperties: false,
  required,
  properties,
})

const joinBody = object({
  name: { type: 'string', pattern: '^[a-z0-9][a-z0-9-]{0,31}$' },
  peer: text(300),
  client: text(300),
  zone: { type: 'string', maxLength: 32 },
  bootId: { type: 'integer', minimum: 1, maximum: Number.MAX_SAFE_INTEGER },
  incarnation: hex(32),
  tokenHash: hex(64),
})
const tokenBody = object({ validForMs: { type: 'integer', minimum: 0 } })
const rotateBody = object({
  from: { type: 'integer', minimum: 1 },
  keepLoginsMs: { type: 'integer', minimum: 0, maximum: maxKeepLoginsDays * 86_400_000 },
})
const removeBody = object({ force: { type: 'boolean' }, loseFiles: { type: 'boolean' } }, ['force'])

/**
 * Routes that change something. Every reply that is not 200 is `{error, says}`; `says` names the
 * cure.
 */
export function changeRoutes(app: FastifyInstance, deps: ChangeRoutesDeps): void {
  guarded(app, deps)
  join(app, deps)
}

function guarded(app: FastifyInstance, deps: ChangeRoutesDeps): void {
  type Names = { id: string; name: string }
  const route = (
    method: 'POST' | 'DELETE',
    url: string,
    body: object | null,
    answer: (to: Administration, request: FastifyRequest) => Promise<AdminAnswer<unknown>>,
  ) =>
    app.route({
      method,
      url,
      ...(body === null ? {} : { schema: { body } }),
      attachValidation: true,
      handler: async (request, reply) =>
        deps.refuse(request, reply) ?? answered(request, reply, deps, (to) => answer(to, request)),
    })
  const named = (request: FastifyRequest) => request.params as Names
  route('POST', '/v1/tokens', tokenBody, (to, { body }) =>
    to.newToken((body as { validForMs: number }).validForMs),
  )
  route('DELETE', '/v1/tokens/:id', null, (to, request) => to.revokeToken(named(request).id))
  route('POST', '/v1/secret/rotate', rotateBody, (to, { body }) => {
    const { from, keepLoginsMs } = body as { from: number; keepLoginsMs: number }
    return to.secret.rotate(from, keepLoginsMs)
  })
  route('POST', '/v1/secret/end', null, async (to) => to.secret.endOlder())
  route('POST', '/v1/nodes/:name/drain', null, (to, request) =>
    to.setState(named(request).name, 'draining'),
  )
  route('POST', '/v1/nodes/:name/activate', null, (to, request) =>
    to.setState(named(request).name, 'active'),
  )
  route('POST', '/v1/nodes/:name/remove', removeBody, (to, request) => {
    const { force, loseFiles } = request.body as { force: boolean; loseFiles?: boolean }
    return to.remove(named(request).name, force, loseFiles)
  })
}

/** Open to anyone who knows the hash of a token. The reply is useless without the token itself. */
function join(app: FastifyInstance, deps: ChangeRoutesDeps): void {
  const bucket = new TokenBucket(joinsPerSecond, performance.now())
  app.route({
    method: 'POST',
    url: '/v1/join',
    schema: { body: joinBody },
    attachValidation: true,
    handler: async (request, reply) => {
      if (!bucket.take(joinsPerSecond, performance.now()))
        return sendRefusal(reply, 'too-many-joins')
      const { role, preview } = request.query as Record<string, unknown>
      const asked = request.body as JoinRequest
      return answered(request, reply, deps, async (to) =>
        preview === 'yes' ? to.preview(asked.tokenHash) : to.admit(asked, role === 'data'),
      )
    },
  })
}

async function answered(
  request: FastifyRequest,
  reply: FastifyReply,
  deps: ChangeRoutesDeps,
  ask: (to: Administration) => Promise<AdminAnswer<unknown>>,
): Promise<FastifyReply> {
  if (request.validationError !== undefined) {
    return sendRefusal(reply, 'bad-request', request.validationError.message)
  }
  const administration = deps.administration()
  if (administration === undefined) return sendRefusal(reply, 'not-started')
  const answer = await ask(administration)
  if (answer.ok) return reply.send(answer.value ?? {})
  return reply
    .code(adminRefusals[answer.error].status)
    .send({ error: answer.error, says: answer.says })
}

/** Answers with a row of the table of refusals. */
export function sendRefusal(reply: FastifyReply, error: AdminRefusal, what = ''): FastifyReply {
  const row = adminRefusals[error]
  return reply.code(row.status).send({ error, says: row.says(what) })
}
