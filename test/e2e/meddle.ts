import type { Page } from 'playwright-core'

/** What becomes of a request: it is refused with a code, or the connection breaks before or after the node has it. */
export type Fate = number | 'cut' | 'unheard'
export type PageRequest = Record<
  string,
  { id?: string; topic?: string; tmpsecret?: string; head?: { replace?: string } }
>

/** Stands between the page and its node from the next load on. The result decides about the next request that fits. */
export async function meddle(page: Page) {
  let next: { fits: (request: PageRequest) => unknown; fate: Fate; done: () => void } | null = null
  await page.routeWebSocket(/channels/, (socket) => {
    const node = socket.connectToServer()
    socket.onMessage((text) => {
      const request = JSON.parse(String(text))
      if (!next?.fits(request)) return node.send(text)
      const { fate, done } = next
      next = null
      const { id, topic } = Object.values<PageRequest[string]>(request)[0]!
      const cut = () => void socket.close().then(done)
      if (fate === 'cut') return cut()
      if (fate === 'unheard') {
        node.onMessage((answer) => JSON.parse(String(answer)).ctrl?.id === id && cut())
        return node.send(text)
      }
      socket.send(JSON.stringify({ ctrl: { id, topic, code: fate, text: 'not now' } }))
      done()
    })
  })
  return (fits: (request: PageRequest) => unknown, fate: Fate) =>
    new Promise<void>((done) => (next = { fits, fate, done }))
}
