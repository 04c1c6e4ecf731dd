// Ends with 0 if dist/ was built from this source, so that `npm start` need not build again.
import { existsSync, readFileSync } from 'node:fs'
import { sourceHash } from './source-hash.mjs'

const path = new URL('../dist/source-hash', import.meta.url)
const isBuilt = existsSync(path) && readFileSync(path, 'utf8') === sourceHash()
if (!isBuilt) console.error('building…')
process.exitCode = isBuilt ? 0 : 1
