import { existsSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { adminRefusals } from '../src/admin/admin-refusals.ts'
import { operations } from '../src/api/api-server.ts'
import { verbs } from '../src/chat/verbs.ts'
import type { CommandRow, VerbRow } from '../src/chat/verbs.ts'
import { exitCodes } from '../src/cli/exit-codes.ts'
import { optionReference } from '../src/cli/option-reference.ts'
import { program } from '../src/cli/program.ts'
import { errors } from '../src/errors.ts'
import { clusterFileSchema } from '../src/config/cluster-file.ts'
import { loadCluster, noOverrides } from '../src/config/config.ts'
import { optionNames, optionRow, optionTable } from '../src/config/options.ts'
import type { OptionName } from '../src/config/options.ts'
import { bareCode, commentsOf, floors, root, sources } from './tidy-scan.ts'

/** Whatever a document lists is compared with the code, in both directions. */
const read = (path: string) => readFileSync(join(root, path), 'utf8')
const readme = read('README.md')

const pages = [
  ...['docs', 'cluster-config', 'bench'].flatMap((folder) => sources(folder, ['.md'])),
  ...['README.md', 'CONTRIBUTING.md', 'CHANGELOG.md', 'SECURITY.md'].map((path) => ({
    path,
    text: read(path),
  })),
]

/** The cells of a Markdown table under a heading row that begins with `first`. */
function tableRows(text: string, first: string): string[][] {
  const lines = text.split('\n')
  const head = lines.findIndex((line) => new RegExp(`^\\| ${first} +\\|`).test(line))
  expect(head, `a table that begins with ${first}`).toBeGreaterThanOrEqual(0)
  const end = lines.findIndex((line, i) => i > head && !line.startsWith('|'))
  return lines.slice(head + 2, end).map((line) =>
    line
      .slice(1, -1)
      .split('|')
      .map((cell) => cell.trim()),
  )
}

describe('tables', () => {
  test('docs/errors.md has every error as it is', () => {
    const told = tableRows(read('docs/errors.md'), 'Error')
    const real = Object.entries(errors).map(([name, row]) => [
      `\`${name}\``,
      row.ctrl === 0 ? '–' : String(row.ctrl),
      row.text === '' ? '–' : row.text,
      row.definite ? 'yes' : 'no',
      row.retry,
      row.says,
    ])
    expect(told).toEqual(real)
  })

  test('docs/errors.md has every refusal of administration as it is', () => {
    const real = Object.entries(adminRefusals).map(([name, row]) => [
      `\`${name}\``,
      String(row.status),
      row.passing ? 'yes' : 'no',
      row.says('NAME'),
    ])
    expect(tableRows(read('docs/errors.md'), 'Refusal')).toEqual(real)
  })

  test('every error of the table is used', () => {
    const code = sources('src', ['.ts'])
      .filter(({ path }) => path !== 'src/errors.ts')
      .map(({ text }) => text)
      .join('\n')
    expect(Object.keys(errors).filter((name) => !code.includes(`'${name}'`))).toEqual([])
  })

  test('docs/internals/session.md has every verb as it is', () => {
    const real = Object.entries<VerbRow | CommandRow>(verbs).map(([verb, row]) => [
      `\`${verb}\``,
      row.states.join(', '),
      row.barrier,
      row.answeredBy,
      'repeat' in row ? row.repeat : '–',
      row.writes ?? '–',
      row.tells ?? '–',
    ])
    expect(tableRows(read('docs/internals/session.md'), 'Verb')).toEqual(real)
  })

  test('docs/api.md has every operation as it is', () => {
    const real = operations.map(({ method, path, scope, says }) => [
      `\`${method} ${path}\``,
      scope,
      says,
    ])
    expect(tableRows(read('docs/api.md'), 'Call')).toEqual(real)
  })

  test('docs/architecture.md has the floors as they are', () => {
    const told = tableRows(read('docs/architecture.md'), 'Room').map(([room, row]) => [
      room,
      row === '–'
        ? []
        : row!.split(', ').map((name) => name.replace(/^(\w+) \(types\)$/, 'types:$1')),
    ])
    expect(Object.fromEntries(told)).toEqual(floors)
  })

  test('docs/config.md has every option as it is (flotilla config reference)', () => {
    expect(read('docs/config.md')).toContain(optionReference())
    expect(optionReference().match(/^\| `/gm)).toHaveLength(optionNames.length)
  })

  test('docs/operating/exit-codes.md has every code as it is', () => {
    const real = Object.entries(exitCodes).map(([name, { code, says }]) => [
      String(code),
      name,
      says,
    ])
    expect(tableRows(read('docs/operating/exit-codes.md'), 'Code')).toEqual(real)
  })

  test('cluster-config/schema.json is what the option table says (flotilla config schema)', () => {
    expect(JSON.parse(read('cluster-config/schema.json'))).toEqual(
      JSON.parse(JSON.stringify(clusterFileSchema)),
    )
  })

  test.for(['one-node', 'three-nodes', 'five-nodes'])(
    'cluster-config/%s.json can be used',
    (name) => {
      const { nodes } = loadCluster(join(root, `cluster-config/${name}.json`), noOverrides)
      expect(nodes).toHaveLength({ 'one-node': 1, 'three-nodes': 3, 'five-nodes': 5 }[name]!)
    },
  )
})

describe('the option table', () => {
  test.for(optionNames.map((name) => [name] as const))('%s makes sense', ([name]) => {
    const row = optionRow(name)
    expect(name).toMatch(/^[a-z]+(2p)?(-[a-z0-9]+)*$/)
    expect(row.says).toMatch(/\.$/)
    if (row.type === 'choice') expect(row.choices).toContain(row.default)
    if (row.type !== 'number') return
    expect(row.default).toBeGreaterThanOrEqual(row.min)
    expect(row.default).toBeLessThanOrEqual(row.max)
    // Units stand last in names, so that no reader has to guess.
    if (row.unit === 'ms' || row.unit === 's') expect(name.endsWith(`-${row.unit}`)).toBe(true)
  })

  test('options that the server never reads do not exist', () => {
    const text = sources('src', ['.ts'])
      .filter(({ path }) => path !== 'src/config/options.ts')
      .map((source) => source.text)
      .join('\n')
    expect(Object.keys(optionTable).filter((name) => !text.includes(`'${name}'`))).toEqual([])
  })
})

describe('README', () => {
  const help = (...words: string[]) =>
    new Promise<string>((resolve) => {
      void program([...words, '--help']).parse([...words, '--help'], {}, (_error, _argv, text) =>
        resolve(text),
      )
    })
  const codeOf = (text: string) =>
    [...text.matchAll(/^ {4}(\S.*)$|`([^`\n]+)`/gm)].map(([, a, b]) => (a ?? b)!)

  test('its npm scripts exist', () => {
    const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> }
    const named = [...readme.matchAll(/npm (?:run )?([a-z:]+)/g)].map(([, name]) => name!)
    expect(named.filter((name) => !(name in scripts) && name !== 'ci')).toEqual([])
    expect(readme).toContain('npm ci && npm start')
    expect(readme).toContain('npm ci && npm test')
  })

  test('the commands and flags of all pages exist', async () => {
    const known = new Map<string, string>()
    for (const [, name] of (await help()).matchAll(/^ {2}flotilla ([\w-]+)/gm)) {
      const text = await help(name!)
      known.set(name!, text)
      for (const [, sub] of text.matchAll(/^ {2}flotilla [\w-]+ ([\w-]+)/gm)) {
        known.set(`${name} ${sub}`, await help(name!, sub!))
      }
    }
    const wrong: string[] = []
    const present = pages.filter(({ path }) => path !== 'CHANGELOG.md') // that one also names what is gone
    for (const line of present.flatMap(({ text }) => codeOf(text))) {
      const words = /^(?:npx |sudo (?:-u \w+ )?)?flotilla (.*?)(?:\s+#.*)?$/
        .exec(line)?.[1]
        ?.split(/\s+/)
      if (words === undefined || words[0] === '--version') continue
      const text = known.get(`${words[0]} ${words[1]}`) ?? known.get(words[0]!)
      const flags = words.filter((word) => word.startsWith('--')).map((word) => word.split('=')[0]!)
      const isKnown = (flag: string): boolean =>
        text?.includes(flag) === true || optionNames.includes(flag.slice(2) as OptionName)
      if (text === undefined || !flags.every(isKnown)) wrong.push(line)
    }
    expect(wrong).toEqual([])
    expect(known.size).toBeGreaterThan(15)
  })
})

describe('links', () => {
  test.for(pages.map(({ path, text }) => [path, text] as const))('%s', ([path, text]) => {
    const targets = [...text.matchAll(/\]\(([^)#\s]+)[^)]*\)/g)].map(([, target]) => target!)
    const local = targets.filter((target) => !/^[a-z]+:/.test(target))
    expect(local.filter((target) => !existsSync(join(root, dirname(path), target)))).toEqual([])
  })

  /** As GitHub names headings. */
  const anchorsOf = (text: string) =>
    [...text.matchAll(/^#+ (.*)$/gm)].map(([, title]) =>
      title!
        .toLowerCase()
        .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
        .replaceAll(' ', '-'),
    )

  test('the headings that they name exist', () => {
    const broken = pages.flatMap(({ path, text }) =>
      [...text.matchAll(/\]\(([\w./-]+\.md)?#([^)\s]+)\)/g)]
        .filter(([, page, anchor]) => {
          const target = page === undefined ? text : read(join(dirname(path), page))
          return !anchorsOf(target).includes(anchor!)
        })
        .map(([link]) => `${path}: ${link}`),
    )
    expect(broken).toEqual([])
  })
})

describe('what comments cite exists', () => {
  const code = ['src', 'test', 'jepsen-lite', 'bench'].flatMap((folder) =>
    sources(folder, ['.ts', '.cts', '.c']),
  )
  const comments = code.flatMap((source) =>
    commentsOf(source.text).map(({ line, text }) => ({ at: `${source.path}:${line}`, text })),
  )
  const pages = [...sources('docs', ['.md']), ...sources('jepsen-lite', ['.md'])]
  const allFiles = [
    ...code.map(({ path }) => path),
    ...pages.map(({ path }) => path),
    ...['cluster-config', 'bench']
      .flatMap((folder) => sources(folder, ['.md', '.json']))
      .map(({ path }) => path),
    'README.md',
    'CONTRIBUTING.md',
    'CHANGELOG.md',
    'SECURITY.md',
    'package.json',
  ]
  /** Every match of `pattern` in a comment that `isGood` does not know, with its place. */
  const wrong = (pattern: RegExp, isGood: (match: RegExpMatchArray) => boolean): string[] =>
    comments.flatMap(({ at, text }) =>
      [...text.matchAll(pattern)]
        .filter((match) => !isGood(match))
        .map(([cited]) => `${at}: ${cited}`),
    )

  test('sections of pages: protocol.md 5.7', () => {
    const headings = new Map(
      pages.map(({ path, text }) => [
        basename(path),
        new Set([...text.matchAll(/^#+ (\d+(?:\.\d+)*)\.? /gm)].map(([, number]) => number!)),
      ]),
    )
    const cited = /([\w-]+\.md) (\d+(?:\.\d+)?(?:(?:, | and | to )\d+(?:\.\d+)?)*)/g
    const hasAll = ([, page, numbers]: RegExpMatchArray): boolean =>
      numbers!.split(/, | and | to /).every((number) => headings.get(page!)?.has(number) === true)
    expect(wrong(cited, hasAll)).toEqual([])
    expect(headings.get('protocol.md')!.size).toBeGreaterThan(50)
  })

  test('no section without its page: (5.7)', () => {
    const bare = /\(\d{1,2}\.\d{1,2}(?:, \d{1,2}\.\d{1,2})*\)/g
    expect(wrong(bare, () => false)).toEqual([])
  })

  test('promises: P3', () => {
    const promises = new Set(
      tableRows(read('docs/promises.md'), 'Promise').map(([name]) => name!.split(' ')[0]),
    )
    expect(promises.size).toBe(11)
    expect(wrong(/\bP\d{1,2}\b/g, ([name]) => promises.has(name))).toEqual([])
  })

  test('sections of the Raft paper and thesis are those that docs/internals/raft.md explains', () => {
    const explained = new Set(
      tableRows(read('docs/internals/raft.md'), 'Section').map(([section]) => section!),
    )
    const cited =
      /\b([Tt]hesis|[Pp]aper),? ((?:figure )?\d+(?:\.\d+)*(?:, (?:figure )?\d+(?:\.\d+)*)*)/g
    const isExplained = ([, source, numbers]: RegExpMatchArray): boolean =>
      numbers!.split(', ').every((number) => explained.has(`${source!.toLowerCase()} ${number}`))
    expect(wrong(cited, isExplained)).toEqual([])
  })

  test('files of the repository', () => {
    const cited = /(?<![\w/.-])(?:[\w-]+\/)*[\w-]+(?:\.test)?\.(?:md|ts|cts|c)\b/g
    const exists = ([path]: RegExpMatchArray): boolean =>
      allFiles.some((file) => file === path || file.endsWith(`/${path}`))
    expect(wrong(cited, exists)).toEqual([])
  })
})

describe('words', () => {
  const src = sources('src', ['.ts'])
  const architecture = read('docs/architecture.md')
  const exported = src.flatMap(({ path, text }) =>
    [
      ...text.matchAll(
        /^export (?:abstract )?(?:async )?(?:type|interface|class|function\*?|const|let|enum) (\w+)/gm,
      ),
    ].map(([, name]) => ({ name: name!, path })),
  )

  test('an exported name has one home', () => {
    const homes = new Map<string, string[]>()
    for (const { name, path } of exported) homes.set(name, [...(homes.get(name) ?? []), path])
    expect([...homes].filter(([, paths]) => paths.length > 1)).toEqual([])
  })

  test('types that docs/architecture.md names for a word exist', () => {
    const names = new Set(exported.map(({ name }) => name))
    const cited = tableRows(architecture, 'Word').flatMap(([, , code]) =>
      [...code!.matchAll(/`(\w+)`/g)].map(([, name]) => name!),
    )
    expect(cited.filter((name) => !names.has(name))).toEqual([])
    expect(cited.length).toBeGreaterThan(30)
  })

  test('identifiers do not contain words that docs/architecture.md retires', () => {
    const retired = new Set(tableRows(architecture, 'Not').flatMap(([words]) => words!.split(', ')))
    const found = src.flatMap(({ path, text }) =>
      [...new Set(bareCode(text).match(/[A-Za-z_$][\w$]*/g) ?? [])]
        .filter((name) => name !== ringReportField)
        .filter((name) => wordsOf(name).some((word) => retired.has(word)))
        .map((name) => `${path}: ${name}`),
    )
    expect(found).toEqual([])
  })
})

/** A field in the output of `flotilla ring --json`, which scripts read. */
const ringReportField = 'toldBy'

/** `OwnerTopic` → owner, topic. Plurals lose their s. */
function wordsOf(name: string): string[] {
  return name
    .split(/(?=[A-Z])|[_$\d]+/)
    .map((word) => word.toLowerCase().replace(/(?:(?<=sh)e)?s$/, ''))
}

test('no command with sudo has a wildcard, which the shell of a user without rights would expand', () => {
  const lines = pages.flatMap(({ text }) => text.match(/^ {4,}sudo .*\*.*/gm) ?? [])
  expect(lines).toEqual([])
})
