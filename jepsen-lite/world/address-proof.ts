import { ChatClient } from '../client/chat-client.ts'
import type { CallResult, ClientAddress } from '../client/connection.ts'
import { newAccount } from '../client/new-account.ts'
import { CouldNotRun } from '../could-not-run.ts'
import { insist, makeSeat } from '../workload/seats.ts'
import type { Seat } from '../workload/seats.ts'
import type { AdminView } from './admin-view.ts'

// Faults are watched at the admin addresses. If clients talk to other nodes, every run is valid.
// Names, ids and even disks are the same in a copy of a cluster; only a new message tells the two apart.

const callDeadlineMs = 5_000
/** A trace lacks a node that is slow to answer, and ends when somebody traces another topic. Above: the file is refused. */
const maxAttempts = 3

export interface NodeAddresses {
  readonly client: ClientAddress
  readonly view: AdminView
}

/**
 * Publishes through each client address, and asks the admin address beside it where that message came in.
 * The account and the group for it are deleted again. Rejects with CouldNotRun.
 */
export async function proveAddresses(nodes: readonly NodeAddresses[]): Promise<void> {
  const { client: first } = nodes[0] as NodeAddresses
  const seat = await makeSeat(newAccount(), () => first)
  const owner = await insist('log in', async (onRefused) => {
    const client = await ChatClient.open(first, callDeadlineMs, { onRefused })
    if (!client) return undefined
    const { outcome, error = '' } = await client.resume(seat.token)
    if (outcome === 'ok') return client
    onRefused(error)
    client.close()
    return undefined
  })
  try {
    const topic = await insist('create a group', async () => (await owner.createGroup('t')).topic)
    for (const node of nodes) {
      let doubt = await doubtAbout(node, seat, topic)
      for (let attempts = 1; doubt !== undefined && attempts < maxAttempts; attempts++)
        doubt = await doubtAbout(node, seat, topic)
      if (doubt === undefined) continue
      const { node: name, host, port } = node.client
      throw new CouldNotRun(
        `${host}:${port}, the \`client\` of ${name}, ${doubt}. ` +
          'Give each node the `client` and the `admin` of that very node, all of one cluster',
      )
    }
  } finally {
    // If this fails, the account stays like the others of the run.
    await owner.deleteAccount()
    owner.close()
  }
}

/** Undefined: the message has come in at that node, or at an edge beside it. */
async function doubtAbout(
  { client, view }: NodeAddresses,
  seat: Seat,
  topic: string,
): Promise<string | undefined> {
  // Nodes note a topic from the first question on.
  await view.entrances(topic)
  const sent = await publishAt(client, seat, topic)
  if (sent?.outcome !== 'ok')
    return `takes no message of an account that was just made at the first node: ${sent?.error ?? 'no connection'}`
  const entrances = await view.entrances(topic)
  if (!entrances) return 'cannot be checked, for its `admin` does not answer /v1/trace'
  const entrance = entrances.get(Number(sent.params['seq']))
  if (entrance === undefined) return 'took a message that the cluster of its `admin` has not seen'
  const isThatNode = entrance === client.node || entrance.replace(/-e\d+$/, '') === client.node
  return isThatNode ? undefined : `leads to ${entrance}`
}

/** The answer to the publish, or the refusal before it. Undefined: there is no connection. */
async function publishAt(
  address: ClientAddress,
  { token }: Seat,
  topic: string,
): Promise<CallResult | undefined> {
  const client = await ChatClient.open(address, callDeadlineMs)
  if (!client) return undefined
  let result = await client.resume(token)
  if (result.outcome === 'ok') result = await client.subscribe(topic)
  if (result.outcome === 'ok') result = await client.publish(topic, address.node)
  client.close()
  return result
}
