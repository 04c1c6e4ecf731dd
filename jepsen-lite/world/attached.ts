import { readFileSync } from 'node:fs'
import { CouldNotRun } from '../could-not-run.ts'
import type { ClientAddress } from '../client/connection.ts'
import { trust } from '../client/trust.ts'
import type { OpDraft } from '../op.ts'
import type { Prng } from '../prng.ts'
import { LinkProxy } from '../proxy/link-proxy.ts'
import { sleep } from '../sleep.ts'
import { proveAddresses } from './address-proof.ts'
import { AdminView, factsOf } from './admin-view.ts'
import { commandNames, splitAddress } from './attach-file.ts'
import type { AttachFile, NodeCommandName, NodeCommands } from './attach-file.ts'
import { holdersOf, statusOf, tryDoor } from './attached-fit.ts'
import { developmentApiKey } from './cluster-config.ts'
import { locateBy, rolesOf } from './roles.ts'
import { runInShell } from './shell-command.ts'
import type { Lack, Link, Need, NodeClock, NodeDisk, NodeEnd, Roles, World } from './world.ts'
import type { ImpostorEnd, Zones } from './world.ts'
import { zonesBy } from './zones.ts'

const remedies = ['resume', 'restart'] as const
type Remedy = (typeof remedies)[number]

const adminDeadlineMs = 2_000
/** A command may be done when its signal is sent. So often we look whether the node has gone, so many ms apart. */
const endLooks = 30
const lookMs = 100
/** A paused node must be silent for so long, ms. Each pause and each stall lasts that much longer. */
const muteMs = 300
/** A node answers so soon after its remedy, though it need not serve yet. Above: the remedy has failed. */
const usualBackWithinMs = 30_000
/** What hostile users send stays on disks that are not ours. The bytes are enough for each attack to prepare. */
const hostileBound = { turns: 8, bytesPerAttack: 32_000_000 }

interface AttachedNode {
  readonly name: string
  readonly view: AdminView
  readonly proxy: LinkProxy
  readonly commands: NodeCommands
  /** What undoes the harm done to it. Owed from before the harm begins until it has succeeded. */
  readonly owed: Set<Remedy>
  /** The start of it that a command seems to have ended, and that command; until it is back. */
  ended?: { readonly boot: string; readonly by: NodeCommandName } | undefined
  /** The start of it that must last: the one last seen since we have left it alone. Each harm makes a new object. */
  life: { boot?: string }
  /** Settles when its last command is over. */
  last: Promise<unknown>
}

/**
 * A cluster that somebody else runs. Our clients reach it through proxies of ours; beyond that we
 * can do to it what the file has commands for. It is never stopped: at the end, whatever was killed
 * or paused runs again.
 */
export class AttachedWorld implements World {
  /** From the start on without the edges of the file: with them, a majority of nodes might be none of any partition. */
  nodes: readonly string[]
  edges: readonly string[] = []
  readonly out: ReadonlySet<string> = new Set()
  readonly hostileBound = hostileBound
  versions: Readonly<Record<string, string>> = {}
  readonly #file: AttachFile
  readonly #backWithinMs: number
  readonly #prng: Prng
  readonly #byName = new Map<string, AttachedNode>()
  /** Of a partition; known from the start on. */
  #replicas = 1
  #stopping: Promise<void> | undefined

  constructor(file: AttachFile, prng: Prng, backWithinMs = usualBackWithinMs) {
    this.#file = file
    this.#prng = prng
    this.nodes = file.nodes.map(({ name }) => name)
    this.#backWithinMs = backWithinMs
  }

  get tolerates(): number {
    return Math.floor((this.#replicas - 1) / 2)
  }

  lacks(need: Need): Lack | undefined {
    const wanted: Partial<Record<Need, readonly NodeCommandName[]>> = {
      processes: ['kill', 'restart'],
      stops: ['terminate', 'restart'],
      pauses: ['pause', 'resume'],
      zones: [],
    }
    const commands = wanted[need]
    if (!commands)
      return { why: `an attached cluster has no ${need} that we may touch`, kind: 'world' }
    const missing = commands.filter(
      (name) => !this.#file.nodes.every((node) => this.#command(node, name)),
    )
    if (missing.length === 0) return undefined
    return { why: `the file has no command to ${missing.join(' or ')} every node`, kind: 'world' }
  }

  async start(): Promise<void> {
    if (this.#file.ca !== undefined) trust(readAuthority(this.#file.ca))
    const listed = this.#file.nodes.map(({ name }) => name)
    for (const node of this.#file.nodes) {
      const [targetHost, targetPort] = splitAddress(node.client)
      const random = this.#prng.split(`client→${node.name}`)
      const view = new AdminView(node.admin, adminDeadlineMs, process.env['FLOTILLA_ADMIN_TOKEN'])
      const status = await statusOf(node, view)
      const holders = holdersOf(status, listed)
      this.nodes = listed.filter((name) => holders.includes(name))
      this.edges = listed.filter((name) => !holders.includes(name))
      const copies = (await view.ring())?.copies ?? this.#file.replicas ?? 3
      this.#replicas = Math.min(copies, holders.length)
      if (this.#byName.size === 0)
        this.versions = { server: status.node.version, node: process.version }
      const commands = Object.fromEntries(
        commandNames.flatMap((name) => {
          const text = this.#command(node, name)
          return text === undefined ? [] : [[name, text.replaceAll('{node}', node.name)]]
        }),
      )
      const proxy = await LinkProxy.listen({ targetHost, targetPort, random })
      this.#byName.set(node.name, {
        name: node.name,
        view,
        proxy,
        commands,
        owed: new Set(),
        life: { boot: status.node.bootId },
        last: Promise.resolve(),
      })
      await tryDoor(this.directAddress(node.name))
    }
    const all = [...this.#byName.values()]
    await proveAddresses(all.map(({ name, view }) => ({ client: this.directAddress(name), view })))
  }

  /** The cluster stays; what we did to it does not. Rejects with CouldNotRun, naming what could not be undone. */
  stop(): Promise<void> {
    return (this.#stopping ??= this.#mendAll())
  }

  async #mendAll(): Promise<void> {
    const left: string[] = []
    for (const remedy of remedies)
      for (const node of this.#byName.keys())
        await this.#mend(node, remedy).catch((error: Error) =>
          left.push(`${remedy} ${node} yourself: ${error.message}`),
        )
    await Promise.all([...this.#byName.values()].map(({ proxy }) => proxy.close()))
    if (left.length > 0) throw new CouldNotRun(left.join('\n'))
  }

  clientAddress(node: string): ClientAddress {
    const { port } = this.#node(node).proxy
    const { apiKey = developmentApiKey, ca, invitation } = this.#file
    const address = { node, host: '127.0.0.1', port, apiKey, isTls: ca !== undefined }
    return { ...address, ...(invitation !== undefined && { invitation }) }
  }

  directAddress(node: string): ClientAddress {
    const { client = '' } = this.#file.nodes.find(({ name }) => name === node) ?? {}
    const [host, port] = splitAddress(client)
    return { ...this.clientAddress(node), host, port }
  }

  kill(node: string): Promise<void> {
    return this.#harm(node, 'kill', 'restart')
  }

  terminate(node: string): Promise<void> {
    return this.#harm(node, 'terminate', 'restart')
  }

  restart(node: string): Promise<void> {
    return this.#mend(node, 'restart')
  }

  pause(node: string): Promise<void> {
    return this.#harm(node, 'pause', 'resume')
  }

  resume(node: string): Promise<void> {
    return this.#mend(node, 'resume')
  }

  /** A pause is the nearest that a command can do. */
  async stall(node: string, ms: number): Promise<void> {
    await this.pause(node)
    // If it fails it stays owed, and the next heal tries again and tells.
    setTimeout(() => void this.resume(node).catch(() => undefined), ms)
  }

  endOf(): NodeEnd | undefined {
    return undefined
  }

  allowEnd(): void {
    // Nobody here sees how a process ends.
  }

  forbidEnd(): void {
    // As above.
  }

  async giveUp(node: string): Promise<void> {
    throw new Error(`${node} is not ours to give up`)
  }

  async tryImpostor(): Promise<ImpostorEnd> {
    throw new Error('the folders of this cluster are not ours')
  }

  disk(): NodeDisk | undefined {
    return undefined
  }

  clock(): NodeClock | undefined {
    return undefined
  }

  link(): Link | undefined {
    return undefined
  }

  clientLink(node: string): Link {
    return this.#node(node).proxy
  }

  isAlive(node: string): Promise<boolean> {
    return this.#node(node).view.isAlive()
  }

  isReady(node: string): Promise<boolean> {
    return this.#node(node).view.isReady()
  }

  roles(): Promise<Roles> {
    return rolesOf(this.#holders)
  }

  zones(): Promise<Zones> {
    return zonesBy(this.#holders)
  }

  async locate(topic: string): Promise<string | undefined> {
    return locateBy(this.#holders, topic)
  }

  async observe(final: boolean): Promise<OpDraft[]> {
    const facts = await Promise.all(
      this.#holders.map(async (node) => {
        const { name, view, owed } = node
        const life = owed.size === 0 ? node.life : undefined
        const [status, ring] = await Promise.all([view.status(), view.ring()])
        const ends = status && life === node.life ? ownEnds(node, status.node.bootId) : []
        return [...factsOf(name, status, ring, { final, replicas: this.#replicas }), ...ends]
      }),
    )
    return facts.flat()
  }

  get #holders(): AttachedNode[] {
    return this.nodes.map((name) => this.#node(name))
  }

  #command(node: NodeCommands, name: NodeCommandName): string | undefined {
    return node[name] ?? this.#file.commands?.[name]
  }

  #harm(name: string, how: NodeCommandName, remedy: Remedy): Promise<void> {
    return this.#inTurn(name, async (node) => {
      if (this.#stopping) throw new CouldNotRun('the run is being stopped')
      node.owed.add(remedy)
      node.life = {} // also for a pause, which a supervisor may take for a hang
      await (remedy === 'restart' ? end(node, how) : hold(node))
    })
  }

  #mend(name: string, remedy: Remedy): Promise<void> {
    return this.#inTurn(name, async (node) => {
      if (!node.owed.has(remedy)) return
      await run(node, remedy)
      // A node that is owed the other remedy, too, cannot answer yet.
      if (node.owed.size === 1) await awaitBack(node, remedy, this.#backWithinMs)
      node.owed.delete(remedy)
      if (node.owed.size === 0) await expectNewStart(node)
    })
  }

  /** One after the other for a node: a remedy must not overtake the harm that it is to undo. */
  #inTurn(name: string, act: (node: AttachedNode) => Promise<void>): Promise<void> {
    const node = this.#node(name)
    const done = node.last.then(() => act(node))
    node.last = done.catch(() => undefined)
    return done
  }

  #node(name: string): AttachedNode {
    const node = this.#byName.get(name)
    if (!node) throw new Error(`there is no node ${name}`)
    return node
  }
}

/** A supervisor starts a node that has crashed so soon that nothing else may show it. */
function ownEnds({ name, life }: AttachedNode, boot: string): OpDraft[] {
  const before = life.boot ?? boot
  life.boot = boot
  if (boot === before) return []
  const line = 'it has started anew, and no command of this run had ended it. Its own log says why'
  const value = { pattern: 'unexpected end', line }
  return [{ process: 'observer', type: 'ok', f: 'log', node: name, value }]
}

/** A command may succeed and hit nothing; a run in which nobody died must not pass for one with deaths. */
async function end(node: AttachedNode, name: NodeCommandName): Promise<void> {
  const boot = async (): Promise<string | undefined> => (await node.view.status())?.node.bootId
  const before = await boot()
  await run(node, name)
  // A supervisor may have started it again already.
  for (let looks = 1; before !== undefined && (await boot()) === before; looks++) {
    if (looks === endLooks)
      throw new CouldNotRun(`${node.name} still runs after "${node.commands[name]}"`)
    await sleep(lookMs)
  }
  if (before !== undefined) node.ended = { boot: before, by: name }
}

/** A node that was only slow, or out of our reach, has looked like a dead one. */
async function expectNewStart(node: AttachedNode): Promise<void> {
  const { ended } = node
  node.ended = undefined
  if (ended && (await node.view.status())?.node.bootId === ended.boot)
    throw new CouldNotRun(
      `${node.name} has run all the time, in spite of "${node.commands[ended.by]}". That command must end its process`,
    )
}

/** Faults of several steps do not look at each pause, and `everything` is content with the effect of one fault in two. */
async function hold(node: AttachedNode): Promise<void> {
  await run(node, 'pause')
  if (await node.view.isAlive(muteMs))
    throw new CouldNotRun(
      `${node.name} still answers after "${node.commands.pause}". That command must stop its process before it ends`,
    )
}

/** A remedy may succeed and bring nobody back; that must not pass for a node that fails to recover. */
async function awaitBack(node: AttachedNode, remedy: Remedy, withinMs: number): Promise<void> {
  const deadline = performance.now() + withinMs
  while (!(await node.view.isAlive())) {
    if (performance.now() >= deadline)
      throw new CouldNotRun(`${node.name} does not run after "${node.commands[remedy]}"`)
    await sleep(lookMs)
  }
}

async function run(node: AttachedNode, name: NodeCommandName): Promise<void> {
  const command = node.commands[name]
  if (command === undefined)
    throw new CouldNotRun(`the file has no command to ${name} ${node.name}`)
  await runInShell(command)
}

function readAuthority(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    throw new CouldNotRun(`\`ca\` must name a PEM file: ${(error as Error).message}`)
  }
}
