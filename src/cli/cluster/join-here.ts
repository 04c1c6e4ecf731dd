import { existsSync, readdirSync, rmdirSync } from 'node:fs'
import { connect } from 'node:net'
import { join, resolve } from 'node:path'
import { isAddress, splitAddress } from '../../config/address.ts'
import { adminCall } from '../../admin/admin-call.ts'
import { attemptedSelf, joinCluster, JoinRefused } from '../../admin/join.ts'
import { membershipFile, readMembership } from '../../config/membership.ts'
import type { Addresses } from '../../config/cluster-file.ts'
import type { Overrides } from '../../config/config.ts'
import { optionNames } from '../../config/options.ts'
import type { Options } from '../../config/options.ts'
import type { DraftMembership, Membership } from '../../config/membership.ts'
import { realClock } from '../../node/system.ts'
import { afterLookup, machineTimers } from '../../tcp/name-lookups.ts'
import { CommandFailed } from '../exit-codes.ts'
import { say } from '../output.ts'
import { claimedName, earlierName, leaveFolder, machineName } from './chosen-folder.ts'
import { freeBlock } from './cluster-folder.ts'
import { inheritedOptions } from './inherited-options.ts'

/** What a person says about the node that joins. This file chooses the rest. */
export interface JoinHere {
  readonly members: readonly string[]
  readonly token: string | undefined
  readonly name: string | undefined
  readonly data: string | undefined
  readonly zone: string | undefined
  readonly addresses: Partial<Addresses>
  readonly overrides: Overrides
  /** Missing: the node may hold partitions. */
  readonly role?: 'edge' | undefined
  /** Rejects if the node could not start like that from this folder. Then it does not join. */
  readonly check?: ((draft: DraftMembership, data: string) => Promise<void>) | undefined
}

/** Away from the ports that `up` uses, even while its nodes do not run. */
const firstPort = 6160
/** How often to choose other names and ports when they turn out to be taken. */
const maxChoices = 8
/** How long a member may take to accept a connection, ms. */
const connectMs = 2_000
const nodeName = /^[a-z0-9][a-z0-9-]{0,31}$/
const localHost = '127.0.0.1'

/**
 * Joins the cluster, unless a node has already done so from this folder. Returns the data folder to
 * serve from.
 */
export async function joinHere(options: JoinHere): Promise<string> {
  checkForm(options)
  const isChosen = options.name === undefined && options.data === undefined
  let isNameTaken = false
  let name = isChosen ? await earlierName(options) : (options.name ?? nameOf(options.data))
  for (let turn = 1; ; turn++) {
    if (isChosen && name === undefined) tokenOf(options)
    name ??= isChosen ? await claimedName(isNameTaken) : machineName(isNameTaken)
    const data = resolve(options.data ?? name)
    if (existsSync(join(data, membershipFile))) {
      const known = readMembership(data) as Membership
      say(`${data} is the home of ${known.self.name}, which has joined already: starting it`)
      return data
    }
    const token = tokenOf(options)
    const self = await selfOf(options, name, data, turn)
    const isNew = isChosen || !existsSync(data)
    say(`joining through ${options.members.join(', ')} as ${name}`)
    try {
      const inherit = (offered: Partial<Options>) =>
        inheritedOptions(offered, self.peer, options.overrides, join(data, membershipFile))
      const check = options.check && ((draft: DraftMembership) => options.check!(draft, data))
      const joinOptions = { members: options.members, token, data, self, inherit, check }
      tell(await joinCluster(joinOptions, deps), data, options.overrides)
      return data
    } catch (error) {
      const mayChoose =
        error instanceof JoinRefused &&
        ((error.code === 'name-taken' && options.name === undefined) ||
          (error.code === 'address-taken' && options.addresses.peer === undefined))
      const mayStay = mayChoose && turn < maxChoices
      isNameTaken = error instanceof JoinRefused && error.code === 'name-taken'
      const isLeft = isNew && !(mayStay && !isNameTaken)
      if (isLeft) await leaveFolder(data)
      if (isLeft && existsSync(data) && readdirSync(data).length === 0) rmdirSync(data)
      if (mayStay) {
        if (isNameTaken) name = undefined
        continue
      }
      if (!(error instanceof JoinRefused)) throw error
      throw new CommandFailed(
        error.code === 'unreachable' ? 'unreachable' : 'refused',
        error.message,
      )
    }
  }
}

const deps = {
  clock: realClock,
  call: adminCall,
  pause: (ms: number) => new Promise<void>((go) => setTimeout(go, ms)),
  say,
}

function tokenOf({ token = process.env['FLOTILLA_JOIN_TOKEN'] }: JoinHere): string {
  const plain = token?.trim() // a file or a copied line ends with more
  if (plain !== undefined && plain !== '') return plain
  throw new CommandFailed('usage', 'say --token T, or set FLOTILLA_JOIN_TOKEN')
}

function checkForm(options: JoinHere): void {
  const bad = options.members.find((it) => !isAddress(it))
  if (bad !== undefined) throw new CommandFailed('usage', `--join takes host:port, not ${bad}`)
  if (options.name !== undefined && !nodeName.test(options.name)) {
    throw new CommandFailed('usage', '--name takes small letters, digits and dashes, 32 at most')
  }
  if (options.zone !== undefined && !nodeName.test(options.zone)) {
    throw new CommandFailed('usage', '--zone takes small letters, digits and dashes, 32 at most')
  }
}

/** An attempt that was interrupted goes on with what it had asked for. */
async function selfOf(
  options: JoinHere,
  name: string,
  data: string,
  turn: number,
): Promise<Membership['self']> {
  const before = turn === 1 ? attemptedSelf(data) : undefined
  const known = before?.name === name ? before : await chosen(options.members, turn)
  const { role } = options
  const zone = options.zone ?? before?.zone ?? ''
  return { ...known, ...options.addresses, name, zone, ...(role === undefined ? {} : { role }) }
}

/** Chooses free ports, on the address of this machine from which it reaches the cluster. */
async function chosen(members: readonly string[], turn: number): Promise<Addresses> {
  let own: string | undefined
  for (const member of members) own ??= await addressTowards(member)
  own ??= localHost
  const base = await freeBlock(3, firstPort + 100 * (turn - 1), own)
  const host = own.includes(':') ? `[${own}]` : own
  return {
    client: `${host}:${base}`,
    // Only this machine needs it, unless a person says otherwise.
    admin: `${localHost}:${base + 1}`,
    peer: `${host}:${base + 2}`,
  }
}

function addressTowards(member: string): Promise<string | undefined> {
  const { host, port } = splitAddress(member)
  const socket = connect({ host, port })
  return new Promise((done) => {
    const end = (address: string | undefined): void => {
      socket.destroy()
      done(address)
    }
    socket.once('connect', () => end(socket.localAddress?.replace(/^::ffff:/, '')))
    socket.once('error', () => end(undefined))
    const cancel = afterLookup({ socket, host }, machineTimers, connectMs, () => end(undefined))
    socket.once('close', cancel)
  })
}

function nameOf(data: string | undefined): string | undefined {
  if (data === undefined) return undefined
  return attemptedSelf(resolve(data))?.name
}

function tell(
  { index, cluster, self, options }: Membership,
  data: string,
  { flags }: Overrides,
): void {
  const kind = self.role === 'edge' ? 'edge' : 'node'
  say(`${self.name} is ${kind} ${index} of cluster ${cluster.name}`)
  say(`  client ${self.client}, peer ${self.peer}, admin ${self.admin}, data ${data}`)
  say(`  to start it again: flotilla serve --data ${data}`)
  const unstored = optionNames.filter((name) => {
    const [given, stored] = [flags[name]?.toString(), String(options[name])]
    return given !== undefined && given !== stored && resolve(given) !== stored
  })
  if (unstored.length === 0) return
  // Without their values: this may go into a log.
  const names = unstored.map((name) => `--${name}`).join(', ')
  say(
    `  not stored: ${names}. Say them at each start, or store them: flotilla config set --data ${data} …`,
  )
}
