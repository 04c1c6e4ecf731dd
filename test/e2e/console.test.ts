import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Page, Route } from 'playwright-core'
import { expect, test } from 'vitest'
import { hasBrowser, openBrowser } from './browser.ts'
import { runProgram, TestCluster, until } from './cluster.ts'
import { RawClient } from './raw-client.ts'

/** `npm run pictures` sets it: where pictures for the documentation go. */
const pictures = process.env['FLOTILLA_PICTURES']

test.runIf(hasBrowser)(
  'the console shows a killed node and who takes over, and lets a signed-in operator suspend a user',
  { retry: 2, timeout: 180_000 },
  async () => {
    await using cluster = await TestCluster.start(3, {}, 64)
    const [first, second, third] = cluster.nodes
    const browser = await openBrowser()
    // On a busy machine, a new cluster of 64 partitions refuses new accounts for a while.
    const talk = async (address: string, name: string) =>
      new Talk(await until(name, () => RawClient.signUp(address, name), 60_000))
    const talks = [
      await talk(first!.client, 'ann'),
      await talk(second!.client, 'ben'),
      await talk(third!.client, 'cem'),
    ]
    try {
      const page = await browser.newPage({ viewport: { width: 1_180, height: 780 } })
      const complaints: string[] = []
      page.on('pageerror', ({ message }) => void complaints.push(message))
      await page.goto(`http://${first!.admin}/`)
      await page.getByText('All 3 nodes are well').waitFor()
      await page
        .locator('#nodes td', { hasText: /^[1-9][\d,.]*$/ })
        .first()
        .waitFor()
      if (pictures !== undefined) await page.waitForTimeout(25_000)
      await cluster.stop(2, 'SIGKILL')
      await page.locator('#health', { hasText: 'n3 does not answer' }).waitFor()
      await page.locator('#events', { hasText: /instead of n3|without a leader/ }).waitFor()
      if (pictures !== undefined) {
        await page.waitForTimeout(12_000)
        mkdirSync(pictures, { recursive: true })
        await page.screenshot({ path: join(pictures, 'console.png') })
      }

      await page.getByRole('button', { name: 'Sign in' }).first().click()
      await signIn(page, 'a guess')
      await page.getByText('do not accept this token').waitFor()
      const { out } = await runProgram(
        'admin',
        'token',
        '--config',
        join(cluster.dir, 'cluster.json'),
      )
      await signIn(page, out.trim())
      page.on('dialog', (dialog) => void dialog.accept())
      const ben = page.locator('#found tr', { hasText: 'ben' })
      await ben.getByRole('button', { name: 'Suspend' }).click()
      await ben.getByText('suspended').waitFor()
      expect(await page.evaluate('document.activeElement.textContent')).toMatch(
        /^Suspend ben \(usr[\w-]+\): Done\.$/,
      )

      // Another administrator has deleted Cem meanwhile.
      const cem = page.locator('#found tr', { hasText: 'cem' })
      await cem.waitFor()
      await runProgram(
        'users',
        'delete',
        'cem',
        '--yes',
        '--config',
        join(cluster.dir, 'cluster.json'),
      )
      await cem.getByRole('button', { name: 'Suspend' }).click()
      await page.getByText('the account was deleted').waitFor()
      await cem.waitFor({ state: 'detached' })
      // A later question breaks off the one before, and that shows as no failure.
      let held: Route | undefined
      await page.route('**/v1/topics*', (route) => void (held = route), { times: 1 })
      await page.getByRole('button', { name: 'Groups' }).click()
      const groups = await until('the question', () => held)
      expect.soft(await ben.count()).toBe(0)
      await page.getByRole('button', { name: 'Users' }).click()
      await ben.waitFor()
      const failure = await until('its end', () => groups.request().failure() ?? undefined)
      expect(failure.errorText).toContain('ABORTED')
      expect(await ben.isVisible()).toBe(true)
      await showsWhatPeopleWrote(page)
      await showsTheMonthBefore(page)
      await asksForTheTokenAgain(page, out.trim())
      await asksOnceFromElsewhere(page, out.trim())
      expect(complaints).toEqual([])
    } finally {
      for (const talk of talks) talk.end()
      await browser.close()
    }
  },
)

async function signIn(page: Page, token: string): Promise<void> {
  await page.locator('#token').fill(token)
  await page.locator('#token').press('Enter')
}

/** Opens a tab, whose next question gets this answer in place of the node's. */
async function openTab(page: Page, name: string, json: unknown, status = 200): Promise<void> {
  const questions = /\/v1\/(users|topics|audit)/
  await page.route(questions, (route) => route.fulfill({ status, json }), { times: 1 })
  await page.getByRole('button', { name }).click()
}

async function showsWhatPeopleWrote(page: Page): Promise<void> {
  const content = { txt: '', ent: [{ data: { val: { action: 'report', target: 'usrX' } } }] }
  await openTab(page, 'Reports', { messages: [{ ts: 0, from: 'usrA', content }], next: null })
  expect.soft(await page.locator('#found tr', { hasText: 'usrA' }).innerText()).toContain('usrX')

  const entry = { at: 0, by: 'chief', what: 'suspend', whom: 'usrX' }
  await openTab(page, 'Who did what', Array(100).fill(entry))
  await page.getByText('chief').first().waitFor()
  expect.soft(await page.locator('#answer').textContent()).toContain('flotilla admin audit')

  const group = { topic: 'grpWide', name: 'W'.repeat(256), seq: 1, touched: 0 }
  await openTab(page, 'Groups', { found: [group], next: null })
  const button = page.locator('#found tr', { hasText: 'grpWide' }).getByRole('button')
  expect.soft((await button.boundingBox())!.x).toBeLessThan(page.viewportSize()!.width)
  const [question] = await Promise.all([page.waitForEvent('dialog'), button.click()])
  expect.soft(question.message()).toContain('grpWide')
  await button.waitFor({ state: 'detached' })

  await openTab(page, 'Groups', { says: 'no majority' }, 503)
  await page.getByText('no majority').waitFor()
  expect.soft(await page.locator('#found tr').count()).toBe(0)
}

/** The audit log is kept by months, and one has just begun. */
async function showsTheMonthBefore(page: Page): Promise<void> {
  const json = [{ at: 0, by: 'last year', what: 'suspend', whom: 'usrX' }]
  await page.route(/audit\?month=2024-12/, (route) => route.fulfill({ json }))
  await page.evaluate(`realNow = Date.now; Date.now = () => Date.parse('2025-01-01T00:01Z')`)
  await page.getByRole('button', { name: 'Who did what' }).click()
  await page.getByText('last year').waitFor()
  await page.evaluate('void (Date.now = realNow)')
}

async function asksForTheTokenAgain(page: Page, token: string): Promise<void> {
  await page.evaluate(`sessionStorage.setItem('flotilla-admin-token', 'of the secret before')`)
  await page.getByRole('button', { name: 'Users' }).click()
  await signIn(page, 'no header holds this…')
  await page.locator('#wrong', { hasText: 'do not accept this token' }).waitFor()
  await signIn(page, token)
  await page.locator('#found tr', { hasText: 'ben' }).waitFor()
}

async function asksOnceFromElsewhere(page: Page, token: string): Promise<void> {
  await page.evaluate('sessionStorage.clear()')
  await page.setExtraHTTPHeaders({ via: 'a proxy' })
  await page.reload()
  await page.getByRole('button', { name: 'Cancel' }).click()
  for (let looks = 0; looks < 2; looks++) await page.waitForResponse('**/v1/vitals')
  expect(await page.locator('#login').isVisible()).toBe(false)
  await page.locator('#sign-in').click()
  await signIn(page, token)
  await page.locator('#cluster', { hasText: 'Flotilla · ' }).waitFor()
}

/** Somebody who writes to a group of their own, now more and now less, until they are told to stop. */
class Talk {
  readonly #client: RawClient
  #isOver = false

  constructor(client: RawClient) {
    this.#client = client
    this.#run().catch(() => undefined) // the node may be killed, or the user suspended
  }

  end(): void {
    this.#isOver = true
    this.#client.close()
  }

  async #run(): Promise<void> {
    const topic = await this.#client.newGroup()
    for (let n = 0; !this.#isOver; n++) {
      await this.#client.must({ pub: { topic, content: `message ${n}` } })
      await new Promise((go) => setTimeout(go, 8 + 6 * Math.sin(n / 150)))
    }
  }
}
