import { promises } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { onTestFinished, vi } from 'vitest'

/** `readFile` fails for this path with EIO, until the test ends. */
export function makeUnreadable(path: string): void {
  const { readFile } = promises
  const spy = vi.spyOn(promises, 'readFile').mockImplementation((file, options) => {
    if (file !== path) return readFile(file, options)
    return Promise.reject(Object.assign(new Error('EIO'), { code: 'EIO' }))
  })
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
}
