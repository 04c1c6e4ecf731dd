import { expect, test } from 'vitest'
import { appMethod, loggedInPage } from './page-sdk.ts'

function pageAt(hash: string) {
  const location = { hash, replace: (address: string) => (location.hash = address) }
  const page = loggedInPage(['sign-in.js'], {
    location,
    history: {
      replaceState: (_: unknown, __: string, address: string) => location.replace(address),
    },
    localStorage: { getItem: () => 'true' },
    document: {},
    MutationObserver: class {
      observe() {}
    },
  })
  return { ...page, location }
}

test.for([
  ['#cred/grpA?method=email&code=123456', '#/grpA'],
  ['#cred/grpA?method=email&token=AAAA', '#/grpA'],
  ['#/grpA?info=info', '#/grpA?info=info'],
] as const)('what has proved an address does not stay in %s', ([before, after]) => {
  expect(pageAt(before).flotilla.withoutCode()).toBe(after)
})

test.for([
  ['#register', '#/'],
  ['#cred?method=email', '#/'],
  ['#cred?method=email&token=AAAA', '#/'],
  ['#cred?method=email&code=123456', '#cred?method=email&code=123456'], // for a further address
] as const)('who is logged in and comes to %s is at %s', ([before, after]) => {
  const { window, location } = pageAt(before)
  window.dispatchEvent(new Event('hashchange'))
  expect(location.hash).toBe(after)
})

test.for([
  ['#/grpA', '#'],
  ['#contacts/grpA', '#'],
  ['#register/grpA', '#register'],
  ['#cred/grpA?method=email', '#cred?method=email'],
] as const)('until the login the chat of %s waits outside the address', ([before, after]) => {
  const { flotilla, location } = pageAt(before)
  const state = {}
  const app = { setState: (change: object) => Object.assign(state, change) }
  expect(flotilla.putsLinkAside(app)).toBe(false)
  flotilla.app = undefined
  expect(flotilla.putsLinkAside(app)).toBe(true)
  expect([state, location.hash]).toEqual([{ requestedTopic: 'grpA' }, after])
})

test('after a reload, who enters their code is told to sign in', () => {
  const { flotilla, said } = pageAt('#cred?method=email')
  const doLogin = appMethod('doLogin', { flotilla, gi: { A: { navigateTo: () => {} } } })
  const tinode = { isAuthenticated: () => false, getAuthToken: () => null }
  const app = { ...flotilla.app, tinode, setState: () => {} }
  doLogin.call(app, null, null, undefined, {})
  expect(said).toEqual([])
  doLogin.call(app, null, null, undefined, { meth: 'email', resp: '123456' })
  expect(said).toEqual(['Sign in to finish. Your code is checked then.'])
})

test('a wrong code for a further address leaves the form, which would send it again at each key', async () => {
  const { flotilla, tinode, answer, said } = pageAt('#cred?method=email&code=111111')
  const state = { credCode: '111111' }
  const app = { ...flotilla.app, setState: (change: object) => Object.assign(state, change) }
  await tinode.getMeTopic().subscribe()
  answer.code = 406
  appMethod('handleValidateCredentialsRequest').call(app, 'email', state.credCode)
  await expect.poll(() => said, { interval: 1 }).toHaveLength(1)
  expect(state.credCode).toBeUndefined()
})
