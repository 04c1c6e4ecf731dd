import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { filesWith, randomText } from '../store/traces.ts'
import { TestCluster, until } from './cluster.ts'
import { history, RawClient } from './raw-client.ts'

/** `flotilla purge`, as somebody sees it who reads the disks. */
let cluster: TestCluster
let alice: RawClient
let busy: string
const stays = randomText()

beforeAll(async () => {
  cluster = await TestCluster.start(3, { 'log-segment-bytes': 1024 * 1024 }, 4)
  alice = await RawClient.signUp(cluster.nodes[0]!.client, 'alice')
  busy = await alice.newGroup()
  await publish(busy, stays)
})

afterAll(async () => {
  alice?.close()
  await cluster?.[Symbol.asyncDispose]()
})

/** As clients do, it tries again while the topic has no owner. */
async function publish(topic: string, text: string, by = alice): Promise<void> {
  await until('a publish', async () => (await by.publish(topic, text)).code === 202)
}

/** The folders of the nodes in which a file has the text, as `n1/log`. */
function foldersWith(text: string): string[] {
  const all = cluster.nodes.flatMap(({ name, data }) =>
    filesWith(data, text).map((file) => `${name}/${file.split('/')[0]}`),
  )
  return [...new Set(all)].sort()
}

const everywhere = ['n1/data', 'n1/log', 'n2/data', 'n2/log', 'n3/data', 'n3/log']

async function deletedText(): Promise<string> {
  const text = randomText()
  const topic = await alice.newGroup()
  await publish(topic, text)
  await until('the text on all disks', () => foldersWith(text).length === everywhere.length)
  await alice.must({ del: { topic, what: 'msg', delseq: [{ low: 1 }], hard: true } })
  return text
}

test('while people write: a deleted message, a large deleted group and an erased user leave all disks', async () => {
  const [inGroup, ofBob] = [randomText(), randomText()]
  const large = await alice.newGroup()
  // The deletion itself removes only the newest 4,096.
  await publish(large, inGroup)
  for (let n = 0; n < 4_200; n += 100)
    await Promise.all(Array.from({ length: 100 }, (_, i) => publish(large, `${n + i}`)))
  const bob = await RawClient.signUp(cluster.nodes[1]!.client, 'bob')
  await bob.must({ sub: { topic: busy } })
  await publish(busy, ofBob, bob)
  bob.close()
  const erased = await cluster.flotilla('users', 'erase', 'bob', '--yes')
  expect(erased.error).toContain('flotilla purge')
  const message = await deletedText()
  await alice.must({ del: { topic: large, what: 'topic', hard: true } })
  for (const text of [inGroup, ofBob, message]) expect(foldersWith(text)).toEqual(everywhere)
  let isDone = false
  const purged = cluster.flotilla('purge', '--json').finally(() => (isDone = true))
  while (!isDone) await publish(busy, 'x'.repeat(500))
  const { code, out, error } = await purged
  expect({ code, error }).toMatchObject({ code: 0 })
  const nodes = cluster.nodes.map(({ name }) => ({ node: name, error: null, leftovers: [] }))
  expect(JSON.parse(out)).toEqual({ purged: true, nodes })
  for (const text of [inGroup, ofBob, message]) expect(foldersWith(text)).toEqual([])
  expect(foldersWith(stays)).toEqual(['n1/data', 'n2/data', 'n3/data'])
  await cluster.digestsAgree()
})

test('a node that dies in its purge is named, and so is the cure; the next purge ends the work', async () => {
  const text = await deletedText()
  const { logFile, data } = cluster.nodes[2]!
  const begun = () => readFileSync(logFile, 'utf8').split('a purge begins').length
  const before = begun()
  const purged = cluster.flotilla('purge')
  await until('the purge of n3', () => begun() > before, undefined, 2)
  await cluster.stop(2, 'SIGKILL')
  expect(await purged).toMatchObject({
    code: 1,
    error: expect.stringContaining('n3 is not purged'),
  })
  const refused = await cluster.flotilla('purge')
  expect(refused.code).toBe(5)
  expect(refused.error).toMatch(/n3 does not answer.*--node NAME/)
  const aside = join(data, 'damaged-2027')
  mkdirSync(aside)
  await cluster.restart(2)
  const { code, out } = await cluster.flotilla('purge', '--node', 'n3')
  expect([code, out]).toEqual([0, expect.stringContaining(`n3 is purged\nn3 still has ${aside}`)])
  rmSync(aside, { recursive: true })
  expect(foldersWith(text)).toEqual([])
  await publish(busy, 'it goes on')
  await cluster.digestsAgree()
})

test('damage is found before the log is cut that can make the store anew', async () => {
  await using unreplicated = await TestCluster.start(2, {}, 2, 1)
  const [text, { client }] = [randomText(), unreplicated.nodes[0]!]
  const anna = await RawClient.signUp(client, 'anna')
  const topic = await anna.newGroup()
  await publish(topic, text, anna)
  anna.close()
  const at = (await unreplicated.ownerOf(topic))!
  const { name, data } = unreplicated.nodes[at]!
  await unreplicated.digestsAgree() // a table follows, which the scrub will not see for an hour
  const table = await until('a table', () => filesWith(data, text).find((it) => it.endsWith('ldb')))
  const bytes = readFileSync(join(data, table))
  bytes[bytes.indexOf(text)]! ^= 1
  writeFileSync(join(data, table), bytes, { flag: 'r+' })
  expect((await unreplicated.flotilla('purge', '--node', name)).code).not.toBe(0)
  await unreplicated.exit(at)
  await unreplicated.restart(at)
  expect([...(await history(client, anna.token, topic)).values()]).toEqual([text])
})
