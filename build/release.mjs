// Makes the release: one archive with the built package and the dependencies of package-lock.json, which runs where it is unpacked.
// `npm run release` builds first; `node build/release.mjs FOLDER` puts it into FOLDER instead of release/.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { chmodSync, copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
const to = resolve(process.argv[2] ?? join(root, 'release'))
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const name = `flotilla-${version}`
const run = (command, args, cwd) =>
  execFileSync(command, args, { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] })

const stage = mkdtempSync(join(tmpdir(), 'flotilla-release-'))
try {
  const folder = join(stage, name)
  const [{ filename }] = JSON.parse(run('npm', ['pack', '--json', '--pack-destination', stage], root))
  mkdirSync(folder)
  run('tar', ['-xzf', join(stage, filename), '--strip-components=1', '-C', folder], stage)
  // Exactly what the lock file names, each verified by its hash. LevelDB comes ready-made for all systems, optional native parts only for this one.
  copyFileSync(join(root, 'package-lock.json'), join(folder, 'package-lock.json'))
  run('npm', ['ci', '--omit=dev', '--ignore-scripts', '--no-audit', '--no-fund'], folder)
  // Its marks of where each package came from are of no use to anybody.
  rmSync(join(folder, 'node_modules/.package-lock.json'))
  rmSync(join(folder, 'package-lock.json'))
  // npm would do this when it installs the package.
  chmodSync(join(folder, 'dist/src/cli/flotilla.cjs'), 0o755)
  mkdirSync(join(folder, 'bin'))
  symlinkSync('../dist/src/cli/flotilla.cjs', join(folder, 'bin/flotilla'))
  mkdirSync(to, { recursive: true })
  const archive = `${name}.tar.gz`
  run('tar', ['--owner=0', '--group=0', '--numeric-owner', '-czf', join(to, archive), name], stage)
  const sum = createHash('sha256').update(readFileSync(join(to, archive))).digest('hex')
  writeFileSync(join(to, `${archive}.sha256`), `${sum}  ${archive}\n`)
  console.log(join(to, archive))
} finally {
  rmSync(stage, { recursive: true, force: true })
}
