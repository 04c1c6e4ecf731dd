import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'

/** Ann turns notices on in a browser that has subscribed with `keyBefore`. → what the node gets, or what she is shown */
function subscribed(keyBefore: string, pushKey: string): Promise<unknown> {
  let held: { key: string; endpoint: string } | null = { key: keyBefore, endpoint: 'before' }
  const subscription = { toJSON: () => held, unsubscribe: async () => (held = null) }
  const pushManager = {
    getSubscription: async () => held && subscription,
    async subscribe({ applicationServerKey: key }: { applicationServerKey: string }) {
      held ??= { key, endpoint: 'new' }
      // As the Push API has it: a worker has one subscription, with one key.
      if (held.key !== key) throw new DOMException('another key', 'InvalidStateError')
      return subscription
    },
  }
  return new Promise((resolve) => {
    const window: any = { flotilla: { pushKey } }
    runInNewContext(readFileSync(join(root, 'web/push.js'), 'utf8'), {
      window,
      navigator: { serviceWorker: { register() {}, ready: { pushManager } } },
      localStorage: { getItem: () => 'usrAnn', removeItem() {} },
      Notification: { requestPermission: () => 'granted' },
      XMLHttpRequest: class {
        open(): void {}
        setRequestHeader(): void {}
        send = (body: string): void => resolve(JSON.parse(body))
      },
    })
    const tinode = { getCurrentUserID: () => 'usrAnn', getAuthToken: () => ({ token: 't' }) }
    window.flotillaPush.switched({ tinode, setState() {}, handleError: resolve }, true)
  })
}

test('the page keeps its subscription while the cluster has the same key', async () => {
  expect(await subscribed('a', 'a')).toEqual({ key: 'a', endpoint: 'before' })
})

test('after a restore under another secret it subscribes with the new key', async () => {
  expect(await subscribed('a', 'b')).toEqual({ key: 'b', endpoint: 'new' })
})
