import { readFileSync, statfsSync } from 'node:fs'
import { availableParallelism, totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'

/** What the machine lets this process use. */
export interface Machine {
  /** File descriptors, sockets included. Infinity if there is no limit, or the system does not say. */
  readonly openFiles: number
  /** What V8 may use for JavaScript objects. Above, it ends the process. */
  readonly heapBytes: number
}

/**
 * How a node divides what it may use. Clients only get their share, so that they can never take the
 * descriptors and the memory that the log, the store and the links to other nodes need.
 */
export interface NodeShares {
  /** WebSockets of clients. */
  readonly connections: number
  /** Client connections for plain requests and handshakes. */
  readonly spareConnections: number
  /** Connections to the server's API. */
  readonly apiConnections: number
  /** Table files that the store keeps open. */
  readonly storeFiles: number
  /** Segments of the log that may stay for followers that lag. Each is an open file. */
  readonly logFiles: number
  /** Connections of other nodes that have not proved who they are. */
  readonly unprovenPeers: number
  /** Topics, users and other entities that this node holds as owner. */
  readonly entityBytes: number
  /** Entries that are proposed and not committed. */
  readonly uncommittedBytes: number
  /** Requests of clients that have no answer yet. */
  readonly requestBytes: number
  /** Messages that wait for slow clients. */
  readonly sendQueueBytes: number
  /** Recent entries of the log. */
  readonly logBytes: number
}

/** With fewer descriptors a node cannot start: they would not be enough for itself and one browser. */
export const minOpenFiles = 320
/** With fewer, it has room for few clients, and says so. */
const goodOpenFiles = 4_096
/** With less free space the log and its snapshots may not fit. */
const minFreeBytes = 1024 * 1024 * 1024

/** With less memory a busy node may be killed: it takes about 300 MB beside its heap, bytes. */
const goodMemoryBytes = 768 * 1024 * 1024

/** Descriptors for the process itself, its log, its links and its admin address. */
const ownFiles = 132
/** LevelDB takes no lower value. */
const minStoreFiles = 74
const maxStoreFiles = 1_000
const maxConnections = 100_000
const maxSpareConnections = 1_024
const maxApiConnections = 1_024
/** Memory of one idle client, bytes. */
const connectionBytes = 10 * 1024
const mebibyte = 1024 * 1024
const maxEdges = 64
/** With less an edge has no room for itself. */
const minEdgeHeapBytes = 128 * mebibyte

export function readMachine(): Machine {
  return { openFiles: openFilesLimit(), heapBytes: heapLimit() }
}

/**
 * What V8 lets objects take that last. Its own figure includes the room for new objects, which on a large machine has 96 MiB,
 * however small the rest is. A flag may say either part; of several of one name the last counts. Without one, we take twice the
 * usual room for it, 3 parts in 35 and 192 MiB at most: V8 changes it between versions, and too low is the safe side.
 */
export function heapLimit(
  flags = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' '),
  ofV8 = getHeapStatistics().heap_size_limit,
  memoryBytes = memoryLimit(),
): number {
  const said = (flag: string): number => {
    const all = flags.replaceAll('_', '-').matchAll(new RegExp(`--${flag}[= ]([\\d.]+)`, 'g'))
    return Number([...all].at(-1)?.[1]) || Infinity
  }
  const byShare = Math.floor((memoryBytes * said('max-old-space-size-percentage')) / 100)
  // Node prefers the percentage. But an edge inherits that, and must keep to the size that it is given.
  const old = Math.min(said('max-old-space-size') * mebibyte, byShare)
  if (old < Infinity) return Math.min(ofV8, old)
  // V8 rounds a semi-space up to a power of two, and counts three.
  const young = 3 * 2 ** Math.ceil(Math.log2(said('max-semi-space-size'))) * mebibyte
  if (young < ofV8) return ofV8 - young
  return ofV8 - Math.min(Math.floor((3 * ofV8) / 35), 192 * mebibyte)
}

/** That of the machine, or the limit of the container. */
function memoryLimit(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Infinity)
}

/** How many processes take clients beside a node. `auto` leaves a core to the node itself. */
export function edgeCount(wanted: number | 'auto', cores = availableParallelism()): number {
  return wanted === 'auto' ? Math.max(0, Math.min(cores - 1, maxEdges)) : wanted
}

/**
 * What V8 may use in each of so many edges: they and their data node share the memory of the machine, and so its clients.
 * `heapBytes`: what it may use here.
 */
export function edgeHeapBytes(
  edges: number,
  memoryBytes = memoryLimit(),
  heapBytes = heapLimit(),
): number {
  const share = (memoryBytes * 3) / 4 / (edges + 1)
  return Math.floor(Math.min(Math.max(share, minEdgeHeapBytes), heapBytes))
}

/** Throws if the machine gives too little. `logBytes`: the bound that was configured. `hasApi`: the node serves the API. */
export function divideMachine(
  { openFiles, heapBytes }: Machine,
  logBytes: number,
  hasApi = false,
): NodeShares {
  if (openFiles < minOpenFiles) {
    throw new Error(
      `this process may open ${openFiles} files and needs ${minOpenFiles}: raise the limit (ulimit -n 65536, or LimitNOFILE of the service)`,
    )
  }
  const clamp = (value: number, low: number, high: number): number =>
    Math.floor(Math.min(Math.max(value, low), high))
  const storeFiles = clamp(openFiles / 8, minStoreFiles, maxStoreFiles)
  // Segments of the log, links and files of clients grow with the size of the cluster.
  const reserve = ownFiles + storeFiles + clamp(openFiles / 16, 0, 4_096)
  // A call of the API or a plain request may hold a file besides its socket.
  const apiConnections = hasApi ? clamp(openFiles / 32, 1, maxApiConnections) : 0
  const forClients = openFiles - reserve - 2 * apiConnections
  const spareConnections = clamp(forClients / 10, 8, maxSpareConnections)
  const byFiles = forClients - 2 * spareConnections
  const byMemory = heapBytes / 4 / connectionBytes
  return {
    connections: clamp(Math.min(byFiles, byMemory), 1, maxConnections),
    spareConnections,
    apiConnections,
    storeFiles,
    logFiles: clamp(openFiles / 32, 32, 128),
    unprovenPeers: clamp(openFiles / 32, 8, 64),
    entityBytes: Math.floor(heapBytes / 4),
    uncommittedBytes: clamp(heapBytes / 16, 16 * mebibyte, Infinity),
    requestBytes: clamp(heapBytes / 16, 16 * mebibyte, Infinity),
    sendQueueBytes: Math.floor(heapBytes / 8),
    logBytes: clamp(heapBytes / 16, 16 * mebibyte, logBytes),
  }
}

/**
 * What on this machine will cause trouble, each with its cure. The node logs it at the start.
 * Empty: nothing.
 */
export function machineWarnings(
  dataFolder: string,
  { openFiles, heapBytes }: Machine,
  memoryBytes = memoryLimit(),
): string[] {
  const warnings: string[] = []
  if (openFiles < goodOpenFiles) {
    warnings.push(
      `this process may open ${openFiles} files; each client needs one. Raise it: ulimit -n 65536, or LimitNOFILE of the service`,
    )
  }
  const memory = `this process has ${Math.round(memoryBytes / mebibyte)} MiB of memory`
  if (memoryBytes < goodMemoryBytes) {
    warnings.push(`${memory}, and may be killed when it is busy; give it 1 GiB or more`)
  } else if (heapBytes > (memoryBytes * 3) / 4) {
    warnings.push(
      `${memory}, and takes its bounds from a heap of ${Math.round(heapBytes / mebibyte)} MiB; set --max-old-space-size to half of the memory`,
    )
  }
  const disk = statfsSync(dataFolder)
  const free = disk.bavail * disk.bsize
  if (free < minFreeBytes) {
    warnings.push(`${Math.round(free / mebibyte)} MiB are free below ${dataFolder}; make room`)
  }
  return warnings
}

/** The soft limit, which Node raises to the hard one at the start. */
function openFilesLimit(): number {
  let text: string
  try {
    text = readFileSync('/proc/self/limits', 'utf8')
  } catch {
    return Infinity // only Linux has this file
  }
  const match = /^Max open files\s+(\d+)/m.exec(text)
  return match === null ? Infinity : Number(match[1])
}
