// Collects the page that every node serves into one folder: the official Tinode web app, React and fonts
// from their npm packages, and our own page and script. `node web/collect.mjs [FOLDER]`; part of each build.
import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { errors } from '../dist/src/errors.js'
import { changedScript, replaced } from './app-changes.mjs'

const own = dirname(fileURLToPath(import.meta.url))
const target = process.argv[2] ?? join(own, '../dist/web')
const out = `${target}.new`

const scripts = [
  ['react', 'umd/react.production.min.js'],
  ['react-dom', 'umd/react-dom.production.min.js'],
  ['react-intl', 'react-intl.iife.js'],
  ['qrcodejs', 'qrcode.min.js'],
]
/** Faces of Roboto that the app's styles name. */
const faces = ['300', '400', '400-italic', '500', '700', '700-italic']

/** The folder of an installed package. */
function folder(name) {
  const places = createRequire(import.meta.url).resolve.paths(name) ?? []
  const found = places.map((place) => join(place, name)).find((path) => existsSync(path))
  if (found === undefined) throw new Error(`${name} is not installed. Run: npm ci`)
  return found
}

function write(path, content) {
  mkdirSync(dirname(join(out, path)), { recursive: true })
  writeFileSync(join(out, path), content)
  writeFileSync(join(out, `${path}.gz`), gzipSync(content, { level: 9 }))
}

/** It changes whenever anything that is served does. Addresses carry it, so browsers may keep files for ever. */
function versionOfAll() {
  const hash = createHash('sha256')
  const packages = [
    'tinode-webapp',
    ...scripts.map(([name]) => name),
    'material-icons',
    '@fontsource/roboto',
  ]
  for (const name of packages) hash.update(readFileSync(join(folder(name), 'package.json')))
  hash.update(JSON.stringify(errors))
  for (const folder of [own, join(own, 'words')])
    for (const file of readdirSync(folder, { withFileTypes: true }))
      if (file.isFile()) hash.update(readFileSync(join(folder, file.name)))
  return hash.digest('hex').slice(0, 12)
}

/** What `refusals.js` shows. If several errors have one text, the first is the usual one. */
function sentences() {
  const rows = Object.entries(errors)
    .filter(([, { ctrl }]) => ctrl > 0)
    .toReversed()
  const said = [
    ...rows.map(([, row]) => [row.text, row.says]),
    ...rows.map(([name, row]) => [name, row.says]),
  ]
  return JSON.stringify(Object.fromEntries(said))
}

/** Files with parts of the app that it loads when somebody needs them, and that have parts of their own. No translations. */
function laterParts() {
  const umd = join(folder('tinode-webapp'), 'umd')
  const found = new Set()
  const look = (file) => {
    const text = readFileSync(join(umd, file), 'utf8')
    if (text.includes('"online_now":')) return found.delete(file)
    for (const [, id] of text.matchAll(/\b\w\.e\((\d+)\)/g)) {
      const part = `${id}.prod.js`
      if (found.has(part)) continue
      found.add(part)
      look(part)
    }
  }
  look('index.prod.js')
  if (found.size === 0) throw new Error('the web app has changed: it should load parts of itself')
  return [...found].sort()
}

function collectApp(version) {
  const app = folder('tinode-webapp')
  for (const part of ['audio', 'img', 'LICENSE'])
    cpSync(join(app, part), join(out, part), { recursive: true })
  for (const file of readdirSync(join(app, 'umd')).filter((name) => name.endsWith('.prod.js'))) {
    const text = changedScript(file, readFileSync(join(app, 'umd', file), 'utf8'), version)
    write(`umd/${file}`, text.replace(/\n\/\/# sourceMappingURL=.*\s*$/, '\n'))
  }
  for (const [name, file] of scripts)
    write(`umd/${name}.js`, readFileSync(join(folder(name), file)))
  write('css/base.min.css', readFileSync(join(app, 'css/base.min.css')))
  // Patterns stay; photographs as wallpapers would be two thirds of what we ship.
  const papers = join(out, 'img/bkg')
  for (const file of readdirSync(papers).filter((name) => /^[pw]\d+\.jpg$/.test(name)))
    rmSync(join(papers, file))
  const { patt } = JSON.parse(readFileSync(join(papers, 'index.json'), 'utf8'))
  writeFileSync(join(papers, 'index.json'), JSON.stringify({ patt, img: [] }))
}

function collectFonts() {
  const roboto = folder('@fontsource/roboto')
  const icons = join(folder('material-icons'), 'iconfont')
  const styles = faces.map((face) => [roboto, readFileSync(join(roboto, `${face}.css`), 'utf8')])
  styles.push([icons, readFileSync(join(icons, 'filled.css'), 'utf8')])
  const css = styles.map(([from, text]) =>
    text.replaceAll(/src: url\("?([^)"]+\.woff2)"?\)[^;]*;/g, (_all, path) => {
      const name = path.split('/').at(-1)
      cpSync(join(from, path), join(out, 'fonts', name))
      return `src: url(../fonts/${name}) format('woff2');`
    }),
  )
  write('css/fonts.css', css.join('\n'))
}

function collectPage(version) {
  const text = (file) => readFileSync(join(own, file), 'utf8').replaceAll('VERSION', version)
  write('index.html', text('index.html'))
  write('manifest.json', text('manifest.json'))
  write('umd/connect.js', replaced(text('connect.js'), 'PARTS', laterParts().join(' ')))
  for (const file of [
    'accessibility.js',
    'again.js',
    'counted.js',
    'delays.js',
    'deletions.js',
    'drafts.js',
    'elements.js',
    'escape.js',
    'expiry.js',
    'focus.js',
    'found.js',
    'later.js',
    'memberships.js',
    'messages.js',
    'muted.js',
    'new-group.js',
    'once.js',
    'one-user.js',
    'places.js',
    'polls.js',
    'push.js',
    'reacted.js',
    'reactions.js',
    'repeats.js',
    'search.js',
    'shapes.js',
    'sign-in.js',
    'spoken.js',
    'switching.js',
    'timers.js',
    'unanswered.js',
    'unreadable.js',
    'uploads.js',
  ])
    write(`umd/${file}`, text(file))
  const languages = readdirSync(join(own, 'words')).map((file) => file.replace('.json', ''))
  write('umd/words.js', replaced(text('words.js'), 'LANGUAGES', languages.join(' ')))
  for (const language of languages)
    write(`umd/words-${language}.js`, `flotilla.words = ${text(`words/${language}.json`)}`)
  const styles = [
    'accessibility.css',
    'later.css',
    'polls.css',
    'reactions.css',
    'search.css',
    'timers.css',
  ]
  for (const file of styles) write(`css/${file}`, text(file))
  write('umd/refusals.js', replaced(text('refusals.js'), 'SENTENCES', sentences()))
  // Beside the page, because it is responsible for what lies below its own folder.
  write('service-worker.js', text('service-worker.js'))
  writeFileSync(join(out, 'version'), version)
}

const version = versionOfAll()
if (
  !existsSync(join(target, 'version')) ||
  readFileSync(join(target, 'version'), 'utf8') !== version
) {
  rmSync(out, { recursive: true, force: true })
  collectApp(version)
  collectFonts()
  collectPage(version)
  rmSync(target, { recursive: true, force: true })
  renameSync(out, target)
}

// The operators' page is served as it is written. What it computes, the command line computes, too.
const page = join(own, '../dist/console')
rmSync(page, { recursive: true, force: true })
cpSync(join(own, 'console'), page, { recursive: true })
for (const file of ['figures.js', 'report-text.js'])
  cpSync(join(own, '../dist/src/admin', file), join(page, file))
