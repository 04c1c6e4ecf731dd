import { spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, onTestFinished, test } from 'vitest'
import { FlotillaClient } from '../src/client/client.ts'
import { hasBrowser, openBrowser } from './e2e/browser.ts'
import { deliveryTo, subscribingAt } from './e2e/browser-push.ts'
import { TestCluster, until } from './e2e/cluster.ts'
import { Firefox, hasFirefox } from './e2e/firefox.ts'
import { stockApiKey } from './e2e/stock-client.ts'
import { PushService } from './push/push-endpoints.ts'
import type { Subscription } from './push/push-endpoints.ts'
import { root } from './tidy-scan.ts'

/** Each is started as its reader would start it, from any folder, and says what it says there. */
const says: Readonly<Record<string, string | RegExp>> = {
  'back-end.mjs': '1: Order 1001 is on its way\n2: Order 1002 is on its way\n',
  'bot.mjs':
    'Ann : Hello\nEcho: You said: Hello\nAnn : Are you there?\nEcho: You said: Are you there?\n',
  // How many words come before the assistant hears that it should stop depends on the machine.
  'growing-reply.mjs':
    /^Ann: Tell me a story\n\(Once\)\n[^]*\(Once upon a time\)\n[^]*Assistant: Once upon a time.* …\n$/,
  'grpc.mjs': 'Ann : Hello\nEcho: You said: Hello\n',
  'hooks.mjs': 'refused: Please be kind.\nmessage.created: Hello\nmessage.created: Bye\n',
  'stock-bot.mjs':
    'Ann : Hello\nEcho: You said: Hello\nAnn : Are you there?\nEcho: You said: Are you there?\n',
  'jwt-login.mjs':
    'with a token of the app: ok\nwith a forged one: fail, because of its signature\n',
}

test.for(Object.entries(says))('%s', { timeout: 90_000 }, ([name, expected]) => {
  const { stdout, stderr, status } = spawnSync(process.execPath, [join(root, 'examples', name)], {
    cwd: tmpdir(),
    encoding: 'utf8',
    timeout: 80_000,
  })
  const said = typeof expected === 'string' ? expected : expect.stringMatching(expected)
  expect({ stderr, stdout, status }).toEqual({ stderr: '', stdout: said, status: 0 })
})

test(
  'hooks.mjs refuses a long message whose letters are split on the way',
  { timeout: 90_000 },
  () => {
    const [program] = readFileSync(join(root, 'examples/hooks.mjs'), 'utf8').split(
      'for (const content',
    )
    const story = `
    for (const start of ['stupid', 'stupid!', 'stupid!!']) {
      const content = start + '€'.repeat(40_000)
      console.log((await call('topics/shop:42/messages', { from: 'shop:41', content })).detail)
    }
    await node.close()
    receiver.close()
    rmSync(folder, { recursive: true })`
    const words = ['--input-type=module', '-e', program + story]
    const { stdout } = spawnSync(process.execPath, words, { cwd: root, encoding: 'utf8' })
    expect(stdout).toBe('Please be kind.\n'.repeat(3))
  },
)

test('bot.mjs answers a chat that began while its connection was lost', { timeout: 90_000 }, () => {
  const [program] = readFileSync(join(root, 'examples/bot.mjs'), 'utf8').split('// Somebody talks')
  const story = `
    const ann = await connect('demo:ann')
    await bot.request('leave', { topic: 'me' }) // so no news reaches it
    await ann.subscribe(bot.user, { data: ({ from }) => from === bot.user && end(0) })
    await ann.publish(bot.user, 'Hello')
    bot.reconnect()
    const end = (code) => node.close().then(() => process.exit(code))
    setTimeout(end, 15_000, 1)`
  const words = ['--input-type=module', '-e', program + story]
  const { stderr, status } = spawnSync(process.execPath, words, { cwd: root, encoding: 'utf8' })
  expect({ stderr, status }).toEqual({ stderr: '', status: 0 })
})

test('bot.mjs goes on behind a message that it may not answer', { timeout: 90_000 }, () => {
  const [program] = readFileSync(join(root, 'examples/bot.mjs'), 'utf8').split('// Somebody talks')
  const story = `
    const ann = await connect('demo:ann')
    const end = (code) => node.close().then(() => process.exit(code))
    await ann.subscribe(bot.user, { data: ({ from }) => from === bot.user && end(0) })
    await ann.publish(bot.user, 'Hello')`
  const muted = `
    const eve = await connect('demo:ann')
    const { topic } = (await eve.createGroup({})).subscription
    await eve.set(topic, { sub: { user: bot.user, mode: 'JRP' } })
    await eve.publish(topic, 'Hush')
    while (!answered.has(topic)) await new Promise((resolve) => setTimeout(resolve, 10))`
  const words = ['--input-type=module', '-e', program + muted + story]
  const how = { cwd: root, encoding: 'utf8', timeout: 80_000 } as const
  const { stderr, status } = spawnSync(process.execPath, words, how)
  expect({ stderr, status }).toEqual({
    stderr: expect.stringMatching(/^no answer in grp/),
    status: 0,
  })
})

/** Runs an example with `story` in front of the line that begins with `mark`. */
function told(name: string, mark: string, story: string) {
  const text = readFileSync(join(root, 'examples', name), 'utf8')
  expect(text).toContain(mark)
  const words = ['--input-type=module', '-e', text.replace(mark, `${story}\n${mark}`)]
  return spawnSync(process.execPath, words, { cwd: root, encoding: 'utf8', timeout: 60_000 })
}

test('hooks.mjs outlives a request that breaks off', { timeout: 90_000 }, () => {
  const story = `
    const socket = (await import('node:net')).connect(receiver.address().port, '127.0.0.1')
    socket.write('POST / HTTP/1.1\\r\\nHost: x\\r\\nContent-Length: 9\\r\\n\\r\\n{')
    await new Promise((resolve) => receiver.once('request', resolve))
    socket.destroy()`
  const ended = told('hooks.mjs', 'for (const content', story)
  expect(ended).toMatchObject({ stderr: '', stdout: says['hooks.mjs'], status: 0 })
})

test('push.mjs outlives odd requests, and a call that fails', { timeout: 90_000 }, () => {
  const story = `
    const { port } = backEnd.address()
    const socket = (await import('node:net')).connect(port, '127.0.0.1')
    socket.write('POST /shown HTTP/1.1\\r\\nHost: x\\r\\nContent-Length: 9\\r\\n\\r\\n{')
    await new Promise((resolve) => backEnd.once('request', resolve))
    socket.destroy()
    await post('users/shop:42/suspend')
    for (const path of ['//', '/me'])
      console.log((await fetch('http://127.0.0.1:' + port + path)).status)
    shown('nothing')`
  const { stdout, status } = told('push.mjs', 'console.log(`Open', story)
  expect([stdout.split('\n', 2), status]).toEqual([['500', '500'], 0])
})

test('growing-reply.mjs passes over the signals of a stranger', { timeout: 90_000 }, () => {
  const story = `
    const eve = await signUp('eve')
    await eve.subscribe(topic)
    for (const payload of [0, {}, { draft: 1 }, { draft: 'forged' }]) eve.signal(topic, payload)
    await eve.get(topic, { what: 'desc' })
    eve.close()`
  const ended = told('growing-reply.mjs', 'await new Publisher(ann)', story)
  const stdout = expect.stringMatching(says['growing-reply.mjs']!)
  expect(ended).toMatchObject({ stderr: '', stdout, status: 0 })
})

test('stock-bot.mjs goes on behind a message whose answer is refused', { timeout: 90_000 }, () => {
  // As text it has twice as many signs.
  const story = `await publisher.publish(echo, ['"'.repeat(40_000)])`
  const ended = told('stock-bot.mjs', "await publisher.publish(echo, 'Are", story)
  expect(ended).toMatchObject({
    stderr: expect.stringMatching(/^no answer in usr/),
    stdout: expect.stringMatching(/Echo: You said: Are you there\?\n$/),
    status: 0,
  })
})

test(
  'stock-bot.mjs answers on both sides of the leap of a restore',
  { timeout: 90_000 },
  async () => {
    const password = 'correct horse'
    const connect = async ({ nodes }: TestCluster) => {
      const client = new FlotillaClient({ addresses: [nodes[0]!.client], apiKey: stockApiKey })
      onTestFinished(() => client.close())
      await client.connect()
      return client
    }
    const place = mkdtempSync(join(tmpdir(), 'flotilla-backup-'))
    onTestFinished(() => rmSync(place, { recursive: true }))
    await using lost = await TestCluster.start(1, {}, 1)
    const [echo, earlier] = [await connect(lost), await connect(lost)]
    await echo.createAccount({ login: 'echo', password })
    await earlier.createAccount({ login: 'anna', password })
    const name = echo.user!
    await earlier.subscribe(name)
    await earlier.publish(name, '0')
    expect((await lost.flotilla('backup', 'create', place)).code).toBe(0)
    const secret = readFileSync(join(lost.dir, 'secret'))
    await using cluster = await TestCluster.start(1, {}, 1, 1, async (_nodes, dir) =>
      writeFileSync(join(dir, 'secret'), secret, { mode: 0o600 }),
    )
    expect((await cluster.flotilla('backup', 'restore', place, '--leap', '30000000')).code).toBe(0)

    const anna = await connect(cluster)
    await anna.login('anna', password)
    const heard: unknown[] = []
    await anna.subscribe(name, {
      data: ({ from, content }) => void (from === name && heard.push(content)),
    })
    // More wait behind the gap than one answer of the server holds.
    for (let n = 1; n <= 110; n++) await anna.publish(name, `${n}`)
    const words = ['examples/stock-bot.mjs', cluster.nodes[0]!.client, 'echo', password]
    const bot = spawn(process.execPath, words, { cwd: root, stdio: 'inherit' })
    onTestFinished(() => void bot.kill())
    await until('all answers', () => heard.length >= 111, 30_000)
    expect(heard).toEqual(Array.from({ length: 111 }, (_, n) => `You said: ${n}`))
  },
)

test('a program ends when it has closed its node and its client', () => {
  const program = `
    import { startNode } from 'flotilla'
    import { FlotillaClient } from 'flotilla/client'
    const node = await startNode()
    const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
    await client.connect()
    await client.createAccount({ login: 'anna', password: 'correct horse' })
    await client.subscribe('me')
    client.close()
    await node.close()
    console.log(process.getActiveResourcesInfo().filter((it) => it === 'Timeout').length)`
  const words = ['--input-type=module', '--eval', program]
  const { stdout, stderr } = spawnSync(process.execPath, words, { cwd: root, encoding: 'utf8' })
  expect({ stdout, stderr }).toEqual({ stdout: '0\n', stderr: '' })
})

/** Its reader opens the address that it prints, and clicks. `visit` does that, and sees to it that the notice comes. */
async function clickedIn(visit: (address: string) => Promise<void>): Promise<void> {
  const example = spawn(process.execPath, ['examples/push.mjs'], { cwd: root })
  const lines = createInterface(example.stdout)[Symbol.asyncIterator]()
  // Then there are no more lines, and the test ends in order.
  const deadline = setTimeout(() => example.kill(), 120_000)
  try {
    const { value: first } = (await lines.next()) as { value: string }
    await visit(/^Open (http:\S+) in your browser$/.exec(first)![1]!)
    const { value: last } = (await lines.next()) as { value: string }
    expect(last).toBe('The browser shows: The shop: Your order has arrived')
    expect((await lines.next()).done).toBe(true)
  } finally {
    clearTimeout(deadline)
    example.kill()
  }
}

test.runIf(hasBrowser)('push.mjs, in Chromium', { retry: 2, timeout: 150_000 }, async () => {
  await using service = await PushService.start()
  const browser = await openBrowser()
  try {
    await clickedIn(async (address) => {
      const made: Subscription[] = []
      const context = await subscribingAt(service, browser, made).newContext()
      const page = await context.newPage()
      await page.goto(address)
      await page.getByRole('button').click()
      await page.getByText('You may close this page.').waitFor()
      const deliver = await deliveryTo(page)
      await deliver(await until('the notice', () => service.notices(made[0]!)[0]))
    })
  } finally {
    await browser.close()
  }
})

test.runIf(hasFirefox)('push.mjs, in Firefox', { retry: 2, timeout: 150_000 }, async () => {
  await using firefox = await Firefox.start()
  await clickedIn(async (address) => {
    await firefox.visit(address)
    await firefox.click('button')
  })
})

test('all of them are run here, and are in their README', () => {
  const files = readdirSync(join(root, 'examples')).filter((name) => name.endsWith('.mjs'))
  const readme = readFileSync(join(root, 'examples/README.md'), 'utf8')
  const named = [...readme.matchAll(/`node examples\/(\S+)`/g)].map(([, name = '']) => name)
  expect(files.toSorted()).toEqual([...Object.keys(says), 'push.mjs'].toSorted())
  expect(named.toSorted()).toEqual(files.toSorted())
})
