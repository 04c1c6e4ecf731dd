// Names the source by its content, so that a build that is older than the source can be told.
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
/** What a build is made of. Runs of the harness leave other files in its folder. */
const folders = { src: /\.c?ts$/, 'jepsen-lite': /\.ts$/, web: /./, build: /./ }
const files = ['package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json']

export function sourceHash() {
  const paths = Object.entries(folders).flatMap(([folder, pattern]) =>
    readdirSync(join(root, folder), { recursive: true })
      .map((name) => `${folder}/${name}`)
      .filter((path) => pattern.test(path) && statSync(join(root, path)).isFile()),
  )
  const hash = createHash('sha256')
  for (const path of [...files, ...paths.toSorted()])
    hash.update(`${path}\n`).update(readFileSync(join(root, path)))
  return hash.digest('hex')
}
