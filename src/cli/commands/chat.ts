import type { CommandModule } from 'yargs'
import { FlotillaClient } from '../../client/client.ts'
import { whyOf } from '../../client/outcome.ts'
import { Publisher } from '../../client/publisher.ts'
import { realClientDeps } from '../../client/client-deps.ts'
import { loadCluster, noOverrides } from '../../config/config.ts'
import { readEditedText } from '../../config/edited-file.ts'
import { lastingKeys, readSecret, stockApiKey } from '../../config/secrets.ts'
import { asError } from '../../errors.ts'
import { TerminalChat } from '../chat/conversation.ts'
import { StreamTerminal, type Terminal } from '../chat/terminal.ts'
import { caOption, clientTargetOf, trusting } from '../cluster/client-target.ts'
import type { ClientTarget } from '../cluster/client-target.ts'
import { clusterFileOf, nodesServing, whereaboutsOptions } from '../cluster/find-cluster.ts'
import { CommandFailed } from '../exit-codes.ts'
import { harmless } from '../harmless.ts'

export interface ChatArguments {
  readonly node: readonly string[] | undefined
  readonly dir: string | undefined
  readonly config: string | undefined
  readonly user: string | undefined
  readonly 'password-file': string | undefined
  readonly invitation: string | undefined
  readonly topic: string | undefined
  readonly 'api-key': string | undefined
  readonly ca: string | undefined
}

export const chatCommand: CommandModule<object, ChatArguments> = {
  command: 'chat',
  describe: 'talk to others in the terminal: sign up or log in, make and join groups',
  builder: (y) =>
    y
      .option('node', {
        type: 'string',
        array: true,
        requiresArg: true,
        describe:
          'client address of a node, host:port or wss://host:port; several make it survive the loss of one',
      })
      .option('dir', { ...whereaboutsOptions.dir, conflicts: ['config', 'node'] })
      .option('config', { ...whereaboutsOptions.config, conflicts: 'node' })
      .option('user', { type: 'string', requiresArg: true, describe: 'login name; made if new' })
      .option('password-file', {
        type: 'string',
        requiresArg: true,
        describe:
          'file whose first line is the password; without it, it is asked for, or is the first line of the input',
      })
      .option('invitation', {
        type: 'string',
        requiresArg: true,
        describe: 'code to sign up with, where one is needed (flotilla invite new)',
      })
      .option('topic', { type: 'string', requiresArg: true, describe: 'enter this one at once' })
      .option('api-key', {
        type: 'string',
        requiresArg: true,
        describe: 'API key of the cluster (FLOTILLA_API_KEY)',
      })
      .option('ca', caOption) as never,
  handler: async (argv) => {
    await chat(argv, new StreamTerminal(process.stdin, process.stdout))
  },
}

/** Runs until `/quit` or the end of the input. Throws CommandFailed if no node can be reached, or the login ends. */
export async function chat(argv: ChatArguments, terminal: Terminal): Promise<void> {
  const target = targetOf(argv)
  const user = argv.user ?? (await terminal.ask('user name: ', false))
  if (user === undefined || user === '') throw new CommandFailed('usage', 'say --user NAME')
  const password = passwordIn(argv['password-file']) ?? (await terminal.ask('password: ', true))
  if (password === undefined || password === '') {
    throw new CommandFailed(
      'usage',
      'no password was given. Without a terminal it is the first line of the input, before the messages; or name a file that has it: --password-file FILE',
    )
  }
  let isLost = false
  let loggedOut: CommandFailed | undefined
  const client = new FlotillaClient({
    ...target,
    userAgent: 'flotilla-chat/0.1',
    events: {
      lost: (why) => {
        if (!isLost) terminal.say(`* connection lost (${why}), trying again`)
        isLost = true
      },
      ready: () => {
        if (isLost && loggedOut === undefined) terminal.say('* connected')
        isLost = false
      },
      loggedOut: (why) => {
        loggedOut = new CommandFailed('failed', `logged out: ${harmless(whyOf(why))}`)
        terminal.close()
      },
    },
  })
  try {
    const connected = await client.connect()
    if (connected.kind !== 'ok') throw new CommandFailed('unreachable', withCure(connected.text))
    const isFirstLine = !terminal.isTty && argv['password-file'] === undefined
    terminal.say(await enterAs(client, { login: user, password, isFirstLine }, argv.invitation))
    const unsent = await converse(client, terminal, argv.topic)
    if (loggedOut !== undefined) throw loggedOut
    // A person has read of each. A program looks at the exit code.
    if (unsent > 0 && !terminal.isTty) {
      throw new CommandFailed('failed', `lines that are not known to be sent: ${unsent}`)
    }
  } finally {
    client.close()
    terminal.close()
  }
}

/** The client knows only the words of a fault, not its code. */
function withCure(why: string): string {
  if (!why.includes('certificate')) return why
  return `${why}. Name the authority that signed it with --ca FILE, and use a name that it has`
}

/** Returns how many lines were not sent. */
async function converse(
  client: FlotillaClient,
  terminal: Terminal,
  topic: string | undefined,
): Promise<number> {
  const conversation = new TerminalChat({
    client,
    publisher: new Publisher(client, realClientDeps),
    clock: realClientDeps.clock,
    say: (line) => terminal.say(line),
  })
  terminal.onTyping(() => conversation.typing())
  await conversation.begin()
  if (topic !== undefined) await conversation.enter(topic)
  for await (const line of terminal.lines()) {
    if (!(await conversation.line(line))) break
  }
  await conversation.settled()
  return conversation.unsent
}

interface Credentials {
  readonly login: string
  readonly password: string
  /** Nobody was asked for the password: it stood before the messages. */
  readonly isFirstLine: boolean
}

/** Logs in, or signs up if there is no such user. Returns what to tell the person. */
async function enterAs(
  client: FlotillaClient,
  { login, password, isFirstLine }: Credentials,
  invitation: string | undefined,
): Promise<string> {
  const known = await client.login(login, password)
  if (known.kind === 'ok') return `* welcome back, ${login}. /help shows what you can do`
  if (known.code !== 401) throw new CommandFailed('failed', `cannot log in: ${known.text}`)
  const made = await client.createAccount({
    login,
    password,
    public: { fn: login },
    ...(invitation === undefined ? {} : { invitation }),
  })
  if (made.kind === 'ok')
    return `* welcome, ${login}: your account is new. /help shows what you can do`
  const hint = isFirstLine ? ': the first line of the input was taken for it' : ''
  const wrong = `wrong password for ${login}${hint}`
  if (made.code === 409) throw new CommandFailed('failed', wrong)
  if (made.kind !== 'fail') throw new CommandFailed('failed', `cannot sign up: ${made.text}`)
  // The server does not tell strangers which of the two it is.
  const { creds } = made.params
  const cure = Array.isArray(creds) && creds.includes('invite') ? ' (--invitation CODE)' : ''
  throw new CommandFailed(
    'failed',
    `${wrong}. Or there is no such account, and none can be made: ${whyOf(made)}${cure}`,
  )
}

function targetOf(argv: ChatArguments): ClientTarget & { apiKey: string } {
  const given = argv['api-key'] ?? process.env['FLOTILLA_API_KEY']
  const own = argv.ca === undefined ? {} : { secureContext: trusting(argv.ca) }
  if (argv.node !== undefined) {
    if (argv.node.some((address) => /^(?!wss?:)\w+:\/\//.test(address))) {
      throw new CommandFailed('usage', '--node takes host:port, or wss://host:port for TLS')
    }
    // Who says whom to trust wants it.
    const addresses = argv.ca === undefined ? argv.node : argv.node.map(encrypted)
    return { addresses, ...own, apiKey: given ?? stockApiKey }
  }
  const file = clusterFileOf(argv, '--node')
  const known = loadCluster(file, noOverrides)
  const nodes = nodesServing('client', known)
  if (nodes.length === 0) {
    const says = `all nodes of ${file} were removed. Name a member: --node HOST:PORT --api-key KEY`
    throw new CommandFailed('unreachable', says)
  }
  const { cluster } = known
  const { apiKey } = lastingKeys(readSecret(cluster.secret), cluster.name, cluster.profile)
  return { ...clientTargetOf({ ...known, nodes }), ...own, apiKey: given ?? apiKey }
}

function encrypted(address: string): string {
  return address.includes('://') ? address : `wss://${address}`
}

function passwordIn(file: string | undefined): string | undefined {
  if (file === undefined) return undefined
  try {
    return readEditedText(file).split(/\r?\n/)[0]
  } catch (error) {
    const says = asError(error).message
    throw new CommandFailed('usage', `cannot read the password: ${says}`)
  }
}
