import { mayBeMissing } from './operation.ts'
import type { Operation } from './operation.ts'
import { problemSchema } from './problem.ts'

/** The schema that checks the body of a call. Null: the operation takes none. */
export function bodySchema({ body }: Operation): object | null {
  if (body === undefined) return null
  const { required, properties } = body
  const fields = Object.entries(properties).map(([name, it]) => [
    name,
    required.includes(name) ? it : omissible(it),
  ])
  return {
    type: 'object',
    additionalProperties: false,
    required,
    properties: Object.fromEntries(fields),
  }
}

/**
 * The schema of a field that a call may lack, so that generated clients leave it out. Those for Java would send `[]` for a plain
 * list, and null for a value without a type. In a PATCH both remove what is there.
 */
function omissible(field: Schema): object {
  if (field.type === 'array') return { ...field, type: ['array', 'null'] }
  return field.type === undefined ? { ...field, additionalProperties: true } : field
}

/** A list that is null is not there. `body`: one that fits the `bodySchema`. */
export function withoutNullLists(one: Operation, body: unknown): unknown {
  if (one.body === undefined) return body
  const fields: Readonly<Record<string, Schema>> = one.body.properties
  const sent = Object.entries(body as object)
  return Object.fromEntries(
    sent.filter(([name, it]) => it !== null || fields[name]?.type !== 'array'),
  )
}

export function answerSchema({ answer }: Operation): Record<string, unknown> {
  return requiring({ type: 'object', properties: answer })
}

interface Schema {
  readonly type?: string
  readonly properties?: Readonly<Record<string, Schema>>
  readonly items?: Schema
}

/** The schema, whose objects at all depths have every field that is not `mayBeMissing`. */
function requiring(schema: Schema): Record<string, unknown> {
  if (schema.items !== undefined) return { ...schema, items: requiring(schema.items) }
  if (schema.properties === undefined) return { ...schema }
  const fields = Object.entries(schema.properties)
  return {
    ...schema,
    required: fields.filter(([, it]) => !(mayBeMissing in it)).map(([name]) => name),
    properties: Object.fromEntries(fields.map(([name, it]) => [name, requiring(it)])),
  }
}

/** The OpenAPI 3.1 description of the operations, from the schemas that check their calls. */
export function openApi(operations: readonly Operation[], version: string): object {
  const paths: Record<string, Record<string, object>> = {}
  for (const one of operations) {
    paths[one.path] = { ...paths[one.path], [one.method.toLowerCase()]: described(one) }
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Flotilla server API',
      version,
      description:
        'For programs of the operator. Send `Authorization: Bearer` with an app key (`flotilla app new`). Any node takes any call.',
      license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
    },
    security: [{ app: [] }],
    paths,
    components: {
      securitySchemes: { app: { type: 'http', scheme: 'bearer' } },
      schemas: { Problem: problemSchema },
      responses: {
        Problem: {
          description: 'Not done, or nobody knows (RFC 9457). `retry` says what to do.',
          content: { 'application/problem+json': { schema: refTo('schemas/Problem') } },
        },
      },
    },
  }
}

function described(one: Operation): object {
  const body = bodySchema(one)
  return {
    operationId: idOf(one),
    summary: one.says,
    description: `Needs the scope \`${one.scope}\`.`,
    tags: [one.scope],
    parameters: [
      ...parameters('path', one.params ?? {}),
      ...parameters('query', one.query ?? {}),
      ...(one.method === 'GET' || one.changesNothing === true ? [] : [idempotencyKey]),
    ],
    ...(one.takesFile === true ? { requestBody: anyFile } : {}),
    ...(body === null
      ? {}
      : {
          requestBody: {
            required: (one.body?.required.length ?? 0) > 0,
            content: { 'application/json': { schema: body } },
          },
        }),
    responses: {
      [one.status ?? 200]: {
        description: 'done',
        content: { 'application/json': { schema: answerSchema(one) } },
      },
      default: refTo('responses/Problem'),
    },
  }
}

/** Generators of clients know no wildcard for a type. */
const anyFile = {
  required: true,
  description: 'The file. Its own type may stand in Content-Type.',
  content: { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } },
}

const idempotencyKey = {
  name: 'Idempotency-Key',
  in: 'header',
  description:
    'Any text that is new for each write. The same request under the same key is carried out once, through any node; another request under it gets 422. Remembered for a day.',
  schema: { type: 'string', minLength: 1, maxLength: 255 },
}

function parameters(place: 'path' | 'query', properties: Readonly<Record<string, object>>) {
  return Object.entries(properties).map(([name, schema]) => ({
    name,
    in: place,
    required: place === 'path',
    schema,
  }))
}

function refTo(what: string): object {
  return { $ref: `#/components/${what}` }
}

/** `post /v1/topics/{topic}/messages` becomes `postTopicsMessages`. */
function idOf({ method, path }: Operation): string {
  const words = path.split('/').filter((part) => part !== '' && part !== 'v1')
  const last = words.at(-1)?.startsWith('{') === true ? ['one'] : []
  const named = [...words.filter((word) => !word.startsWith('{')), ...last]
  const text = named.map((word) => word[0]?.toUpperCase() + word.slice(1)).join('')
  return (
    method.toLowerCase() + text.replaceAll(/-(\w)/g, (_, letter: string) => letter.toUpperCase())
  )
}
