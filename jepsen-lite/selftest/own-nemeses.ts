import { closeSync, openSync, readFileSync, readSync, statSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { attack } from '../nemesis/hostile.ts'
import { scopeOf } from '../nemesis/nemesis.ts'
import type { Fault, Nemesis, NemesisContext } from '../nemesis/nemesis.ts'
import { sleep } from '../sleep.ts'
import { filesBelow } from '../world/power-loss.ts'

/** Faults that are aimed better than those of the registry. `nodes`: folder of the nodes' data folders. */
export function ownNemeses(nodes: string): readonly Nemesis[] {
  const flipped = new Set<string>()
  return [
    {
      name: 'flip-in-copies',
      says: 'a bit flips in every copy of a file that the first node has, while it runs.',
      needs: ['processes'],
      start: (context) => flipInCopies(context, nodes, flipped),
    },
    {
      name: 'hostile-writers',
      says: 'of the hostile users only those who send long messages: they begin at once, also on a slow machine.',
      needs: [],
      isBeside: true,
      start: (context) => attack(context, ['long messages']),
    },
  ]
}

/** The middle of a smaller copy may not be its content, bytes. */
const leastBytes = 4_096
const copyDeadlineMs = 10_000

/** Always the same node, so that the others have good copies. `flipped`: in earlier turns; a second flip would repair them. */
async function flipInCopies(
  { world }: NemesisContext,
  nodes: string,
  flipped: Set<string>,
): Promise<Fault | undefined> {
  const [node] = world.nodes
  if (node === undefined) return undefined
  const fresh = (): string[] =>
    filesBelow(join(nodes, node, 'files')).filter(
      (path) => !/coming/.test(path) && !flipped.has(path),
    )
  let count = 0
  return {
    targets: [node],
    scope: scopeOf(1, world),
    async carryOut() {
      const deadline = performance.now() + copyDeadlineMs
      const isLarge = (path: string): boolean => statSync(path).size >= leastBytes
      while (flipped.size === 0 && !fresh().some(isLarge) && performance.now() < deadline)
        await sleep(100)
      for (const path of fresh()) {
        flipMiddle(path)
        flipped.add(path)
        count++
      }
    },
    effect: async () => (count === 0 ? undefined : `${count} copies were changed`),
    stop: async () => undefined,
  }
}

function flipMiddle(path: string): void {
  const copy = openSync(path, 'r+')
  const byte = Buffer.alloc(1)
  const at = Math.floor(readFileSync(path).length / 2)
  readSync(copy, byte, 0, 1, at)
  byte[0]! ^= 1
  writeSync(copy, byte, 0, 1, at)
  closeSync(copy)
}
