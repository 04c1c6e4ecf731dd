// Users, groups, reports and the audit log. All of it needs the admin token.
import { api, latestReports } from './api.js'
import { element, rows } from './page.js'

const found = document.querySelector('#found')
const answer = document.querySelector('#answer')
const find = document.querySelector('#find')
const buttons = [...document.querySelectorAll('[data-view]')]
let view = 'users'

/** Rows that are shown. More are found by a part of their name. */
const enough = 100

/** A page may be empty though others follow: each looks at some partitions. */
async function search(what) {
  const text = find.value
  const found = []
  let next = ''
  while (next !== null && found.length < enough) {
    const page = await api(`${what}?${new URLSearchParams({ text, after: next })}`)
    found.push(...page.found)
    next = page.next
  }
  return { found, next }
}

/** What each view shows: the heads and rows of its table, and a remark. */
const views = {
  async users() {
    const page = await search('users')
    const body = page.found.map((it) => [
      it.login || it.externalId || it.uid,
      it.name,
      state(it),
      date(it.created),
      element('span', {}, ...userActions(it)),
    ])
    return { heads: ['Login', 'Name', 'State', 'Since', ''], body, remark: more(page) }
  },
  async topics() {
    const page = await search('topics')
    const body = page.found.map((it) => [
      it.name || it.topic,
      it.topic,
      it.channel ? 'channel' : 'group',
      it.seq,
      date(it.touched),
      act('Delete', 'DELETE', `topics/${it.topic}`, `Delete ${it.name || it.topic} for everybody?`),
    ])
    const heads = ['Name', 'Id', 'Kind', 'Last number', 'Last change', '']
    return { heads, body, remark: more(page) }
  },
  async reports() {
    const { latest, count } = await latestReports(enough)
    const body = latest.map((it) => [date(it.ts), it.from, element('span', {}, textOf(it.content))])
    const older = count > enough ? `There are ${count}. "flotilla admin reports" shows all.` : ''
    const remark = count === 0 ? 'Nobody has reported anything.' : older
    return { heads: ['When', 'From', 'Report'], body, remark, endsInText: true }
  },
  async audit() {
    const month = new Date().toISOString().slice(0, 7)
    const entries = await api(`audit?month=${month}`)
    const body = entries.map((it) => [date(it.at), it.by, it.what, it.whom, it.detail ?? ''])
    const remark = entries.length === 0 ? 'Nobody has changed anything this month.' : ''
    return { heads: ['When', 'Who', 'Did', 'To', ''], body, remark }
  },
}

function userActions({ uid, login, state: is }) {
  const name = login || uid
  const path = `users/${uid}`
  if (is === 'del') return []
  return [
    is === 'susp'
      ? act('Resume', 'POST', `${path}/resume`)
      : act(
          'Suspend',
          'POST',
          `${path}/suspend`,
          `Suspend ${name}? They are logged out everywhere.`,
        ),
    act('Log out', 'POST', `${path}/log-out`),
    act('New password', 'POST', `${path}/password`, `Give ${name} a new password?`),
    act('Delete', 'DELETE', path, `Delete ${name} for ever?`),
  ]
}

function act(title, method, path, question) {
  const button = element('button', { type: 'button' }, title)
  button.addEventListener('click', async () => {
    if (question !== undefined && !confirm(question)) return
    button.disabled = true
    try {
      const done = await api(path, { method })
      const isSecret = done.password !== undefined
      await show()
      answer.textContent = isSecret
        ? `The new password of ${done.login}, shown only now: ${done.password}`
        : done.changed === false
          ? 'It was so already.'
          : 'Done.'
    } catch (error) {
      await show() // another administrator may have been quicker
      answer.textContent = error.message
    }
  })
  return button
}

/** How often something was asked for. An answer that comes behind a later question is not shown. */
let asked = 0

async function show() {
  const question = ++asked
  for (const button of buttons) button.setAttribute('aria-pressed', button.dataset.view === view)
  find.hidden = view !== 'users' && view !== 'topics'
  try {
    const { heads, body, remark, endsInText } = await views[view]()
    if (question !== asked) return
    rows(found, heads, body)
    if (endsInText)
      for (const row of found.querySelectorAll('td:last-child')) row.className = 'text'
    answer.textContent = remark
  } catch (error) {
    if (question === asked) answer.textContent = error.message
  }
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

/** Reports are what the apps sent: a text, or an object with one. */
function textOf(content) {
  if (typeof content === 'string') return content
  return typeof content?.txt === 'string' ? content.txt : JSON.stringify(content)
}

/** Shows the section. Called when somebody has signed in. */
export function people() {
  document.querySelector('#people').hidden = false
  document.querySelector('#sign-in').hidden = true
  void show()
}

for (const button of buttons)
  button.addEventListener('click', () => {
    view = button.dataset.view
    void show()
  })
let waiting
find.addEventListener('input', () => {
  clearTimeout(waiting)
  waiting = setTimeout(() => void show(), 250)
})
