// A program of yours hears what happens in the chat, and has a word in what is said there.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { Webhook } from 'standardwebhooks'
import { startNode } from 'flotilla'
import { textOf } from 'flotilla/client'

const secret = `whsec_${Buffer.from('32 random bytes, kept in a vault').toString('base64')}`
const webhook = new Webhook(secret)
/** What happened, by the id of the event: one may come twice. Your program keeps this where it keeps the rest. */
const handled = new Map()
let heardAll
const end = new Promise((resolve) => (heardAll = resolve))

const receiver = createServer(async (request, response) => {
  let event
  try {
    const body = await text(request) // as a whole: a part may end in the middle of a letter
    event = webhook.verify(body, request.headers)
  } catch {
    return response.writeHead(401).end() // it is not from your cluster, or it broke off
  }
  if (event.type === 'message.publishing') {
    const isRude = textOf(event.data.content).includes('stupid')
    return response.end(isRude ? '{"refuse":"Please be kind."}' : '{}')
  }
  handled.set(request.headers['webhook-id'], `${event.type}: ${textOf(event.data.content)}`)
  response.writeHead(204).end()
  if (event.data.content === 'Bye') heardAll()
})
await new Promise((listening) => receiver.listen(0, '127.0.0.1', listening))

// The cluster is told where your program is: docs/integrating.md.
const folder = mkdtempSync(join(tmpdir(), 'hooks-'))
const hooks = join(folder, 'hooks.json')
const url = `http://127.0.0.1:${receiver.address().port}/`
const settings = {
  before: { url, secret, onFailure: 'accept' },
  after: { url, secret, events: ['message'] },
}
writeFileSync(hooks, JSON.stringify(settings))
const node = await startNode({ options: { hooks } })

const authorization = `Bearer ${await node.newAppKey()}`
async function call(path, body) {
  const headers = {
    authorization,
    'content-type': 'application/json',
    'idempotency-key': crypto.randomUUID(),
  }
  const response = await fetch(`http://${node.api}/v1/${path}`, {
    method: 'POST',
    headers,
    body: JSON.stringify(body),
  })
  return response.json()
}
for (const externalId of ['shop:41', 'shop:42']) await call('users', { externalId })
for (const content of ['Hello', 'You are stupid', 'Bye']) {
  const { detail } = await call('topics/shop:42/messages', { from: 'shop:41', content })
  if (detail !== undefined) console.log(`refused: ${detail}`)
}

await end
for (const event of handled.values()) console.log(event)
await node.close()
receiver.close()
rmSync(folder, { recursive: true })
