import { expect, test } from 'vitest'
import { TestCluster, until } from './cluster.ts'
import { Firefox, hasFirefox } from './firefox.ts'

test.runIf(hasFirefox)(
  'Firefox keeps the chat page, and opens it when its node is gone',
  { retry: 2, timeout: 120_000 },
  async () => {
    await using cluster = await TestCluster.start(1)
    await using firefox = await Firefox.start()
    const page = `http://${cluster.nodes[0]!.client}/`
    await firefox.visit(page)
    const isKept = `caches.match('${page}').then((it) => String(it?.status))`
    await until('page that is kept', async () => (await firefox.ask(isKept)) === '200', 60_000)
    await cluster.stop(0, 'SIGKILL')
    await firefox.visit(page)
    // Firefox can end the visit while the page is still loading.
    const title = () =>
      firefox.ask(`String(document.querySelector('#side-caption-panel')?.innerText)`)
    await expect.poll(title, { timeout: 30_000 }).toContain('Sign In')
  },
)
