import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { Names } from '../../src/cli/chat/names.ts'
import { StreamTerminal } from '../../src/cli/chat/terminal.ts'
import { harmless } from '../../src/cli/harmless.ts'
import { chat, type ChatArguments } from '../../src/cli/commands/chat.ts'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { FakeCluster, type FakeNode } from '../client/fake-server.ts'

let cluster: FakeCluster
let nodes: FakeNode[]
const dir = mkdtempSync(join(tmpdir(), 'flotilla-chat-'))

beforeEach(async () => {
  cluster = new FakeCluster()
  nodes = [await cluster.start(), await cluster.start()]
})
afterEach(() => {
  cluster.stop()
  rmSync(dir, { recursive: true, force: true })
})

/** One person at a terminal that is no TTY. */
class Person {
  readonly input = new PassThrough()
  readonly #output = new PassThrough()
  readonly ended: Promise<unknown>
  text = ''

  constructor(user: string | undefined, more: Partial<ChatArguments> = {}) {
    this.#output.on('data', (chunk: Buffer) => (this.text += chunk.toString()))
    const argv: ChatArguments = {
      node: nodes.map((node) => node.address),
      dir: undefined,
      config: undefined,
      invitation: undefined,
      user,
      'password-file': undefined,
      topic: undefined,
      'api-key': 'key',
      ca: undefined,
      ...more,
    }
    this.ended = chat(argv, new StreamTerminal(this.input, this.#output)).catch((e: unknown) => e)
  }

  types(...lines: string[]): void {
    for (const line of lines) this.input.write(`${line}\n`)
  }

  async sees(part: string | RegExp): Promise<RegExpMatchArray> {
    const deadline = performance.now() + 5_000
    for (;;) {
      const found = this.text.match(typeof part === 'string' ? literal(part) : part)
      if (found !== null) return found
      if (performance.now() > deadline) throw new Error(`no ${String(part)} in:\n${this.text}`)
      await new Promise((resolve) => setTimeout(resolve, 2))
    }
  }
}

test('two people sign up, make a group, talk, look back and leave', async () => {
  const anna = new Person(undefined)
  anna.types('anna', 'secret-a', 'too early', '/new The Group')
  await anna.sees('welcome, anna: your account is new')
  await anna.sees('open a topic first')
  const topic = (await anna.sees(/\* The Group \((grp\w+)\)/))[1] as string

  const ben = new Person('ben', { topic })
  ben.types('secret-b')
  await ben.sees('The Group')
  anna.types('hello there')
  await anna.sees('[1] me: hello there')
  await ben.sees(/\[1\] .*: hello there/)
  ben.types('and back', '/who', '/me', '/what')
  await anna.sees(/\[2\] .*: and back/)
  await ben.sees('(online)')
  await ben.sees('you are usrben')
  await ben.sees('/quit          end')
  anna.types('/history 1', '/join grpnowhere0000')
  await anna.sees(/\[2\][^]*\[2\]/)
  await anna.sees('cannot open grpnowhere0000: topic not found')
  ben.types('/leave', 'nobody hears this')
  await ben.sees('* left The Group')
  await ben.sees('open a topic first')
  ben.types('/quit')
  anna.input.end()
  expect(await Promise.all([anna.ended, ben.ended])).toEqual([undefined, undefined])
  expect(cluster.topic(topic).messages.map(({ content }) => content)).toEqual([
    'hello there',
    'and back',
  ])
})

test('a picture has a sign, and a second line is indented like no line of ours', async () => {
  const anna = new Person('anna')
  anna.types('secret-a', '/new The Group')
  const topic = (await anna.sees(/\* The Group \((grp\w+)\)/))[1] as string
  const cake = { tp: 'IM', data: { name: 'cake.jpg', ref: '/v0/file/s/a.jpg' } }
  const formats = [
    { at: 3, len: 1, tp: 'BR' },
    { at: -1, key: 0 },
  ]
  cluster.publish(topic, 'usrben', { txt: 'see [9] me: it', fmt: formats, ent: [cake] })
  await anna.sees(/\[1\] .*: see\n    \[9\] me: it 🖼 cake.jpg \/v0\/file\/s\/a.jpg\n/u)
  anna.input.end()
  expect(await anna.ended).toBe(undefined)
})

test('whoever is written to in another topic is told how to read it', async () => {
  const topic = 'grplunch000000'
  cluster.topics.set(topic, { messages: [], public: { fn: 'Lunch' } })
  const seq = cluster.publish(topic, 'usrben', 'Soup?')
  const anna = new Person('anna')
  anna.types('secret-a', '/me')
  await anna.sees('you are')
  for (const session of nodes.flatMap(({ sessions }) => [...sessions]))
    session.send({ pres: { topic: 'me', src: topic, what: 'msg', seq } })
  const [, ...commands] = await anna.sees(/\* message 1 in .* (\/join \w+), then (\/\w+)/)
  anna.types(...commands, '/quit')
  await anna.ended
  expect(anna.text).toContain('Soup?')
})

test('lines sent while the nodes fail are stored once, in order, and shown once', async () => {
  const file = join(mkdtempSync(join(tmpdir(), 'flotilla-chat-')), 'password')
  writeFileSync(file, 'secret\nmore\n')
  const anna = new Person('anna', { 'password-file': file })
  anna.types('/new g')
  const topic = (await anna.sees(/\((grp\w+)\)/))[1] as string
  for (let n = 1; n <= 30; n++) {
    anna.types(`line ${n}`)
    if (n % 7 === 0) {
      await anna.sees(`line ${n - 3}`)
      for (const node of nodes) node.cut()
    }
  }
  await anna.sees('[30] me: line 30')
  anna.types('/quit')
  await anna.ended
  expect(cluster.topic(topic).messages.map(({ content }) => content)).toEqual(
    Array.from({ length: 30 }, (_, n) => `line ${n + 1}`),
  )
  expect(anna.text.match(/^\[\d+\] me: .*$/gm)).toEqual(
    Array.from({ length: 30 }, (_, n) => `[${n + 1}] me: line ${n + 1}`),
  )
  expect(anna.text).toMatch(/connection lost[^]*\* connected\n/)
  rmSync(join(file, '..'), { recursive: true })
})

test('edits and deletions of others are shown as such', async () => {
  const anna = new Person('anna')
  anna.types('secret-a', '/new g')
  const topic = (await anna.sees(/\((grp\w+)\)/))[1] as string
  cluster.publish(topic, 'usrben', 'at five')
  for (const session of nodes.flatMap(({ sessions }) => [...sessions])) {
    session.data(topic, { seq: 2, from: 'usrben', content: 'at six', head: { replace: ':1' } })
    session.send({ pres: { topic, what: 'del', delseq: [{ low: 1, hi: 3 }, { low: 7 }] } })
  }
  await anna.sees(/\[2, edit of 1\] .*: at six\n\* deleted: 1 to 2, 7\n/)
  anna.input.end()
  await anna.ended
})

test('a line that is not sent is named, and a program learns of it from the exit code', async () => {
  for (const node of nodes) node.fault = (_, { content }) => (content === 'two' ? 403 : undefined)
  const anna = new Person('anna')
  anna.types('secret-a', '/new g', 'one', 'two', '/etc/hosts has it', '/quit')
  expect(await anna.ended).toMatchObject({
    exit: 'failed',
    message: 'lines that are not known to be sent: 1',
  })
  expect(anna.text).toContain('! not sent "two": fault 403')
  expect(anna.text).toContain('! /etc/hosts is no command; the line was not sent')
  const ben = new Person('ben', { topic: 'grpnowhere0000' })
  ben.types('secret-b', 'one', 'two', '/quit')
  expect(await ben.ended).toMatchObject({
    exit: 'failed',
    message: 'lines that are not known to be sent: 2',
  })
})

test('the chat ends when the cluster does not take the login any more', async () => {
  const anna = new Person('anna')
  anna.types('secret-a', '/me')
  await anna.sees('you are')
  for (const node of nodes) {
    node.fault = (verb) => (verb === 'login' ? 403 : undefined)
    node.cut()
  }
  expect(await anna.ended).toMatchObject({ exit: 'failed', message: 'logged out: fault 403' })
  expect(anna.text).not.toContain('* connected')
})

test.for([
  [
    'a message where the password should be',
    { user: 'anna' },
    ['wrong'],
    'failed',
    'wrong password for anna: the first line of the input was taken for it',
  ],
  ['a short password', { user: 'zoe' }, ['12'], 'failed', 'too short'],
  ['no password', { user: 'anna' }, [], 'usage', '--password-file FILE'],
  [
    'a wrong API key',
    { user: 'anna', 'api-key': 'other' },
    ['right'],
    'unreachable',
    'does not accept this API key',
  ],
  ['the URL of the page', { user: 'anna', node: ['http://a:1/'] }, ['x'], 'usage', 'wss://'],
  ['no name', { user: undefined }, [], 'usage', 'say --user NAME'],
  [
    'no folder',
    { user: 'anna', node: undefined, dir: 'nowhere' },
    ['x'],
    'unreachable',
    'flotilla up',
  ],
  [
    'an unreadable file',
    { user: 'anna', 'password-file': '/nowhere/at/all' },
    [],
    'usage',
    'cannot read the password',
  ],
] as const)('%s ends it with a reason', async ([, argv, lines, exit, says]) => {
  cluster.users.set('anna', { user: 'usranna', password: 'right' })
  const person = new Person(argv.user, argv)
  person.types(...lines)
  person.input.end()
  const error = (await person.ended) as CommandFailed
  expect(error).toBeInstanceOf(CommandFailed)
  expect(error).toMatchObject({ exit })
  expect(error.message).toContain(says)
})

test('where one is needed, an invitation lets people sign up', async () => {
  cluster.invitation = 'abcd-efgh'
  const zoe = new Person('zoe', { invitation: 'abcd-efgh' })
  zoe.types('secret', '/quit')
  await zoe.ended
  expect(zoe.text).toContain('your account is new')
})

test('where nobody may sign up, a wrong password is still named', async () => {
  cluster.invitation = 'abcd-efgh'
  const zoe = new Person('zoe')
  zoe.types('mistyped')
  expect(await zoe.ended).toMatchObject({
    message: expect.stringMatching(/^wrong password for zoe.* Or there is no such account/),
  })
})

test("a name that would look like one's own lines is shown as the id", () => {
  const shown = (fn: string): string => {
    const names = new Names()
    names.learn('usreve', { fn })
    return names.of('usreve')
  }
  for (const fn of ['me', 'me\u200b', 'm\u0435', 'me: yes']) expect(shown(fn)).toBe('usreve')
  expect(shown('Mel')).toBe('Mel')
})

test('on a terminal the password is not shown', async () => {
  const raw: boolean[] = []
  const input = Object.assign(new PassThrough(), {
    isTTY: true,
    setRawMode: (on: boolean) => void raw.push(on),
  })
  let text = ''
  const output = new PassThrough().on('data', (chunk: Buffer) => (text += chunk.toString()))
  const terminal = new StreamTerminal(input, output)
  const asked = terminal.ask('password: ', true)
  input.write('secx\u007fret\r')
  expect(await asked).toBe('secret')
  expect(raw).toEqual([true, false])
  expect(text).toBe('password: \n')
  const lines = terminal.lines()
  const next = lines[Symbol.asyncIterator]().next()
  input.write('first line\r')
  expect((await next).value).toBe('first line')
  terminal.say('something happened')
  expect(text).toContain('\r\u001b[Jsomething happened\n> ')
  terminal.close()
})

/** All that waits there. One `read` gives only one chunk. */
function allOf(output: PassThrough): string {
  return String(output.read(output.readableLength) ?? '')
}

/** A terminal of 10 columns that waits for a line. */
function narrowTerminal() {
  const input = Object.assign(new PassThrough(), { isTTY: true, setRawMode: () => {} })
  const output = Object.assign(new PassThrough(), { isTTY: true, columns: 10 })
  const terminal = new StreamTerminal(input, output)
  onTestFinished(() => terminal.close())
  const lines = terminal.lines()
  return { input, terminal, lines, line: lines.next(), shown: () => allOf(output) }
}

test('a message is not wiped out by typing that takes several rows', async () => {
  const { input, terminal, shown } = narrowTerminal()
  const typed = once(input, 'data')
  input.write('this takes three rows')
  await typed
  shown()
  terminal.say('hello')
  const twoUp = '\u001b[2A'
  expect(shown()).toContain(`${twoUp}\r\u001b[Jhello\n\n\n${twoUp}`)
})

test('Ctrl-C says why the chat does not end yet', async () => {
  const { input, line, shown } = narrowTerminal()
  input.write('hello\r')
  await line
  input.write('\u0003')
  await expect.poll(shown).toContain('Ctrl-C again')
})

test('what is typed while the last line waits for its answer keeps its order', async () => {
  const { input, lines, line } = narrowTerminal()
  input.write('first\rsec')
  await line
  const next = lines.next()
  input.write('ond\r')
  expect((await next).value).toBe('second')
})

test('Ctrl-Z stops the whole job, and the chat takes keys again afterwards', async () => {
  const kill = vi.spyOn(process, 'kill').mockReturnValue(true)
  onTestFinished(() => kill.mockRestore())
  const { input, line } = narrowTerminal()
  input.write('be\u001a')
  await expect.poll(() => kill.mock.calls).toEqual([[0, 'SIGTSTP']])
  input.write('fore\r')
  expect((await line).value).toBe('before')
})

test('a question stays while its answer is corrected, and Ctrl-U clears a password', async () => {
  const input = Object.assign(new PassThrough(), { isTTY: true, setRawMode: () => {} })
  const output = Object.assign(new PassThrough(), { isTTY: true, columns: 80 })
  const terminal = new StreamTerminal(input, output)
  const name = terminal.ask('user name: ', false)
  input.write('annx\u007f\r')
  await name
  expect(allOf(output)).toContain('\u001b[0Juser name: ann')
  const password = terminal.ask('password: ', true)
  input.write('wrong\u0015right\u{1f600}\u007f\r')
  expect(await password).toBe('right')
})

test('what arrives after Ctrl-D is shown without a prompt', async () => {
  const input = Object.assign(new PassThrough(), { isTTY: true })
  let text = ''
  const output = new PassThrough().on('data', (chunk: Buffer) => (text += chunk.toString()))
  const terminal = new StreamTerminal(input, output)
  const next = terminal.lines().next()
  input.end()
  expect((await next).done).toBe(true)
  terminal.say('late')
  expect(text).toMatch(/late\n$/)
})

test('what others write cannot steer the terminal', () => {
  expect(harmless('a\u001b[2Jb\rc\u202ed\u{1f600}é')).toBe('a·[2Jb·c·d😀é')
})

function literal(text: string): RegExp {
  return new RegExp(text.replaceAll(/[\\^$.*+?()[\]{}|/]/g, '\\$&'))
}
