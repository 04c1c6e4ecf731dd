import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'
import { loggedInPage } from './page-sdk.ts'

/** How many dialogs a page shows after a request. `fate`: the code of its answer, or the connection breaks. */
async function dialogsAfter(ask: (tinode: any) => Promise<unknown>, fate: number | 'breaks') {
  const { tinode, flotilla, answer } = loggedInPage(['unanswered.js'], {}, { btoa })
  let dialogs = 0
  flotilla.showAlert = () => dialogs++
  const line = tinode._connection
  line.isConnected = () => fate !== 'breaks'
  line.connect = () => Promise.reject(new Event('error'))
  if (fate === 'breaks') line.sendText = () => line.onDisconnect(new Error('broken'))
  else answer.code = fate
  const [{ status }] = await Promise.allSettled([ask(tinode)])
  expect(status).toBe(fate === 200 ? 'fulfilled' : 'rejected')
  return dialogs
}

test.for<[string, ...unknown[]]>([
  ['createAccountBasic', 'ann', 'secret12'],
  ['loginBasic', 'ann', 'secret12'],
  ['updateAccountBasic', null, 'ann', 'secret34'],
  ['requestResetAuthSecret', 'basic', 'email', 'ann@example.org'],
  ['subscribe', 'new1'],
  ['setMeta', 'grpA', { sub: { user: 'usrBen' } }],
  ['delMessages', 'grpA', [{ low: 1 }]],
  ['delSubscription', 'grpA', 'usrBen'],
  ['delTopic', 'grpA'],
  ['delCredential', 'email', 'ann@example.org'],
  ['delCurrentUser'],
  ['leave', 'grpA', true],
])('the page says so if nobody knows whether %s has worked', async ([method, ...args]) => {
  const fates = ['breaks', 504, 403, 200] as const
  const dialogs = fates.map((fate) => dialogsAfter((tinode) => tinode[method](...args), fate))
  expect(await Promise.all(dialogs)).toEqual([1, 1, 0, 0])
})

test.for<[string, ...unknown[]]>([
  ['loginToken', 't'],
  ['subscribe', 'grpA'],
  ['leave', 'grpA', false],
  ['setMeta', 'fnd', { desc: { public: 'ben' } }],
])('it says nothing of a %s that changes nothing', async ([method, ...args]) => {
  expect(await dialogsAfter((tinode) => tinode[method](...args), 'breaks')).toBe(0)
})

test('nor of a reaction: the page shows whether it is there', async () => {
  const react = (tinode: any) => tinode.setMeta('grpA', { react: { seq: 1, val: '👍' } })
  expect(await dialogsAfter(react, 'breaks')).toBe(0)
})

test('so it does if a form finds its node gone', async () => {
  const signUp = (tinode: any) => tinode.connect().then(() => tinode.createAccountBasic('ann'))
  expect(await dialogsAfter(signUp, 'breaks')).toBe(1)
})

test('the page loads the script, and the app lends it its dialog', () => {
  const built = (file: string) => readFileSync(join(root, 'dist/web', file), 'utf8')
  expect(built('index.html')).toContain('umd/unanswered.js')
  expect(built('umd/unanswered.js')).toContain('flotilla.showAlert(')
  expect(built('umd/index.prod.js').includes('flotilla.showAlert=')).toBe(true)
})
