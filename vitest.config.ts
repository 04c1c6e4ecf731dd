import { readdirSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { defineConfig } from 'vitest/config'
import { patched } from './jepsen-lite/planted/patch.ts'
import { fewAreMany, smallBounds } from './test/small-bounds.ts'

/** Tests that plant bugs in the source. */
const withMutants = 'test/**/mutants.test.ts'
/** In its source a dozen people are a large group. */
const withThrongs = 'test/topic/drawn-throngs.test.ts'
/**
 * Rooms whose tests start no processes and change nothing global. They load the source once for each worker, and
 * not once for each file, which takes half as long.
 */
const inMemory = [
  'test/{admin,api,chat,config,goim,group,grpc,ids,kim,meta,partition,peer,placement,providers,push,raft,ring,simulation,store,topic,validators,wire}/**/*.test.ts',
  // A thread that has lowered its priority cannot raise it again, and a module that is loaded cannot be mocked.
  'test/session/**/!(password-floods|password-starvation).test.ts',
  // Those that are left out here start processes, or replace modules, timers or globals.
  'test/backup/!(create-faults|cut|failed-reads|format|lost-files|slow-file|storage).test.ts',
  'test/client/!(slow-line).test.ts',
  'test/files/!(bucket-pace|bucket-rounds|drawn|s3|failing-disk|many-copies).test.ts',
  'test/hooks/!(far-server).test.ts',
  'test/jepsen-lite/*-{checker,checkers,property}.test.ts',
]

/** What shows in the text of a test that it needs a process of its own. */
const signs = [
  // It starts processes, which must end with it.
  /child_process|e2e\/cluster/,
  // It replaces what others use.
  /vi\.(mock|doMock|useFakeTimers)\(|syncBuiltinESMExports|process\.env\[.*\] = /,
  // It counts what its process holds, or what it gets done in real time.
  /getActiveResourcesInfo|idle-memory|toy-world/,
]
/**
 * Tests of commands, whole nodes, the page and the tools. They share workers, too, unless they show such a sign: to load the whole
 * program takes longer than most of them.
 */
const outerRooms = ['bench', 'cli', 'import', 'jepsen-lite', 'node', 'tcp', 'web']
  .flatMap((room) =>
    readdirSync(join(import.meta.dirname, 'test', room)).map((name) => `test/${room}/${name}`),
  )
  .concat('test/backup/lost-files.test.ts', 'test/docs.test.ts')
  .filter((file) => file.endsWith('.test.ts'))
  .filter((file) => {
    const text = readFileSync(join(import.meta.dirname, file), 'utf8')
    return !signs.some((sign) => sign.test(text))
  })

/** The source as the faulty build has it (jepsen-lite/planted). */
const patchedSource = {
  name: 'patched-source',
  enforce: 'pre',
  transform: (code: string, id: string) => patched(relative(import.meta.dirname, id), code),
} as const

export default defineConfig({
  plugins: 'SMALL_BOUNDS' in process.env ? [smallBounds] : [],
  test: {
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // For two cores: tests with processes wait for a quarter of their time.
    maxWorkers: 3,
    reporters: ['default'],
    setupFiles: ['test/property-settings.ts'],
    // They run in the order of their names. The long files are in the first, so that no core waits for one of them at the end.
    projects: [
      {
        extends: true,
        test: {
          name: 'alone',
          include: ['test/**/*.test.ts'],
          exclude: [withMutants, ...inMemory, ...outerRooms],
        },
      },
      {
        extends: true,
        test: {
          name: 'in memory',
          include: inMemory,
          exclude: [withMutants, withThrongs],
          isolate: false,
        },
      },
      {
        extends: true,
        test: {
          name: 'outer rooms',
          include: outerRooms,
          exclude: [withMutants, ...inMemory],
          isolate: false,
          setupFiles: ['test/same-priority.ts'],
        },
      },
      {
        extends: true,
        plugins: [patchedSource],
        test: { name: 'with mutants', include: [withMutants] },
      },
      { extends: true, plugins: [fewAreMany], test: { name: 'throngs', include: [withThrongs] } },
    ],
  },
})
