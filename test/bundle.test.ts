import { readFileSync } from 'node:fs'
import { runInNewContext } from 'node:vm'
import { build } from 'esbuild'
import { expect, test } from 'vitest'
import { hoistConstants } from '../build/hoist-constants.mjs'

/** A bundle that loads `source` on demand. Its last value is a promise of what that exports as `result`, in JSON. */
async function bundled(source: string): Promise<string> {
  const { outputFiles } = await build({
    stdin: { contents: 'import("lazy").then(({ result }) => JSON.stringify(result))' },
    bundle: true,
    format: 'cjs',
    minifyWhitespace: true,
    write: false,
    plugins: [
      {
        name: 'lazy',
        setup: (it) => {
          it.onResolve({ filter: /lazy/ }, () => ({ path: 'lazy', namespace: 'test' }))
          it.onLoad({ filter: /lazy/ }, () => ({ contents: source }))
        },
      },
    ],
  })
  return outputFiles[0]!.text
}

test.each([
  ['const a = 2, b = a * 3; export const result = String(b)', ['a', 'b']],
  ['const a = { x: [1, -1] }; a.x.push(2); export const result = a.x', ['a']],
  ['class a { x = b }; const b = Math.abs(-1); export const result = new a()', ['a']],
  ['const a = () => b; const b = Number("1"); export const result = a()', ['a']],
  ['const a = Math.abs(-1); const b = [a]; export const result = String(b)', []],
  ['const a = Math.abs(-1); class b { static x = a }; export const result = b.x', []],
  ['const a = String("x"); const b = { [a]: 1 }; export const result = b.x', []],
  ['const a = Map; class b extends a {}; export const result = new b().size', []],
  ['export let b; const a = 2 ** 3; b = a + 1; export const result = String(b)', ['a']],
  ['let a = 1; a = 2; const b = a; export const result = String(b)', []],
  ['let a = 1; function f() { a++ }; f(); const b = a; export const result = String(b)', []],
  ['let a = 1; [a] = [2]; const b = a; export const result = String(b)', []],
  ['let a = 1; for (a of [2]); const b = a; export const result = String(b)', []],
  ['const a = [1]; a.push(2); const b = a + "x"; export const result = String(b)', ['a']],
])('%s does the same, with %j hoisted', async (source, names) => {
  const before = await bundled(source)
  const after = hoistConstants(before, /lazy/)
  const variables: Record<string, unknown> = {}
  const result: unknown = runInNewContext(after, variables)
  expect(['a', 'b'].filter((name) => variables[name] !== undefined)).toEqual(names)
  expect(await result).toBe(await runInNewContext(before))
})

test('a bundle without the chosen modules is an error', async () => {
  const bundle = await bundled('export const result = 1')
  expect(() => hoistConstants(bundle, /other/)).toThrow('no lazy module')
})

test('the program runs in strict mode, as its modules do in the tests', () => {
  const bundle = readFileSync(new URL('../dist/flotilla.cjs', import.meta.url), 'utf8')
  expect(bundle.split('\n', 1)).toEqual(['"use strict";'])
})
