import type { Scene } from '../scene.ts'
import { backupInChain } from './backup-in-chain.ts'
import { crashInApply } from './crash-in-apply.ts'
import { debtor } from './debtor.ts'
import { blackout, failedSync } from './failing-disks.ts'
import { flipInLog } from './flip-in-log.ts'
import { lostProposal, staleRead } from './forgotten-owner.ts'
import { lateAnswers } from './late-answers.ts'
import { leftBehind } from './left-behind.ts'
import { killWhileTold, refusedNotice } from './receivers.ts'
import { wipedVoter } from './wiped-voter.ts'

export const scenes: readonly Scene[] = [
  backupInChain,
  blackout,
  crashInApply,
  debtor,
  failedSync,
  flipInLog,
  killWhileTold,
  lateAnswers,
  leftBehind,
  lostProposal,
  refusedNotice,
  staleRead,
  wipedVoter,
]
