import { execFileSync, spawn, spawnSync } from 'node:child_process'
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from 'esbuild'
import { afterAll, describe, expect, test } from 'vitest'
import { isBuilt } from '../build/source-hash.mjs'
import { faultPoints, plantedBugs } from '../jepsen-lite/planted/fault-points.ts'
import { TestCluster, until } from './e2e/cluster.ts'
import { root } from './tidy-scan.ts'

if (!isBuilt()) throw new Error('dist/ was not built from this source. First: npm run build')

/** The package as `npm publish` would send it, unpacked beside the installed dependencies. */
const folder = mkdtempSync(join(tmpdir(), 'flotilla-package-'))
afterAll(() => rmSync(folder, { recursive: true }))
const packed = execFileSync('npm', ['pack', '--json', '--pack-destination', folder], {
  cwd: root,
  encoding: 'utf8',
})
const [{ filename }] = JSON.parse(packed) as [{ filename: string }]
execFileSync('tar', ['-xzf', filename], { cwd: folder })
symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))

const run = (program: string, ...args: string[]) =>
  spawnSync(process.execPath, [join(folder, 'package/dist', program), ...args], {
    encoding: 'utf8',
  })

test('the commands can be run by their names after every build, as `npx flotilla` does', () => {
  const { bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    bin: Record<string, string>
  }
  for (const file of Object.values(bin)) {
    const { status, stdout } = spawnSync(join(root, file), ['--help'], { encoding: 'utf8' })
    expect(status, file).toBe(0)
    expect(stdout).toContain('Commands:')
  }
})

test('a package without a program is not made', () => {
  const empty = mkdtempSync(join(tmpdir(), 'flotilla-unbuilt-'))
  copyFileSync(join(root, 'package.json'), join(empty, 'package.json'))
  const { status, stderr } = spawnSync('npm', ['pack'], { cwd: empty, encoding: 'utf8' })
  rmSync(empty, { recursive: true })
  expect(status).not.toBe(0)
  expect(stderr).toContain('First: npm run build')
})

test('the secret that somebody has made for Compose is not packed', () => {
  const used = mkdtempSync(join(folder, 'used-'))
  copyFileSync(join(root, 'package.json'), join(used, 'package.json'))
  mkdirSync(join(used, 'deploy/docker'), { recursive: true })
  for (const name of ['secret', 'cluster.json'])
    writeFileSync(join(used, 'deploy/docker', name), '')
  const words = ['pack', '--dry-run', '--json', '--ignore-scripts']
  const listed = execFileSync('npm', words, { cwd: used, encoding: 'utf8' })
  expect(listed).toContain('deploy/docker/cluster.json')
  expect(listed).not.toContain('secret')
})

test('what ships holds no planted bug and no fault point', () => {
  const words = [
    String.raw`\b(planted|faultPoint|mutant)\(`,
    'FLOTILLA_FAULTS',
    ...Object.values(plantedBugs),
    ...Object.keys(faultPoints).map((name) => `["']${name}["']`),
  ]
  const { stdout, status } = spawnSync('grep', ['-rnE', words.join('|'), 'package/dist'], {
    cwd: folder,
    encoding: 'utf8',
  })
  expect(stdout).toBe('')
  expect(status, 'grep found nothing, and had files to look at').toBe(1)
})

test('an older Node is named, with the cure', () => {
  const older =
    'data:text/javascript,Object.defineProperty(process.versions,"node",{value:"24.1.0"})'
  const program = join(folder, 'package/dist/src/cli/flotilla.cjs')
  const { status, stderr } = spawnSync(
    process.execPath,
    ['--import', older, program, '--version'],
    { encoding: 'utf8' },
  )
  expect([status, stderr]).toEqual([1, expect.stringContaining('needs Node 26 or newer')])
})

test('the examples of the guide are in it, and run from there', () => {
  const guide = readFileSync(join(folder, 'package/docs/integrating.md'), 'utf8')
  const linked = [...guide.matchAll(/\(\.\.\/(examples\/[\w.-]+)\)/g)].map(([, path]) => path!)
  expect(linked).toContain('examples/bot.mjs')
  for (const path of linked)
    expect(readFileSync(join(folder, 'package', path), 'utf8')).not.toBe('')
  const example = join(folder, 'package/examples/back-end.mjs')
  const { stdout, stderr } = spawnSync(process.execPath, [example], {
    encoding: 'utf8',
    timeout: 60_000,
  })
  expect({ stdout, stderr }).toEqual({ stdout: expect.stringContaining('Order 1001'), stderr: '' })
}, 90_000)

describe('the rehearsal of the build', () => {
  /** `prelude` runs first in its process. `left` is what stays in the temporary folder. */
  function rehearse(prelude = '', deadlineMs?: number) {
    const dist = join(folder, 'package/dist')
    const temporary = mkdtempSync(join(folder, 'tmp-'))
    const program = `${prelude}
      const { script, exports } = require('${dist}/src/cli/flotilla.cjs').load('${dist}/flotilla.cjs')
      exports.rehearse(${deadlineMs}).then(
        () => console.log('rejected:', script.cachedDataRejected),
        (error) => console.log(error.message))`
    const { status, signal, stdout, stderr } = spawnSync(process.execPath, ['-e', program], {
      encoding: 'utf8',
      env: { ...process.env, TMPDIR: temporary },
      timeout: 80_000,
      killSignal: 'SIGKILL',
    })
    return { status, signal, stdout, stderr, left: readdirSync(temporary) }
  }
  const clean = { status: 0, signal: null, stderr: '', left: [] }
  const fullForNodes = 'fs.promises.statfs = async () => ({ bavail: 1, bsize: 4096 });'

  test('works and leaves nothing behind, and V8 takes the code that the build compiled', () => {
    expect(rehearse()).toEqual({ ...clean, stdout: 'rejected: false\n' })
  }, 90_000)

  test('is left out if the temporary folder is too small', () => {
    const ran = rehearse(`${fullForNodes} fs.statfsSync = () => ({ bavail: 1, bsize: 4096 });`)
    expect(ran).toEqual({ ...clean, stdout: expect.stringContaining('less than 384 MiB free') })
  }, 90_000)

  test('is given up if a node waits for space', () => {
    expect(rehearse(fullForNodes, 1_000)).toEqual({ ...clean, stdout: 'not done within 1000 ms\n' })
  }, 90_000)

  test('leaves nothing behind after Ctrl-C, which still ends the build', () => {
    const ran = rehearse(
      "fs.promises.statfs = () => new Promise(() => process.kill(process.pid, 'SIGINT'));",
    )
    expect(ran).toEqual({ ...clean, status: null, signal: 'SIGINT', stdout: '' })
  }, 90_000)
})

test('TypeScript finds the types also where it does not read `exports`, as for CommonJS', () => {
  const { exports, types, typesVersions } = JSON.parse(
    readFileSync(join(folder, 'package/package.json'), 'utf8'),
  )
  expect(types).toBe(exports['.'].types)
  expect(typesVersions).toEqual({ '*': { client: [exports['./client'].types] } })
})

test('its programs start', () => {
  expect(run('src/cli/flotilla.cjs', '--version')).toMatchObject({ status: 0, stderr: '' })
  expect(run('jepsen-lite/main.js', 'list').stdout).toMatch(/crash-point/)
})

test('the page of the harness is in it, for only that has the format of the file of `attach`', () => {
  expect(readFileSync(join(folder, 'package/jepsen-lite/README.md'), 'utf8')).toContain('--cluster')
})

test('what needs the source says so', () => {
  const selftest = run('jepsen-lite/main.js', 'selftest')
  expect(selftest.stderr).toMatch(/installed package.*clone the repository/)
  expect(selftest.status).toBe(3)
})

describe('the client library', () => {
  const [, example = ''] = /```js\n(import[^]*?)```/.exec(
    readFileSync(join(root, 'README.md'), 'utf8'),
  )!
  const inPackage = (name: string, text: string): string => {
    const path = join(folder, 'package', name)
    writeFileSync(path, text)
    return path
  }

  test('the example of the README runs, and has types', async () => {
    const cluster = await TestCluster.start(1)
    try {
      const addresses = /addresses: .*/
      const ours = example.replace(addresses, `addresses: ['${cluster.nodes[0]!.client}'],`)
      const program = spawn(process.execPath, [inPackage('example.mjs', ours)])
      let said = ''
      for (const out of [program.stdout, program.stderr])
        out.on('data', (bytes: Buffer) => (said += String(bytes)))
      const whole = () => said.includes('1: Who is hungry?\n') && said.includes('ok\n')
      await until('message and outcome', () => whole(), 30_000).finally(() => program.kill())
      expect(said.split('\n').toSorted()).toEqual(['', '1: Who is hungry?', 'ok'])
    } finally {
      await cluster[Symbol.asyncDispose]()
    }
    const typed = inPackage('example.mts', example)
    const flags = [
      '--ignoreConfig',
      '--noEmit',
      '--strict',
      '--module',
      'nodenext',
      '--target',
      'es2023',
    ]
    const compiler = join(root, 'node_modules/typescript/bin/tsc')
    const checked = spawnSync(process.execPath, [compiler, ...flags, typed], { encoding: 'utf8' })
    expect(checked.stdout).toBe('')
  }, 120_000)

  test('integrating.md leads to the first messages as it stands there', async () => {
    const page = readFileSync(join(root, 'docs/integrating.md'), 'utf8')
    const steps = page.slice(page.indexOf('## 2.'), page.indexOf('### In React'))
    const commands = [...steps.matchAll(/^ {4}(\S.*)$/gm)].map(([, line = '']) => line)
    const [, program = ''] = /```js\n([^]*?)```/.exec(steps)!
    const cluster = await TestCluster.start(1, {}, 4, 1, undefined, true)
    try {
      const { client, api } = cluster.nodes[0]!
      inPackage('ann.mjs', program.replace(/addresses: .*/, `addresses: ['${client}'],`))
      const flotilla = `'${process.execPath}' dist/src/cli/flotilla.cjs`
      const where = `--config '${join(cluster.dir, 'cluster.json')}'`
      const script = [...commands, `exec '${process.execPath}' ann.mjs`]
        .join('\n')
        .replaceAll('127.0.0.1:6069', api!)
        .replaceAll(/npx flotilla (\w+ \w+)/g, `${flotilla} $1 ${where}`)
      const shell = spawn('bash', ['-ec', script], { cwd: join(folder, 'package') })
      let said = ''
      for (const out of [shell.stdout, shell.stderr])
        out.on('data', (bytes: Buffer) => (said += String(bytes)))
      await until('both messages', () => /: Welcome!\n.*: Thank you\n/.test(said), 30_000)
        .catch(() => expect.fail(said))
        .finally(() => shell.kill())
    } finally {
      await cluster[Symbol.asyncDispose]()
    }
  }, 90_000)

  test('a bundle for browsers is small, and needs nothing of Node', async () => {
    const { outputFiles, warnings } = await build({
      entryPoints: [join(folder, 'package/dist/src/client/client.js')],
      bundle: true,
      minify: true,
      format: 'esm',
      platform: 'browser',
      write: false,
    })
    expect(warnings).toEqual([])
    expect(outputFiles[0]!.contents.length).toBeLessThan(36_200)
    expect(outputFiles[0]!.text).not.toMatch(/\b(Buffer|setImmediate|process)\b/)
  })
})
