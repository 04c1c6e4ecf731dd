// A page of yours gets a push when nobody looks at it. Open the address that is printed, and click.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { startNode } from 'flotilla'

// The cluster is told that browsers may subscribe: docs/operating/push.md.
const folder = mkdtempSync(join(tmpdir(), 'push-'))
const push = join(folder, 'push.json')
writeFileSync(
  push,
  JSON.stringify({ web: { contact: 'mailto:you@example.org' }, privateAddresses: true }),
)
const node = await startNode({ options: { push } })

const headers = {
  authorization: `Bearer ${await node.newAppKey()}`,
  'content-type': 'application/json',
}
async function post(path, body = {}) {
  const response = await fetch(`http://${node.api}/v1/${path}`, {
    method: 'POST',
    headers,
    body: JSON.stringify(body),
  })
  if (!response.ok) throw new Error(await response.text())
  return response.json()
}
await post('users', { externalId: 'shop:desk', public: { fn: 'The shop' } })
await post('users', { externalId: 'shop:42', public: { fn: 'Ann' } })

// Your back end serves the page. It knows who is logged in: here it is always Ann.
let shown
const end = new Promise((resolve) => (shown = resolve))
async function serve(request, response) {
  const { pathname } = new URL(request.url, 'http://localhost')
  if (pathname === '/me') {
    const { token } = await post('users/shop:42/tokens')
    return response.end(
      JSON.stringify({ token, chat: `http://${node.client}`, apiKey: node.apiKey }),
    )
  }
  if (pathname === '/subscribed') {
    await post('topics/shop:42/messages', { from: 'shop:desk', content: 'Your order has arrived' })
    return response.end()
  }
  if (pathname === '/shown') {
    shown(await text(request))
    return response.end()
  }
  const [file, type] =
    pathname === '/worker.js' ? ['worker.js', 'text/javascript'] : ['index.html', 'text/html']
  response.setHeader('content-type', type)
  response.end(readFileSync(new URL(`push-page/${file}`, import.meta.url)))
}
// Anybody can send a path that is none, or break off. That must not end your program.
const backEnd = createServer((request, response) =>
  serve(request, response).catch((error) => {
    console.error(`${request.url}: ${error.message}`)
    response.writeHead(500).end()
  }),
)
await new Promise((listening) =>
  backEnd.listen(Number(process.env.PORT ?? 0), '127.0.0.1', listening),
)
console.log(`Open http://127.0.0.1:${backEnd.address().port}/ in your browser`)

console.log(`The browser shows: ${await end}`)
backEnd.closeAllConnections()
backEnd.close()
await node.close()
rmSync(folder, { recursive: true })
