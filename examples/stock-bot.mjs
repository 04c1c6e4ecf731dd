// The bot of bot.mjs with Tinode's own SDK, for programs that use it already. It lives through lost nodes and proxies, and
// answers each message once. With an address, login and password it serves people of a cluster that runs:
//   node examples/stock-bot.mjs 127.0.0.1:6060 echo PASSWORD
import { startNode } from 'flotilla'
import { FlotillaClient, Publisher, textOf } from 'flotilla/client'
import sdk from 'tinode-sdk'
import { WebSocket } from 'ws'

const { Tinode } = sdk
const [address, login = 'echo', password = 'correct horse'] = process.argv.slice(2)
const node = address === undefined ? await startNode() : null
const apiKey = node?.apiKey ?? 'AQEAAAABAAD_rAp4DJh05a1HAwFT3A6K' // of every development cluster

/** Nodes ping every 25 s. A connection without pings leads nowhere, and nobody would notice. */
class Socket extends WebSocket {
  constructor(url) {
    super(url)
    const silence = setTimeout(() => this.terminate(), 60_000)
    this.on('ping', () => silence.refresh())
    this.on('close', () => clearTimeout(silence))
  }
}
// The SDK is written for browsers. Of what they have it uses only this if nothing is kept and no file is sent.
Tinode.setNetworkProviders(Socket, class {})
Tinode.setDatabaseProvider({
  deleteDatabase() {
    const request = {}
    queueMicrotask(() => request.onsuccess?.({}))
    return request
  },
})

const host = address ?? node.client
const config = { appName: 'echo', host, apiKey, transport: 'ws', secure: false, persist: false }
const bot = new Tinode(config)
/** The last message that was answered in each chat. Your program keeps this on disk. */
const answered = new Map()
/** Messages that have come, and answers that may not have arrived, by chat and number. */
const heard = new Map()
const replies = new Map()
/** What is being done in each chat. */
const turns = new Map()
/** The server sends so many messages at once, at most. */
const page = 100
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

bot.onDataMessage = (message) => {
  heard.set(`${message.topic} ${message.seq}`, message)
  look(message.topic)
}
// The SDK connects again by itself, and does no more: each connection needs all of this.
bot.onConnect = () => start().catch(() => bot.reconnect(true))
bot.onAutoreconnectIteration = (_, attempt) => attempt?.catch(() => {}) // Node would end the program

async function start() {
  await bot.loginBasic(login, password)
  const me = bot.getMeTopic()
  me.onPres = ({ what, src }) => void (/msg|acs/.test(what) && look(src))
  me.onSubsUpdated = (chats) => chats.forEach(look)
  await me.subscribe(me.startMetaQuery().withSub().build())
}

/** There may be something new in a chat. */
function look(chat) {
  const turn = (turns.get(chat) ?? Promise.resolve()).then(() => answerNew(chat))
  const again = async ({ code }) => {
    // Refused. Or there is no login: the next one looks at all chats.
    if ((code >= 400 && code < 500) || !bot.isAuthenticated()) return
    await pause(500)
    look(chat)
  }
  turns.set(chat, turn.catch(again))
}

async function answerNew(chat) {
  const topic = bot.getTopic(chat)
  await topic.subscribe()
  for (let width = page; ;) {
    const since = (answered.get(chat) ?? 0) + 1
    const last = Math.max(topic.seq ?? 0, topic.maxMsgSeq())
    if (since > last) return
    // History comes with the newest first, so wait until a part of it is there.
    const before = Math.min(since + width, last + 1)
    await topic.getMeta(topic.startMetaQuery().withData(since, before, page).build())
    await pause(0) // the SDK hands messages out a moment after the answer
    const part = [...heard.values()]
      .filter((it) => it.topic === chat && it.seq >= since && it.seq < before)
      .sort((a, b) => a.seq - b.seq)
    // Millions of numbers may be gone in a row, as after a restore. So the part behind an empty one is twice as wide.
    // A wide part that comes back full may lack its first messages: ask for half of it.
    if (width > page && part.length >= page) {
      width /= 2
      continue
    }
    if (part.length === 0) width *= 2
    for (const message of part) {
      await answer(chat, message)
      topic.flushMessage(message.seq) // `flushMessageRange` would visit each number
    }
    answered.set(chat, before - 1)
  }
}

async function answer(chat, message) {
  const place = `${chat} ${message.seq}`
  if (!bot.isMe(message.from)) {
    // Until it has arrived the same object goes again, under the same id, so it is stored once. `topic.publish` would hide
    // a failure.
    const reply =
      replies.get(place) ?? bot.createMessage(chat, `You said: ${textOf(message.content)}`)
    replies.set(place, reply)
    await bot.publishMessage(reply).catch((error) => {
      // This reply is refused for good, as one that is too long. That must not hold up those behind it.
      if (![400, 403, 413, 422].includes(error.code)) throw error
      console.error(`no answer in ${chat}: ${error.message}`)
    })
    replies.delete(place)
  }
  heard.delete(place)
  answered.set(chat, message.seq)
}

if (node === null) await bot.connect()
else await demonstrate()

/** Ann talks to the bot, also while it is away. */
async function demonstrate() {
  const connect = async (name) => {
    const client = new FlotillaClient({ addresses: [node.client], apiKey })
    await client.connect()
    await client.createAccount({ login: name, password, public: { fn: name } })
    return client
  }
  const made = await connect(login)
  const echo = made.user
  made.close()
  const ann = await connect('ann')
  const publisher = new Publisher(ann)
  let hear = () => {}
  await ann.subscribe(echo, {
    data: ({ from, content }) => {
      console.log(`${from === echo ? 'Echo' : 'Ann '}: ${textOf(content)}`)
      if (from === echo) hear()
    },
  })
  const reply = () => new Promise((resolve) => (hear = resolve))
  const first = reply()
  await bot.connect()
  await Promise.all([first, publisher.publish(echo, 'Hello')])
  bot.disconnect()
  await publisher.publish(echo, 'Are you there?')
  const last = reply()
  await bot.connect()
  await last
  bot.disconnect()
  ann.close()
  await node.close()
}
