// Names the source by its content, so that a build that is older than the source can be told.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
/** What a build is made of. Runs of the harness leave other files in its folder. */
const folders = { src: /\.c?ts$/, 'jepsen-lite': /\.ts$/, web: /./, build: /./ }
const files = ['package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json']

export function sourceHash() {
  const paths = Object.entries(folders).flatMap(([folder, pattern]) =>
    filesIn(folder).filter((path) => pattern.test(path)),
  )
  const hash = createHash('sha256')
  for (const path of [...files, ...paths.toSorted()])
    hash.update(`${path}\n`).update(readFileSync(`${root}/${path}`))
  return hash.digest('hex')
}

/** True if dist/ was built from this source. */
export function isBuilt() {
  const path = join(root, 'dist/source-hash')
  return existsSync(path) && readFileSync(path, 'utf8') === sourceHash()
}

function filesIn(folder) {
  return readdirSync(`${root}/${folder}`, { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`
    if (entry.isDirectory()) return filesIn(path)
    const target = entry.isSymbolicLink() ? statSync(`${root}/${path}`, { throwIfNoEntry: false }) : entry
    return target?.isFile() ? [path] : []
  })
}
