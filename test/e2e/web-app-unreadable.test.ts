import { test } from 'vitest'
import { hasBrowser, openBrowser, Visitor } from './browser.ts'
import { TestCluster } from './cluster.ts'

/** Breaks the page on purpose: bold text fails while it is formatted, italic text while React draws it. */
const breakStyles = `{
  const { tagName } = tinode.Drafty
  const fail = () => { throw new Error('on purpose') }
  tinode.Drafty.tagName = (style) => style === 'ST' ? fail() : style === 'EM' ? fail : tagName(style)
  undefined
}`

test.runIf(hasBrowser)(
  'a sentence stands for a message that the app fails to draw, and the page goes on',
  { retry: 2, timeout: 300_000 },
  async () => {
    await using cluster = await TestCluster.start(1)
    await using browser = await openBrowser()
    const address = cluster.nodes[0]!.client
    const ann = await Visitor.signUp(browser, address, 'Ann')
    const ben = await Visitor.signUp(browser, address, 'Ben')
    await ann.find('ben', 'Ben')
    await ann.say('Hello.')
    await ben.open('Ann')
    await ben.page.evaluate(breakStyles)
    const [chat, list] = [ben.page.locator('#messages-panel'), ben.page.locator('.contact-box')]
    for (const [n, text] of ['*bold*', '_italic_'].entries()) {
      await ann.say(text)
      await chat.getByText('This message cannot be shown.').nth(n).waitFor()
      await list.getByText('This message cannot be shown.').waitFor()
    }
    await ann.say('~struck out~')
    await ben.sees('struck out')
    await list.getByText('struck out').waitFor()
  },
)
