import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { hasBrowser, newAccount, openBrowser, Visitor } from './browser.ts'
import { TestCluster } from './cluster.ts'

let browser: Browser
beforeAll(async () => {
  if (hasBrowser) browser = await openBrowser()
})
afterAll(() => browser?.close())

test.runIf(hasBrowser)(
  'people make an account with an invitation, and find their chats after a reload',
  { retry: 2, timeout: 120_000 },
  async () => {
    await using cluster = await TestCluster.start(1, { 'sign-up': 'invitation' })
    await using page = await browser.newPage()
    await page.goto(`http://${cluster.nodes[0]!.client}/`)
    const forgotten = page.getByText('Forgot password?')
    await forgotten.waitFor({ state: 'hidden' }) // nothing here can send codes
    await page.getByRole('button', { name: 'Create account' }).click()
    await page.getByPlaceholder('Login').fill('ann')
    await page.getByPlaceholder('Password').fill('short')
    await page.getByPlaceholder(/Full name/).fill('Ann')
    const { out } = await cluster.flotilla('invite', 'new', '--json')
    await page.getByPlaceholder('Invitation').fill(JSON.parse(out).code)
    await page.getByRole('button', { name: 'Sign up' }).click()
    await page.getByText('A password has at least 6 characters').waitFor()
    await page.getByPlaceholder('Password').fill('secret12')
    await page.getByPlaceholder('Login').focus() // the app takes a password when its field is left
    await page.getByRole('button', { name: 'Sign up' }).click()
    const chats = page.locator('#side-caption-panel').getByText('Ann', { exact: true })
    await chats.waitFor()
    await page.getByText('Find a friend with the button above.').waitFor()
    await page.goBack()
    await chats.waitFor()
    expect(await page.getByRole('button', { name: 'Sign up' }).count()).toBe(0)
    // Whoever comes back is not asked who they are, not even for a moment.
    await page.addInitScript(`new MutationObserver(() => {
        if (document.getElementById('login-form') !== null) window.wasAsked = true
      }).observe(document, { childList: true, subtree: true })`)
    await page.reload()
    await chats.waitFor()
    expect(await page.evaluate('window.wasAsked')).toBeUndefined()
    // Unless the node does not know them any more.
    const login = { token: 'AAAA', expires: '2099-01-01T00:00:00.000Z' }
    await page.evaluate(`{
        const { _db: store } = flotilla.app.tinode
        void store.updTopic({ name: 'slf' })
        void store.addMessage({ topic: 'slf', seq: 0xfffffff, ts: new Date(), content: 'Unsent.' })
        localStorage.setItem('auth-token', '${JSON.stringify(login)}')
        store.readMessages('slf')
      }`)
    await page.reload()
    await page.getByText(/^You were logged out: .+ have been dropped/).waitFor()
    await page.getByRole('button', { name: 'Sign in' }).waitFor()
  },
)

test.runIf(hasBrowser)(
  'people make an account with an invitation and an e-mail address, which they prove',
  { retry: 2, timeout: 120_000 },
  async () => {
    await using cluster = await TestCluster.start(1, {
      'sign-up': 'invitation',
      'required-credentials': ['email'],
      'debug-code': 123_456,
    })
    await using page = await browser.newPage()
    await page.goto(`http://${cluster.nodes[0]!.client}/`)
    await page.getByRole('button', { name: 'Create account' }).waitFor()
    await page.evaluate(`location.hash = '#/slf'`) // a link
    await page.waitForURL(/#$/)
    await page.getByRole('button', { name: 'Create account' }).click()
    await page.getByPlaceholder('Login').fill('ann')
    await page.getByPlaceholder('Password').fill('secret12')
    await page.getByPlaceholder(/Full name/).fill('Ann')
    await page.getByPlaceholder(/Email/).fill('ann@example.org')
    const { out } = await cluster.flotilla('invite', 'new', '--json')
    await page.getByPlaceholder('Invitation').fill(JSON.parse(out).code)
    await page.getByRole('button', { name: 'Sign up' }).click()
    await page.getByPlaceholder('Numbers only').fill('654321')
    expect(page.url()).not.toContain('token')
    await page.getByRole('button', { name: 'Confirm' }).click()
    await page.getByText('Code does not match').waitFor()
    expect(page.url()).not.toContain('token')
    await page.getByPlaceholder('Numbers only').fill('123456')
    await page.getByRole('button', { name: 'Confirm' }).click()
    await page.locator('#side-caption-panel').getByText('Ann', { exact: true }).waitFor()
    await page.locator('#send-message-input').waitFor()
    expect(page.url()).not.toContain('token')
  },
)

test.runIf(hasBrowser)(
  'people who share a browser get nothing of each other, in any of its tabs',
  { retry: 2, timeout: 200_000 },
  async () => {
    await using cluster = await TestCluster.start(1)
    const address = cluster.nodes[0]!.client
    const ben = await newAccount(address, 'Ben')
    const heard: string[] = []
    ben.onData = ({ content }) => heard.push(content)
    const first = await Visitor.signUp(browser, address, 'Cat')
    await using _profile = first.page.context()
    await first.find('ben', 'Ben')
    await first.say('I am Cat.')
    const topic = await first.page.evaluate<string>('flotilla.app.tinode.getCurrentUserID()')
    await ben.must({ sub: { topic } })
    await ben.publish(topic, 'Only for Cat.')
    await first.sees('Only for Cat.')

    // A logout leaves nothing in the page, and ends the other tabs.
    const second = await first.newTab()
    await second.open('Ben')
    await first.logOut()
    await second.button('Sign in').waitFor()
    for (const { page } of [first, second]) expect(await page.content()).not.toContain('for Cat')

    /** A message as the page keeps it while there is no connection. */
    const leaveWaiting = async (content: string): Promise<void> => {
      await second.page.evaluate(`{
        const { tinode, state } = flotilla.app
        const [topic, from] = [state.topicSelected, tinode.getCurrentUserID()]
        void tinode._db.addMessage({ topic, from, seq: 0xfffffff, ts: new Date(), content: '${content}' })
      }`)
      expect(await second.stored()).toContain(content)
    }
    // What waits since 0.3.7, which named no user, is sent.
    await second.signIn('cat')
    await second.open('Ben')
    await second.sees('Only for Cat.')
    await leaveWaiting('From before the upgrade.')
    await second.page.evaluate(`localStorage.removeItem('kept-for')`)
    await second.page.reload()
    await expect.poll(() => heard, { timeout: 40_000 }).toContain('From before the upgrade.')
    ben.close()

    // Cat does not log out, and Ben signs in at the form that was open all the time.
    await leaveWaiting('Never sent.')
    await first.signIn('ben')
    await second.page.locator('#side-caption-panel').getByText('Ben', { exact: true }).waitFor()
    await first.page.reload()
    await first.page.locator('.contact-box li', { hasText: 'Cat' }).waitFor()
    expect(await first.page.locator('.contact-box li').count()).toBe(1)
    expect(await first.stored()).toBe('[]')
  },
)
