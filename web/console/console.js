// The operators' page. It asks the node that served it once a second, and draws what comes.
import { chart } from './chart.js'
import {
  busiestOf,
  eventsBetween,
  healthOf,
  movedPartitions,
  percentile,
  ratesOf,
  waitedBetween,
} from './figures.js'
import { api, signIn, isSignedIn } from './api.js'
import { showPeople } from './people.js'
import { drawRing } from './ring.js'
import { colourOf, element, rows } from './page.js'

const everyMs = 1_000
/** Looks that are kept for the charts: five minutes. */
const maxLooks = 300
const maxEvents = 200
/** Waiting times are those of the last ten looks, because a quiet cluster answers little. */
const waitLooks = 10

/** Its name, once a node has told it. */
let cluster
const looks = []
const charts = {
  stored: chart(document.querySelector('#stored'), rounded, '/s'),
  sent: chart(document.querySelector('#sent'), rounded, '/s'),
  waited: chart(
    document.querySelector('#waited'),
    (ms) => (ms < 10 ? ms.toFixed(1) : rounded(ms)),
    ' ms',
  ),
}

async function look() {
  const [{ nodes }, ring] = await Promise.all([api('vitals'), api('ring')])
  const now = { at: performance.now(), nodes, ring }
  const before = looks.at(-1)
  looks.push(now)
  if (looks.length > maxLooks) looks.shift()
  show(before, now)
  cluster ??= await nameCluster()
}

async function nameCluster() {
  const { name } = (await api('status')).cluster
  document.querySelector('#cluster').textContent = `Flotilla · ${name}`
  document.title = `${name} · Flotilla`
  return name
}

function show(before, now) {
  const health = healthOf(now, before)
  say(health.says, health.isWell)
  if (before !== undefined) for (const event of eventsBetween(before, now)) note(event)
  const names = now.nodes.map(({ name }) => name)
  const rates = new Map(names.map((name) => [name, ratesOf(name, before, now)]))
  const total = [...rates.values()].reduce((sum, it) => sum + (it?.stored ?? 0), 0)
  drawRing(now.ring, movedPartitions(before?.ring, now.ring), names, rounded(total))
  const of = (what) =>
    names.map((name) => ({
      name,
      colour: colourOf(name, names),
      value: rates.get(name)?.[what] ?? 0,
    }))
  charts.stored.add(of('stored'))
  charts.sent.add(of('sent'))
  const waits = waitedBetween(looks.at(-1 - waitLooks) ?? looks[0], now)
  charts.waited.add(
    [
      ['half of them', 0.5],
      ['99 of 100', 0.99],
    ].map(([name, share], i) => ({
      name,
      colour: i === 0 ? '#3f7ee8' : '#f08a24',
      value: (percentile(waits, share) ?? 0) * 1_000,
    })),
    true,
  )
  drawNodes(now, names, rates)
  const busiest = busiestOf(now, 5).map((it) => `${it.topic} ${rounded(it.perSecond)}/s`)
  document.querySelector('#busiest').textContent =
    busiest.length === 0 ? '' : `Busiest topics: ${busiest.join(', ')}`
}

function drawNodes({ nodes, ring }, names, rates) {
  const leads = (name) => ring.partitions.filter(({ actual }) => actual === name).length
  const head = [
    'Node',
    'Role',
    'State',
    'Leads',
    'Clients',
    'Topics',
    'Stored/s',
    'CPU',
    'Memory',
    'Disk free',
    'Clock',
    'Up',
    'Version',
  ]
  const body = nodes.map(({ name, role = 'data', state = 'active', vitals: it }) => {
    const rate = rates.get(name)
    const label = element(
      'span',
      {},
      element('span', { class: 'dot', fill: colourOf(name, names) }),
      name,
    )
    if (it === null) {
      const silent = element('span', { class: 'bad' }, 'does not answer')
      return [label, role, silent, ...Array.from({ length: head.length - 3 }, () => '')]
    }
    const aheadMs = Math.round(it.clockAheadMs)
    return [
      label,
      role,
      it.ready
        ? (it.reasons[0] ?? (state === 'active' ? 'ready' : state))
        : element('span', { class: 'bad' }, it.reasons.join('; ')),
      leads(name),
      it.sessions,
      it.topics,
      rate ? rounded(rate.stored) : '–',
      rate ? `${Math.round(rate.cpu * 100)} %` : '–',
      bytes(it.memoryBytes),
      bytes(it.diskFreeBytes),
      `${aheadMs < 0 ? '−' : aheadMs > 0 ? '+' : ''}${Math.abs(aheadMs)} ms`,
      duration(it.upMs),
      it.version,
    ]
  })
  rows(document.querySelector('#nodes'), head, body)
}

function note(event) {
  const list = document.querySelector('#events')
  const time = element('time', {}, new Date().toLocaleTimeString())
  list.prepend(element('li', {}, time, event))
  while (list.children.length > maxEvents) list.lastChild.remove()
}

/** The last figures stay when no new ones come, but must not pass for the present. */
function markOld(isOld) {
  const { classList } = document.querySelector('#live')
  if (classList.contains('old') === isOld) return
  classList.toggle('old', isOld)
  note(isOld ? 'The figures stand still: this page gets no new ones' : 'The figures go on')
}

function say(text, isWell) {
  const health = document.querySelector('#health')
  if (health.textContent !== text) health.textContent = text
  health.classList.toggle('bad', !isWell)
}

function rounded(n) {
  return n >= 100 ? Math.round(n).toLocaleString('en-US') : String(Math.round(n * 10) / 10)
}

function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  let unit = 0
  while (n >= 1024 && unit < units.length - 1) [n, unit] = [n / 1024, unit + 1]
  return `${n < 10 && unit > 0 ? n.toFixed(1) : Math.round(n)} ${units[unit]}`
}

function duration(ms) {
  const minutes = Math.floor(ms / 60_000)
  if (minutes < 1) return `${Math.floor(ms / 1_000)} s`
  if (minutes < 60) return `${minutes} min`
  return minutes < 2_880 ? `${Math.floor(minutes / 60)} h` : `${Math.floor(minutes / 1_440)} days`
}

/** One look after the other: a slow node must not gather requests. */
async function watch() {
  for (;;) {
    const began = performance.now()
    try {
      await look()
      markOld(false)
    } catch (error) {
      say(error.message, false)
      markOld(looks.length > 0)
    }
    await new Promise((go) => setTimeout(go, Math.max(0, everyMs - (performance.now() - began))))
  }
}

document.querySelector('#sign-in').addEventListener('click', signIn)
document.addEventListener('signed-in', () => showPeople(true))
document.addEventListener('signed-out', () => showPeople(false))
showPeople(isSignedIn())
void watch()
