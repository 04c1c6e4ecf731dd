// What the reports of the test runs say, for .ci/run. Of a file that ran twice the second run counts.
//   results.mjs failed FIRST SECOND: the files that failed, a line each
//   results.mjs explain FIRST SECOND: the tests that failed in either run, and why, for whoever sees only the end of the output
//   results.mjs count FIRST SECOND EXITED PASSED FAILED: the last line, with what passed and failed besides the tests
import { readFileSync } from 'node:fs'
import { relative } from 'node:path'

/** Of each run so many failures are explained, with so many lines each. */
const shownFailures = 5
const shownLines = 12

const [what, first, second, exited, passedToo, failedToo] = process.argv.slice(2)
const files = [...new Map([...filesOf(first), ...filesOf(second)]).values()]
if (what === 'failed') {
  for (const file of files) if (failuresOf(file) > 0) console.log(file.path)
} else if (what === 'explain') {
  explain('failed', filesOf(first))
  explain('failed again, alone', filesOf(second))
} else {
  const sum = (of) => files.reduce((all, file) => all + of(file), 0)
  const passed = sum(({ tests }) => tests.filter(({ status }) => status === 'passed').length)
  const failed = sum(failuresOf) + Number(failedToo)
  const unseen = exited !== '0' && failed === 0 ? 1 : 0
  console.log(`${passed + Number(passedToo)} passed, ${failed + unseen} failed`)
}

/** Nothing, if the run ended before it wrote its report. */
function filesOf(report) {
  const text = readFileSync(report, 'utf8')
  const { testResults } = text === '' ? { testResults: [] } : JSON.parse(text)
  return testResults.map(({ name, status, message, assertionResults }) => {
    const path = relative(process.cwd(), name)
    return [path, { path, status, message, tests: assertionResults }]
  })
}

/** A file that does not load has no tests to count: it is one failure. */
function failuresOf({ status, tests }) {
  const failed = tests.filter((test) => test.status === 'failed').length
  return status === 'failed' && failed === 0 ? 1 : failed
}

function explain(how, results) {
  const failures = [...new Map(results).values()].flatMap(({ path, status, message, tests }) => {
    const failed = tests.filter((test) => test.status === 'failed')
    if (status === 'failed' && failed.length === 0) return [[path, message]]
    return failed.map((test) => [`${path}: ${test.fullName}`, test.failureMessages.join('\n')])
  })
  for (const [name, said] of failures.slice(0, shownFailures)) {
    const lines = said.split('\n').slice(0, shownLines)
    console.log([`${how}: ${name}`, ...lines.map((line) => `    ${line.slice(0, 300)}`)].join('\n'))
  }
  if (failures.length > shownFailures) console.log(`${how}: ${failures.length - shownFailures} more`)
}
