import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { PushService } from '../push/push-endpoints.ts'
import type { Subscription } from '../push/push-endpoints.ts'
import { hasBrowser, openBrowser, Visitor } from './browser.ts'
import { deliveryTo, subscribingAt } from './browser-push.ts'
import { TestCluster, until } from './cluster.ts'
import { RawClient } from './raw-client.ts'

test.runIf(hasBrowser)(
  'the chat page subscribes by itself, shows a notice, opens its chat, and subscribes again with a new password',
  { retry: 2, timeout: 120_000 },
  async () => {
    await using service = await PushService.start()
    const options = { push: 'push.json', 'presence-grace-ms': 500 }
    await using cluster = await TestCluster.start(1, options, 16, 1, async (_nodes, dir) => {
      const push = { web: { contact: 'mailto:ops@example.org' }, privateAddresses: true }
      writeFileSync(join(dir, 'push.json'), JSON.stringify(push))
    })
    const address = cluster.nodes[0]!.client
    const browser = await openBrowser()
    try {
      const made: Subscription[] = []
      const ben = await Visitor.signUp(subscribingAt(service, browser, made), address, 'Ben')
      const subscription = await until('a subscription', () => made[0])
      const deliver = await deliveryTo(ben.page)

      const anna = await RawClient.signUp(address, 'anna')
      const group = await anna.newGroup()
      await anna.must({ set: { topic: group, desc: { public: { fn: 'Lunch' } } } })
      // The page writes it down when the node has the subscription.
      const benId = await until('whose notices these are', () =>
        ben.page.evaluate("localStorage.getItem('notices')"),
      )
      await anna.must({ set: { topic: group, sub: { user: benId, mode: 'JRWPS' } } })
      // A member of the group who is at the page, but does not read this chat.
      await ben.page.locator('.contact-box li', { hasText: 'Lunch' }).waitFor()
      await anna.publish(group, 'who is hungry?')
      // On a slow machine that of the new chat comes before it.
      const notice = await until('the notice', () =>
        service.notices(subscription).find(({ seq }) => seq === 1),
      )

      await deliver(notice)
      const shown = await until('what is shown', () =>
        ben.page.evaluate(`navigator.serviceWorker.ready
          .then((it) => it.getNotifications())
          .then(([it]) => it && { title: it.title, body: it.body, data: it.data })`),
      )
      expect(shown).toMatchObject({ title: 'Lunch', data: { topic: group } })
      const [worker] = ben.page.context().serviceWorkers()
      // Only the click of a person may bring a window to the front, so that last step is refused here.
      const end = await worker!.evaluate(`openChat('${group}').catch(({ name }) => name)`)
      expect(end).toBe('InvalidAccessError')
      await ben.page.locator('#topic-title', { hasText: 'Lunch' }).waitFor()

      // A new password voids all tokens and subscriptions.
      const registered = ben.page.waitForResponse('**/v0/push/subscription')
      await ben.page.evaluate("flotilla.app.handleUpdatePasswordRequest('another12')")
      expect((await registered).status()).toBe(200)
      const other = await anna.newGroup()
      await anna.must({ set: { topic: other, sub: { user: benId, mode: 'JRWPS' } } })
      await anna.publish(other, 'still there?')
      await until('the next notice', () => service.notices(made.at(-1)!)[0])
      await ben.page.reload()
      await ben.page.locator('.contact-box li', { hasText: 'Lunch' }).waitFor()
      expect(ben.complaints).toEqual([])
      anna.close()
    } finally {
      await browser.close()
    }
  },
)
