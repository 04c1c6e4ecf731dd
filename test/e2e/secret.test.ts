import { copyFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { secretsFile } from '../../src/config/secret-versions.ts'
import { accessKeys } from '../../src/config/secrets.ts'
import { TokenMint } from '../../src/session/token.ts'
import { TestCluster, until } from './cluster.ts'
import { RawClient, history } from './raw-client.ts'

/** The secret of the cluster is changed while people talk and nodes come and go. */
let cluster: TestCluster
let first: Buffer

beforeAll(async () => {
  cluster = await TestCluster.start(3)
  first = readFileSync(join(cluster.dir, 'secret'))
}, 80_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

/** Asks the way the command line does on the machine of the nodes. */
async function flotilla(...args: string[]) {
  const ran = await cluster.flotilla(...args)
  return { ...ran, json: args.includes('--json') && ran.out !== '' ? JSON.parse(ran.out) : null }
}

/** What somebody gets who has a copy of the secret that the cluster was founded with. */
async function joinTokenWith(secret: Uint8Array, node: number): Promise<number> {
  const answer = await fetch(`http://${cluster.nodes[node]!.admin}/v1/tokens`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${accessKeys(secret, 'e2e').adminToken}`,
      'content-type': 'application/json',
    },
    body: JSON.stringify({ validForMs: 60_000 }),
  })
  return answer.status
}

test('users, nodes and newcomers go on, and the old secret opens nothing', async () => {
  const client = await RawClient.signUp(cluster.nodes[0]!.client, 'anna')
  const topic = await client.newGroup()
  await client.publish(topic, 'before')
  expect(await joinTokenWith(first, 0)).toBe(200)

  const rotated = await flotilla('secret', 'rotate', '--keep-logins', '14d', '--json')
  expect(rotated).toMatchObject({ code: 0, json: { missing: [], acceptsOlder: false } })
  await until('the end of the old secret on every node', async () => {
    const codes = await Promise.all([0, 1, 2].map((node) => joinTokenWith(first, node)))
    return codes.every((code) => code === 401)
  })

  // The session goes on, its token logs in elsewhere, and the answer brings a new one.
  expect(await client.publish(topic, 'after')).toMatchObject({ code: 202 })
  const again = await RawClient.connect(cluster.nodes[1]!.client)
  const login = { scheme: 'token', secret: client.token }
  const { token } = (await again.must({ login })).params
  expect(token).not.toBe(client.token)
  again.close()

  // Nodes start with the new secret, and new ones join with it.
  expect(await cluster.stop(1, 'SIGKILL')).toBe(null)
  await cluster.restart(1)
  const joined = await cluster.join()
  await cluster.ready()
  const found = await history(cluster.nodes[joined]!.client, token as string, topic)
  expect([...found.values()].toSorted()).toEqual(['after', 'before'])
  client.close()
}, 120_000)

test('a node that was down gets in with the old secret, and it ends when all have the new one', async () => {
  const open = await Promise.all([0, 1].map((it) => RawClient.connect(cluster.nodes[it]!.client)))
  for (const it of open) await it.must({ acc: { user: 'new', scheme: 'anonymous', login: true } })
  await cluster.stop(2, 'SIGTERM')
  const rotated = await flotilla('secret', 'rotate', '--json')
  expect(await Promise.all(open.map((it) => it.closed))).toEqual([1012, 1012])
  expect(rotated).toMatchObject({ code: 5, json: { missing: ['n3'] } })
  expect(rotated.error).toContain('flotilla secret end')
  await cluster.restart(2)
  await until(
    'one secret',
    async () => !(await flotilla('secret', 'status', '--json')).json.acceptsOlder,
  )
}, 60_000)

test('a node that was shut out comes back with the secrets of another', async () => {
  await cluster.stop(2, 'SIGTERM')
  await flotilla('secret', 'rotate')
  expect(await flotilla('secret', 'end', '--json')).toMatchObject({ json: { acceptsOlder: false } })
  cluster.launch(2)
  await until('a refusal', () =>
    cluster.tail(cluster.nodes[2]!).includes('the cluster secrets differ'),
  )
  await cluster.stop(2, 'SIGKILL')
  const [from, to] = [0, 2].map((node) => join(cluster.nodes[node]!.data, secretsFile))
  copyFileSync(from!, to!)
  await cluster.restart(2)
  // A login that was made with the secret before: who made it does not matter any more.
  const { client } = cluster.nodes[0]!
  const maker = await RawClient.signUp(client, 'ben')
  const old = new TokenMint(() => [accessKeys(first, 'e2e').tokenKey])
  const facts = new TokenMint(() => [newestTokenKey()]).read(Buffer.from(maker.token, 'base64'), 0)!
  await expect(RawClient.logIn(client, old.issue(facts))).rejects.toThrow('401')
  maker.close()
}, 90_000)

function newestTokenKey(): Uint8Array {
  const text = readFileSync(join(cluster.nodes[0]!.data, secretsFile), 'utf8')
  const { secrets } = JSON.parse(text) as { secrets: { secret: string }[] }
  return accessKeys(Buffer.from(secrets[0]!.secret, 'base64url'), 'e2e').tokenKey
}
