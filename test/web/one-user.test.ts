import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'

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
