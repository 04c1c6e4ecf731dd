import { EventEmitter, on } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { chromium } from 'playwright-core'
import type { Browser, Locator, Page, Route } from 'playwright-core'
import { RawClient } from './raw-client.ts'

/**
 * The app's own: its SDK tells it of a contact that it does not know yet, the app reads the contact's
 * topic, and goes on with the answer to its next question.
 */
const knownComplaint = "Cannot read properties of undefined (reading 'topic')"

/** The app logs this when the other side of a call hangs up first. */
const hangUpComplaint = 'data channel error'

/**
 * Debian's; there is none to download. Some tests with it may try three times: page, browser and cluster share
 * two cores with other tests.
 */
const chromiumPath = '/usr/bin/chromium'
/** For one step of a page, ms. */
const slowestMs = 60_000
export const hasBrowser = existsSync(chromiumPath)

export function openBrowser(): Promise<Browser> {
  // Microphone and camera are those of a test, and nobody has to allow them.
  const devices = ['--use-fake-device-for-media-stream', '--use-fake-ui-for-media-stream']
  // Otherwise it emulates a graphics card.
  const drawing = ['--disable-gpu', '--disable-software-rasterizer']
  const executablePath = join(import.meta.dirname, 'chromium.sh')
  return chromium.launch({ executablePath, args: ['--no-sandbox', ...devices, ...drawing] })
}

/** A connection of a new account, as the form of the page would have made it. That takes seconds, and a page. */
export async function newAccount(address: string, name: string): Promise<RawClient> {
  const client = await RawClient.connect(address)
  const secret = Buffer.from(`${name.toLowerCase()}:secret12`).toString('base64')
  const acc = { user: 'new', scheme: 'basic', secret, login: true, desc: { public: { fn: name } } }
  const { params } = await client.must({ acc })
  return Object.assign(client, { token: params.token, uid: params.user })
}

/** Somebody who uses the chat page, with a profile of their own. */
export class Visitor {
  readonly page: Page
  readonly login: string
  /** What the page complained about. */
  readonly complaints: string[] = []

  private constructor(page: Page, login: string) {
    this.page = page
    this.login = login
    page.on('pageerror', ({ message }) => {
      if (message !== knownComplaint) this.complaints.push(message)
    })
    page.on('console', (line) => {
      const isHangUp = line.text().startsWith(hangUpComplaint)
      if (line.type() === 'error' && !isHangUp) this.complaints.push(line.text())
    })
  }

  /** With an empty page, and a profile that knows nothing. */
  static async #arrive(browser: Pick<Browser, 'newContext'>, name: string): Promise<Visitor> {
    const context = await browser.newContext({ viewport: { width: 900, height: 620 } })
    context.setDefaultTimeout(slowestMs)
    return new Visitor(await context.newPage(), name.toLowerCase())
  }

  /** With an empty page. The first one that it loads is logged in by `token`. */
  static async withToken(browser: Browser, name: string, token: string): Promise<Visitor> {
    const visitor = await Visitor.#arrive(browser, name)
    const kept = JSON.stringify({ token, expires: '2099-01-01T00:00:00.000Z' })
    await visitor.page.addInitScript(
      `if (location.host && localStorage.length === 0) localStorage.setItem('auth-token', '${kept}')`,
    )
    return visitor
  }

  /** With the form to sign up, filled in, at the node at `address`, `host:port`. */
  static async atForm(
    browser: Pick<Browser, 'newContext'>,
    address: string,
    name: string,
  ): Promise<Visitor> {
    const visitor = await Visitor.#arrive(browser, name)
    const { page, login } = visitor
    await page.goto(`http://${address}/`)
    await page.getByRole('button', { name: 'Create account' }).click()
    await page.getByPlaceholder('Login').fill(login)
    await page.getByPlaceholder('Password').fill('secret12')
    await page.getByPlaceholder(/Full name/).fill(name)
    return visitor
  }

  /** Signs up at the node at `address`, `host:port`. `photo`: the file of a picture. */
  static async signUp(
    browser: Pick<Browser, 'newContext'>,
    address: string,
    name: string,
    photo?: string,
  ): Promise<Visitor> {
    const visitor = await Visitor.atForm(browser, address, name)
    if (photo !== undefined) {
      await visitor.page.locator('.avatar-upload input[type=file]').setInputFiles(photo)
      await visitor.page.getByRole('button', { name: 'OK' }).click()
    }
    await visitor.sendForm()
    return visitor
  }

  /** Sends the form to sign up, and waits for the list of chats. */
  async sendForm(): Promise<void> {
    await this.page.getByRole('button', { name: 'Sign up' }).click()
    await this.#newChat.waitFor()
  }

  /** Another tab of the same browser. */
  async newTab(): Promise<Visitor> {
    const tab = new Visitor(await this.page.context().newPage(), this.login)
    await tab.page.goto(new URL('/', this.page.url()).href)
    return tab
  }

  async signIn(login: string, password = 'secret12'): Promise<void> {
    await this.page.getByPlaceholder('Login').fill(login)
    await this.page.getByPlaceholder('Password').fill(password)
    await this.button('Sign in').click()
    await this.#newChat.waitFor().catch(async (cause: unknown) => {
      const shown = await this.page.locator('body').innerText()
      throw new Error(`not signed in. The page shows: ${JSON.stringify(shown)}`, { cause })
    })
  }

  async logOut(): Promise<void> {
    await this.page.locator('#side-caption-panel').getByText('settings').click()
    await this.page.getByText('Security').click()
    await this.page.getByText('Logout').click()
    await this.button('Sign in').waitFor()
  }

  /** The messages that the browser has stored, as JSON. */
  stored(): Promise<string> {
    return this.page.evaluate(`new Promise((resolve) => {
      const all = flotilla.app.tinode._db.db.transaction('message').objectStore('message').getAll()
      all.onsuccess = () => resolve(JSON.stringify(all.result))
    })`)
  }

  get #newChat() {
    return this.page.locator('#side-caption-panel').getByText('chat', { exact: true })
  }

  /** Finds somebody by login name and opens a chat with them. */
  async find(login: string, name: string): Promise<void> {
    await this.#newChat.click()
    const search = this.page.locator('input.search')
    await search.fill(`basic:${login}`)
    await search.press('Enter')
    await this.open(name)
  }

  /** Opens the chat that the list shows under this name. */
  async open(name: string): Promise<void> {
    await this.page.locator('.contact-box li', { hasText: name }).first().click()
    await this.#input.waitFor()
  }

  /** Makes a group with somebody from the contacts, and opens it. */
  async makeGroup(name: string, member: string): Promise<void> {
    const { page } = this
    await this.#newChat.click()
    await page.getByText('new group').click()
    await page.locator('#new-topic-fn').fill(name)
    await page.getByRole('button', { name: 'Create' }).click()
    await page.locator('#topic-title', { hasText: name }).waitFor()
    await this.choose('Info')
    await page.getByText('Add members').click()
    await page.locator('#info-view .contact-box li', { hasText: member }).click()
    await page.locator('#info-view').getByRole('button', { name: 'OK' }).click()
    await page.locator('#topic-last-seen', { hasText: '2 members' }).waitFor()
    await page.locator('#info-view .contact-box li', { hasText: member }).waitFor()
    await page.locator('#info-view').getByText('close').click()
  }

  async closeChat(): Promise<void> {
    await this.page.keyboard.press('Escape')
    await this.page.locator('#messages-panel').waitFor({ state: 'detached' })
  }

  /** What has the focus, by its text or what a screen reader says of it. */
  focus(): Promise<string> {
    return this.page.evaluate(
      `document.activeElement.ariaLabel ?? document.activeElement.textContent`,
    )
  }

  /** A button, by what a screen reader says of it. */
  button(name: string): Locator {
    return this.page.getByRole('button', { name, exact: true })
  }

  /** Chooses from the menu of the open chat. */
  async choose(what: string): Promise<void> {
    await this.page.locator('#topic-caption-panel').getByText('more_vert').click()
    await this.page.locator('ul.menu li').getByText(what, { exact: true }).click()
  }

  /** Chooses from the menu of the last message. */
  async chooseForLast(what: string): Promise<void> {
    await this.page.locator('#messages-panel .menuTrigger').last().click()
    await this.page.locator('ul.menu li').getByText(what, { exact: true }).click()
  }

  chooseFile(path: string, kind: 'picture' | 'file'): Promise<void> {
    const picker = this.page.locator('#send-message-panel input[type=file]')
    return picker.nth(kind === 'picture' ? 1 : 0).setInputFiles(path)
  }

  async sendFile(path: string, kind: 'picture' | 'file'): Promise<void> {
    await this.chooseFile(path, kind)
    const send = this.page.locator('#image-preview a[title="Send message"]')
    await send.click()
    await send.waitFor({ state: 'detached' })
  }

  /** Holds each attempt of this page to upload something, until the test has decided about it. */
  async holdUploads(): Promise<() => Promise<Route>> {
    const held = new EventEmitter()
    const attempts = on(held, 'attempt', { signal: AbortSignal.timeout(120_000) })
    await this.page.route('**/v0/file/u/', (route) => void held.emit('attempt', route))
    return async () => ((await attempts.next()).value as [Route])[0]
  }

  /** Saves the attachment or contact that the open chat shows under this name, and returns where it is. */
  async save(name: string): Promise<string> {
    const shown = this.page.locator('.attachment, .contact-card', { hasText: name })
    const link = shown.getByText('save')
    const [download] = await Promise.all([this.page.waitForEvent('download'), link.click()])
    return download.path()
  }

  /** The picture in the open chat, when it is loaded: its real width. */
  async pictureWidth(name: string): Promise<number> {
    const picture = this.page.locator(`#messages-panel img[alt="${name}"]`)
    await picture.waitFor()
    return picture.evaluate((image: { naturalWidth: number }) => image.naturalWidth)
  }

  get #input() {
    return this.page.locator('#send-message-input')
  }

  async say(text: string): Promise<void> {
    await this.#input.fill(text)
    await this.#input.press('Enter')
  }

  /** Leaves a text in the field for messages. */
  write(text: string): Promise<void> {
    return this.#input.fill(text)
  }

  /** In the open panel: sends what is written in so many seconds. People choose minutes. */
  async scheduleIn(seconds: number): Promise<void> {
    await this.page.getByLabel('Another time').evaluate((field: any, seconds) => {
      const now = new Date()
      const at = new Date(now.getTime() + seconds * 1_000 - now.getTimezoneOffset() * 60_000)
      Object.assign(field, { step: '1', value: at.toISOString().slice(0, 19) })
    }, seconds)
    await this.button('Schedule').click()
  }

  /** Says so many things in the open chat that others must load what came before. */
  async chatter(count: number): Promise<void> {
    await this.page.evaluate(async (count) => {
      const { app } = (globalThis as any).flotilla
      const say = (_: unknown, i: number) =>
        app.tinode.publish(app.state.topicSelected, `and ${i}`, true)
      for (let from = 0; from < count; from += 100)
        await Promise.all(
          Array.from({ length: Math.min(100, count - from) }, (_, i) => say(_, from + i)),
        )
    }, count)
  }

  /** How long the open chat takes to find what is seen. It does so at each scroll, and the page stands still meanwhile. */
  scrollMs(): Promise<number> {
    return this.page.evaluate(`(() => {
      const from = performance.now()
      flotilla.chat.getVisibleMessageRange(document.body.getBoundingClientRect())
      return performance.now() - from
    })()`)
  }

  /** On this page, messages that disappear do so a second after they were written. The server takes a minute at least. */
  async hurryMessages(): Promise<void> {
    await this.page.evaluate(() => {
      const { app } = (globalThis as any).flotilla
      app.tinode.getTopic(app.state.topicSelected)._processMetaAux({ keep: 1 })
    })
  }

  /** Searches all chats. Returns the words that are marked in what was found. */
  async search(words: string): Promise<string[]> {
    const panel = this.page.locator('#message-search')
    if (!(await panel.isVisible()))
      await this.page.getByRole('button', { name: 'Search all chats' }).click()
    await panel.getByRole('searchbox').fill(words)
    await this.page.keyboard.press('Enter')
    await panel
      .getByRole('status')
      .getByText(/found .*in all chats/i)
      .waitFor()
    return panel.locator('mark').allTextContents()
  }

  /** Waits until the open chat shows a message. */
  async sees(text: string): Promise<void> {
    await this.page.locator('#messages-panel').getByText(text).waitFor({ timeout: 40_000 })
  }

  /** The texts that the open chat shows, from the first to the last. */
  messages(): Promise<string[]> {
    return this.page.locator('#messages-panel li:not(.meta) .message-content').allTextContents()
  }

  /** Waits until the open chat marks an own message as read by the other side. */
  async isRead(): Promise<void> {
    await this.page.locator('#messages-panel i.blue', { hasText: 'done_all' }).first().waitFor()
  }
}
