import yargs from 'yargs'
import type { Argv, CommandModule } from 'yargs'
import { packageVersion } from '../node/version.ts'
import { exitCodes } from './exit-codes.ts'
import { say } from './output.ts'

/** Reads the words that a person typed as one of `commands`. A mistake in them ends the process. */
export function commandLine(words: readonly string[], commands: readonly CommandModule[]): Argv {
  const width = Math.min(110, process.stdout.columns ?? 110)
  const isHelp = asksForHelp(words)
  const all = yargs([...words])
    .scriptName('flotilla')
    .usage(
      '$0 <command>\n\nAn instant-messaging server that survives the loss of machines and has no other parts.',
    )
  for (const command of commands) all.command(command)
  // yargs takes any last word `help` for the option, also the login of a user.
  if (isHelp) all.help().alias('help', 'h')
  else all.help(false)
  // It prepares the help of every command that runs. Without lines to break that takes less long.
  all.wrap(isHelp ? width : null)
  return all
    .demandCommand(1, 'Say which command.')
    .recommendCommands()
    .strict()
    .check((argv, declared) => unheard(words, argv, declared as unknown as Declared) ?? true)
    .version(packageVersion())
    .epilogue('Exit codes: docs/operating/exit-codes.md')
    .fail((message, error, self) => {
      // Its own errors are about the command line, too.
      if (error instanceof Error && error.name !== 'YError') throw error
      self.wrap(width)
      const isTurned = words[0]?.startsWith('-') === true
      const fault = isTurned ? 'Options stand behind the command.' : (message ?? error.message)
      self.showHelp((help) => say(usageFault(fault, help)))
      process.exit(exitCodes.usage.code)
    })
}

/** Behind `users suspend` and the like, `help` is a name. */
function asksForHelp(words: readonly string[]): boolean {
  if (words.length === 0 || words.slice(0, 2).includes('help')) return true
  return words.includes('--help') || words.includes('-h')
}

/** The names of the options of a command, by their kind. */
type Declared = Readonly<Record<'array' | 'boolean' | 'string', readonly string[]>>

/**
 * Finds what yargs accepts although the command would not do what was said: it makes a list of a text that is there
 * twice, and takes every value of a switch but `true` for no.
 */
function unheard(
  words: readonly string[],
  argv: Readonly<Record<string, unknown>>,
  declared: Declared,
): string | undefined {
  const twice = declared.string.find(
    (name) => Array.isArray(argv[name]) && !declared.array.includes(name),
  )
  if (twice !== undefined)
    return `Say --${twice} once. The parts of a list have commas between them.`
  const unclear = declared.boolean.find((name) =>
    words.some((word) => word.startsWith(`--${name}=`) && !/=(true|false)$/.test(word)),
  )
  return unclear === undefined ? undefined : `--${unclear} stands alone, or takes true or false.`
}

/**
 * What is wrong with a command line. The help of some commands has more lines than a terminal, so only who has
 * not said what to do sees the choices.
 */
function usageFault(message: string, help: string): string {
  const [usage = ''] = help.split('\n', 1)
  const isShort = /^(Say|Not enough non-option) /.test(message)
  if (isShort && usage.endsWith('<command>')) {
    return `${help.slice(0, help.indexOf('\nOptions:'))}\nflotilla: Say which command.`
  }
  const says = message
    .replace(/^Not enough non-option arguments.*/, 'Something is missing.')
    .replace(/^Not enough arguments following: (.*)/, 'A value is missing behind --$1.')
    .replace(/^Missing required arguments?: (.*)/, (_, names: string) => {
      return `Say --${names.replaceAll(', ', ' and --')}.`
    })
  return `flotilla: ${says}\nUsage: ${usage}\nMore: ${usage.replace(/ [<[].*/, '')} --help`
}
