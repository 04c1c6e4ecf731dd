import { closeSync, openSync, readFileSync, readSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { attack } from '../nemesis/hostile.ts'
import { scopeOf } from '../nemesis/nemesis.ts'
import type { Fault, Nemesis, NemesisContext } from '../nemesis/nemesis.ts'
import { filesBelow } from '../world/power-loss.ts'

/** Faults that are aimed better than those of the registry. `nodes`: folder of the nodes' data folders. */
export function ownNemeses(nodes: string): readonly Nemesis[] {
  return [
    {
      name: 'flip-in-copies',
      says: 'a bit flips in every copy of a file that the first node has, while it runs.',
      needs: ['processes'],
      start: (context) => flipInCopies(context, nodes),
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

/** Always the same node, so that the others have good copies. */
async function flipInCopies({ world }: NemesisContext, nodes: string): Promise<Fault | undefined> {
  const [node] = world.nodes
  if (node === undefined) return undefined
  let flipped = 0
  return {
    targets: [node],
    scope: scopeOf(1, world),
    async carryOut() {
      const copies = filesBelow(join(nodes, node, 'files')).filter((path) => !/coming/.test(path))
      for (const path of copies) flipMiddle(path)
      flipped = copies.length
    },
    effect: async () => (flipped === 0 ? undefined : `${flipped} copies were changed`),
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
