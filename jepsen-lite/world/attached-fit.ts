import { Connection } from '../client/connection.ts'
import type { ClientAddress } from '../client/connection.ts'
import { CouldNotRun } from '../could-not-run.ts'
import type { AdminView, Status } from './admin-view.ts'

// Whether the file of `attach` fits the cluster. A mistake in it must not look like one of the cluster.

const connectDeadlineMs = 5_000

/** The status of a node that serves, and is the one that the file means. Rejects with CouldNotRun. */
export async function statusOf(
  { name, admin }: { readonly name: string; readonly admin: string },
  view: AdminView,
): Promise<Status> {
  if (!(await view.isReady()))
    throw new CouldNotRun(`${name} does not say that it serves (http://${admin}/readyz)`)
  const status = await view.status()
  // Without it the checkers of leaders, tables and replicas would have nothing to look at, and find nothing wrong.
  if (!status)
    throw new CouldNotRun(
      `${name} does not tell its status (http://${admin}/v1/status). ` +
        'From another machine, set FLOTILLA_ADMIN_TOKEN to what `flotilla admin token` prints',
    )
  if (status.node.name !== name)
    throw new CouldNotRun(
      `the node at ${admin} is called ${status.node.name}, not ${name}. Give it that name in the file`,
    )
  return status
}

/** The members that may hold data. Throws CouldNotRun unless all of them are `listed`. */
export function holdersOf({ members }: Status, listed: readonly string[]): string[] {
  const holders = members
    .filter(({ state, role }) => state !== 'gone' && role !== 'edge')
    .map(({ name }) => name)
  const missing = holders.filter((name) => !listed.includes(name))
  if (missing.length > 0)
    throw new CouldNotRun(
      `the cluster also has ${missing.join(', ')}. List every node that holds data in the file`,
    )
  return holders
}

/** Connects once as a client does. Rejects with CouldNotRun. */
export async function tryDoor(address: ClientAddress): Promise<void> {
  let why = ''
  const onRefused = (said: string): void => void (why = said)
  const connection = await Connection.open(address, connectDeadlineMs, { onRefused })
  if (connection) return connection.close()
  const { node, host, port } = address
  throw new CouldNotRun(`${node} lets no client in at ${host}:${port}: ${why}. ${cureOf(why)}`)
}

function cureOf(why: string): string {
  if (/response: 40[13]/.test(why))
    return 'Set `apiKey` in the file to what `flotilla key new` prints'
  if (why.includes('certificate'))
    return 'Set `ca` in the file to the authority behind that certificate'
  return 'Check `client` in the file, and that it has a `ca` if, and only if, clients connect by TLS'
}
