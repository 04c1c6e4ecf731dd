import { execFile } from 'node:child_process'
import { sleep } from '../sleep.ts'
import { ChangeRefused } from './world.ts'
import type { AdminAnswer, Administrator, ImpostorEnd } from './world.ts'
import { zoneToJoin } from './zones.ts'

/** What the administrator needs of the world whose members it changes. */
export interface Membership {
  /** A node that is not there yet: started with these arguments of `serve`, and led through proxies. */
  add(name: string, how: (addresses: JoinAddresses) => readonly string[]): Promise<JoiningNode>
  /** From now on the node may end by itself: the cluster tells it to. */
  letGo(name: string): void
  /** The process is gone, and the node no longer in `World.nodes`. */
  forget(name: string): Promise<void>
  /** The server of one that was forgotten, once more. */
  comeBack(name: string): Promise<ImpostorEnd>
  /** Admin addresses of members, those that serve first, and `last` last. */
  admins(last?: string): Promise<string[]>
}

export interface JoinAddresses {
  readonly peer: string
  readonly client: string
  readonly admin: string
  readonly data: string
}

export interface JoiningNode {
  isReady(): Promise<boolean>
  /** Undefined while it runs. */
  end(): string | undefined
}

/** Of `nodes --json`, what is read here. */
interface NodesReport {
  readonly nodes: readonly {
    readonly name: string
    readonly preferred: { readonly replicas: number }
  }[]
  readonly moving: number
}

/** Of `/v1/deliveries`: what a node says of the partitions that it owns. */
interface DeliveriesReport {
  /** Partitions that it owns, and all there are. */
  readonly seen: number
  readonly partitions: number
  readonly receivers: readonly { readonly waiting: number }[]
}

const commandDeadlineMs = 90_000
const joinDeadlineMs = 90_000
/** A removal is asked for again for so long. */
const insistMs = 45_000
const pollMs = 200
const askDeadlineMs = 10_000
/** The command for the new machine, as `nodes replace` prints it. */
const printedJoin = /^flotilla serve (.*)\n/m

/** Does what a person would do with the command line of the server. */
export class LocalAdministrator implements Administrator {
  readonly #program: string
  readonly #secretFile: string
  readonly #members: Membership
  /** That of the servers: a planted bug may be one of the command line. */
  readonly #environment: NodeJS.ProcessEnv
  readonly #foundingZones: readonly string[]
  /** Where the machine of each member stands, if there are zones. */
  readonly #zoneOf = new Map<string, string>()
  #joined: number
  #hasChanged = false
  #token: string | undefined

  /** `zones`: of the founders, in their order; empty: there are none. */
  constructor(options: {
    program: string
    secretFile: string
    members: Membership
    founders: readonly string[]
    zones: readonly string[]
    environment: Readonly<Record<string, string>>
  }) {
    this.#program = options.program
    this.#secretFile = options.secretFile
    this.#members = options.members
    this.#environment = { ...process.env, ...options.environment }
    this.#joined = options.founders.length
    this.#foundingZones = options.zones
    for (const [i, zone] of options.zones.entries())
      this.#zoneOf.set(options.founders[i] ?? '', zone)
  }

  async join(as?: string): Promise<string> {
    const zone = zoneToJoin(this.#foundingZones, [...this.#zoneOf.values()])
    const name = await this.#join(as ?? `n${++this.#joined}`, zone === undefined ? {} : { zone })
    if (zone !== undefined) this.#zoneOf.set(name, zone)
    return name
  }

  /** The command is ended when it has said how to join, and taken up again with `--with`, as the documents allow. */
  async replace(node: string): Promise<string> {
    this.#members.letGo(node)
    const printed = await this.#run(['nodes', 'replace', node], node, printedJoin)
    const name = await this.#enter(`n${++this.#joined}`, printed.split(' '))
    const zone = this.#zoneOf.get(node)
    if (zone !== undefined) this.#zoneOf.set(name, zone)
    await this.#run(['nodes', 'replace', node, '--with', name], node)
    await this.#forget(node)
    return name
  }

  async joinEdge(name: string): Promise<void> {
    await this.#join(name, { role: 'edge' })
  }

  async #join(name: string, more: Readonly<Record<string, string>>): Promise<string> {
    const { token } = JSON.parse(await this.#run(['token', 'new', '--json'])) as { token: string }
    const doors = (await this.#members.admins()).slice(0, 3).flatMap((admin) => ['--join', admin])
    return this.#enter(name, [...doors, ...flags({ token, ...more })])
  }

  /** `words`: of `serve`, without the name and the place of the node. */
  async #enter(name: string, words: readonly string[]): Promise<string> {
    const node = await this.#members.add(name, ({ peer, client, admin, data }) => [
      ...words,
      ...flags({ name, data, peer, client, admin }),
    ])
    const deadline = performance.now() + joinDeadlineMs
    while (!(await node.isReady())) {
      const end = node.end()
      if (end === undefined && performance.now() < deadline) {
        await sleep(pollMs)
        continue
      }
      await this.#members.forget(name)
      throw new ChangeRefused(`${name} could not join: ${end ?? 'it is not ready in time'}`)
    }
    return name
  }

  comeBack(node: string): Promise<ImpostorEnd> {
    return this.#members.comeBack(node)
  }

  async drain(node: string): Promise<void> {
    await this.#run(['nodes', 'drain', node], node)
  }

  async activate(node: string): Promise<void> {
    await this.#run(['nodes', 'activate', node], node)
  }

  async remove(node: string, { dead }: { readonly dead: boolean }): Promise<void> {
    this.#members.letGo(node)
    const deadline = performance.now() + insistMs
    for (;;)
      try {
        await this.#run(['nodes', 'remove', node, ...(dead ? ['--dead'] : [])], node)
        break
      } catch (error) {
        if (!(error instanceof ChangeRefused)) throw error
        // The node that was asked may have died meanwhile, before the change was made or after.
        if ((await this.#isMember(node)) === false) break
        if (performance.now() > deadline) throw error
        await sleep(pollMs)
      }
    await this.#forget(node)
  }

  #forget(node: string): Promise<void> {
    this.#zoneOf.delete(node)
    return this.#members.forget(node)
  }

  async suspend(user: string): Promise<void> {
    await this.#run(['users', 'suspend', user])
  }

  readonly ask = async (
    method: 'GET' | 'POST',
    path: string,
    by: string,
    node?: string,
  ): Promise<AdminAnswer> => {
    const admins = await this.#members.admins(node)
    return this.#askAt(admins.at(node === undefined ? 0 : -1) ?? '', method, path, by)
  }

  /** How many events wait for programs outside the cluster. Undefined: a partition has no owner that answers. */
  async waiting(): Promise<number | undefined> {
    const admins = await this.#members.admins()
    const answers = await Promise.all(
      admins.map((admin) => this.#askAt(admin, 'GET', '/v1/deliveries', 'harness')),
    )
    const reports = answers.flatMap(({ status, body }) =>
      status === 200 ? [body as DeliveriesReport] : [],
    )
    const seen = reports.reduce((sum, report) => sum + report.seen, 0)
    if (reports.length === 0 || seen !== reports[0]?.partitions) return undefined
    return reports.flatMap(({ receivers }) => receivers).reduce((sum, it) => sum + it.waiting, 0)
  }

  async #askAt(
    admin: string,
    method: 'GET' | 'POST',
    path: string,
    by: string,
  ): Promise<AdminAnswer> {
    try {
      this.#token ??= (await this.#run(['admin', 'token'])).trim()
      const headers = { authorization: `Bearer ${this.#token}`, 'x-flotilla-operator': by }
      const signal = AbortSignal.timeout(askDeadlineMs)
      const answer = await fetch(`http://${admin}${path}`, { method, headers, signal })
      const isJson = answer.headers.get('content-type')?.includes('json') === true
      return { status: answer.status, body: isJson ? await answer.json() : await answer.text() }
    } catch {
      return { status: 0 } // the node has died, or does not answer: nobody knows what became of it
    }
  }

  /** Undefined: nobody could tell. */
  async #isMember(node: string): Promise<boolean | undefined> {
    try {
      const { nodes } = JSON.parse(await this.#run(['nodes', '--json'], node)) as NodesReport
      return nodes.some(({ name }) => name === node)
    } catch (error) {
      if (error instanceof ChangeRefused) return undefined
      throw error
    }
  }

  /** Nothing is on its way, as far as we changed anything. */
  async isIdle(): Promise<boolean> {
    if (!this.#hasChanged) return true
    try {
      return await this.settled()
    } catch (error) {
      if (error instanceof ChangeRefused) return false
      throw error
    }
  }

  async settled(without: readonly string[] = []): Promise<boolean> {
    const report = JSON.parse(await this.#run(['nodes', '--json'])) as NodesReport
    const going = report.nodes.filter(({ name }) => without.includes(name))
    return report.moving === 0 && going.every(({ preferred }) => preferred.replicas === 0)
  }

  /**
   * Through any node that answers, `about` being the last to ask: it may end in the middle of it. With `until`, the command is
   * ended when it has printed that, and the answer is the first group of the match.
   */
  async #run(command: readonly string[], about?: string, until?: RegExp): Promise<string> {
    if (command[0] !== 'users' && command[0] !== 'admin') this.#hasChanged = true
    const [admin] = await this.#members.admins(about)
    if (admin === undefined) {
      await sleep(pollMs) // callers try again at once
      throw new ChangeRefused(`${command.join(' ')}: no node answers`)
    }
    const where = ['--admin', admin, '--secret-file', this.#secretFile]
    return new Promise((resolve, reject) => {
      const child = execFile(
        process.execPath,
        [this.#program, ...command, ...where],
        { timeout: commandDeadlineMs, env: this.#environment },
        (error, told, complaint) => {
          const says = complaint.trim().split('\n').at(-1) ?? ''
          if (error) reject(new ChangeRefused(`${command.join(' ')}: ${says || error.message}`))
          else resolve(told)
        },
      )
      let printed = ''
      child.stdout?.on('data', (text: string) => {
        const found = until?.exec((printed += text))?.[1]
        if (found === undefined) return
        resolve(found)
        child.kill()
      })
    })
  }
}

function flags(values: Readonly<Record<string, string>>): string[] {
  return Object.entries(values).flatMap(([name, value]) => [`--${name}`, value])
}
