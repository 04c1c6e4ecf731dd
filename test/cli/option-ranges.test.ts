import fastify from 'fastify'
import { expect, test } from 'vitest'
import { peopleRoutes } from '../../src/admin/people-routes.ts'
import { People } from '../../src/admin/people.ts'
import { failureOf } from '../../src/cli/failure.ts'
import { program } from '../../src/cli/program.ts'

// Nobody who types too much gets the words of a schema, as `body/note must NOT have …`.

const host = 'a'.repeat(300)
const run = (line: string) => failureOf(() => program(line.split(' ')).parseAsync())

test.for([
  ['secret rotate --keep-logins 401d', '--keep-logins takes 400d at most'],
  ['secret rotate --keep-logins 34560001s', '--keep-logins takes 400d at most'],
  [`serve --join n1:1 --peer ${host}:1`, 'use a host name or address'],
  [`serve --join n1:1 --client [${host}]:1`, 'use a host name or address'],
] as const)('%# is refused before a node is asked', async ([line, cure]) => {
  expect((await run(line))?.says).toContain(cure)
})

test.for([
  'secret rotate --keep-logins 400d',
  `invite new --note ${'😀'.repeat(200)}`, // the schema counts code points
])('the most that a node takes is not refused: %#', async (line) => {
  expect(await run(line)).toMatchObject({ exit: 'unreachable' })
})

test.for([
  ['administrators', { login: 'a'.repeat(65) }, 'bad-login'],
  ['invitations', { uses: 1, validForMs: 999_999_999 * 86_400_000, note: '' }, 'bad-validity'],
] as const)('a node names the rule for %s, however much is asked', async ([what, body, error]) => {
  const app = fastify()
  peopleRoutes(app, { people: () => new People({} as never), refuse: () => null })
  const reply = await app.inject({ method: 'POST', url: `/v1/${what}`, body })
  expect(reply.json()).toMatchObject({ error })
})
