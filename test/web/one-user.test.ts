import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'
import { loggedInPage } from './page-sdk.ts'

test('an upload asks whether to leave the page, but not after a logout in another tab', async () => {
  // As the window of Chromium, it calls listeners in the order in which they came.
  const window = Object.assign(new EventTarget(), {
    flotilla: {},
    tinode: { Tinode: { prototype: {} } },
  })
  const mayLeave = () => window.dispatchEvent(new Event('beforeunload', { cancelable: true }))
  const left = new Promise((resolve) => {
    runInNewContext(readFileSync(join(root, 'web/one-user.js'), 'utf8'), {
      window,
      localStorage: { getItem: () => null },
      document: { body: { replaceChildren: () => {} } },
      history: { replaceState: () => {} },
      location: { reload: () => resolve(mayLeave()) },
    })
  })
  window.addEventListener('beforeunload', (event) => event.preventDefault()) // as `uploads.js` does
  expect(mayLeave()).toBe(false)
  window.dispatchEvent(Object.assign(new Event('storage'), { key: 'auth-token', newValue: null }))
  expect(await left).toBe(true)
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
  ['who has just come by a link', 'navigate', undefined, { asked: 'grpA' }],
  ['who has loaded the page again', 'reload', undefined, null],
  ['who was logged in', 'navigate', { tinode: { disconnect: () => {} } }, null],
] as const)('what a logout leaves of the chat of somebody %s', async ([, type, app, left]) => {
  const history = {
    state: { asked: 'grpA' } as unknown,
    replaceState: (state: unknown) => (history.state = state),
  }
  const flotilla: any = { app }
  runInNewContext(readFileSync(join(root, 'web/one-user.js'), 'utf8'), {
    window: {
      addEventListener: () => {},
      flotilla,
      flotillaPush: { loggedOut: () => {} },
      tinode: { Tinode: { prototype: {} } },
    },
    performance: { getEntriesByType: () => [{ type }] },
    localStorage: { getItem: () => null, removeItem: () => {} },
    document: { body: { replaceChildren: () => {} } },
    location: { reload: () => {} },
    setTimeout: () => {},
    history,
  })
  await flotilla.loggedOut()
  expect(history.state).toEqual(left)
})
