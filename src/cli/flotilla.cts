#!/usr/bin/env node
/**
 * The program of the package. The server and all commands are joined into one file (build/bundle.mjs),
 * which runs with the code that V8 compiled for it at the build. Another version of Node than that of
 * the build does not take this code and compiles the file itself.
 */
const { existsSync, readFileSync } = require('node:fs') as typeof import('node:fs')
const { createRequire } = require('node:module') as typeof import('node:module')
const path = require('node:path') as typeof import('node:path')
const { constants, Script } = require('node:vm') as typeof import('node:vm')

function load(file: string) {
  const cache = `${file}.cache`
  const text = readFileSync(file, 'utf8')
  const script = new Script(
    `(function (exports, require, module, __filename, __dirname) {${text}\n})`,
    {
      filename: file,
      ...(existsSync(cache) ? { cachedData: readFileSync(cache) } : {}),
      importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
    },
  )
  const module = { exports: {} as typeof import('./bundle.ts') }
  const run = script.runInThisContext() as (...parts: unknown[]) => void
  run(module.exports, createRequire(file), module, file, path.dirname(file))
  return { exports: module.exports, script }
}

/** npm only warns of `engines`, and nobody reads it for a release archive. */
function requireNode(): void {
  const least = 26
  if (Number.parseInt(process.versions.node) >= least) return
  console.error(
    `flotilla: needs Node ${least} or newer, and ${process.execPath} is ${process.version}. Install it: https://nodejs.org`,
  )
  process.exit(1)
}

function run(): void {
  requireNode()
  // libuv reads this when its pool of threads is first used. Disk syncs and LevelDB share the pool,
  // and with four threads they would wait for each other.
  process.env['UV_THREADPOOL_SIZE'] ??= '8'
  void load(path.join(__dirname, '../../flotilla.cjs')).exports.start()
}

if (require.main === module) run()
else module.exports = { load, run }
