import type { CommandModule } from 'yargs'
import { otherToken } from '../cluster/admin-client.ts'
import type { AdminClient } from '../cluster/admin-client.ts'
import { findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { KnownNode, Whereabouts } from '../cluster/find-cluster.ts'
import { examinePort } from '../cluster/client-port.ts'
import { diagnose } from '../cluster/diagnosis.ts'
import type { Finding } from '../cluster/finding.ts'
import type { ClientPort, Examined } from '../cluster/examined.ts'
import { askMembers } from '../cluster/members.ts'
import { CommandFailed } from '../exit-codes.ts'
import { bad, good, print, printJson, strong } from '../output.ts'

export const doctorCommand: CommandModule<object, Whereabouts & { json: boolean }> = {
  command: 'doctor',
  describe: 'look for what is wrong with a cluster, or soon will be, and say what helps',
  builder: (y) =>
    y
      .options(whereaboutsOptions)
      .option('json', { type: 'boolean', default: false, describe: 'print JSON' }),
  handler: async (argv) => {
    const findings = diagnose(await examine(findCluster(argv)), Date.now())
    if (argv.json) printJson({ findings })
    else for (const finding of findings) show(finding)
    const wrong = findings.filter(({ grade }) => grade === 'bad').map(({ what }) => what)
    if (wrong.length > 0) throw new CommandFailed('unhealthy', `not well: ${wrong.join(', ')}`)
  },
}

/** Only the list of members has the client addresses. */
const unknownPort: ClientPort = { address: '', isOpen: true, certificateEnds: null }

/** A node that starts tells only what it waits for, which may take long: a full disk, for example. */
async function ask(admin: AdminClient) {
  const readiness = await admin.ready()
  if (readiness.reasons.includes('starting')) return { said: null, starting: readiness.reasons }
  const said = {
    readiness,
    status: await admin.status(),
    clock: await admin.clock(),
    ring: await admin.ring(),
    nodes: await admin.nodes(),
    secretVersion: (await admin.secret()).version,
  }
  return { said, starting: undefined }
}

async function examine(known: readonly KnownNode[]): Promise<Examined[]> {
  const answers = await askMembers(known, ask)
  // Nodes that have lost their data know of no members. Then every node counts.
  const areMembersKnown = answers.some(({ report }) => report !== null)
  return Promise.all(
    answers.flatMap(({ name, answer, vitals, report }) => {
      const reply = 'value' in answer ? answer.value : undefined
      const said = reply?.said ? { ...reply.said, vitals } : null
      if (report === null && areMembersKnown && said === null) return []
      const role = report?.role ?? 'data'
      const heard = vitals === null ? {} : { heard: vitals }
      const refusesToken = 'error' in answer && answer.error === otherToken
      const zoneInFile = known.find((it) => it.name === name)?.zone
      const node = {
        name,
        role,
        said,
        starting: reply?.starting,
        refusesToken,
        zoneInFile,
        ...heard,
      }
      const port = report === null ? Promise.resolve(unknownPort) : examinePort(report.client)
      return [port.then((clientPort) => ({ ...node, clientPort }))]
    }),
  )
}

function show({ what, grade, says, cure }: Finding): void {
  const mark = grade === 'good' ? good('✓') : bad(grade === 'bad' ? '✗' : '!')
  const [first, ...more] = says.split('\n')
  print(`${mark} ${strong(what.padEnd(17))} ${first}`)
  for (const line of more) print(' '.repeat(20) + line)
  if (cure !== '') print(`${' '.repeat(20)}→ ${cure}`)
}
