import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { runProgram, TestCluster, until } from './cluster.ts'
import { connectStock } from './stock-client.ts'
import type { StockClient } from './stock-client.ts'

/** An operator at the command line, people with the stock SDK. */
let cluster: TestCluster
let anna: StockClient
let ben: StockClient
let group = ''

async function run(...words: string[]): Promise<any> {
  const { code, out, error } = await cluster.flotilla(...words, '--json')
  expect(error).toBe('')
  expect(code).toBe(0)
  return JSON.parse(out)
}

async function login(name: string, password: string): Promise<number> {
  const client = await connectStock(name, cluster.nodes[1]!.client)
  try {
    return (await client.tinode.loginBasic(name, password)).code
  } catch (error) {
    return (error as { code: number }).code
  } finally {
    client.close()
  }
}

beforeAll(async () => {
  cluster = await TestCluster.start(2)
  const people = ['anna', 'ben'].map(async (name, at) => {
    const client = await connectStock(name, cluster.nodes[at]!.client)
    await client.tinode.createAccountBasic(name, `${name}-secret`, { public: { fn: `${name} X` } })
    return client
  })
  ;[anna, ben] = (await Promise.all(people)) as [StockClient, StockClient]
  const topic = anna.tinode.getTopic(anna.tinode.newGroupTopicName())
  const ctrl = await topic.subscribe(undefined, {
    desc: { public: { fn: 'Lunch' }, private: { comment: 'no fish' } },
  })
  group = ctrl.topic
  for (const text of ['one', 'two', 'three']) {
    await topic.publishMessage(topic.createMessage(text, true))
  }
}, 60_000)

afterAll(async () => {
  for (const client of [anna, ben]) client?.close()
  await cluster?.[Symbol.asyncDispose]()
})

test('the first administrator, who has the level root in every app', async () => {
  const { login: name, password } = await run('admin', 'create', 'chief')
  const client = await connectStock(name, cluster.nodes[0]!.client)
  const ctrl = await client.tinode.loginBasic(name, password)
  expect(ctrl.params.authlvl).toBe('root')
  client.close()
  const again = await cluster.flotilla('admin', 'create', 'chief')
  expect(again).toMatchObject({ code: 9, error: expect.stringContaining('flotilla admin grant') })
})

test('users and topics are found by a part of their names', async () => {
  const { users } = await run('users', 'find', 'NNA')
  expect(users).toMatchObject([{ login: 'anna', name: 'anna X', state: 'ok', level: 'auth' }])
  const { topics } = await run('topic', 'find', 'lun')
  expect(topics).toMatchObject([{ topic: group, name: 'Lunch', owner: users[0].uid, seq: 3 }])
  expect((await run('users', 'find')).users).toHaveLength(3)
})

test('a suspended user is out at once, stays out, and comes back when resumed', async () => {
  const gone = new Promise((go) => (ben.tinode.onDisconnect = go))
  expect(await run('users', 'suspend', 'ben')).toMatchObject({ changed: true })
  await gone
  expect(await login('ben', 'ben-secret')).toBeGreaterThanOrEqual(400)
  expect(await run('users', 'suspend', 'ben')).toMatchObject({ changed: false })
  await run('users', 'resume', 'ben')
  expect(await login('ben', 'ben-secret')).toBe(200)
})

test('a command that repeats itself, because the answer was lost, says what it did', async () => {
  const [first] = cluster.nodes
  let lost = 0
  /** Stands before the first node, and breaks the connection when a change was made. */
  const line = createServer((asked, response) => {
    const { method, url: path, headers } = asked
    const [host, port] = first!.admin.split(':')
    const passed = request({ host, port, method, path, headers }, (answer) => {
      if (method !== 'GET' && answer.statusCode === 200) {
        lost++
        return void response.destroy()
      }
      response.writeHead(answer.statusCode ?? 0, answer.headers)
      answer.pipe(response)
    })
    asked.pipe(passed)
  }).listen(0, '127.0.0.1')
  await once(line, 'listening')
  const { port } = line.address() as AddressInfo
  const config = join(cluster.dir, 'lossy.json')
  const founded = readFileSync(join(cluster.dir, 'cluster.json'), 'utf8')
  expect(founded).toContain(first!.admin)
  writeFileSync(config, founded.replace(first!.admin, `127.0.0.1:${port}`))
  const change = async (...words: string[]): Promise<any> => {
    const { code, out, error } = await runProgram(...words, '--config', config, '--json')
    expect({ code, error }).toEqual({ code: 0, error: '' })
    return JSON.parse(out)
  }
  expect(await change('users', 'suspend', 'ben')).toMatchObject({ changed: true })
  expect(await change('users', 'resume', 'ben')).toMatchObject({ changed: true })
  const { password } = await change('admin', 'create', 'deputy')
  expect(await login('deputy', password)).toBe(200)
  expect(await change('users', 'delete', 'deputy', '--yes')).toMatchObject({ changed: true })
  expect(lost).toBe(4)
  line.closeAllConnections()
  line.close()
})

test('a new password, and the old one is void', async () => {
  const { password } = await run('users', 'reset-password', 'ben', '--login', 'Benno')
  expect(await login('ben', 'ben-secret')).toBe(401)
  expect(await login('benno', password)).toBe(200)
})

test('reports reach the operator', async () => {
  const { password } = await run('users', 'reset-password', 'benno', '--login', 'ben')
  const client = await connectStock('ben', cluster.nodes[0]!.client)
  await client.tinode.loginBasic('ben', password)
  await client.tinode.publish('sys', { report: group })
  await client.tinode.report('report', group)
  await client.tinode.publish('sys', `\u001b[2J\u009b${'😀'.repeat(10_000)}`)
  for (let seq = 4; seq <= 105; seq++) await client.tinode.publish('sys', 'more than a page')
  client.close()
  const { reports } = await run('admin', 'reports')
  expect(reports.slice(0, 2)).toMatchObject([{ seq: 1, content: { report: group } }, { seq: 2 }])
  expect(reports).toHaveLength(105)
  expect(await run('topic', 'show', 'sys')).toMatchObject({ seq: 105 }) // the console skips to it
  expect((await cluster.flotilla('admin', 'reports', '--json')).out).toMatch(/^.+\n$/)
  const { out } = await cluster.flotilla('admin', 'reports')
  expect(out).toContain(`  report: ${group}\n`)
  expect(out).toContain(`  ·[2J·${'😀'.repeat(494)}… (--json shows all)\n`)
  const lines = out.trimEnd().split('\n')
  expect(lines.length).toBeLessThan(1 + 2 * 21 + 1) // a day may end meanwhile
  expect(out).toMatch(/ and \d+ more on that day /)
  expect(await run('topic', 'remove-all-of', 'sys', 'ben')).toMatchObject({ removed: 105 })
  expect(await run('admin', 'reports')).toEqual({ reports: [] })
})

test('a message is removed, and its reader hears of it', async () => {
  const topic = anna.tinode.getTopic(group)
  await run('topic', 'remove-message', group, '2')
  await until('the message is gone', () => topic.maxClearId?.() > 0 || topic._maxDel > 0)
  const { messages } = await run('topic', 'messages', group)
  expect(messages.map((it: { seq: number }) => it.seq)).toEqual([1, 3])
})

test('all that somebody has written in a group is removed', async () => {
  const topic = anna.tinode.getTopic(anna.tinode.newGroupTopicName())
  const { topic: name } = await topic.subscribe()
  const key = (await cluster.flotilla('users', 'reset-password', 'ben', '--json')).out
  const spammer = await connectStock('ben', cluster.nodes[1]!.client)
  await spammer.tinode.loginBasic('ben', JSON.parse(key).password)
  const there = spammer.tinode.getTopic(name)
  await there.subscribe()
  for (const text of ['buy', 'this', 'now']) await there.publishMessage(there.createMessage(text))
  await topic.publishMessage(topic.createMessage('stop it'))
  spammer.close()
  expect(await run('topic', 'remove-all-of', name, 'ben')).toMatchObject({ removed: 3 })
  const { messages } = await run('topic', 'messages', name)
  expect(messages.map((it: { seq: number }) => it.seq)).toEqual([4])
  await run('topic', 'delete', name, '--yes')
})

test('a group is given to a member', async () => {
  const give = (user: string) => run('topic', 'give', group, user)
  const { password } = await run('users', 'reset-password', 'ben')
  const client = await connectStock('ben', cluster.nodes[0]!.client)
  await client.tinode.loginBasic('ben', password)
  await client.tinode.getTopic(group).subscribe()
  client.close()
  const { owner } = await run('topic', 'show', group)
  expect(await give('ben')).toEqual({ topic: group, owner: 'ben', changed: true })
  expect(await give('anna')).toMatchObject({ changed: true })
  expect(await run('topic', 'show', group)).toMatchObject({ owner })
  const { code, error } = await cluster.flotilla('topic', 'give', group, 'chief')
  expect([code, error]).toEqual([9, expect.stringContaining('Let them join first')])
})

test('the data of one user as a file', async () => {
  const out = join(cluster.dir, 'anna.gz')
  expect(await runQuietly('users', 'export', 'anna', '--out', out)).toMatchObject({ messages: 2 })
  const lines = gunzipSync(readFileSync(out)).toString().trim().split('\n')
  const read = lines.map((line) => JSON.parse(line))
  expect(read).toMatchObject([
    { kind: 'account', login: 'anna' },
    { kind: 'private', topic: group, private: { comment: 'no fish' } },
    { kind: 'message', topic: group, content: 'one' },
    { kind: 'message', topic: group, content: 'three' },
  ])
})

test('a group that is not there is named so, and the audit log says nothing of it', async () => {
  const none = 'chnAAAAAAAAAAE'
  const lines = [`topic messages ${none}`, `topic remove-all-of ${none} anna`, `trace ${none}`]
  const ends = await Promise.all(lines.map((line) => cluster.flotilla(...line.split(' '))))
  for (const end of ends)
    expect(end).toMatchObject({ code: 9, error: expect.stringContaining('there is no topic') })
})

/** With progress on stderr. */
async function runQuietly(...words: string[]): Promise<any> {
  const { code, out } = await cluster.flotilla(...words, '--json')
  expect(code).toBe(0)
  return JSON.parse(out)
}

test('deleting wants a confirmation, and all of it is in the audit log', async () => {
  expect((await cluster.flotilla('users', 'delete', 'ben')).code).toBe(2)
  await run('users', 'delete', 'ben', '--yes')
  expect(await cluster.flotilla('users', 'resume', 'ben')).toMatchObject({ code: 9 })
  const { entries } = await run('admin', 'audit')
  const did = entries.map((it: { what: string }) => it.what)
  expect(did.toReversed()).toEqual([
    'create user',
    'suspend',
    'resume',
    'suspend',
    'resume',
    'create user',
    'set password',
    'delete user',
    'set password',
    'set password',
    'delete message',
    'delete reactions and scheduled',
    'delete message',
    'read messages',
    'set password',
    'read messages',
    'delete message',
    'delete reactions and scheduled',
    'read messages',
    'delete topic',
    'set password',
    'give topic',
    'give topic',
    'read messages', // those that wait to be sent
    'read private',
    'read messages',
    'delete user',
  ])
  expect(entries[0].by).toMatch(/^operator ./)
})
