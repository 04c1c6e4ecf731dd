import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { hasBrowser, openBrowser, Visitor } from './browser.ts'
import { TestCluster } from './cluster.ts'
import { picture } from './picture.ts'

test.runIf(hasBrowser)(
  'the official web app: photos, a group, pictures, files, deleting for all, a call, another node',
  { timeout: 300_000 },
  async () => {
    await using cluster = await TestCluster.start(3, {
      'ice-servers': ['stun:127.0.0.1:3478'],
      'call-timeout-s': 300,
    })
    const browser = await openBrowser()
    const folder = mkdtempSync(join(tmpdir(), 'web-app-'))
    try {
      const [photo, notes] = [join(folder, 'photo.png'), join(folder, 'notes.bin')]
      writeFileSync(photo, picture(400))
      const bytes = Buffer.from(Array.from({ length: 300_000 }, (_, i) => (i * i) % 251))
      writeFileSync(notes, bytes)
      const contact = join(folder, 'carl.vcf')
      writeFileSync(contact, 'BEGIN:VCARD\r\nFN:Carl\r\nitem1.TEL:+4930123456\r\nEND:VCARD\r\n')
      const [first, second] = cluster.nodes
      const ann = await Visitor.signUp(browser, first!.client, 'Ann', photo)
      const ben = await Visitor.signUp(browser, second!.client, 'Ben', photo)

      await ann.find('ben', 'Ben')
      await ann.say('Are you there?')
      await ann.makeGroup('Team', 'Ben')
      await ann.sendFile(photo, 'picture')
      await ann.sendFile(contact, 'file')
      await ann.sendFile(notes, 'file')
      await ben.open('Team')
      expect(await ben.pictureWidth('photo.png')).toBe(400)
      expect(readFileSync(await ben.save('notes.bin')).equals(bytes)).toBe(true)
      expect(readFileSync(await ben.save('Carl'), 'utf8')).toContain(':+4930123456\r\n')
      await ann.chooseForLast('Delete for All')
      await ben.page.locator('.attachment').waitFor({ state: 'detached' })
      // Ben may not delete what others wrote, but this is his own.
      await ben.say('Wrong chat, sorry.')
      await ann.sees('Wrong chat, sorry.')
      expect(await ann.search('sorry')).toEqual(['sorry'])
      await ann.button('Close search').click()
      await ben.chooseForLast('Delete for All')
      const gone = ann.page.locator('#messages-panel').getByText('Wrong chat, sorry.')
      await gone.waitFor({ state: 'detached' })
      for (const { page } of [ann, ben])
        await expect.poll(() => page.content()).not.toContain('Wrong chat') // nor as a preview, spoken or found

      await ann.button('New poll').click()
      await ann.page.evaluate(`location.hash = '#/'`) // as by "Back": the poll does not come along
      await ann.page.locator('#new-poll').waitFor({ state: 'hidden' })

      // Ben has another chat open, and his app rings.
      await ann.open('Ben')
      await ann.choose('Call')
      await ben.page.locator('.incoming').waitFor()
      await ben.page.locator('#controls button.positive').click()
      await ben.page.locator('.incoming').waitFor({ state: 'detached' })
      await ben.page.locator('#messages-panel').getByText('Are you there?').waitFor()
      // Each hears the other. The app also throws if a call ends while it is still set up.
      const hears = `document.querySelector('.call-party.peer :is(audio, video)')?.srcObject != null`
      for (const { page } of [ann, ben])
        await expect.poll(() => page.evaluate(hears), { timeout: 30_000 }).toBe(true)
      await ben.page.getByRole('button', { name: 'Hang up' }).click()
      await ann.page
        .locator('#messages-panel')
        .getByText(/^0:0\d$/)
        .waitFor()

      expect([...ann.complaints, ...ben.complaints]).toEqual([])
      await cluster.stop(1, 'SIGKILL')
      await ann.say('Your node is gone.')
      await ben.sees('Your node is gone.')
      await ben.say('I have found another one.')
      await ann.sees('I have found another one.')
      // The page itself is still there, although its node is not.
      await ben.page.reload()
      await ben.open('Ann')
      await ben.say('And I can load the page again.')
      await ann.sees('And I can load the page again.')
    } finally {
      await browser.close()
      rmSync(folder, { recursive: true, force: true })
    }
  },
)
