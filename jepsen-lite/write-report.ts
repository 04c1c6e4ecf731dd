import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { defaultCheckOptions } from './checker/checker.ts'
import { checkData, loadHistory } from './check-history.ts'
import type { History } from './operations.ts'
import { readNodeLogs } from './report/node-logs.ts'
import { reportPage } from './report/page.ts'
import type { RunSummary } from './report/run-summary.ts'
import { readSummary, runFolder } from './store.ts'

/** Writes the page of the run in `folder` anew; returns its path and what it says. Throws CouldNotRun. */
export async function writeReport(folder: string): Promise<{ path: string; run: RunSummary }> {
  const { report, logs } = runFolder(resolve(folder))
  const history = await loadHistory(folder)
  const run = readSummary(folder) ?? summaryOf(folder, history)
  writeFileSync(report, reportPage(run, history, readNodeLogs(logs, run.historyFrom)))
  return { path: report, run }
}

/** For a folder that holds a history from elsewhere and nothing more, or a run that was broken off. */
function summaryOf(folder: string, history: History): RunSummary {
  return {
    name: folder,
    seed: 'unknown',
    startedAt: 'at an unknown time',
    versions: {},
    config: {},
    judgement: checkData(folder, history, undefined, defaultCheckOptions),
  }
}
