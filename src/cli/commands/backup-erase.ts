import type { CommandModule } from 'yargs'
import { endingWith } from '../../backup/ending-with.ts'
import { erasedIn, eraseFromAll } from '../../backup/erase.ts'
import type { UserId } from '../../ids/user-id.ts'
import { ClusterCut } from '../cluster/backup-client.ts'
import { whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { CommandFailed } from '../exit-codes.ts'
import { takeLowPriority } from '../low-priority.ts'
import { printJson, say } from '../output.ts'
import { aloneIn, brokenOff, explained, nodeOf, openRepository, withPlace } from './backup-place.ts'
import type { PlaceArguments } from './backup-place.ts'
import { stillThereText } from './backup-texts.ts'

/** For a place that gets no new backups, such as that of the cluster from which this one was restored. */
export const backupEraseCommand: CommandModule<object, PlaceArguments & Whereabouts> = {
  command: 'erase <place>',
  describe: 'take the users whom the cluster has erased out of all backups in a place',
  builder: (y) => withPlace(y).options(whereaboutsOptions) as never,
  handler: ({ place, json, 'key-file': keyFile, ...where }) =>
    explained(async () => {
      takeLowPriority()
      const at = openRepository(place, keyFile)
      const checkPlace = async () => at.manifest((await at.ids()).at(-1) ?? 'latest')
      await checkPlace() // a wrong place or key is told before anything is written
      const erased = await erasedUsers(where)
      const erasedFrom = await aloneIn(at, async () => {
        await checkPlace() // the cluster was read for long, and a share that has gone looks empty
        const changed = await eraseFromAll(erased, at)
        await at.prune(Infinity)
        return changed
      })
      if (json) printJson({ erased, erasedFrom })
      else
        say(`erased users: ${erased.length}. Backups changed: ${erasedFrom.join(', ') || 'none'}`)
      if (at.unusable.size > 0) {
        throw new CommandFailed('failed', `some backups ${stillThereText(at.unusable)}`)
      }
    }, brokenOff.erase),
}

async function erasedUsers(where: Whereabouts): Promise<UserId[]> {
  const cut = await ClusterCut.take(await nodeOf(where))
  return await endingWith(
    () => erasedIn(cut),
    () => cut.end(),
  )
}
