import type { Locator } from 'playwright-core'
import { expect } from 'vitest'
import type { Visitor } from './browser.ts'

// Steps of somebody who has only a keyboard, and hears the page or sees it poorly. Each begins and ends in her chat with Ben.

const focusOf = (one: Visitor) => expect.poll(() => one.focus(), { timeout: 20_000 })
const hasFocus = (it: Locator) => it.and(it.page().locator(':focus')).waitFor({ timeout: 20_000 })
const fieldOf = ({ page }: Visitor) => page.locator('#send-message-input')
const menuIn = ({ page }: Visitor, part: string) =>
  page.locator(part).getByRole('button', { name: 'Menu' }).last()

async function chooseFrom(menu: Locator, name: string): Promise<void> {
  await menu.press('Enter')
  await menu.page().getByRole('menuitem', { name, exact: true }).press('Enter')
}

/** She hears who wrote a message, what she replies to, and what a dialog asks. */
async function hearsNames(ann: Visitor): Promise<void> {
  const { page } = ann
  expect(await page.locator('#messages-panel').ariaSnapshot()).toMatch(/group "Ann\d*":\s.*Hello/)
  await chooseFrom(menuIn(ann, '#messages-panel'), 'Reply')
  await page.locator(`#${await fieldOf(ann).getAttribute('aria-describedby')}`).waitFor()
  await page.keyboard.press('Escape')
  await chooseFrom(menuIn(ann, '#topic-caption-panel'), 'Clear messages')
  const question = page.getByRole('dialog', { name: /Clear messages|Ben/ })
  const asked = page.locator(`#${await question.getAttribute('aria-describedby')}`)
  expect(await asked.textContent()).toMatch(/^Are you sure/)
  await page.keyboard.press('Escape')
}

async function leavesDialog(ann: Visitor): Promise<void> {
  await chooseFrom(menuIn(ann, '#messages-panel'), 'Forward')
  await hasFocus(ann.page.getByPlaceholder('Search contacts'))
  await ann.page.keyboard.press('Escape')
  await hasFocus(fieldOf(ann))
}

async function sendsAndDeletesFile(ann: Visitor): Promise<void> {
  const { page } = ann
  await ann.chooseFile('package.json', 'file')
  await hasFocus(page.locator('#image-preview').getByTitle('Send message'))
  await page.keyboard.press('Shift+Tab')
  await focusOf(ann).toBe('Send later')
  await page.keyboard.press('Tab')
  await page.keyboard.press('Enter')
  await page.locator('.attachment').waitFor()
  await page.locator('li:has(.attachment) [aria-label=Sending]').waitFor({ state: 'detached' })
  await chooseFrom(menuIn(ann, '#messages-panel'), 'Delete for All')
  await page.locator('.attachment').waitFor({ state: 'detached' })
  await hasFocus(fieldOf(ann))
}

async function walksThroughPanels(ann: Visitor): Promise<void> {
  const { page } = ann
  await chooseFrom(menuIn(ann, '#topic-caption-panel'), 'Info')
  await focusOf(ann).toBe('Info')
  await page.getByRole('checkbox', { name: 'Muted' }).waitFor()
  await page.locator('#info-view').getByRole('button', { name: 'Close' }).press('Enter')
  await focusOf(ann).toBe('Menu')
  await ann.button('Settings').press('Enter')
  await focusOf(ann).toBe('Account Settings')
  await ann.button('Back').press('Enter')
}

async function fillsInGroup(ann: Visitor): Promise<void> {
  const { page } = ann
  await ann.button('New chat').press('Enter')
  await ann.button('new group').press('Enter')
  await hasFocus(page.locator('#new-topic-fn'))
  await page.keyboard.press('Tab')
  await hasFocus(page.getByLabel('Private comment'))
  await page.getByRole('checkbox', { name: 'This is a channel' }).waitFor()
  await ann.button('Back').press('Enter')
}

/** A laptop at 200 %, or a phone on its side. */
async function zooms(ann: Visitor): Promise<void> {
  const { page } = ann
  const usual = page.viewportSize()!
  await page.setViewportSize({ width: 683, height: 240 })
  await menuIn(ann, '#topic-caption-panel').press('Enter')
  const { y, height } = (await page.getByRole('menu').boundingBox())!
  await page.keyboard.press('Escape')
  await page.setViewportSize(usual)
  expect([y >= 0, y + height <= 240]).toEqual([true, true])
}

/** A picture fits into a window that gets narrower. */
async function narrows(ann: Visitor): Promise<void> {
  const { page } = ann
  const usual = page.viewportSize()!
  await ann.sendFile('node_modules/tinode-webapp/img/og-logo.jpeg', 'picture')
  const picture = page.locator('#messages-panel li:not(:has([aria-label=Sending])) .inline-image')
  await picture.waitFor()
  await page.setViewportSize({ width: 660, height: 620 }) // the list of chats is still there
  const { x, width, height } = (await picture.boundingBox())!
  expect(x + width).toBeLessThan(660)
  expect(width / height).toBeCloseTo(750 / 500, 1)
  await page.setViewportSize(usual)
}

/** A long name that runs from right to left is cut at its end, and the search for its messages fits into its panel. */
async function bearsLongName(ann: Visitor): Promise<void> {
  const { page } = ann
  const fn = 'عبد الرحمن بن محمد بن خلدون الحضرمي الإشبيلي التونسي '.repeat(2)
  await page.evaluate(`{
    const chat = flotilla.app.tinode.getTopic(flotilla.openChat())
    chat._updateCachedUser(chat.name, { public: { fn: '${fn}' } })
    chat._processMetaDesc({ public: { fn: '${fn}' } })
  }`)
  const title = page.locator('.contact-title', { hasText: 'عبد' })
  expect(await title.textContent()).toMatch(/^عبد.*…$/)
  await page.locator('#topic-caption-panel').getByText('search', { exact: true }).click()
  const panel = page.locator('#message-search')
  await panel.getByRole('option', { name: 'عبد' }).waitFor({ state: 'attached' })
  const widths = [panel, panel.getByRole('combobox')].map(
    async (it) => (await it.boundingBox())!.width,
  )
  const [room, taken] = await Promise.all(widths)
  expect(taken).toBeLessThan(room!)
  await page.keyboard.press('Escape')
}

/** Of a colour as browsers tell it, by WCAG 2. */
function luminance(colour: string): number {
  const parts = colour.match(/\d+/g)!.map((it) => Number(it) / 255)
  const [r, g, b] = parts.map((it) => (it <= 0.040_45 ? it / 12.92 : ((it + 0.055) / 1.055) ** 2.4))
  return 0.2126 * r! + 0.7152 * g! + 0.0722 * b!
}

/** Notices, titles, links and buttons, by day and by night. */
async function reads({ page }: Visitor): Promise<void> {
  const faint: string[] = []
  const look = async (text: string, ground: string) => {
    const colours = await page.evaluate<string[]>(`[
      getComputedStyle(document.querySelector('${text}')).color,
      getComputedStyle(document.querySelector('${ground}')).backgroundColor,
    ]`)
    const [dark, light] = colours.map(luminance).toSorted((a, b) => a - b)
    if ((light! + 0.05) / (dark! + 0.05) < 4.5) faint.push(`${text}: ${colours.join(' on ')}`)
  }
  await page.getByRole('button', { name: 'New chat' }).press('Enter')
  await page.getByRole('button', { name: 'new group' }).press('Enter')
  for (const colorScheme of ['dark', 'light'] as const) {
    await page.emulateMedia({ colorScheme })
    await look('#sidepanel-title', '#side-caption-panel')
    await look('#topic-last-seen', '#topic-caption-panel')
    await look('#sidepanel button.primary', '#sidepanel button.primary')
    await look('.tabbar .active a', '.tabbar')
    for (const level of ['info', 'warn', 'err']) {
      await page.evaluate(`flotilla.app.handleError('A notice', '${level}')`)
      await page.locator(`.info-box[class*=" ${level}"]`).waitFor()
      await look('.info-box span', '.info-box')
    }
  }
  expect(faint).toEqual([])
}

export const stepsWithoutMouse = [
  hearsNames,
  leavesDialog,
  sendsAndDeletesFile,
  walksThroughPanels,
  fillsInGroup,
  zooms,
  narrows,
  bearsLongName,
  reads,
]
