import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { SMTPServer } from 'smtp-server'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { CodeMessage } from '../../src/session/codes.ts'
import { realSystem } from '../../src/node/system.ts'
import { silentLogger } from '../../src/ports.ts'
import { CodePost } from '../../src/validators/code-post.ts'
import { untrustedCertificate } from '../config/untrusted-certificate.ts'
import { countingMetrics } from '../session/edge-fixture.ts'
import { until } from '../e2e/cluster.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const message: CodeMessage = {
  meth: 'email',
  val: 'anna@example.org',
  purpose: 'proof',
  code: '042042',
  lang: 'de-AT',
}

const network = '192.0.2.1'

interface Mail {
  readonly to: readonly string[]
  readonly text: string
}

/** A real SMTP server. It refuses everybody whose name begins with `no`. */
async function mailServer(mails: Mail[]): Promise<{ url: string; close(): void }> {
  const server = new SMTPServer({
    authOptional: true,
    disabledCommands: ['STARTTLS'],
    onRcptTo({ address }, _session, done) {
      done(address.startsWith('no') ? Object.assign(new Error('no'), { responseCode: 550 }) : null)
    },
    onData(stream, { envelope }, done) {
      let text = ''
      stream.on('data', (bytes: Buffer) => (text += bytes.toString()))
      stream.on('end', () => {
        mails.push({ to: envelope.rcptTo.map(({ address }) => address), text })
        done()
      })
    },
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.server.address() as AddressInfo
  return { url: `smtp://127.0.0.1:${port}`, close: () => server.close() }
}

const deps = (counts: Map<string, number>) => ({
  timers: realSystem(() => {}).timers,
  logger: silentLogger,
  metrics: countingMetrics(counts),
})

test('a code goes by e-mail, in the language of the user; who is refused is not asked again', async () => {
  const mails: Mail[] = []
  const server = await mailServer(mails)
  const counts = new Map<string, number>()
  const email = { smtp: server.url, from: 'Chat <chat@example.org>' }
  const texts = { fr: { proof: { subject: 'Bonjour {code}', text: '{code}' } } }
  const post = new CodePost({ email, texts }, deps(counts))
  expect(post.methods).toEqual(['email'])
  post.send({ ...message, val: 'nobody@example.org' }, network)
  post.send(message, network)
  post.send({ ...message, lang: 'fr' }, network)
  await until('both mails', () => mails.length === 2)
  const german = mails.find(({ text }) => text.includes('Subject: Ihr Code: 042042'))
  expect(german?.to).toEqual(['anna@example.org'])
  expect(german?.text).toMatch(/^From: Chat <chat@example.org>/m)
  expect(mails.some(({ text }) => text.includes('Subject: Bonjour 042042'))).toBe(true)
  await until('the refusal', () => counts.get('codes_failed_total') === 1)
  server.close()
})

test.for([
  ['', { authorization: 'Bearer x' }, 'Bearer x'],
  ['chat:word@', {}, `Basic ${btoa('chat:word')}`],
] as const)('a phone number is reached by the webhook: %s %j', async ([user, headers, sent]) => {
  const heard: [string | undefined, unknown][] = []
  const server = createServer((request, response) => {
    let body = ''
    request.on('data', (bytes: Buffer) => (body += bytes.toString()))
    request.on('end', () => {
      heard.push([request.headers.authorization, JSON.parse(body)])
      response.writeHead(204).end()
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  const tel = { webhook: `http://${user}127.0.0.1:${port}/sms`, headers }
  new CodePost({ tel }, deps(new Map())).send(
    { ...message, meth: 'tel', val: '+49301234567' },
    network,
  )
  await until('the request', () => heard.length === 1)
  expect(heard[0]).toEqual([
    sent,
    {
      to: '+49301234567',
      text: expect.stringContaining('042042'),
      code: '042042',
      purpose: 'proof',
      lang: 'de-AT',
    },
  ])
  server.close()
})

test('a webhook that does not answer does not keep mails waiting, and the log says what is wrong', async () => {
  const mails: Mail[] = []
  const mail = await mailServer(mails)
  let asked = 0
  const server = createServer((_request, response) => {
    if (asked++ === 0) response.writeHead(402).end() // the others wait
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  const logged: object[] = []
  const logger = { ...silentLogger, warn: (facts: object) => logged.push(facts) }
  const email = { smtp: mail.url, from: 'Chat <chat@example.org>' }
  const tel = { webhook: `http://127.0.0.1:${port}/sms` }
  const post = new CodePost({ email, tel }, { ...deps(new Map()), logger })
  for (let i = 0; i < 10; i++)
    post.send({ ...message, meth: 'tel', val: `+4930123456${i}` }, network)
  await until('a slow webhook', () => asked === 5)
  post.send(message, network)
  await until('the mail', () => mails.length === 1)
  expect(logged).toEqual([{ method: 'tel', status: 402, tries: 0 }])
  server.closeAllConnections()
  server.close()
  mail.close()
})

test('mails that the server has not taken in a minute make way for others', async () => {
  const asked: string[] = []
  const server = new SMTPServer({
    authOptional: true,
    disabledCommands: ['STARTTLS'],
    closeTimeout: 1,
    onRcptTo: ({ address }) => void asked.push(address),
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => server.close())
  const { port } = server.server.address() as AddressInfo
  const [counts, timers] = [new Map<string, number>(), new VirtualTime()]
  const email = { smtp: `smtp://127.0.0.1:${port}`, from: 'chat@example.org' }
  const post = new CodePost({ email }, { ...deps(counts), timers })
  for (let i = 0; i < 5; i++) post.send({ ...message, val: `${i}@example.org` }, network)
  await until('all connections', () => asked.length === 4)
  // By the library's own clock the server has not been silent for long.
  timers.advance(60_000)
  await until('the next mail', () => asked.includes('4@example.org'), 10_000)
  expect(counts.get('codes_failed_total')).toBe(4)
})

test('the log tells a mail server with a certificate of its own from one that is away', async () => {
  const server = new SMTPServer({ authOptional: true, ...(await untrustedCertificate()) })
  server.on('error', () => {}) // the client hangs up in the handshake
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const smtp = `smtp://127.0.0.1:${(server.server.address() as AddressInfo).port}`
  const logged = (url: string) =>
    new Promise<object>((warn) => {
      const own = { timers: new VirtualTime(), logger: { ...silentLogger, warn } }
      const email = { smtp: url, from: 'chat@example.org' }
      new CodePost({ email }, { ...deps(new Map()), ...own }).send(message, network)
    })
  expect(await logged(smtp)).toHaveProperty('cure', expect.stringContaining('NODE_EXTRA_CA_CERTS'))
  expect(await logged(smtp.replace('smtp', 'smtps'))).toHaveProperty(
    'cure',
    expect.stringContaining('does not begin with TLS'),
  )
  await new Promise<void>((closed) => server.close(closed))
  expect(await logged(smtp)).toEqual({ method: 'email', status: 'ECONNREFUSED', tries: 0 })
})

test('when the node stops, a code that waits for its next attempt has its last one at once', async () => {
  const server = createServer((_request, response) => response.writeHead(400).end())
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  const tel = { webhook: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
  const [counts, timers] = [new Map<string, number>(), new VirtualTime()]
  const post = new CodePost({ tel }, { ...deps(counts), timers })
  post.send({ ...message, meth: 'tel', val: '+49301234567' }, network)
  await until('the refusal', () => counts.get('codes_failed_total') === 1)
  post.hurry()
  await until('the end', () => post.open === 0)
  expect(counts.get('codes_failed_total')).toBe(2)
})

test('a code that is under way when the node stops has a last attempt, too, and the log tells its end', async () => {
  const server = createServer((_request, response) => response.writeHead(503).end())
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  const tel = { webhook: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
  const lines: string[] = []
  const logger = { ...silentLogger, warn: (_: object, line: string) => void lines.push(line) }
  const post = new CodePost({ tel }, { ...deps(new Map()), timers: new VirtualTime(), logger })
  post.send({ ...message, meth: 'tel', val: '+49301234567' }, network)
  post.hurry()
  await until('the end', () => post.open === 0)
  expect(lines).toEqual([
    'a code could not be sent',
    'the stop gives up a code that could not be sent',
  ])
})

test('whoever asks for codes without end keeps those of another address neither waiting nor out', async () => {
  const timers = new VirtualTime()
  const asked: string[] = []
  const slowWebhook = vi.spyOn(globalThis, 'fetch').mockImplementation(async (request) => {
    const { to } = (await (request as Request).json()) as { to: string }
    asked.push(to)
    await new Promise<void>((resolve) => timers.after(1_000, resolve))
    return new Response(null, { status: 204 })
  })
  onTestFinished(() => slowWebhook.mockRestore())
  const tel = { webhook: 'http://127.0.0.1:1' }
  const post = new CodePost({ tel }, { ...deps(new Map()), timers })
  const send = (val: string, from: string): boolean => {
    const leave = post.hold('tel', from)
    if (leave === null) return false
    post.send({ ...message, meth: 'tel', val }, from)
    leave()
    return true
  }
  for (let n = 0; n < 1_000; n++) send(`+4930${n}`, '192.0.2.66')
  expect(send('+49401', network)).toBe(true)
  await until('the first ones', () => asked.length === 4)
  timers.advance(1_000)
  await until('the next ones', () => asked.length === 8)
  expect(asked).toContain('+49401')
})
