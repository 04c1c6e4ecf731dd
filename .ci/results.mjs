// What the reports of reporter.mjs say, for .ci/run. Of a file that ran twice the second run counts.
//   results.mjs failed FIRST SECOND: the files that failed, a line each
//   results.mjs explain FIRST SECOND: the tests that failed in either run, and why, for whoever sees only the end of the output
//   results.mjs count FIRST SECOND EXITED PASSED FAILED: the last line, with what passed and failed besides the tests
import { readFileSync } from 'node:fs'

/** Of each run so many failures are explained, with so many lines each. */
const shownFailures = 5
const shownLines = 12

const [what, first, second, exited, passedToo, failedToo] = process.argv.slice(2)
const files = Object.entries({ ...filesOf(first), ...filesOf(second) })
if (what === 'failed') {
  for (const [path, { failures }] of files) if (failures.length > 0) console.log(path)
} else if (what === 'explain') {
  explain('failed, and passed when tried again', filesOf(first), 'retried')
  explain('failed', filesOf(first))
  explain('failed again, alone', filesOf(second))
} else {
  const sum = (of) => files.reduce((all, [, file]) => all + of(file), 0)
  const passed = sum((file) => file.passed) + Number(passedToo)
  const failed = sum((file) => file.failures.length) + Number(failedToo)
  const unseen = exited !== '0' && failed === 0 ? 1 : 0
  console.log(`${passed} passed, ${failed + unseen} failed`)
}

/** Nothing, if the run ended before it wrote its report. */
function filesOf(report) {
  return JSON.parse(readFileSync(report, 'utf8') || '{}')
}

function explain(how, results, which = 'failures') {
  const failures = Object.entries(results).flatMap(([path, file]) =>
    file[which].map((failure) => ({ path, ...failure })),
  )
  for (const { path, name, said } of failures.slice(0, shownFailures)) {
    console.log(`${how}: ${path}: ${name}`)
    for (const line of said.split('\n').slice(0, shownLines)) console.log(`    ${line.slice(0, 300)}`)
  }
  if (failures.length > shownFailures) console.log(`${how}: ${failures.length - shownFailures} more`)
}
