import { expect, test } from 'vitest'
import { hasBrowser, openBrowser, Visitor } from './browser.ts'
import { TestCluster } from './cluster.ts'

test.runIf(hasBrowser)(
  'two people react to messages, vote, and let messages disappear',
  { retry: 2, timeout: 180_000 },
  async () => {
    // Where codes can be sent, people may name an address, and need not.
    await using cluster = await TestCluster.start(1, {
      'debug-code': 123_456,
      'keep-messages-s': 30 * 86_400,
    })
    const browser = await openBrowser()
    try {
      const { client } = cluster.nodes[0]!
      const ann = await Visitor.signUp(browser, client, 'Ann')
      const ben = await Visitor.signUp(browser, client, 'Ben')
      await ann.find('ben', 'Ben')
      await ann.say('Lunch at noon?')

      // By keyboard: a chat, its menu, and back.
      const { keyboard } = ben.page
      await ben.page.getByRole('button', { name: /^Ann/ }).press('Enter')
      await ben.sees('Lunch at noon?')
      const menu = ben.page.getByRole('menu')
      await ben.page.locator('#topic-caption-panel').getByRole('button', { name: 'Menu' }).focus()
      await keyboard.press('Enter')
      await menu.waitFor()
      expect(await ben.focus()).toBe('Info')
      await keyboard.press('ArrowDown')
      await keyboard.press('ArrowUp')
      await keyboard.press('Enter')
      await ben.page.locator('#info-view').waitFor()
      await keyboard.press('Escape') // closes the panel only
      await ben.page.locator('#info-view').waitFor({ state: 'detached' })
      expect(await ben.focus()).toBe('Menu')
      await keyboard.press(' ')
      await menu.waitFor()
      await keyboard.press('Escape') // closes the menu only
      await menu.waitFor({ state: 'detached' })
      expect(await ben.focus()).toBe('Menu')

      // The other one sees it at once, and joins with a click.
      await ben.button('Add reaction').last().press('Enter')
      await ben.page.keyboard.press('ArrowRight')
      await ben.page.keyboard.press('Enter')
      await ann.button('❤️ Ben').click()
      await ben.button('❤️ Ann and you').waitFor()
      // He changes his mind, and comes back to what is there now.
      await ben.button('Add reaction').last().click()
      await ben.button('React with 🎉').click()
      await ann.button('🎉 Ben').waitFor()
      await ben.page.reload()
      await ben.button('❤️ Ann').waitFor()
      await ben.button('🎉 you').click() // takes it back
      await ann.button('🎉 Ben').waitFor({ state: 'detached' })

      await ann.button('New poll').click()
      await ann.page.getByLabel('Question').fill('Where?')
      await ann.page.getByLabel('Answer 1').fill('Pizza')
      await ann.page.getByLabel('Answer 2').fill('Soup')
      await ann.page.keyboard.press('Enter')
      await ben.button('Pizza: 0 votes').click()
      await ann.button('Pizza: 1 vote, Ben').waitFor()
      await ben.button('Soup: 0 votes').click()
      await ann.button('Soup: 1 vote, Ben').click()
      await ben.button('Soup: 2 votes, Ann and you').waitFor()
      await ann.button('Close poll').click()
      await ben.sees('2 votes · Closed')
      expect(await ben.button('Soup: 2 votes').isDisabled()).toBe(true)

      // The full stop of an Arabic text is at its left end, also on an English page.
      await ann.say('مرحبا.')
      await ben.sees('مرحبا.')
      const places = `[...document.querySelectorAll('.message-content')].at(-1)`
      const stop = await ben.page.evaluate<boolean>(`(() => {
        const text = document.createTreeWalker(${places}, NodeFilter.SHOW_TEXT).nextNode()
        const left = (at) => {
          const range = document.createRange()
          range.setStart(text, at)
          range.setEnd(text, at + 1)
          return range.getBoundingClientRect().left
        }
        return left(5) < left(0)
      })()`)
      expect(stop).toBe(true)

      // By keyboard: a message for tomorrow comes back into its field, and is sent in a few seconds.
      await ann.write('See you *there*')
      await ann.button('Send later').press('Enter')
      await ann.page.getByRole('button', { name: /^Tomorrow morning/ }).press('Enter')
      await ann.button('Edit: See you there').press('Enter')
      await ann.page.locator('#later-panel').waitFor({ state: 'hidden' }) // the text is back
      await ann.button('Send later').press('Enter')
      await ann.scheduleIn(5)
      await ben.sees('See you there')
      await ann.sees('See you there')
      await ann.button('Edit: See you there').waitFor({ state: 'detached' })
      await ann.page.keyboard.press('Escape') // closes the panel only
      // An edit cannot wait.
      await ann.chooseForLast('Edit')
      await ann.button('Send later').waitFor({ state: 'detached' })
      await ann.say('See you here')
      await ann.button('Send later').waitFor()

      await ann.button('Disappearing messages: off').click()
      await ann.button('5 minutes').click()
      await ben.sees('I have switched on disappearing messages. New ones go after 5 minutes.')
      await ben.button('Disappearing messages: 5 minutes').click()
      await ben.page.getByText('In all chats, messages go after 30 days.').waitFor()
      await ben.page.getByText('New messages go for everybody').click()
      await ben.page.keyboard.press('Escape') // closes the panel only
      await ann.say('This goes.')
      await ben.sees('This goes.')
      await ben.page.getByRole('log').getByText('Ann: This goes.').waitFor() // a screen reader says it
      await ben.hurryMessages()
      const gone = ben.page.locator('#messages-panel').getByText('This goes.')
      await gone.waitFor({ state: 'detached' })
      await ben.sees('Lunch at noon?') // it was there before

      // Nothing tells him of a muted chat. He sees what is unread when he looks at the page again.
      await ben.choose('Mute')
      await ben.closeChat()
      await ann.say('Are you there?')
      await ann.sees('Are you there?')
      await ben.page.evaluate(`document.dispatchEvent(new Event('visibilitychange'))`)
      await ben.page.getByRole('img', { name: /unread/ }).waitFor()
      expect([...ann.complaints, ...ben.complaints]).toEqual([])
    } finally {
      await browser.close()
    }
  },
)
