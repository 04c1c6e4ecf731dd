// A reporter of vitest for results.mjs. It writes to the file RESULTS, for each test file, how many tests passed, what failed, and what
// passed only when it was tried again.
// The JSON reporter leaves out errors that no test has caught, though they make the run fail.
import { writeFileSync } from 'node:fs'
import { relative } from 'node:path'

const textOf = (errors) => errors.map(({ stack, message }) => stack ?? message).join('\n')

export default class Results {
  onTestRunEnd(modules, uncaught) {
    const files = {}
    const fileOf = (path) => (files[relative(process.cwd(), path)] ??= { passed: 0, failures: [], retried: [] })
    for (const module of modules) {
      const file = fileOf(module.moduleId)
      for (const test of module.children.allTests('passed')) {
        file.passed++
        const { errors = [] } = test.result()
        if (errors.length > 0) file.retried.push({ name: test.fullName, said: textOf(errors) })
      }
      for (const test of module.children.allTests('failed')) {
        file.failures.push({ name: test.fullName, said: textOf(test.result().errors) })
      }
      if (module.state() === 'failed' && file.failures.length === 0) {
        const errors = [module, ...module.children.allSuites()].flatMap((it) => it.errors())
        file.failures.push({ name: 'outside its tests', said: textOf(errors) })
      }
    }
    for (const error of uncaught) {
      // One that belongs to no file gets a name under which nothing runs, so it stays a failure.
      const { failures } = fileOf(error.VITEST_TEST_PATH ?? '(no file)')
      failures.push({ name: 'an error that nobody caught', said: textOf([error]) })
    }
    writeFileSync(process.env.RESULTS, JSON.stringify(files))
  }
}
