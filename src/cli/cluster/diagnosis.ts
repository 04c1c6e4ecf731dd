import type { NodeStatus, RingReport } from '../../admin/facts.ts'
import { percentile } from '../../admin/figures.ts'
import type { Vitals } from '../../admin/vitals.ts'
import { isInFuture } from '../../backup/manifest.ts'
import { restoreCure } from '../../backup/restorer.ts'
import { otherFactorCure } from '../../config/replication-factor.ts'
import { aheadText, leapText } from '../duration.ts'
import { harmless } from '../harmless.ts'
import { answerOf, bestInformed, factsOf } from './examined.ts'
import type { ClientPort, Examined, Facts, Found, Said } from './examined.ts'
import { fewIndexes } from './few-indexes.ts'
import { finding } from './finding.ts'
import type { Finding } from './finding.ts'
import { fullHeaps } from './full-heaps.ts'
import { otherOptions } from './other-options.ts'
import { beyondRefill, waitsInVain } from './refills.ts'
import { slowLinks } from './slow-links.ts'
import { fewCopies, lackedFiles, lowFactor, moreNodes } from './too-few-copies.ts'
import { ignoredZones, zoneRisks, zonesOf } from './zones.ts'

/** etcd's advice for the same kind of log is 10 ms. */
const slowSyncS = 0.01
/** Of fewer only the median counts: some are always slow while a node starts. */
const manySyncs = 1_000
const clockMs = 500
const fewConnections = 1_000
const littleSpaceBytes = 2 * 2 ** 30
const dayMs = 24 * 3_600_000
const certificateDays = 14
const tlsPage = 'docs/operating/tls-and-proxies.md'

const noMembers: Finding = {
  what: 'nodes',
  grade: 'bad',
  says: 'no member of the cluster was found',
  cure: 'flotilla status says what the nodes know',
}

/** Judges a cluster from what its nodes said. `now`: ms since 1970. */
export function diagnose(nodes: readonly Examined[], now: number): Finding[] {
  if (nodes.length === 0) return [noMembers]
  const found = nodes.flatMap(answerOf)
  const heard = nodes.flatMap(factsOf)
  const witness = bestInformed(found)
  const secret = oldSecrets(nodes)
  const peerTls = peerCertificates(found, now)
  const restore = unfinishedRestore(found)
  const refills = hopelessRefills(nodes, found)
  const isSilent = (node: Examined): boolean =>
    factsOf(node).length === 0 && node.refusesToken !== true && node.starting === undefined
  const unready = (node: Examined): string =>
    (node.starting ?? factsOf(node)[0]?.readiness.reasons ?? []).join('; ')
  return [
    finding('nodes', 'bad', nodes, (node) => isSilent(node) && 'does not answer', {
      good: `all ${nodes.length} answer${edgesAmong(nodes)}`,
      cure: 'start them, or look at the network; if one will not come back: flotilla nodes remove NAME --dead',
    }),
    finding('readiness', 'bad', nodes, unready, {
      good: 'all are ready for clients',
      cure: cureAfter(
        [refills],
        'wait if it has just started; otherwise the reason says what is missing',
      ),
    }),
    refills,
    finding('versions', 'care', heard, versionOf(heard), {
      good: `all run ${heard[0]?.version ?? '–'}`,
      cure: 'finish the upgrade: docs/operating/upgrading.md',
    }),
    otherOptions(found),
    secret,
    finding('links', 'bad', found, ({ status }) => brokenLinks(status), {
      good: `a message takes ${slowestLink(found)} ms at most between any two nodes and back`,
      cure: cureAfter([secret, peerTls], linkCure(found)),
    }),
    ...slowLinks(found),
    finding('partitions', 'bad', witness, ({ ring }) => leaderless(ring), {
      good: 'every partition has a leader',
      cure: cureAfter(
        [refills, restore],
        'bring back a majority of the nodes that hold them: flotilla ring',
      ),
    }),
    restore,
    copiesOf(witness),
    ...witness.flatMap((it) => zonesFinding(nodes, it)),
    ...witness.flatMap(fewIndexes),
    ...upkeep(found, heard, now),
    closedPorts(nodes),
    clientCertificates(nodes, now),
    peerTls,
  ]
}

/** What nodes need of their machines, and of the services around them. */
function upkeep(found: readonly Found[], heard: readonly Facts[], now: number): Finding[] {
  return [
    finding('clocks', 'care', heard, wrongClock, {
      good: 'they agree',
      cure: 'set the clocks by NTP; if they are right, flotilla clock trust: docs/operating/wrong-clock.md',
    }),
    finding('disk speed', 'care', heard, slowDisk, {
      good: 'the log is synced in less than 10 ms',
      cure: 'use a local SSD for the data folder: every message waits for it',
    }),
    finding('disk space', 'care', heard, ({ vitals }) => littleSpace(vitals), {
      good: 'enough is free',
      cure: 'make space before the node takes nothing more: docs/operating/full-disk.md',
    }),
    ...fullHeaps(heard),
    finding('damage', 'bad', found, ({ status }) => status.damage ?? '', {
      good: 'no node goes on with a store that it has found damaged',
      cure: 'check the disk, and restore a backup that had ended before that time: docs/operating/running.md',
    }),
    finding('backups', 'care', found, ({ status }) => oldBackup(status, now), {
      good: newestBackup(found, now),
      cure: 'let all nodes see the same place; see the log of the node that leads meta (flotilla ring), and docs/operating/backup.md',
    }),
    finding('uploads', 'bad', found, ({ status }) => status.fileProblem ?? '', {
      good: 'files of clients can be stored',
      cure: 'docs/operating/files.md',
    }),
    ...unusedFiles(found),
    finding('your programs', 'care', found, ({ status }) => stalled(status, now), {
      good: 'hooks and push take what happens, if there are any',
      cure: 'start the program, correct its URL, or let it answer sooner: flotilla hooks has the details; events are kept for a while',
    }),
    finding('files', 'care', found, ({ status }) => fewFiles(status), {
      good: `each node has room for ${Math.min(...found.map(({ status }) => status.shares.connections))} clients or more`,
      cure: 'raise the limit of open files (ulimit -n, LimitNOFILE) to 65,536',
    }),
  ]
}

export const copySecrets =
  'stop it, copy secrets.json from the data folder of another node into its own, and start it: docs/operating/changing-the-secret.md'

function oldSecrets(nodes: readonly Examined[]): Finding {
  const newest = Math.max(...nodes.map(({ said }) => said?.secretVersion ?? 0))
  const old = ({ said, refusesToken }: Examined): string | false =>
    said === null
      ? refusesToken === true && 'it does not take the admin token that others take'
      : said.secretVersion < newest && `it has secret ${said.secretVersion}, and ${newest} counts`
  return finding('secret', 'bad', nodes, old, {
    good: 'the nodes have the same',
    cure: `a new secret spreads within seconds. If the node stays without it, ${copySecrets}`,
  })
}

function unfinishedRestore(found: readonly Found[]): Finding {
  const [backup = ''] = found.flatMap(({ status }) => status.restore?.backup ?? [])
  const closed = ({ status: { restore } }: Said): string =>
    restore
      ? `a restore is not finished, so ${restore.partitions} of its partitions serve no topics`
      : ''
  return finding('restore', 'bad', found, closed, {
    // No row marks a restore of one topic: only a look at every topic finds those.
    good: 'none of the whole cluster is unfinished; for topics: flotilla topic find --unfinished',
    cure: restoreCure(harmless(backup)),
  })
}

/** None while nothing stays: nodes of 0.3.36 and before do not tell. */
function unusedFiles(found: readonly Found[]): Finding[] {
  const staying = ({ status: { postponedSweep: it } }: Said): string =>
    it ? `${it.files} stay, because partition ${it.partition} did not answer` : ''
  const files = finding('unused files', 'care', found, staying, {
    good: '',
    cure: 'a message there may name them. They go when every partition answers again: flotilla ring',
  })
  return files.grade === 'good' ? [] : [files]
}

function copiesOf(witness: readonly Found[]): Finding {
  const files = finding('copies', 'care', witness, ({ nodes }) => lackedFiles(nodes), {
    good: '',
    cure: 'stop no node until that is done; if it lasts: docs/operating/files.md',
  })
  if (files.grade !== 'good') return files
  const factor = finding('copies', 'care', witness, lowFactor, { good: '', cure: otherFactorCure })
  if (factor.grade !== 'good') return factor
  return finding('copies', 'care', witness, ({ ring }) => fewCopies(ring), {
    good: 'every partition has as many replicas as it should',
    cure: moreNodes,
  })
}

/** None for a cluster that has nothing to do with zones. */
function zonesFinding(nodes: readonly Examined[], witness: Found): Finding[] {
  const hasZones = zonesOf(witness.nodes.nodes).length > 0
  const risks = [...ignoredZones(nodes, witness), ...(hasZones ? zoneRisks(witness) : [])]
  const [what, says] = ['zones', risks.map(harmless).join('\n')]
  const good = 'the loss of any one leaves every majority'
  const cure =
    lowFactor(witness) === ''
      ? 'use three zones or more, and add nodes until no zone holds half of the replicas; only a new node gets a zone: docs/operating/changing-the-cluster.md'
      : `zones cannot help so few replicas: ${otherFactorCure}`
  if (says !== '') return [{ what, grade: 'care', says, cure }]
  return hasZones ? [{ what, grade: 'good', says: good, cure: '' }] : []
}

function hopelessRefills(nodes: readonly Examined[], found: readonly Found[]): Finding {
  const groups = beyondRefill(found, nodes.filter(({ role }) => role !== 'edge').length)
  return finding('refills', 'bad', found, (node) => waitsInVain(node, groups), {
    good: 'no node waits for one in vain',
    cure: 'do not wait, and keep the folders damaged-*: docs/operating/lost-majority.md',
  })
}

/** `causes`: findings that bring another one about if they are bad. Then its `usual` cure would mislead. */
function cureAfter(causes: readonly Finding[], usual: string): string {
  const cause = causes.find(({ grade }) => grade === 'bad')
  return cause === undefined ? usual : `first do what the line "${cause.what}" says`
}

function linkCure(found: readonly Found[]): string {
  const reach = 'let every node reach the peer address of every other'
  if (!found.some(({ status }) => typeof status.peerCertificateEnds === 'number')) return reach
  return `${reach}, and accept its certificate: look for TLS in their logs (${tlsPage})`
}

function closedPorts(nodes: readonly Examined[]): Finding {
  const closed = ({ said, clientPort }: Examined) => said !== null && closedPort(clientPort)
  return finding('client addresses', 'bad', nodes, closed, {
    good: 'this machine reaches all of them',
    cure: 'open the port, or correct the address in the cluster file',
  })
}

/** `ends`: of the certificate of a node, ms since 1970; null: it has none. `none`: what to say if no node has one. */
function certificates(
  what: string,
  nodes: readonly { readonly name: string; readonly ends: number | null }[],
  now: number,
  { none, cure }: { readonly none: string; readonly cure: string },
): Finding {
  const isExpired = nodes.some(({ ends }) => (ends ?? now) < now)
  return finding(what, isExpired ? 'bad' : 'care', nodes, ({ ends }) => oldCertificate(ends, now), {
    good: nodes.some(({ ends }) => ends !== null)
      ? `valid for ${certificateDays} days or more`
      : none,
    cure: `${cure}; the nodes take them without a restart`,
  })
}

function clientCertificates(nodes: readonly Examined[], now: number): Finding {
  const all = nodes.map(({ name, clientPort }) => ({ name, ends: clientPort.certificateEnds }))
  const dates = certificates('certificates', all, now, {
    none: 'clients connect without TLS',
    cure: 'replace the files',
  })
  const files = refusedFiles(dates.what, nodes.flatMap(answerOf), 'clientCertificateFault')
  // Also after the end of the old one: that they are refused is why replacing them has not helped.
  return files.grade === 'good' ? dates : files
}

function peerCertificates(found: readonly Found[], now: number): Finding {
  const all = found.map(({ name, status }) => ({ name, ends: status.peerCertificateEnds ?? null }))
  const isKnown = found.some(({ status }) => status.peerCertificateEnds !== undefined)
  const dates = certificates('peer certificates', all, now, {
    none: isKnown
      ? 'nodes link without TLS'
      : 'nodes of this version do not tell: flotilla config check',
    cure: `replace the files of peer-tls-cert and peer-tls-key (if it is the authority that ends, in three rounds: ${tlsPage})`,
  })
  const files = refusedFiles(dates.what, found, 'peerCertificateFault')
  return dates.grade === 'bad' || files.grade === 'good' ? dates : files
}

/** The node goes on with the certificate that it has, so nothing else shows this before its next start. */
function refusedFiles(
  what: string,
  found: readonly Found[],
  fault: 'clientCertificateFault' | 'peerCertificateFault',
): Finding {
  return finding(what, 'bad', found, ({ status }) => status[fault] ?? '', {
    good: '',
    cure: 'mend the files before that node restarts; flotilla config check there says how',
  })
}

function edgesAmong(nodes: readonly Examined[]): string {
  const edges = nodes.filter(({ role }) => role === 'edge').length
  return edges === 0 ? '' : `; ${edges} of them ${edges === 1 ? 'is an edge' : 'are edges'}`
}

function versionOf(heard: readonly Facts[]): (node: Facts) => string {
  const isMixed = new Set(heard.map(({ version }) => version)).size > 1
  return ({ version }) => (isMixed ? version : '')
}

function brokenLinks({ members }: NodeStatus): string {
  const broken = members.filter(({ state, up }) => state !== 'gone' && !up).map(({ name }) => name)
  return broken.length === 0 ? '' : `no link to ${broken.join(', ')}`
}

function slowestLink(found: readonly Said[]): string {
  const times = found.flatMap(({ status }) => status.members.map(({ rttMs }) => rttMs ?? 0))
  return Math.max(0, ...times).toFixed(1)
}

function leaderless({ partitions }: RingReport): string {
  if (partitions.length === 0) return 'it knows of none'
  const count = partitions.filter(({ actual }) => actual === null).length
  return count === 0 ? '' : `${count} of ${partitions.length} have no leader`
}

function wrongClock({ followsClock, aheadMs, leapMs }: Facts): string {
  if (leapMs !== undefined) return leapText(leapMs)
  if (followsClock && Math.abs(aheadMs) < clockMs) return ''
  return aheadText(aheadMs)
}

/** Nothing waits for the disk of an edge. */
function slowDisk({ role, vitals }: Facts): string {
  if (role === 'edge' || vitals === null) return ''
  const count = vitals.syncs.counts.reduce((sum, one) => sum + one, 0)
  const [share, which] = count < manySyncs ? [0.5, 'every other sync'] : [0.99, '1 sync in 100']
  const time = percentile(vitals.syncs, share)
  return time === null || time < slowSyncS ? '' : `${which} takes ${(time * 1_000).toFixed(0)} ms`
}

function littleSpace(vitals: Vitals | null): string {
  const free = vitals?.diskFreeBytes ?? Infinity
  return free > littleSpaceBytes ? '' : `${Math.round(free / 2 ** 20)} MiB free`
}

function stalled({ stalled: receivers = [] }: NodeStatus, now: number): string {
  return receivers
    .map(({ receiver, waiting, since, why }) => {
      const events = waiting === 1 ? '1 event waits' : `${waiting} events wait`
      return `${events} for ${receiver}, the first for ${age(now - since)}: ${why}`
    })
    .join('; ')
}

/** The last backup may still be under way when the next is due, so one is late after twice the time. */
function oldBackup({ backups }: NodeStatus, now: number): string {
  if (backups === undefined || backups === null) return ''
  const { everyMs, newestAt, failure } = backups
  if (failure !== '') return failure
  if (newestAt === null) return 'there is none yet'
  if (isInFuture(newestAt, now)) return `the newest is dated ${age(newestAt - now)} in the future`
  return now - newestAt < 2 * everyMs ? '' : `the newest is ${age(now - newestAt)} old`
}

function newestBackup(found: readonly Said[], now: number): string {
  const newest = found.flatMap(({ status }) => status.backups?.newestAt ?? [])
  if (newest.length === 0)
    return 'the cluster takes none by itself: do you? docs/operating/backup.md'
  return `the newest is ${age(now - Math.max(...newest))} old`
}

function age(ms: number): string {
  const minutes = Math.round(ms / 60_000)
  if (minutes < 120) return `${minutes} min`
  return minutes < 2 * 24 * 60 ? `${Math.round(minutes / 60)} h` : `${Math.round(ms / dayMs)} days`
}

function fewFiles({ shares }: NodeStatus): string {
  return shares.connections >= fewConnections ? '' : `room for ${shares.connections} clients`
}

function closedPort({ isOpen, address }: ClientPort): string {
  return isOpen ? '' : `nobody answers at ${address}`
}

function oldCertificate(ends: number | null, now: number): string {
  if (ends === null) return ''
  const days = Math.floor((ends - now) / dayMs)
  return days >= certificateDays
    ? ''
    : days < 0
      ? 'its certificate has expired'
      : `its certificate ends in ${days} days`
}
