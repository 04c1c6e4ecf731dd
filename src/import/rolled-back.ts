import { ApiRefused, isLocalRefusal } from './api-calls.ts'
import type { ApiCalls } from './api-calls.ts'
import { ImportRefused } from './import-refused.ts'

/** The cluster lacks something that the progress knows as brought. */
export class RolledBack extends ImportRefused {
  constructor(what: string) {
    super(
      `the cluster lacks ${what}: it was restored from a backup that is older than the last import. Restore a later one, or say --progress with a copy of the folder from the time of that backup, or import into an empty cluster with a new folder`,
    )
  }
}

/**
 * What has become of a message of an earlier run. `lost`: a restore has gone back behind it. `no-topic`: that, or its chat was
 * deleted here. `kept`: nothing shows either, though somebody may have deleted it. `as`: one of a chat of two.
 */
export async function fateOf(
  calls: Pick<ApiCalls, 'call'>,
  topic: string,
  seq: number,
  as?: string,
): Promise<'kept' | 'lost' | 'no-topic'> {
  try {
    const query = `after=${seq - 1}&limit=1${as === undefined ? '' : `&as=${as}`}`
    type Page = { readonly last: number; readonly lost?: boolean }
    const { last, lost } = await calls.call<Page>('GET', `/v1/topics/${topic}/messages?${query}`)
    return lost === true || last < seq ? 'lost' : 'kept'
  } catch (error) {
    if (error instanceof ApiRefused && error.error === 'topic-not-found') return 'no-topic'
    if (isLocalRefusal(error)) return 'kept' // who could look is suspended or deleted
    throw error
  }
}
