import { endTime } from '../operations.ts'
import type { History, Operation } from '../operations.ts'
import type { Checker } from './checker.ts'
import { lastHeal } from './fault-bands.ts'
import { Findings } from './verdict.ts'

/** What `upload` and `fetch` tell: a file by its path, and its content by size and hash. */
interface Told {
  readonly url?: string
  readonly size?: number
  readonly hash?: string
  readonly absent?: boolean
}

/** An acknowledged upload must be found whole by every fetch that begins later, whichever node is asked. */
export const files: Checker = {
  name: 'files',
  says: 'I1: an acknowledged file is whole from every node; nobody ever gets a part of one, or another.',
  check(history, options) {
    const findings = new Findings('files')
    const uploads = new Map<string, Operation>()
    for (const upload of history.named('upload')) {
      const { url } = toldBy(upload)
      if (upload.outcome === 'ok' && url !== undefined) uploads.set(url, upload)
    }
    const nodes = new Set(history.named('fetch').map(({ invoke }) => invoke.node))
    // Nobody can ask a node that is gone for good. What it said before still counts.
    for (const { f, node } of history.facts) if (f === 'out' || f === 'removed') nodes.delete(node)
    const served = new Set<string>()
    for (const fetched of history.named('fetch')) {
      const found = toldBy(fetched)
      const upload = uploads.get(found.url ?? '')
      if (fetched.outcome !== 'ok' || upload === undefined) continue
      findings.count('fetches')
      if (nodes.has(fetched.invoke.node)) served.add(`${found.url} ${fetched.invoke.node}`)
      const kind = faultOf(upload, fetched, found)
      if (kind === undefined) continue
      findings.anomaly({
        kind,
        invariant: 'I1',
        says: `${found.url} from ${fetched.invoke.node}: ${kind === 'lost-file' ? 'there is none' : `${found.size} bytes, ${found.hash}`}`,
        ops: [upload.invoke.index, fetched.invoke.index],
      })
    }
    for (const [url, refused] of refusedToTheEnd(history)) {
      const upload = uploads.get(url)
      const times = refused.map(endTime)
      if (!upload || (times.at(-1) ?? 0) - (times[0] ?? 0) <= options.maxKeyGap) continue
      findings.anomaly({
        kind: 'unreadable-file',
        invariant: 'I1',
        says: `${url} was refused ${refused.length} times after the last heal, and no node served it`,
        ops: [upload, ...refused].map(({ invoke }) => invoke.index),
      })
    }
    findings.count('files', uploads.size)
    const missing = uploads.size * nodes.size - served.size
    if (missing > 0)
      findings.doubt(`${missing} times a node was not asked for a file, or did not answer`)
    return findings.verdict()
  },
}

/**
 * By file, the 503s since the last heal, if no fetch has succeeded since. That is how a file shows whose record is there, and
 * none of its copies.
 */
function refusedToTheEnd(history: History): ReadonlyMap<string, readonly Operation[]> {
  const healed = lastHeal(history)
  const late = history.named('fetch').filter(({ invoke }) => invoke.time >= healed)
  const served = new Set(late.filter((it) => it.outcome === 'ok').map((it) => toldBy(it).url))
  const refused = new Map<string, Operation[]>()
  for (const fetched of late) {
    const { url = '' } = toldBy(fetched)
    if (served.has(url) || fetched.complete?.error !== 'HTTP 503') continue
    const ofFile = refused.get(url) ?? []
    ofFile.push(fetched)
    refused.set(url, ofFile)
  }
  return refused
}

function toldBy({ complete }: Operation): Told {
  return (complete?.value ?? {}) as Told
}

function faultOf(upload: Operation, fetched: Operation, found: Told): string | undefined {
  const sent = toldBy(upload)
  if (found.absent === true) {
    return fetched.invoke.time > endTime(upload) ? 'lost-file' : undefined
  }
  return found.size === sent.size && found.hash === sent.hash ? undefined : 'damaged-file'
}
