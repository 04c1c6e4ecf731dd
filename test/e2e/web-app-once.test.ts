import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Prng } from '../../jepsen-lite/prng.ts'
import { LinkProxy } from '../../jepsen-lite/proxy/link-proxy.ts'
import { HookServer } from '../hooks/hook-server.ts'
import { hasBrowser, openBrowser, Visitor } from './browser.ts'
import { TestCluster } from './cluster.ts'
import { RawClient } from './raw-client.ts'

/** Ann has closed the chat, and Ben writes more than her app asks for when she opens it. */
async function missesNothing(ann: Visitor, ben: Visitor): Promise<void> {
  await ann.open('Ben')
  await ben.chatter(30)
  await ann.sees('and 29')
  await ann.closeChat()
  await ben.say('The first of many.')
  await ben.chatter(30)
  await ben.say('The last of many.')
  await ann.open('Ben')
  await ann.sees('The last of many.')
  const near = ann.page.locator('#messages-panel').getByText('and 7', { exact: true }).last()
  await near.evaluate((it: any) => it.scrollIntoView({ block: 'center' }))
  await ann.sees('The first of many.')
  await ann.page.evaluate('flotilla.chat.handleQuoteClick(0xffffff)')
  await ann.page.getByText('This message is no longer there.').waitFor()
}

test.runIf(hasBrowser)(
  'a message whose answer was lost is there once: when the line is back, and when the page was loaded again',
  { retry: 2, timeout: 200_000 },
  async () => {
    await using hook = await HookServer.start()
    hook.answer = () => ({ status: 200, body: '{}' })
    const { url, secret } = hook
    await using cluster = await TestCluster.start(
      1,
      { hooks: 'hooks.json' },
      16,
      1,
      async (_nodes, dir) => {
        const before = { url, secret, deadlineMs: 3_000, onFailure: 'refuse' }
        writeFileSync(join(dir, 'hooks.json'), JSON.stringify({ before }))
      },
    )
    const browser = await openBrowser()
    const address = cluster.nodes[0]!.client
    const [targetHost = '', port] = address.split(':')
    const random = new Prng('line')
    const line = await LinkProxy.listen({ targetHost, targetPort: Number(port), random })
    try {
      const ben = await Visitor.signUp(browser, address, 'Ben')
      const ann = await Visitor.signUp(browser, `127.0.0.1:${line.port}`, 'Ann')
      await ann.find('ben', 'Ben')
      await ann.say('Hello.')
      await ben.open('Ann')
      await ben.sees('Hello.')

      // The server refuses everything for a moment.
      hook.answer = () => 500
      const { requests } = hook
      await ann.say('Is anybody there?')
      await ann.say('I say that once.')
      await expect.poll(() => hook.requests, { timeout: 20_000 }).toBeGreaterThan(requests + 1)
      hook.answer = () => ({ status: 200, body: '{}' })
      await ben.sees('I say that once.')

      /** What Ann says arrives, and she hears nothing; then the line breaks. */
      const sayUnheard = async (text: string): Promise<void> => {
        line.setFault({ kind: 'blackhole' }, 'backward')
        await ann.say(text)
        await ben.sees(text)
        line.setFault({ kind: 'cut' })
      }
      const said = [
        'Hello.',
        'Is anybody there?',
        'I say that once.',
        'I am in the lift.',
        'A word from Ben.',
        'I am out.',
      ]
      await sayUnheard('I am in the lift.')
      await ben.say('A word from Ben.')
      line.heal()
      await ann.sees('A word from Ben.')
      await ann.say('I am out.')
      await ben.sees('I am out.')
      expect(await ben.messages()).toEqual(said)
      await expect.poll(() => ann.messages(), { timeout: 20_000 }).toEqual(said)

      // The phone has closed her page meanwhile. What she writes before the line is back goes after it.
      await sayUnheard('A tunnel.')
      await ann.say('A *long* one.')
      await ben.say('Where are you?')
      line.heal()
      await ann.page.reload()
      said.push('A tunnel.', 'Where are you?', 'A long one.')
      await expect.poll(() => ben.messages(), { timeout: 40_000 }).toEqual(said)
      await expect.poll(() => ann.messages(), { timeout: 20_000 }).toEqual(said)

      // She closes the chat before the line is back, and what she wrote goes by itself.
      line.setFault({ kind: 'cut' })
      await ann.say('From my pocket.')
      await ann.closeChat()
      line.heal()
      await ben.sees('From my pocket.')

      await missesNothing(ann, ben)

      // A chat that she deletes with another device is gone here, too, although this page was closed then.
      await ann.page.goto('about:blank')
      const other = await RawClient.connect(address)
      const secret = Buffer.from('ann:secret12').toString('base64')
      await other.must({ login: { scheme: 'basic', secret } })
      const topic = await ben.page.evaluate('flotilla.app.tinode.getCurrentUserID()')
      await other.must({ del: { topic, what: 'topic', hard: true } })
      other.close()
      await ann.page.goto(`http://127.0.0.1:${line.port}/`)
      await ann.page.getByText('You have no chats yet.').waitFor({ timeout: 20_000 })
    } finally {
      await browser.close()
      await line.close()
    }
  },
)
