import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs'
import { hostname } from 'node:os'
import { join, resolve } from 'node:path'
import { attemptedSelf, takenFolder } from '../../admin/join.ts'
import { readMembership } from '../../config/membership.ts'
import type { Membership } from '../../config/membership.ts'
import { noMetrics } from '../../ports.ts'
import { logFolder } from '../../store/folders.ts'
import { NodeDisk } from '../../store/node-disk.ts'
import { AdminClient } from './admin-client.ts'
import { askAll } from './find-cluster.ts'
import type { JoinHere } from './join-here.ts'

/**
 * The locks of this process, by the path of the data folder. They last as long as it does. That of the log would come
 * too late: two commands that begin at once would both have chosen the folder by then.
 */
const taken = new Map<string, NodeDisk>()

/** The name of the machine. If the cluster has that name already, something random is added. */
export function machineName(isTaken: boolean): string {
  const plain = hostname()
    .split('.')[0]!
    .toLowerCase()
    .replaceAll(/[^a-z0-9-]+/g, '-')
    .replace(/^-+/, '')
    .slice(0, 24)
  const first = plain === '' ? 'node' : plain
  return isTaken ? `${first}-${randomBytes(2).toString('hex')}` : first
}

/**
 * Takes a folder that the same command has made in this directory before, and that no process has. Returns its name.
 * Undefined: there is none.
 */
export async function earlierName(options: JoinHere): Promise<string | undefined> {
  const chosen = new RegExp(`^${machineName(false)}(-[0-9a-f]{4})?$`)
  const found = readdirSync(resolve(), { withFileTypes: true })
    .filter((it) => !it.isFile() && chosen.test(it.name))
    .flatMap(({ name }) => {
      const known = readMembership(resolve(name))
      const self = known?.self ?? attemptedSelf(resolve(name))
      return self?.name === name && fits(self, options) ? [{ ...self, id: known?.clusterId }] : []
    })
  if (found.length === 0) return undefined
  const wanted = await clusterIdAt(options.members)
  const hasPeer = (it: { peer: string }): number => Number(it.peer === options.addresses.peer)
  for (const { name, id } of found.toSorted((a, b) => hasPeer(b) - hasPeer(a))) {
    const isOfOtherCluster = id !== undefined && wanted !== undefined && id !== wanted
    if (!isOfOtherCluster && (await take(resolve(name)))) return name
  }
  return undefined
}

/**
 * Chooses a name for which this directory has no folder, and makes and takes the folder. If two do this at
 * once, only one gets the name.
 */
export async function claimedName(isTaken: boolean): Promise<string> {
  for (let mustDiffer = isTaken; ; mustDiffer = true) {
    const name = machineName(mustDiffer)
    try {
      mkdirSync(resolve(name), { mode: 0o700 })
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
      continue
    }
    if (await take(resolve(name))) return name
  }
}

/** Gives up a folder that this process has taken, and leaves nothing of the lock in it. */
export async function leaveFolder(data: string): Promise<void> {
  const lock = taken.get(data)
  if (lock === undefined) return
  taken.delete(data)
  await lock.close()
  rmSync(join(data, takenFolder), { recursive: true, force: true })
}

/** Role and zone are for ever, so a command that says others means another node. */
function fits(self: Membership['self'], { role, zone = self.zone }: JoinHere): boolean {
  return self.role === role && self.zone === zone
}

/** Undefined: no member tells it. A node must also start while the others are down. */
async function clusterIdAt(members: readonly string[]): Promise<string | undefined> {
  const nodes = members.map((address) => ({ name: null, admin: new AdminClient(address) }))
  const answers = await askAll(nodes, async (admin) => (await admin.status()).cluster.id)
  return answers.find((it) => 'value' in it)?.value
}

/** False: another process has the folder. */
async function take(data: string): Promise<boolean> {
  const own = taken.has(data) ? null : await lockOn(join(data, takenFolder))
  if (own === null) return false
  // A node that was started with --data or --name has only the lock of its log.
  const log = existsSync(logFolder(data)) ? await lockOn(logFolder(data)) : undefined
  await log?.close()
  if (log === null) await own.close()
  else taken.set(data, own)
  return log !== null
}

/** Null: another process has the lock. */
async function lockOn(folder: string): Promise<NodeDisk | null> {
  const disk = new NodeDisk(folder, noMetrics)
  try {
    await disk.lock()
    return disk
  } catch (error) {
    const { cause } = error as { cause?: { code?: string } }
    if (cause?.code === 'LEVEL_LOCKED') return null
    throw error
  }
}
