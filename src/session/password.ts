import { randomBytes, timingSafeEqual } from 'node:crypto'
import { deriveKey } from './hash-threads.ts'
import type { HashPriority } from './hash-threads.ts'

/** The cost of scrypt (RFC 7914). It needs 128 × 2^costLog2 × blockSize bytes of memory. */
export interface PasswordCost {
  readonly costLog2: number
  readonly blockSize: number
  readonly parallel: number
}

const saltBytes = 16
const hashBytes = 32
/** No stored text of ours is above these. A forged row could otherwise use up the machine. */
const maxCostLog2 = 20
const maxBlockSize = 32
const maxParallel = 16

/** Returns `$scrypt$ln=14,r=8,p=1$<salt>$<hash>`, with salt and hash in base64 without padding. */
export async function hashPassword(
  password: string,
  cost: PasswordCost,
  priority: HashPriority = 'normal',
): Promise<string> {
  const salt = randomBytes(saltBytes)
  const hash = await derive(password, salt, cost, priority)
  const { costLog2, blockSize, parallel } = cost
  return `$scrypt$ln=${costLog2},r=${blockSize},p=${parallel}$${plain(salt)}$${plain(hash)}`
}

/** False, too, if `stored` is not in our format. */
export async function isPassword(
  password: string,
  stored: string,
  priority: HashPriority = 'normal',
): Promise<boolean> {
  const match = storedPattern.exec(stored)
  if (match === null) return false
  const cost = {
    costLog2: Number(match[1]),
    blockSize: Number(match[2]),
    parallel: Number(match[3]),
  }
  if (cost.costLog2 > maxCostLog2 || cost.blockSize > maxBlockSize) return false
  if (cost.costLog2 < 1 || cost.blockSize < 1) return false
  if (cost.parallel < 1 || cost.parallel > maxParallel) return false
  const salt = Buffer.from(match[4] as string, 'base64')
  const good = Buffer.from(match[5] as string, 'base64')
  if (good.length !== hashBytes) return false
  return timingSafeEqual(await derive(password, salt, cost, priority), good)
}

/** The stored text of no password, at this cost. A check against it takes as long as a real one. */
export function nobodysPassword(cost: PasswordCost): string {
  const { costLog2, blockSize, parallel } = cost
  const salt = Buffer.alloc(saltBytes)
  const hash = Buffer.alloc(hashBytes)
  return `$scrypt$ln=${costLog2},r=${blockSize},p=${parallel}$${plain(salt)}$${plain(hash)}`
}

/** True for a text of {@link nobodysPassword}, at whatever cost. */
export function isNobodysPassword(stored: string): boolean {
  return stored.endsWith(`$${plain(Buffer.alloc(hashBytes))}`)
}

const storedPattern =
  /^\$scrypt\$ln=(\d{1,2}),r=(\d{1,2}),p=(\d{1,2})\$([A-Za-z0-9+/]{1,64})\$([A-Za-z0-9+/]{1,88})$/

function derive(
  password: string,
  salt: Buffer,
  cost: PasswordCost,
  priority: HashPriority,
): Promise<Buffer> {
  const N = 2 ** cost.costLog2
  const options = { N, r: cost.blockSize, p: cost.parallel, maxmem: 256 * N * cost.blockSize }
  return deriveKey({ password, salt, bytes: hashBytes, options }, priority)
}

function plain(bytes: Buffer): string {
  return bytes.toString('base64').replaceAll('=', '')
}
