import { join } from 'node:path'
import type { Browser, Page, Route } from 'playwright-core'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { hasBrowser, openBrowser } from './browser.ts'
import { dist, until } from './cluster.ts'

const user = { name: '', state: 'ok', level: 'auth', created: 0 }
const users = [
  { ...user, uid: 'usrA', login: 'ann' },
  { ...user, uid: 'usrB', login: 'ben', name: 'usrA' },
  { ...user, uid: 'usrC', login: 'cem', state: 'susp' },
  { ...user, uid: 'usrG', login: '', name: 'Guest', level: 'anon' },
]
const answers: Record<string, unknown> = {
  '/v1/vitals': { nodes: [{ name: 'n1', vitals: null }] },
  '/v1/ring': { version: 0, partitions: [] },
  '/v1/status': { cluster: { name: 'test' } },
  '/v1/users': { found: users, next: null },
}

describe.runIf(hasBrowser)('the console, with answers in place of a cluster', () => {
  let browser: Browser
  let page: Page
  /** Requests that `answers` does not have. They wait for the test. */
  let held: Route[]
  const row = (text: string) => page.locator('#found tr', { hasText: text })
  const click = (text: string, name: string) => row(text).getByRole('button', { name }).click()

  beforeAll(async () => void (browser = await openBrowser()))
  afterAll(() => browser.close())
  afterEach(() => page.close())
  beforeEach(async () => {
    held = []
    page = await browser.newPage()
    await page.addInitScript(`sessionStorage.setItem('flotilla-admin-token', 'token')`)
    await page.route('**', (route) => {
      const { pathname } = new URL(route.request().url())
      if (!pathname.startsWith('/v1/'))
        return route.fulfill({ path: join(dist, 'console', pathname) })
      return pathname in answers ? route.fulfill({ json: answers[pathname] }) : held.push(route)
    })
    await page.goto('http://127.0.0.1/index.html')
    await row('ann').waitFor()
  })

  test('changes nothing before it has asked, and says whom it is about', async () => {
    const questions: string[] = []
    page.on('dialog', (dialog) => {
      questions.push(dialog.message())
      void dialog.dismiss()
    })
    await click('ann', 'Log out')
    await click('cem', 'Resume')
    await click('Guest', 'Log out')
    await click('Guest', 'Suspend')
    expect(questions).toEqual([
      'Log out ann (usrA) everywhere?',
      'Resume cem (usrC)?',
      expect.stringMatching(/usrG.*cannot come back/),
      expect.stringMatching(/usrG.*cannot come back/),
    ])
    expect(held).toEqual([])
  })

  test('keeps a new password when the answer to an earlier change comes behind it', async () => {
    page.on('dialog', (dialog) => void dialog.accept())
    await click('ben', 'Suspend')
    await click('ann', 'New password')
    await (await until('both', () => held[1])).fulfill({ json: { login: 'ann', password: 'p4ss' } })
    await page.getByText('p4ss').waitFor()
    await held[0]!.fulfill({ json: { changed: true } })
    await page.getByText('Done.').waitFor()
    const said = await page.locator('#outcome').innerText()
    expect(said).toContain('p4ss')
    expect(said).toContain('Suspend ben (usrB): Done.')
  })

  test('keeps a new password through other changes and views, until it is hidden', async () => {
    page.on('dialog', (dialog) => void dialog.accept())
    const said = () => page.locator('#outcome').innerText()
    await click('ann', 'New password')
    await (await until('it', () => held[0])).fulfill({ json: { login: 'ann', password: 'p4ss' } })
    await page.getByText('p4ss').waitFor()
    await click('ben', 'Suspend')
    await (await until('it', () => held[1])).fulfill({ json: { changed: true } })
    await page.getByText('Done.').waitFor()
    await page.getByRole('button', { name: 'Reports' }).click()
    expect(await said()).toContain('p4ss')
    await page.getByRole('button', { name: 'Hide' }).click()
    expect(await said()).toBe('')
  })

  test('makes up no number and no date for a group that cannot be read', async () => {
    await page.getByRole('button', { name: 'Groups' }).click()
    const found = [{ topic: 'grpA', name: '', channel: false, seq: -1, touched: 0 }]
    await (await until('the question', () => held[0])).fulfill({ json: { found, next: null } })
    await row('grpA').waitFor()
    const cells = await row('grpA').locator('td').allInnerTexts()
    expect(cells).toEqual(['grpA', 'grpA', 'cannot be read', '–', '–', 'Delete'])
  })

  test('shows a node that is ready as draining, if it is', async () => {
    const vitals = { ready: true, reasons: [], upMs: 1, requests: { bounds: [], counts: [0] } }
    const nodes = [{ name: 'n1', state: 'draining', vitals }]
    await page.route('**/v1/vitals', (route) => route.fulfill({ json: { nodes } }))
    await page.locator('#health', { hasText: 'is well' }).waitFor()
    expect(await page.locator('#nodes td').nth(2).innerText()).toBe('draining')
  })

  test('shows the id of each user, which a name may imitate', async () => {
    const first = await page.locator('#found td:first-child').allInnerTexts()
    expect(first).toEqual(['usrA', 'usrB', 'usrC', 'usrG'])
  })

  test('takes the rows away when a search begins, and gives the search up for another view', async () => {
    await page.route('**/v1/users?*', (route) => held.push(route))
    await page.locator('#find').fill('dora')
    const search = await until('the search', () => held[0])
    expect(await row('ann').count()).toBe(0)
    await page.getByRole('button', { name: 'Reports' }).click()
    await until('the question for reports', () => held[1])
    await search.fulfill({ json: { found: [], next: '2 ' } })
    for (let looks = 0; looks < 2; looks++) await page.waitForResponse('**/v1/vitals')
    expect(held).toHaveLength(2)
  })

  test('signs in with a node that has no majority', async () => {
    await page.route(/v1\/(?!vitals|ring|status)/, (route) => {
      if (route.request().headers()['authorization'] !== 'Bearer new')
        return route.fulfill({ status: 401 })
      // Of all that needs the token, a node knows only this by itself.
      const isKnown = route.request().url().endsWith('/deliveries')
      return route.fulfill({ status: isKnown ? 200 : 503, json: { says: 'nobody leads' } })
    })
    await page.getByRole('button', { name: 'Users' }).click()
    await page.locator('#token').fill('new')
    await page.locator('#token').press('Enter')
    await page.getByText('nobody leads').waitFor()
    expect(await page.locator('#login').isVisible()).toBe(false)
  })

  test('marks its figures as old while the node does not answer', async () => {
    const opacity = () =>
      page.evaluate(`getComputedStyle(document.querySelector('.nodes')).opacity`)
    await page.locator('#cluster', { hasText: 'test' }).waitFor()
    await page.route('**/v1/vitals', (route) => route.abort())
    await page.locator('#health', { hasText: 'This node does not answer' }).waitFor()
    expect(await opacity()).not.toBe('1')
    await page.unroute('**/v1/vitals')
    await page.locator('#health', { hasText: 'n1 does not answer' }).waitFor()
    expect(await opacity()).toBe('1')
    expect(await page.locator('#events li').allInnerTexts()).toEqual([
      expect.stringContaining('go on'),
      expect.stringContaining('stand still'),
    ])
  })

  test('keeps a long report from pushing the others out of sight', async () => {
    await page.getByRole('button', { name: 'Reports' }).click()
    const messages = [{ ts: 0, from: 'usrLong', content: 'word '.repeat(2_000) }]
    await (await until('the question', () => held[0])).fulfill({ json: { messages, next: null } })
    expect((await row('usrLong').boundingBox())!.height).toBeLessThan(200)
  })
})
