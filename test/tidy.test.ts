import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { describe, expect, test } from 'vitest'
import { patchedSources } from '../jepsen-lite/planted/faulty-build.ts'
import { bareCode, circles, floors, functionsOf, importsOf, root, sources } from './tidy-scan.ts'

/**
 * The rules of the house, held against its files: floors, sizes, names, banned calls, numbered
 * invariants. Each rule is data; docs/architecture.md explains them.
 */
const ground = ['assert', 'errors', 'limits', 'majority', 'ports', 'small-map']

/** Packages that decide from values alone, and the pure rooms that may use them. */
const purePackages: Readonly<Record<string, readonly string[]>> = {
  ring: ['@noble/hashes'],
  wire: ['msgpackr'],
}
const pureRooms = ['ids', 'raft', 'ring', 'chat', 'wire']
/** What a pure room must not touch: time, chance, the machine, waiting. */
const impure =
  /\b(Date|performance|setTimeout|setInterval|setImmediate|queueMicrotask|process|Promise|async|await|console)\b|Math\.random/
/** Rooms that make objects for each publish and each entry. */
const busyRooms = [...pureRooms, 'peer', 'group', 'partition', 'owner', 'edge']
/** The statement `a.b = () => …`. A field of a class and a member of an object are none. */
const assignedFunction =
  /^\s*\S+(\.#?\w+|\])\s(\?\?|\|\|)?=\s+(async\s+)?(function\b|\([^()]*\)(:[^=\n]+)?\s=>)/m
const maxFileLines = 400
const maxFunctionLines = 70
const bannedNames =
  /(^|[-.])(utils?|helpers?|common|misc|base|managers?|temp|tmp|service|processor)([-.]|$)/
const reminders = /\b(TODO|FIXME|XXX|HACK)\b|Error\(.*not implemented/
/** Packages that only `npm run` needs; the server must start without them. */
const { dependencies, peerDependencies, optionalDependencies } = JSON.parse(
  readFileSync(`${root}/package.json`, 'utf8'),
) as {
  dependencies: Record<string, string>
  /** Those that only some installations have. */
  peerDependencies: Record<string, string>
  optionalDependencies: Record<string, string>
}

const src = sources('src', ['.ts', '.cts'])
const tests = [
  ...sources('test', ['.ts']),
  ...sources('jepsen-lite', ['.ts']),
  ...sources('bench', ['.ts']),
]
const all = [...src, ...tests]
/** Measures from outside, so it stands above the rooms: what it may import of them, and of the harness. */
const bench = sources('bench', ['.ts']).filter(({ path }) => !path.startsWith('bench/raft-core'))
const belowBench = [
  'src/cli/',
  'src/node/',
  'src/config/',
  'src/admin/',
  'src/client/',
  'jepsen-lite/client/',
  'jepsen-lite/hostile/',
  'jepsen-lite/prng.ts',
  'jepsen-lite/proxy/',
  'jepsen-lite/sleep.ts',
  'jepsen-lite/world/',
  'bench/',
]
const roomOf = (path: string) => (path.split('/').length > 2 ? path.split('/')[1]! : 'ground')

describe('floors', () => {
  test('every folder of src is a room of the table', () => {
    const rooms = new Set(src.map(({ path }) => roomOf(path)).filter((room) => room !== 'ground'))
    expect([...rooms].filter((room) => !(room in floors))).toEqual([])
    const files = src
      .filter(({ path }) => roomOf(path) === 'ground')
      .map(({ path }) => posix.basename(path, '.ts'))
    expect(files).toEqual(ground)
  })

  test('rooms import only what their row allows', () => {
    const wrong = src.flatMap(({ path, text }) =>
      importsOf(text)
        .filter(({ from }) => from.startsWith('.'))
        .map(({ from, typesOnly }) => ({ to: posix.join(posix.dirname(path), from), typesOnly }))
        .filter(
          ({ to, typesOnly }) =>
            !mayImport(roomOf(path), roomOf(to), typesOnly) || !to.startsWith('src/'),
        )
        .map(({ to }) => `${path} imports ${to}`),
    )
    expect(wrong).toEqual([])
  })

  test('benchmarks import only what is below them', () => {
    const wrong = bench.flatMap(({ path, text }) =>
      importsOf(text)
        .filter(({ from }) => from.startsWith('.'))
        .map(({ from }) => posix.join(posix.dirname(path), from))
        .filter((to) => !belowBench.some((folder) => to.startsWith(folder)))
        .map((to) => `${path} imports ${to}`),
    )
    expect(wrong).toEqual([])
  })

  test('no circle of files through values', () => {
    const graph = new Map(
      [...src, ...bench].map(({ path, text }) => [
        path,
        importsOf(text)
          .filter(({ from, typesOnly }) => from.startsWith('.') && !typesOnly)
          .map(({ from }) => posix.join(posix.dirname(path), from)),
      ]),
    )
    expect(circles(graph)).toEqual([])
  })

  test('pure rooms import nothing of the machine; packages are dependencies', () => {
    const wrong = src.flatMap(({ path, text }) =>
      importsOf(text)
        .filter(({ from }) => !from.startsWith('.'))
        .filter(({ from }) => !mayUse(roomOf(path), from))
        .map(({ from }) => `${path} imports ${from}`),
    )
    expect(wrong).toEqual([])
  })
})

test('no version of an installed package rests on `overrides`, which only count in this folder', () => {
  const json = (file: string): unknown => JSON.parse(readFileSync(`${root}/${file}`, 'utf8'))
  const { overrides } = json('package.json') as { overrides: object }
  const { packages } = json('package-lock.json') as {
    packages: Record<string, { dev?: true; optional?: true }>
  }
  const isInstalled = (name: string): boolean => {
    const { dev, optional } = packages[`node_modules/${name}`] ?? {}
    return !dev && !optional
  }
  expect(Object.keys(overrides).filter(isInstalled)).toEqual([])
})

test('`allowScripts` decides on each install script and on no other, so `npm ci` warns of none', () => {
  const json = (file: string): unknown => JSON.parse(readFileSync(`${root}/${file}`, 'utf8'))
  const { allowScripts = {} } = json('package.json') as { allowScripts?: object }
  const { packages } = json('package-lock.json') as {
    packages: Record<string, { hasInstallScript?: true }>
  }
  const scripted = Object.keys(packages).filter((path) => packages[path]?.hasInstallScript)
  const names = scripted.map((path) => path.split('node_modules/').at(-1))
  expect(new Set(Object.keys(allowScripts))).toEqual(new Set(names))
})

test("LevelDB's native code is a dependency, in the version whose JavaScript the build joins", () => {
  const joined = readFileSync(`${root}/node_modules/classic-level/package.json`, 'utf8')
  expect(dependencies['classic-level']).toBe((JSON.parse(joined) as { version: string }).version)
})

function mayImport(room: string, to: string, typesOnly: boolean): boolean {
  if (to === 'ground' || (room === to && room !== 'ground')) return true
  const row = floors[room] ?? []
  return row.includes(to) || (typesOnly && row.includes(`types:${to}`))
}

function mayUse(room: string, specifier: string): boolean {
  const name = specifier
    .split('/')
    .slice(0, specifier.startsWith('@') ? 2 : 1)
    .join('/')
  if (specifier.startsWith('node:')) return !pureRooms.includes(room) && room !== 'ground'
  if (purePackages[room]?.includes(name)) return true
  const isOurs = name in { ...dependencies, ...peerDependencies, ...optionalDependencies }
  return isOurs && !pureRooms.includes(room) && room !== 'ground'
}

describe('sizes', () => {
  test(`files have at most ${maxFileLines} lines`, () => {
    const long = all.filter(({ lines }) => lines.length > maxFileLines)
    expect(long.map(({ path, lines }) => `${path}: ${lines.length}`)).toEqual([])
  })

  test(`functions have at most ${maxFunctionLines} lines`, () => {
    const long = [...src, ...bench].flatMap(({ path, lines }) =>
      functionsOf(lines)
        .filter(({ length }) => length > maxFunctionLines)
        .map(({ line, length }) => `${path}:${line}: ${length}`),
    )
    expect(long).toEqual([])
  })
})

describe('names', () => {
  test('files and folders are kebab-case nouns that mean something', () => {
    const wrong = all.filter(({ path }) =>
      path
        .split('/')
        .some((part) => !/^[a-z0-9]+([-.][a-z0-9]+)*$/.test(part) || bannedNames.test(part)),
    )
    expect(wrong.map(({ path }) => path)).toEqual([])
  })

  test('no barrel, no default export', () => {
    const wrong = [...src, ...bench].filter(
      ({ path, text }) =>
        /\/index\.c?ts$/.test(path) || /^export (default|\* from)\b/m.test(bareCode(text)),
    )
    expect(wrong.map(({ path }) => path)).toEqual([])
  })
})

describe('habits', () => {
  test('pure rooms have no time, chance, machine or waiting', () => {
    const wrong = src
      .filter(({ path }) => pureRooms.includes(roomOf(path)))
      .flatMap(({ path, text }) =>
        bareCode(text)
          .split('\n')
          .flatMap((line, i) => {
            const word =
              impure.exec(line)?.[0] ??
              (roomOf(path) === 'wire' ? undefined : /\bBuffer\b/.exec(line)?.[0])
            return word === undefined ? [] : [`${path}:${i + 1}: ${word}`]
          }),
      )
    expect(wrong).toEqual([])
  })

  // V8 makes such a function in its old space. There it keeps all that it can reach, until all garbage is collected.
  test('busy rooms assign no function literal to a property', () => {
    const wrong = src
      .filter(({ path }) => busyRooms.includes(roomOf(path)))
      .filter(({ text }) => assignedFunction.test(bareCode(text)))
    expect(wrong.map(({ path }) => path)).toEqual([])
  })

  test('nothing is left over', () => {
    const wrong = all
      .filter(({ path }) => path !== 'test/tidy.test.ts')
      .flatMap(({ path, lines }) =>
        lines.flatMap((line, i) => (reminders.test(line) ? [`${path}:${i + 1}`] : [])),
      )
    expect(wrong).toEqual([])
  })

  test('the harness can still plant its bugs in src, which knows nothing of them', () => {
    expect(() => patchedSources()).not.toThrow()
    const wrong = src.filter(({ text }) => /\b(planted|mutants?|faultPoint)\b/i.test(text))
    expect(wrong.map(({ path }) => path)).toEqual([])
  })

  test('no test is skipped or singled out', () => {
    const wrong = tests.filter(({ text }) =>
      /\b(test|it|describe)\.(only|skip|todo|fails)\b/.test(bareCode(text)),
    )
    expect(wrong.map(({ path }) => path)).toEqual([])
  })

  test('tests take no ports that the system may give to another before they listen', () => {
    const wrong = tests.filter(({ text }) =>
      importsOf(text).some(({ from }) => from.endsWith('src/node/free-ports.ts')),
    )
    expect(wrong.map(({ path }) => path)).toEqual([])
  })

  test('no catch is empty, and no console outside the command line', () => {
    const wrong = [...src, ...bench].filter(({ path, text }) => {
      const code = bareCode(text)
      return (
        /catch(\s*\(\w+\))?\s*\{\s*\}/.test(text) ||
        (/\bconsole\./.test(code) && roomOf(path) !== 'cli')
      )
    })
    expect(wrong.map(({ path }) => path)).toEqual([])
  })
})

describe('invariants', () => {
  const pages = sources('docs/internals', ['.md'])
  const numbered = /'([A-Z]+-\d+)'/g
  const asserted = new Map<string, string>()
  for (const { path, text } of src) {
    if (path === 'src/assert.ts') continue
    for (const [, id] of text.matchAll(numbered)) asserted.set(id!, path)
  }

  test('each assertion has a number of its room', () => {
    const wrong = [...asserted].filter(
      ([id, path]) => !id.startsWith(`${roomOf(path).toUpperCase()}-`),
    )
    expect(wrong).toEqual([])
  })

  test.for(pages.map(({ path, text }) => [path, text] as const))(
    '%s lists what its room asserts',
    ([path, text]) => {
      const prefix = `${posix.basename(path, '.md').toUpperCase()}-`
      const listed = new Set(
        [...text.matchAll(/\b([A-Z]+-\d+)\b/g)]
          .map(([id]) => id)
          .filter((id) => id.startsWith(prefix)),
      )
      const held = [...asserted.keys()].filter((id) => id.startsWith(prefix))
      expect({ page: [...listed].toSorted() }).toEqual({ page: held.toSorted() })
    },
  )

  test('each is in a test', () => {
    const texts = tests.map(({ text }) => text).join('\n')
    const untested = [...asserted.keys()].filter((id) => !new RegExp(`\\b${id}\\b`).test(texts))
    expect(untested).toEqual([])
  })

  test('each room has a page', () => {
    const rooms = new Set(src.map(({ path }) => roomOf(path)).filter((room) => room !== 'ground'))
    const paged = new Set(pages.map(({ path }) => posix.basename(path, '.md')))
    expect([...rooms].filter((room) => !paged.has(room))).toEqual([])
  })
})

describe('the scan itself', () => {
  test('finds imports of every form', () => {
    const text = [
      "import { a } from './a.ts'",
      "import type { b } from '../b.ts'",
      'import {',
      '  c,',
      "} from 'c'",
      "export { d } from './d.ts'",
      "import './e.ts'",
      "// import { no } from './no.ts'",
      "const f = await import('./f.ts')",
    ].join('\n')
    expect(
      importsOf(text).map(({ from, typesOnly }) => `${from}${typesOnly ? ' types' : ''}`),
    ).toEqual(['./a.ts', '../b.ts types', 'c', './d.ts', './e.ts', './f.ts'])
  })

  test('blanks comments and strings', () => {
    expect(bareCode("a // Date\n/* async */ b 'Date' `x`")).toBe(
      'a        \n            b           ',
    )
  })

  test('measures functions', () => {
    const lines = [
      'function a() {',
      '  if (b) {',
      '  }',
      '}',
      'class C {',
      '  #m(x: number): void {',
      '    x',
      '  }',
      '}',
    ]
    expect(functionsOf(lines)).toEqual([
      { line: 1, length: 4 },
      { line: 6, length: 3 },
    ])
  })

  test('finds circles', () => {
    const graph = new Map([
      ['a', ['b']],
      ['b', ['c']],
      ['c', ['b']],
    ])
    expect(circles(graph)).toEqual(['b → c → b'])
  })

  test.for([
    ['cli', 'node', false, true],
    ['node', 'cli', false, false],
    ['wire', 'raft', false, false],
    ['wire', 'raft', true, true],
    ['raft', 'ids', true, false],
    ['ground', 'ids', true, false],
  ] as const)('%s imports %s (types only: %s): %s', ([room, to, typesOnly, may]) => {
    expect(mayImport(room, to, typesOnly)).toBe(may)
  })
})
