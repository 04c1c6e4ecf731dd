import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'
import { loggedInPage, storage } from './page-sdk.ts'

const loggedIn = { app: { tinode: { disconnect: () => {} } } }

/** A page to which a link has led. `items`: what the browser has stored for all tabs. */
function pageWith(items: Record<string, string>, parts: object = {}) {
  const state = { hasLink: true, isLoadedAgain: false }
  const flotilla: any = { dropLink: () => (state.hasLink = false), ...parts }
  // As the window of Chromium, it calls listeners in the order in which they came.
  const window = Object.assign(new EventTarget(), {
    flotilla,
    flotillaPush: { loggedOut: () => {} },
    tinode: { Tinode: { prototype: {} } },
  })
  const mayLeave = () => window.dispatchEvent(new Event('beforeunload', { cancelable: true }))
  const localStorage = storage(items)
  runInNewContext(readFileSync(join(root, 'web/one-user.js'), 'utf8'), {
    window,
    localStorage,
    document: { body: { replaceChildren: () => {} } },
    history: { replaceState: () => {} },
    location: { reload: () => (state.isLoadedAgain = mayLeave()) },
    setTimeout: () => {},
  })
  const hear = async (type: string, fields: object) => {
    window.dispatchEvent(Object.assign(new Event(type), fields))
    await new Promise(setImmediate)
  }
  const hearOfLogout = () => {
    localStorage.removeItem('auth-token')
    return hear('storage', { key: 'auth-token', newValue: null })
  }
  return { flotilla, window, localStorage, state, mayLeave, hear, hearOfLogout }
}

test('an upload asks whether to leave the page, but not after a logout in another tab', async () => {
  const { window, mayLeave, hearOfLogout, state } = pageWith({ 'auth-token': '{}' })
  window.addEventListener('beforeunload', (event) => event.preventDefault()) // as `uploads.js` does
  expect(mayLeave()).toBe(false)
  await hearOfLogout()
  expect(state.isLoadedAgain).toBe(true)
})

test.for([
  ['the form to sign in', {}, false],
  ['a page that has logged in since', loggedIn, true],
] as const)('news of a logout reach %s', async ([, parts, isLoadedAgain]) => {
  const { hearOfLogout, state } = pageWith({}, parts)
  await hearOfLogout()
  expect(state.isLoadedAgain).toBe(isLoadedAgain)
})

test('a page that hears of a logout before all its scripts have come loads again', async () => {
  const { hearOfLogout, state } = pageWith({ 'auth-token': '{}' }, { dropLink: undefined })
  await hearOfLogout()
  expect(state.isLoadedAgain).toBe(true)
})

test('late news of a logout do not end the next login', async () => {
  const { localStorage, hear, state } = pageWith({}, loggedIn)
  localStorage.setItem('auth-token', '{}')
  await hear('storage', { key: 'auth-token', newValue: null })
  expect(state.isLoadedAgain).toBe(false)
})

test.for([
  ['the form to sign in', {}, 'usrAnn', { isLoadedAgain: true, hasLink: true }],
  ['the chats of its user', loggedIn, 'usrAnn', { isLoadedAgain: false, hasLink: true }],
  ['the chats of an earlier user', loggedIn, 'usrBen', { isLoadedAgain: true, hasLink: false }],
] as const)('the browser brings back %s', async ([, parts, user, outcome]) => {
  const { localStorage, hear, state } = pageWith({ 'kept-for': 'usrAnn' }, parts)
  await hear('pageshow', { persisted: false })
  expect(state.isLoadedAgain).toBe(false)
  localStorage.setItem('kept-for', user)
  await hear('pageshow', { persisted: true })
  expect(state).toEqual(outcome)
})

test.for([
  [504, 'Sign in with your new password.'],
  [403, 'You were logged out: wrong.'],
  [200, 'You were logged out: wrong.'],
] as const)('a token is refused after a new password has got %i', async ([code, why]) => {
  const kept = new Map<string, string>()
  const localStorage = {
    getItem: (name: string) => kept.get(name) ?? null,
    setItem: (name: string, value: string) => kept.set(name, value),
  }
  const { flotilla, tinode, answer } = loggedInPage(['one-user.js'], { localStorage }, { btoa })
  answer.code = code
  await Promise.allSettled([tinode.updateAccountBasic(null, 'ann', 'secret34')])
  flotilla.tokenRefused({ tinode, handleLogout: () => {} }, 't', 'wrong')
  expect(flotilla.whyLoggedOut()).toBe(why)
})

test.for([
  ['who has just come by a link', { hasJustCome: true }, true],
  ['who has loaded the page again', { hasJustCome: false }, false],
  ['who was logged in', { hasJustCome: true, ...loggedIn }, false],
] as const)('what a logout leaves of the chat of somebody %s', async ([, parts, hasLink]) => {
  const { flotilla, state } = pageWith({}, parts)
  await flotilla.loggedOut()
  expect(state).toEqual({ isLoadedAgain: true, hasLink })
})
