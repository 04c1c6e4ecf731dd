// A bot that answers whoever writes to it, in chats and groups. It may end at any moment, and answers each message once:
// it goes on behind the last one that it has answered, and an answer has one idempotency key, however often it is sent.
import { startNode } from 'flotilla'
import { FlotillaClient, Publisher, textOf } from 'flotilla/client'

const node = await startNode()
const authorization = `Bearer ${await node.newAppKey()}`

/** Calls until there is an answer that counts. `key`: the same for all attempts. */
async function post(path, body, key) {
  for (;;) {
    const response = await fetch(`http://${node.api}/v1/${path}`, {
      method: 'POST',
      headers: { authorization, 'content-type': 'application/json', 'idempotency-key': key },
      body: JSON.stringify(body),
    }).catch(() => null)
    const answer = await response?.json().catch(() => null) // a proxy may answer with a page
    if (response?.ok) return answer
    if (answer?.retry === 'no') throw new Error(answer.detail)
    await new Promise((resolve) => setTimeout(resolve, 200))
  }
}

/** A user of the app, connected. */
async function connect(externalId) {
  const { token } = await post(`users/${externalId}/tokens`, {}, crypto.randomUUID())
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  await client.connect()
  await client.loginToken(token)
  return client
}

/** No answer came, or the cluster could not do it just then. */
const mayPass = ({ kind, code, text }) =>
  kind === 'unknown' || code === 429 || code >= 500 || (code === 0 && text !== 'closed')
const later = (task) => setTimeout(task, 1_000).unref()

/** The last message that was answered in each chat. Your program keeps this on disk. */
const answered = new Map()

async function startBot() {
  const open = new Set()
  const bot = await connect('demo:bot')

  async function listen(chat) {
    if (open.has(chat)) return
    open.add(chat)
    let turn = Promise.resolve()
    const data = (message) => (turn = turn.then(() => answer(chat, message)))
    const ended = () => open.delete(chat) // it may be added again
    const since = (answered.get(chat) ?? 0) + 1
    const { outcome } = await bot.subscribe(chat, { since, data, ended })
    if (outcome.kind === 'ok') return
    ended()
    if (mayPass(outcome)) later(() => listen(chat))
  }
  /** Somebody may have written while the bot was away, or had no connection. */
  async function listenToAll() {
    const { outcome, metas } = await bot.get('me', { what: 'sub' })
    for (const { topic } of metas.flatMap(({ sub = [] }) => sub)) void listen(topic)
    if (mayPass(outcome)) later(listenToAll)
  }
  async function answer(chat, { seq, from, content }) {
    const reply = { from: 'demo:bot', content: `You said: ${textOf(content)}` }
    // It may have lost the right to write there. That must not end it, now or at each later start.
    const refused = (error) => console.error(`no answer in ${chat}: ${error.message}`)
    if (from !== bot.user)
      await post(`topics/${chat}/messages`, reply, `answer ${chat} ${seq}`).catch(refused)
    answered.set(chat, seq)
  }

  // News of chats come on `me`: a message, or that somebody has added the bot to a group.
  await bot.subscribe('me', {
    pres: ({ what, src }) => void (/msg|acs/.test(what) && listen(src)),
    attached: listenToAll,
  })
  return bot
}

for (const [externalId, fn] of [
  ['demo:bot', 'Echo'],
  ['demo:ann', 'Ann'],
]) {
  await post('users', { externalId, public: { fn } }, `user ${externalId}`)
}
let bot = await startBot()

// Somebody talks to it, also while it is away.
const ann = await connect('demo:ann')
const chat = bot.user
let heard = () => {}
await ann.subscribe(chat, {
  since: 1,
  data: ({ from, content }) => {
    console.log(`${from === ann.user ? 'Ann ' : 'Echo'}: ${textOf(content)}`)
    if (from === chat) heard()
  },
})
const publisher = new Publisher(ann)
const reply = () => new Promise((resolve) => (heard = resolve))
await Promise.all([reply(), publisher.publish(chat, 'Hello')])
bot.close()
await publisher.publish(chat, 'Are you there?')
const last = reply()
bot = await startBot()
await last

for (const client of [ann, bot]) client.close()
await node.close()
