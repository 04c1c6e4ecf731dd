import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { hasBrowser, openBrowser, Visitor } from './browser.ts'
import { TestCluster } from './cluster.ts'
import { picture } from './picture.ts'

/** So wide that the app scales it after it has cropped it. */
const photo = picture(800)

/** The app writes a picture when it crops it (1), and when it scales it (2). That step waits for `goOn(works)`. */
async function holdStep({ page }: Visitor, step: 1 | 2): Promise<void> {
  await page.evaluate(`{
    const { toBlob } = HTMLCanvasElement.prototype
    const { promise, resolve } = Promise.withResolvers()
    let steps = 0
    window.goOn = resolve
    HTMLCanvasElement.prototype.toBlob = function (done, type) {
      if (++steps !== ${step}) return toBlob.call(this, done, type)
      promise.then((works) => (works ? toBlob.call(this, done, type) : done(null)))
    }
  }`)
}

function choose({ page }: Visitor, buffer: Buffer): Promise<void> {
  const file = { name: 'photo.png', mimeType: 'image/png', buffer }
  return page.locator('.avatar-upload input[type=file]').setInputFiles(file)
}

describe.runIf(hasBrowser)('a photo in the form to sign up', { timeout: 120_000 }, () => {
  let cluster: TestCluster
  let browser: Browser

  beforeAll(async () => {
    cluster = await TestCluster.start(1)
    browser = await openBrowser()
  })
  afterAll(async () => {
    await browser?.close()
    await cluster?.[Symbol.asyncDispose]()
  })

  async function atForm(name: string): Promise<Visitor> {
    const visitor = await Visitor.atForm(browser, cluster.nodes[0]!.client, name)
    onTestFinished(() => visitor.page.context().close())
    return visitor
  }

  test('"Sign up" is off until the photo is scaled, so the account has it', async () => {
    const ann = await atForm('Ann')
    await holdStep(ann, 2)
    await choose(ann, photo)
    await ann.button('OK').click()
    expect(await ann.button('Sign up').isDisabled()).toBe(true)
    await ann.page.evaluate('goOn(true)')
    await ann.sendForm()
    await ann.page.locator('#side-caption-panel img.avatar').waitFor()
    expect(ann.complaints).toEqual([])
  })

  test('if it cannot be scaled, the form says so, and can be sent without it', async () => {
    const ben = await atForm('Ben')
    await holdStep(ben, 2)
    await choose(ben, photo)
    await ben.button('OK').click()
    await ben.page.evaluate('goOn(false)')
    await ben.page.getByText('Unsupported image format').waitFor()
    await ben.sendForm()
    expect(ben.complaints).toEqual([])
  })

  test('"OK" is off until the page shows the photo', async () => {
    const cleo = await atForm('Cleo')
    await cleo.page.evaluate(`window.shown = new Promise((resolve) => {
      document.addEventListener('load', (event) => {
        if (!event.isTrusted || !event.target.matches('.cropper img')) return
        event.stopPropagation()
        resolve(event.target)
      }, true)
    }); undefined`)
    await choose(cleo, photo)
    expect(await cleo.button('OK').isDisabled()).toBe(true)
    await cleo.page.evaluate(`shown.then((image) => image.dispatchEvent(new Event('load')))`)
    await cleo.button('OK').click()
    await cleo.sendForm()
    expect(cleo.complaints).toEqual([])
  })

  test('if the browser cannot read it, the page says so, and the form can be sent without it', async () => {
    const dan = await atForm('Dan')
    await choose(dan, Buffer.from('no picture'))
    expect(await dan.button('OK').isDisabled()).toBe(true)
    await dan.page.getByText('Image format unrecognized').waitFor()
    await dan.button('Cancel').click()
    await dan.sendForm()
    expect(dan.complaints).toEqual([])
  })

  test('if it cannot be cropped, the page says so, and stays', async () => {
    const eve = await atForm('Eve')
    await holdStep(eve, 1)
    await choose(eve, photo)
    await eve.button('OK').click()
    await eve.page.evaluate('goOn(false)')
    const said = () => eve.page.locator('body').innerText()
    await expect.poll(said, { timeout: 20_000 }).toContain('Unsupported image format')
    expect(eve.complaints).toEqual([])
  })
})
