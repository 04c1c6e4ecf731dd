import { relative } from 'node:path'
import { defineConfig } from 'vitest/config'
import { patched } from './jepsen-lite/planted/patch.ts'

/** Tests that plant bugs in the source. */
const withMutants = 'test/**/mutants.test.ts'
/**
 * Rooms whose tests start no processes and change nothing global. They load the source once for each worker, and
 * not once for each file, which takes half as long.
 */
const inMemory = [
  'test/{admin,api,chat,client,config,goim,group,grpc,hooks,ids,kim,meta,partition,peer,placement,providers,push,raft,ring,simulation,store,topic,validators,wire}/**/*.test.ts',
  // A thread that has lowered its priority cannot raise it again, and a module that is loaded cannot be mocked.
  'test/session/**/!(password-floods|password-starvation).test.ts',
  // Those that are left out here start processes, or replace modules, timers or globals.
  'test/backup/!(create-faults|failed-reads|format|storage).test.ts',
  'test/files/!(s3|failing-disk|many-copies).test.ts',
  'test/jepsen-lite/*-{checker,checkers,property}.test.ts',
]

/** The source as the faulty build has it (jepsen-lite/planted). */
const patchedSource = {
  name: 'patched-source',
  enforce: 'pre',
  transform: (code: string, id: string) => patched(relative(import.meta.dirname, id), code),
} as const

export default defineConfig({
  test: {
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // For two cores: tests with processes wait for a quarter of their time.
    maxWorkers: 3,
    reporters: ['default'],
    setupFiles: 'PROPERTY_SEED' in process.env ? ['test/property-seed.ts'] : [],
    projects: [
      {
        extends: true,
        test: {
          name: 'product',
          include: ['test/**/*.test.ts'],
          exclude: [withMutants, ...inMemory],
        },
      },
      {
        extends: true,
        test: { name: 'in memory', include: inMemory, exclude: [withMutants], isolate: false },
      },
      {
        extends: true,
        plugins: [patchedSource],
        test: { name: 'with mutants', include: [withMutants] },
      },
    ],
  },
})
