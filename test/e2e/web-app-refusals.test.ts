import type { Browser } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { hasBrowser, newAccount, openBrowser, Visitor } from './browser.ts'
import { TestCluster } from './cluster.ts'
import { meddle } from './meddle.ts'
import type { Fate, PageRequest } from './meddle.ts'
import { stepsWithoutMouse } from './without-mouse.ts'

/** Waits until an expression is true on somebody's page. */
function holds({ page }: Visitor, expression: string): Promise<void> {
  return expect.poll(() => page.evaluate(expression), { timeout: 40_000 }).toBe(true)
}

const openChat = 'flotilla.app?.tinode.getTopic(flotilla.openChat())'
const isInChat = `${openChat}?.isSubscribed()`
const isAllStored = `${openChat}._messages.buffer.every((it) => it.seq < 99)`

/** The page waits for seconds before it asks or connects again. */
const skipPause = ({ page }: Visitor) => page.clock.fastForward(4_000)

/** What the page asks during `work` reaches its node only afterwards. Ends when the node has answered all that followed. */
async function onSlowLine({ page }: Visitor, work: () => Promise<void>): Promise<void> {
  const line = await page.evaluateHandle(() => {
    const { tinode } = (globalThis as any).flotilla.app
    const [{ sendText }, held] = [tinode._connection, [] as string[]]
    tinode._connection.sendText = (text: string) => held.push(text)
    return { tinode, sendText, held }
  })
  await work()
  await line.evaluate(async ({ tinode, sendText, held }) => {
    tinode._connection.sendText = sendText
    for (const text of held) tinode._connection.sendText(text)
    do await tinode.getMeta('me', { what: 'desc' })
    while (Object.keys(tinode._pendingPromises).length > 0)
  })
}

/** Opens a chat by its name alone, and waits for its title. */
async function turnTo({ page }: Visitor, name: string): Promise<void> {
  await page.locator('.contact-title', { hasText: name }).click()
  await page.locator('#topic-title', { hasText: name }).waitFor()
}

const fieldOf = ({ page }: Visitor) => page.locator('#send-message-input')
const written = (one: Visitor) => expect.poll(() => fieldOf(one).inputValue(), { timeout: 20_000 })

/** Enter and Escape choose and drop the letters of an input method, and do nothing else. */
async function composes(ann: Visitor): Promise<void> {
  const devtools = await ann.page.context().newCDPSession(ann.page)
  await ann.write('In ')
  const text = '日本'
  await devtools.send('Input.imeSetComposition', { text, selectionStart: 2, selectionEnd: 2 })
  const press = { type: 'rawKeyDown', windowsVirtualKeyCode: 229 } as const
  for (const key of ['Enter', 'Escape'])
    await devtools.send('Input.dispatchKeyEvent', { ...press, key })
  await devtools.send('Input.insertText', { text })
  await written(ann).toBe('In 日本')
  await fieldOf(ann).press('Enter')
  await ann.sees('In 日本')
}

/** Begins and ends in the group "Lunch". */
async function keepsDrafts(ann: Visitor, ben: Visitor): Promise<void> {
  const { page } = ann
  await turnTo(ann, 'Ben')
  await ann.write('A draft')
  await ann.chooseForLast('Edit')
  await written(ann).toBe('Hello.')
  await ann.say('Good morning.')
  await written(ann).toBe('A draft')
  await ann.chooseFile('package.json', 'file')
  await page.locator('#image-preview').waitFor()
  await page.keyboard.press('Escape')
  await written(ann).toBe('A draft')

  await turnTo(ann, 'Lunch')
  await written(ann).toBe('')
  await ann.chooseForLast('Forward')
  await page.locator('.forward-dialog .contact-title', { hasText: 'Ben' }).click()
  await page.locator('#topic-title', { hasText: 'Ben' }).waitFor()
  await ann.button('Send message').click()
  await ben.sees('In 日本')
  await written(ann).toBe('A draft')

  await ann.button('Send later').click()
  await onSlowLine(ann, () => ann.scheduleIn(3_600).then(() => turnTo(ann, 'Lunch')))
  await page.locator('#later-panel li', { hasText: 'A draft' }).waitFor({ state: 'attached' })
  await turnTo(ann, 'Ben')
  await written(ann).toBe('')
  await turnTo(ann, 'Lunch')
}

/** Begins and ends in the group "Lunch". */
async function keepsQuote(ann: Visitor): Promise<void> {
  const quote = ann.page.locator('#reply-quote-preview')
  await ann.chooseForLast('Reply')
  await quote.waitFor()
  await turnTo(ann, 'Ben')
  await quote.waitFor({ state: 'detached' })
  await turnTo(ann, 'Lunch')
  await quote.getByText('In 日本').waitFor({ timeout: 20_000 })
  await ann.page.keyboard.press('Escape')
}

/** Begins and ends in the group "Lunch". The browser reads the picture only when she replies in another chat. */
async function leavesPicture(ann: Visitor): Promise<void> {
  const { page } = ann
  await ann.chooseForLast('Reply')
  await page.evaluate(`{
    const { prototype } = FileReader, { readAsDataURL } = prototype
    prototype.readAsDataURL = function (file) {
      prototype.readAsDataURL = readAsDataURL
      window.readOn = () => this.readAsDataURL(file)
    }
  }`)
  await ann.sendFile('node_modules/tinode-webapp/img/logo96.png', 'picture')
  await turnTo(ann, 'Ben')
  await ann.chooseForLast('Reply')
  await page.evaluate('readOn()')
  const chats = 'flotilla.app.state.chatList'
  const last = `(it) => it.latestMessage()?.seq < 99 && it.latestMessage().content.ent?.some((it) => it.tp === 'IM')`
  await holds(ann, `${chats}.some(${last})`)
  expect(await page.evaluate(`${chats}.find(${last}).public.fn`)).toBe('Lunch')
  await holds(ann, `!${chats}.find(${last}).isSubscribed()`)
  await page.locator('#reply-quote-preview').getByRole('button', { name: 'Close' }).click()
  await turnTo(ann, 'Lunch')
  await page.locator('li:has(img[alt="logo96.png"]) .reply-quote', { hasText: '日本' }).waitFor()
  expect(await page.locator('#reply-quote-preview').count()).toBe(0)
}

/** Begins and ends in the group "Lunch". The browser has opened the picture that she chose only when she is in another chat. */
async function leavesChoice(ann: Visitor): Promise<void> {
  const { page } = ann
  await page.evaluate(`{
    const { prototype } = HTMLCanvasElement, { toBlob } = prototype
    prototype.toBlob = function (take, ...rest) {
      prototype.toBlob = toBlob
      this.toBlob((blob) => (window.scaleOn = () => take(blob)), ...rest)
    }
  }`)
  await ann.chooseFile('node_modules/tinode-webapp/img/logo96.png', 'picture')
  await turnTo(ann, 'Ben')
  await holds(ann, `'scaleOn' in window`)
  await page.evaluate('scaleOn()')
  const drawn = 'new Promise((drawn) => flotilla.chat.forceUpdate(drawn))'
  expect(await page.evaluate(`${drawn}.then(() => flotilla.chat.state.imagePreview)`)).toBeNull()
  await turnTo(ann, 'Lunch')
}

/** Begins in the group "Lunch", and goes on with a phone. */
async function meetsLateAnswers(ann: Visitor, ben: Visitor): Promise<void> {
  const { page } = ann
  await holds(ann, isInChat)
  await onSlowLine(ann, () => turnTo(ann, 'Ben').then(() => turnTo(ann, 'Lunch')))
  expect(await page.locator('#topic-title').textContent()).toBe('Lunch')
  await ben.say('One.')
  await page.getByRole('img', { name: '1 unread' }).waitFor()

  await page.setViewportSize({ width: 375, height: 1_000 }) // nothing scrolls, which would draw the view again
  await ann.button('Back').click()
  await turnTo(ann, 'Ben')
  await ann.sees('One.')
  await onSlowLine(ann, async () => {
    await ann.button('Back').click()
    await turnTo(ann, 'Ben')
  })
  await ben.say('Two.')
  await ann.sees('Two.')

  const unread = 'flotilla.app.tinode.getTopic(flotilla.openChat()).unread'
  const hasReadAll = `${unread} === 0 && flotilla.chat.readNotificationQueue.length === 0`
  await holds(ann, hasReadAll)
  await ann.choose('Info') // on a phone it takes the place of the chat
  await page.locator('#info-view').waitFor()
  await ben.say('Unseen.')
  await holds(
    ann,
    'flotilla.app.tinode.getTopic(flotilla.openChat()).latestMessage().content === "Unseen."',
  )
  expect(await page.evaluate(`[${unread}, flotilla.chat.readNotificationQueue]`)).toEqual([1, []])
  await page.goBack()
  await holds(ann, hasReadAll)

  await page.goBack() // as with the button of a phone
  await holds(ann, 'flotilla.app.state.chatList.every((it) => !it.isSubscribed())')
  await ben.say('Three.')
  await page.getByRole('img', { name: '1 unread' }).waitFor()
}

describe.runIf(hasBrowser)(
  'the chat page while requests fail',
  { retry: 2, timeout: 120_000 },
  () => {
    let cluster: TestCluster
    let browser: Browser
    let address: string
    let pairs = 0
    beforeAll(async () => {
      cluster = await TestCluster.start(1, { 'debug-code': 123_456 })
      address = cluster.nodes[0]!.client
      browser = await openBrowser()
    }, 120_000)
    afterAll(async () => {
      await browser.close()
      await cluster[Symbol.asyncDispose]()
    })

    /** Ann has said "Hello." to Ben. Neither has loaded a page yet. */
    async function twoAccounts() {
      const names = [`Ann${++pairs}`, `Ben${pairs}`] as const
      const [ann, ben] = [await newAccount(address, names[0]), await newAccount(address, names[1])]
      await ann.must({ sub: { topic: ben.uid } })
      await ann.must({ pub: { topic: ben.uid, content: 'Hello.' } })
      for (const it of [ann, ben]) it.close()
      return {
        ann: { name: names[0], token: ann.token, chat: ben.uid },
        ben: { name: names[1], token: ben.token, chat: ann.uid },
      }
    }

    /** Opens the chat. `befall` concerns the requests of this page. */
    async function visit({ name, token, chat }: { name: string; token: string; chat: string }) {
      const one = await Visitor.withToken(browser, name, token)
      const befall = await meddle(one.page)
      await one.page.goto(`http://${address}/#/${chat}`)
      await holds(one, isInChat)
      await one.sees('Hello.')
      return Object.assign(one, { befall, [Symbol.asyncDispose]: () => one.page.context().close() })
    }

    describe('in one chat', () => {
      /** To load a page takes longer than most tests. So those that only add to the chat go on with the same two people. */
      let regulars: Record<'ann' | 'ben', Awaited<ReturnType<typeof visit>>> | undefined
      async function twoPeople() {
        if (regulars === undefined) {
          const accounts = await twoAccounts()
          const [ann, ben] = await Promise.all([visit(accounts.ann), visit(accounts.ben)])
          await ann.page.clock.install()
          regulars = { ann, ben }
        }
        return { ...regulars, befall: regulars.ann.befall, before: await regulars.ben.messages() }
      }
      async function leave(): Promise<void> {
        for (const one of Object.values(regulars ?? {})) await one[Symbol.asyncDispose]()
        regulars = undefined
      }
      afterEach(({ task }) => (task.result?.state === 'fail' ? leave() : undefined))
      afterAll(leave)

      test.for<[string, Fate, (request: PageRequest) => unknown]>([
        ['the login', 503, ({ login }) => login],
        ['the list of chats', 503, ({ sub }) => sub?.topic === 'me'],
        ['the list of chats', 'cut', ({ sub }) => sub?.topic === 'me'],
        ['the open chat', 504, ({ sub }) => sub?.topic?.startsWith('usr')],
      ])('it goes on by itself after %s has met %s', async ([what, fate, fits]) => {
        const { ann, ben, befall } = await twoPeople()
        await Promise.all([befall(fits, fate), ann.page.reload()])
        await ben.say(`Are you back from ${what}, ${fate}?`)
        await skipPause(ann)
        await ann.sees(`Are you back from ${what}, ${fate}?`)
        await expect.poll(() => ann.page.getByText('Not now').count()).toBe(0)
      })

      test('an edit goes when the connection is back', async () => {
        const { ann, ben, befall, before } = await twoPeople()
        await ann.say('Good evening.')
        await ben.sees('Good evening.')
        await holds(ann, isAllStored)
        await ann.chooseForLast('Edit')
        await ann.page.locator('#reply-quote-preview').waitFor()
        await Promise.all([befall(({ pub }) => pub, 'cut'), ann.say('Good morning.')])
        await holds(ann, '!flotilla.app.state.connected')
        await skipPause(ann)
        for (const one of [ben, ann]) {
          await one.sees('Good morning.')
          expect(await one.messages()).toEqual([...before, 'Good morning.'])
        }
      })

      test('what is written while the page connects again goes, and the chat goes on', async () => {
        const { ann, ben } = await twoPeople()
        await ann.page.evaluate('flotilla.app.tinode.disconnect()')
        await holds(ann, '!flotilla.app.state.connected')
        await ann.page.evaluate(`{
          const { tinode } = flotilla.app, { onConnect } = tinode
          tinode.onConnect = () => (window.logIn = () => (tinode.onConnect = onConnect)())
          void tinode.connect()
        }`)
        await holds(ann, `'logIn' in window`)
        await ann.say('Just in between.')
        await holds(ann, `${openChat}.latestMessage()._failed`)
        await ann.page.evaluate('logIn()')
        await ben.sees('Just in between.')
        await holds(ann, isInChat)
      })

      test('"Retry" sends the same message, which others see once', async () => {
        const { ann, ben, befall, before } = await twoPeople()
        const lost = befall(({ pub }) => pub, 'unheard')
        await ann.page.evaluate('flotilla.app.tinode._connection.autoreconnect = false')
        await Promise.all([lost, ann.say('Only once.')])
        await holds(ann, '!flotilla.app.state.connected')
        await ann.chooseForLast('Retry')
        await ann.page.evaluate('flotilla.app.tinode.reconnect()')
        await holds(ann, isAllStored)
        await ann.page.evaluate('flotilla.app.tinode._connection.autoreconnect = true')
        await ann.say('The end.')
        await ben.sees('The end.')
        expect(await ben.messages()).toEqual([...before, 'Only once.', 'The end.'])
      })

      test('a poll that was refused is still a poll at "Retry"', async () => {
        const { ann, ben, befall } = await twoPeople()
        void befall(({ pub }) => pub, 403)
        await ann.button('New poll').click()
        await ann.page.getByLabel('Question').fill('Tea?')
        await ann.page.getByLabel('Answer 1').fill('Yes')
        await ann.page.getByLabel('Answer 2').fill('No')
        await ann.button('Create poll').click()
        await ann.page.getByText('Not sent').waitFor()
        await ann.chooseForLast('Retry')
        await ben.sees('Tea?')
        expect(await ben.page.locator('.poll').count()).toBe(1)
      })
    })

    test('who moves between chats keeps their place, their drafts and what is unread', async () => {
      const accounts = await twoAccounts()
      await using ann = await visit(accounts.ann)
      await using ben = await visit(accounts.ben)
      await ann.makeGroup('Lunch', 'Ben')
      await composes(ann)
      await keepsDrafts(ann, ben)
      await keepsQuote(ann)
      await leavesPicture(ann)
      await leavesChoice(ann)
      await meetsLateAnswers(ann, ben)
    }, 240_000)

    test('keys do all that a mouse does, and the page can be heard and read', async () => {
      await using ann = await visit((await twoAccounts()).ann)
      for (const step of stepsWithoutMouse) await step(ann)
    })

    test('an owner deletes a group under "Security"', async () => {
      await using ann = await visit((await twoAccounts()).ann)
      await ann.makeGroup('Lunch', 'Ben')
      await ann.choose('Info')
      await ann.page.locator('#info-view').getByText('Security').click()
      await ann.page.getByText('Delete Conversation').click()
      await ann.button('OK').click()
      const inList = ann.page.locator('.contact-title', { hasText: 'Lunch' })
      await inList.waitFor({ state: 'detached', timeout: 20_000 })
    })

    const long = 'correct horse battery staple, and then some'
    test.for([
      ['as it was set elsewhere', long],
      ['of which the page once took the beginning', long.slice(0, 32)],
    ] as const)('it takes a long password %s', async ([, password]) => {
      await using cy = await visit((await twoAccounts()).ann)
      await cy.page.evaluate(`flotilla.app.handleUpdatePasswordRequest('${password}')`)
      await holds(cy, 'Object.keys(flotilla.app.tinode._pendingPromises).length === 0')
      await cy.logOut()
      await cy.signIn(cy.login, long)
    })

    test('it does not say that a code was sent when the request was refused', async () => {
      const page = await browser.newPage()
      const befall = await meddle(page)
      await page.goto(`http://${address}/`)
      await page.getByText('Forgot password?').click()
      await page.locator('#inputEmail').fill('ann@example.org')
      void befall(({ login }) => login, 429)
      await page.getByRole('button', { name: 'Send request' }).click()
      await page.getByText('Not now').waitFor({ timeout: 10_000 })
      await page.getByRole('button', { name: 'Send request' }).click()
      await page.getByText('code has been sent').waitFor()
    })

    test('the form for a new password speaks German, and takes an address with any letters', async () => {
      const page = await browser.newPage({ locale: 'de' })
      const befall = await meddle(page)
      await page.goto(`http://${address}/`)
      await page.getByText('vergessen').click()
      await page.locator('#inputEmail').fill('jörg@example.org')
      await page.keyboard.press('Enter')
      await page.getByText('der per e-mail geschickt wurde').waitFor()
      await page.locator('#enter-confirmation-code').fill('123456')
      await page.locator('#password-reset-form [type=password]').fill('a new password')
      let sent = ''
      const asked = befall(({ acc }) => (sent = acc?.tmpsecret ?? ''), 429)
      await Promise.all([asked, page.keyboard.press('Enter')])
      expect(Buffer.from(sent, 'base64').toString()).toBe('123456:email:jörg@example.org')
    })
  },
)
