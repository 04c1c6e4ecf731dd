// Users, groups, reports and the audit log. All of it needs the admin token.
import { api, latestReports, mostOfUser, searchPages } from './api.js'
import { element, rows } from './page.js'
import { reportText } from './report-text.js'

const found = document.querySelector('#found')
const answer = document.querySelector('#answer')
/** What came of the last changes, a line for each. No answer replaces one: it may be a password. */
const outcome = document.querySelector('#outcome')
const find = document.querySelector('#find')
const buttons = [...document.querySelectorAll('[data-view]')]
let view = 'users'

/** Rows that are shown. More are found by a part of their name. */
const enough = 100
/** The last number of a group with a row that cannot be parsed. */
const unknownSeq = -1

/** What each view shows: the heads and rows of its table, and a remark. */
const views = {
  async users(signal) {
    const page = await searchPages('users', find.value, enough, signal)
    const body = page.found.map((it) => [
      it.uid, // reports and the audit log name users by it, and anybody may take another's as a name
      clipped(it.login || it.externalId || ''),
      clipped(it.name),
      state(it),
      date(it.created),
      element('span', {}, ...userActions(it)),
    ])
    return { heads: ['Id', 'Login', 'Name', 'State', 'Since', ''], body, remark: more(page) }
  },
  async topics(signal) {
    const page = await searchPages('topics', find.value, enough, signal)
    const body = page.found.map((it) => [
      clipped(it.name || it.topic),
      it.topic,
      ...(it.seq === unknownSeq
        ? [element('span', { class: 'bad' }, 'cannot be read'), '–', '–']
        : [it.channel ? 'channel' : 'group', it.seq, date(it.touched)]),
      // The id comes first: anybody may choose any name.
      act(
        'Delete',
        it.topic,
        'DELETE',
        `topics/${it.topic}`,
        `Delete ${it.topic} for everybody?\n\n${it.name}`,
      ),
    ])
    const heads = ['Name', 'Id', 'Kind', 'Last number', 'Last change', '']
    return { heads, body, remark: more(page) }
  },
  async reports(signal) {
    const { latest, count, isAll, busiest } = await latestReports(enough, signal)
    const body = latest.map((it) => [
      date(it.ts),
      it.from,
      element('bdi', {}, reportText(it.content)),
    ])
    const [user, sent] = busiest
    const flood = sent > mostOfUser ? `, ${sent} of them from ${user}` : ''
    const read = isAll ? `There are ${count}` : `Only the first and the last were read: ${count}`
    const all = `${read}${flood}. "flotilla admin reports" reads all.`
    const older = count > latest.length || !isAll ? all : ''
    const remark = count === 0 ? 'Nobody has reported anything.' : older
    return { heads: ['When', 'From', 'Report'], body, remark, endsInText: true }
  },
  async audit(signal) {
    // The log is kept by the months of UTC. The present one may be a minute old.
    const month = monthOf(Date.now())
    const entries = await api(`audit?month=${month}`, { signal })
    if (entries.length < enough) {
      const before = await api(`audit?month=${monthOf(Date.parse(month) - 1)}`, { signal })
      entries.push(...before.slice(0, enough - entries.length))
    }
    const body = entries.map((it) => [
      date(it.at),
      clipped(it.by),
      it.what,
      clipped(it.whom),
      element('bdi', {}, it.detail ?? ''),
    ])
    const latest = `These are the latest ${entries.length}. "flotilla admin audit" shows all of a month.`
    const older = entries.length >= enough ? latest : ''
    const nothing = 'Nobody has changed anything in this month or the one before.'
    const remark = entries.length === 0 ? nothing : older
    return { heads: ['When', 'Who', 'Did', 'To', ''], body, remark, endsInText: true }
  },
}

function monthOf(ms) {
  return new Date(ms).toISOString().slice(0, 7)
}

function userActions({ uid, login, externalId, level, state: is }) {
  if (is === 'del') return []
  const name = login || externalId ? `${login || externalId} (${uid})` : uid
  const path = `users/${uid}`
  const forGood = level === 'anon' ? ' They are anonymous, and cannot come back.' : ''
  const suspend = `Suspend ${name}? They are logged out everywhere.${forGood}`
  return [
    is === 'susp'
      ? act('Resume', name, 'POST', `${path}/resume`, `Resume ${name}?`)
      : act('Suspend', name, 'POST', `${path}/suspend`, suspend),
    act('Log out', name, 'POST', `${path}/log-out`, `Log out ${name} everywhere?${forGood}`),
    act('New password', name, 'POST', `${path}/password`, `Give ${name} a new password?`),
    act('Delete', name, 'DELETE', path, `Delete ${name} for ever?`),
  ]
}

/** Each change is asked about first. Rows move when lines appear above them, so a click may hit the button of a neighbour. */
function act(title, whom, method, path, question) {
  const button = element('button', { type: 'button' }, title)
  button.addEventListener('click', async () => {
    if (!confirm(question)) return
    button.disabled = true
    clearOutcome()
    const says = await api(path, { method }).then(done, (error) => [error.message])
    outcome.append(element('div', {}, `${title} ${whom}: `, ...says))
    outcome.focus() // that brings it into view, and the button is about to go
    await show() // also after a refusal: another administrator may have been quicker
  })
  return button
}

function done({ login, password, changed }) {
  if (password === undefined) return [changed === false ? 'It was so already.' : 'Done.']
  const hide = element('button', { type: 'button' }, 'Hide')
  hide.addEventListener('click', () => hide.parentElement.remove())
  return [`The password of ${login}, shown only now: ${password} `, hide]
}

/** A line with a password stays until its own button hides it. */
function clearOutcome() {
  for (const line of [...outcome.children]) if (!line.querySelector('button')) line.remove()
}

/** A later question ends the one before, which may have many pages to go. Its answer is not shown. */
let asking = new AbortController()

async function show() {
  asking.abort()
  asking = new AbortController()
  const { signal } = asking
  for (const button of buttons) button.setAttribute('aria-pressed', button.dataset.view === view)
  find.hidden = view !== 'users' && view !== 'topics'
  try {
    const { heads, body, remark, endsInText } = await views[view](signal)
    if (signal.aborted) return
    rows(found, heads, body)
    if (endsInText)
      for (const row of found.querySelectorAll('td:last-child')) row.className = 'text'
    answer.textContent = remark
  } catch (error) {
    if (signal.aborted) return
    found.replaceChildren()
    answer.textContent = error.message
  }
}

/** No row of before stays while the node is asked: it would pass for the answer, and its buttons would still work. */
function showAnew() {
  found.replaceChildren()
  answer.textContent = 'Loading…'
  void show()
}

function openView(name) {
  view = name
  clearOutcome()
  showAnew()
}

function more({ found: these, next }) {
  if (these.length === 0) return 'Nothing found.'
  return next === null ? '' : 'There are more: search for a part of the name.'
}

function state({ state: is, level }) {
  if (is === 'del') return 'deleted'
  if (is === 'susp') return element('span', { class: 'bad' }, 'suspended')
  return level === 'root' ? 'administrator' : 'active'
}

function date(ms) {
  return new Date(ms).toLocaleString()
}

/** A name that somebody chose. However long it is, and in whichever direction it runs, it keeps to its column. */
function clipped(name) {
  return element('bdi', { class: 'clipped', title: name }, name)
}

/** Shows this section to whoever is signed in, and to others the button for that. */
export function showPeople(isSignedIn) {
  document.querySelector('#people').hidden = !isSignedIn
  document.querySelector('#sign-in').hidden = isSignedIn
  if (isSignedIn) openView(view)
}

for (const button of buttons) button.addEventListener('click', () => openView(button.dataset.view))
let waiting
find.addEventListener('input', () => {
  clearTimeout(waiting)
  waiting = setTimeout(showAnew, 250)
})
