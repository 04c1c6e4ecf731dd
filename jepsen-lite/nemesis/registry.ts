import { clockNemeses } from './clock-nemeses.ts'
import { combos } from './combos.ts'
import { damageNemeses } from './damage-nemeses.ts'
import { diskNemeses } from './disk-nemeses.ts'
import { edgeNemeses } from './edge-nemeses.ts'
import { everything } from './everything.ts'
import { hostile } from './hostile.ts'
import { identityNemeses } from './identity-nemeses.ts'
import { lateNemeses } from './late-nemeses.ts'
import { linkNemeses } from './link-nemeses.ts'
import { loadNemeses } from './load-nemeses.ts'
import { lostMajority } from './lost-majority.ts'
import { memberNemeses } from './member-nemeses.ts'
import { narrowAll } from './narrow-all.ts'
import type { Nemesis } from './nemesis.ts'
import { processNemeses } from './process-nemeses.ts'
import { purge } from './purge.ts'
import { restartInStall } from './restart-in-stall.ts'
import { shapeNemeses } from './shape-nemeses.ts'
import { slowEverywhere } from './slow-everywhere.ts'
import { zoneNemeses } from './zone-nemeses.ts'

const all: readonly Nemesis[] = [
  ...processNemeses,
  ...linkNemeses,
  ...lateNemeses,
  ...shapeNemeses,
  ...diskNemeses,
  ...damageNemeses,
  ...clockNemeses,
  ...identityNemeses,
  ...memberNemeses,
  ...loadNemeses,
  lostMajority,
  ...combos,
]

/** Every nemesis there is, as `list` shows them. */
export const nemeses: readonly Nemesis[] = [
  ...all,
  // Not in `everything`: other faults complain of an owner that is slow to notice them.
  restartInStall,
  ...slowEverywhere,
  narrowAll,
  ...zoneNemeses,
  ...edgeNemeses,
  hostile,
  purge,
  everything(all),
]
