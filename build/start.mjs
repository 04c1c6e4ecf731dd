// `npm start`: builds if the source has changed, and runs the program in this process.
import { spawnSync } from 'node:child_process'
import { createRequire } from 'node:module'
import { isBuilt } from './source-hash.mjs'

if (!isBuilt()) {
  console.error('building…')
  const { status } = spawnSync('npm run -s build', { shell: true, stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}
createRequire(import.meta.url)('../dist/src/cli/flotilla.cjs').run()
