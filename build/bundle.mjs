// Joins the server and its command line into one file, and keeps V8's compiled code of it beside it: a
// process then starts in a third of the time that hundreds of modules take. Part of each build.
import { createRequire } from 'node:module'
import { chmodSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { hoistConstants } from './hoist-constants.mjs'
import { sourceHash } from './source-hash.mjs'

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
const bundle = join(root, 'dist/flotilla.cjs')

/** Of LevelDB's package only the file that finds the native code stays outside. */
const levelBinding = {
  name: 'level-binding',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^\.\/binding$/ }, ({ resolveDir }) =>
      basename(resolveDir) === 'classic-level' ? { path: 'classic-level/binding.js', external: true } : undefined,
    ),
}

await build({
  entryPoints: [join(root, 'src/cli/bundle.ts')],
  absWorkingDir: root,
  outfile: bundle,
  bundle: true,
  platform: 'node',
  format: 'cjs',
  target: 'node26',
  // The cached code of a script cannot load modules with import().
  supported: { 'dynamic-import': false },
  // Native code, and what finds its own files beside itself. Exporters of traces are not always installed, and few
  // nodes use gRPC, whose text would take memory in all of them, as would what only an import, mail, push, OpenID
  // or a new certificate needs.
  external: [
    'gemoji',
    'image-size',
    'marked',
    'yauzl',
    'nodemailer',
    'openid-client',
    'web-push',
    '@peculiar/x509',
    'reflect-metadata',
    '@grpc/grpc-js',
    '@grpc/proto-loader',
    '@node-rs/crc32',
    'koffi',
    'msgpackr-extract',
    '@opentelemetry/exporter-trace-otlp-http',
    '@opentelemetry/resources',
    '@opentelemetry/sdk-trace',
  ],
  plugins: [levelBinding],
  // V8 keeps the text in memory, and twice as much of it if it has a letter beyond Latin-1, as comments have.
  minifyWhitespace: true,
  lineLimit: 120,
  alias: { 'string-width': join(root, 'build/string-width.mjs') },
  define: { 'import.meta.url': 'bundleUrl' },
  banner: {
    js: [
      // That of esbuild comes behind the banner, where it does not count.
      '"use strict";',
      'const bundleUrl = require("node:url").pathToFileURL(__filename).href;',
      // Node has these as getters of the global object, which each use would call.
      'const { Buffer, performance, process } = globalThis;',
    ].join('\n'),
  },
  legalComments: 'linked',
  logLevel: 'warning',
})

/** What each publish runs through. */
const busyModules = /^src\/(?:(?:checksum|ids|raft|chat|wire|tcp|store|peer|group|partition|owner|edge|session|node)\/|limits)/
writeFileSync(bundle, hoistConstants(readFileSync(bundle, 'utf8'), busyModules))

rmSync(`${bundle}.cache`, { force: true })
const { load } = createRequire(import.meta.url)(join(root, 'dist/src/cli/flotilla.cjs'))
const { exports, script } = load(bundle)
// V8 compiles a function when it first runs. A sandbox without a network still gets a program that works.
await exports.rehearse().catch((error) => console.warn(`Nodes will start slower, because none could run here: ${error}`))
writeFileSync(`${bundle}.cache`, script.createCachedData())

// npx marks the commands of this folder as programs when it sees it for the first time, and not after the next build.
const { bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
for (const file of Object.values(bin)) chmodSync(join(root, file), 0o755)

// Last, because `npm start` and test/package.test.ts take it for a whole build of this source.
writeFileSync(join(root, 'dist/source-hash'), sourceHash())
