import type { CommandModule } from 'yargs'
import { defaultCheckOptions } from '../checker/checker.ts'
import { models } from '../checker/registry.ts'
import type { ModelName } from '../checker/registry.ts'
import { checkData, loadHistory } from '../check-history.ts'
import { CouldNotRun } from '../could-not-run.ts'
import { exitCodeOf } from '../exit-code.ts'
import { judgementText } from '../judgement-text.ts'
import { judgeAgain } from '../run.ts'
import { readSummary, runFolder } from '../store.ts'

interface CheckArguments {
  readonly history: string
  readonly model: ModelName | undefined
  readonly 'search-seconds': number
  readonly json: boolean
}

export const checkCommand: CommandModule<object, CheckArguments> = {
  command: 'check <history>',
  describe:
    'judge the data in a history from anywhere; or a run’s folder once more, as the run did',
  builder: (y) =>
    y
      .positional('history', {
        type: 'string',
        demandOption: true,
        describe: 'JSON lines; README.md has the format',
      })
      .option('model', {
        choices: Object.keys(models) as ModelName[],
        requiresArg: true,
        describe: 'what the operations mean; missing: whatever fits',
      })
      .option('search-seconds', {
        type: 'number',
        default: defaultCheckOptions.searchMs / 1000,
        describe: 'searches give up then and say unknown',
      })
      .option('json', { type: 'boolean', default: false, describe: 'verdicts as JSON' }) as never,
  handler: async ({ history: path, model, json, 'search-seconds': seconds }) => {
    const searchMs = seconds * 1000
    const history = await loadHistory(path)
    const run = model === undefined ? readSummary(path) : undefined
    const again = run && judgeAgain(history, run, searchMs)
    if (run && !again) {
      throw new CouldNotRun(
        `the options of this run are not known; name ${runFolder(path).history} to judge its data alone`,
      )
    }
    if (!again) console.error('only the data are judged: not the cluster, nor whether it served')
    const judgement = again ?? checkData(path, history, model, { ...defaultCheckOptions, searchMs })
    console.log(json ? JSON.stringify(judgement, null, 2) : judgementText(judgement))
    process.exitCode = exitCodeOf(judgement.result)
  },
}
