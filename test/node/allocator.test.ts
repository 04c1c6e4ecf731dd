import { execFileSync } from 'node:child_process'
import { describe, expect, test } from 'vitest'

const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } }
const built = (file: string): string => new URL(`../../dist/src/${file}`, import.meta.url).href

/** MiB that a process of its own gives back in `trim(freeing)`, after it has run `work`. */
function givenBack(work: string, freeing: string): number {
  const program = `
    import { loadTrim } from '${built('node/allocator.js')}'
    import { deriveKey, endIdleHashThreads } from '${built('session/hash-threads.js')}'
    const trim = await loadTrim()
    ${work}
    const before = process.memoryUsage.rss()
    await trim(${freeing})
    console.log(String((before - process.memoryUsage.rss()) / 2 ** 20))`
  const args = ['--expose-gc', '--input-type=module', '-e', program]
  return Number(execFileSync(process.execPath, args, { encoding: 'utf8' }))
}

describe.runIf(header.glibcVersionRuntime !== undefined)('malloc of glibc gives back', () => {
  test('the pages between buffers that stay', () => {
    const work = `
      const some = () => Array.from({ length: 2048 }, () => Buffer.alloc(32 * 1024, 1)).filter((_, i) => i % 32 === 31)
      globalThis.kept = some()
      gc()
      gc() // waits until the buffers of the first are freed`
    expect(givenBack(work, 'async () => {}')).toBeGreaterThan(48)
  })

  test('what scrypt has left in the arenas of threads', () => {
    const work = `
      const asked = { password: 'p', salt: Buffer.alloc(16), bytes: 32, options: { N: 2 ** 14 } }
      for (let i = 0; i < 3; i++) await Promise.all(['normal', 'low', 'low'].map((it) => deriveKey(asked, it)))`
    expect(givenBack(work, 'endIdleHashThreads')).toBeGreaterThan(3 * 16)
  })
})
