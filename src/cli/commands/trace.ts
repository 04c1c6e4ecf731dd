import type { CommandModule } from 'yargs'
import type { Hop, TracedMessage } from '../../admin/trace.ts'
import { AdminRefused } from '../cluster/admin-client.ts'
import { askAny, findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { KnownNode, Whereabouts } from '../cluster/find-cluster.ts'
import { print, printJson, say, strong } from '../output.ts'
import { anyNumber, wholeNumber } from '../whole-number.ts'

const everyMs = 500
/** A message is shown when it has had this long to reach everybody, in looks. */
const settledLooks = 2

type Arguments = Whereabouts & {
  readonly topic: string
  readonly count: number
  readonly json: boolean
}

export const traceCommand: CommandModule<object, Arguments> = {
  command: 'trace <topic>',
  describe: 'show the way of the next messages of a topic through the cluster, with times',
  builder: (y) =>
    y
      .positional('topic', { type: 'string', demandOption: true, describe: 'name of the topic' })
      .options(whereaboutsOptions)
      .option('count', {
        ...wholeNumber('--count', 'end after so many messages', [1, anyNumber]),
        default: 10,
      })
      .option('json', {
        type: 'boolean',
        default: false,
        describe: 'print JSON, a line each',
      }) as never,
  handler: async ({ topic: said, count, json, ...where }) => {
    const topic = said.replace(/^chn/, 'grp')
    const nodes = findCluster(where)
    if (topic.startsWith('grp')) await refuseMissing(topic, nodes)
    const look = () => askAny(nodes, (admin) => admin.trace(topic))
    // The nodes may still have the notes of an earlier trace, from a time when all was well.
    const earlier = await look()
    const seen = new Map(earlier.messages.map(({ seq }) => [seq, settledLooks]))
    let reported = earlier.failed ?? 0
    let shown = 0
    say(`waiting for messages in ${topic}; Ctrl-C ends it`)
    while (shown < count) {
      const { messages, failed = 0 } = await look()
      if (failed > reported) say(`publishes whose clients got an error: ${failed - reported}`)
      reported = Math.max(reported, failed)
      for (const message of messages) {
        const looks = (seen.get(message.seq) ?? 0) + 1
        seen.set(message.seq, looks)
        if (looks !== settledLooks || shown === count) continue
        shown++
        if (json) printJson(message)
        else show(message)
      }
      await new Promise((go) => setTimeout(go, everyMs))
    }
  },
}

/**
 * Other topics may begin with their next message. Any other refusal is no reason to stop: one may trace without the admin
 * token, and most of all a group that has no owner.
 */
async function refuseMissing(group: string, nodes: readonly KnownNode[]): Promise<void> {
  await askAny(nodes, (admin) =>
    admin.people('GET', ['topics', group]).catch((error: unknown) => {
      if (!(error instanceof AdminRefused) || error.code === 'no-such-topic') throw error
    }),
  )
}

const says: Readonly<Record<Hop, string>> = {
  forwarded: 'takes it from the client and sends it to the owner of the topic',
  arrived: 'owns the topic and begins to replicate it',
  committed: 'knows that a majority has it on disk',
  acknowledged: 'tells the client so',
  delivered: 'sends it to everybody who reads the topic there',
}

function show({ seq, hops }: TracedMessage): void {
  print(strong(`message ${seq}`))
  for (const { node, hop, ms } of hops)
    print(`${ms.toFixed(1).padStart(8)} ms  ${node}  ${says[hop]}`)
}
