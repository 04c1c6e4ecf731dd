// An assistant whose reply grows while it is written, as that of a language model does. The reader may stop it.
import { startNode } from 'flotilla'
import { FlotillaClient, Publisher, textOf } from 'flotilla/client'

const node = await startNode()

async function signUp(login) {
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  await client.connect()
  await client.createAccount({ login, password: 'correct horse', public: { fn: login } })
  return client
}

/** Put your model here. */
async function* words() {
  for (const word of 'Once upon a time there was a ship that never sank'.split(' ')) {
    await new Promise((resolve) => setTimeout(resolve, 50))
    yield word
  }
}

const assistant = await signUp('assistant')
const ann = await signUp('ann')
const publisher = new Publisher(assistant)

// Each signal has the whole text so far, so whoever comes late or was away for a moment misses nothing.
// Only the complete reply is stored; devices of people who are away hear of that.
let isStopped = false
async function reply(topic) {
  isStopped = false
  let text = ''
  for await (const word of words()) {
    if (isStopped) break
    text = `${text} ${word}`.trim()
    assistant.signal(topic, { draft: text })
  }
  await publisher.publish(topic, isStopped ? `${text} …` : text)
}

const { subscription } = await assistant.createGroup(
  { fn: 'Stories' },
  {
    data: ({ from, content }) => {
      if (from !== assistant.user) void reply(subscription.topic)
    },
    info: ({ what, payload }) => {
      if (what === 'data' && payload?.stop) isStopped = true
    },
  },
)
const { topic } = subscription

const done = new Promise((resolve) => {
  void ann.subscribe(topic, {
    info: ({ what, from, payload }) => {
      // Whoever may write here can send signals, with anything in them.
      if (what !== 'data' || from !== assistant.user) return
      console.log(`(${payload.draft})`)
      if (payload.draft.endsWith('a time')) ann.signal(topic, { stop: true })
    },
    data: ({ from, content }) => {
      console.log(`${from === ann.user ? 'Ann' : 'Assistant'}: ${textOf(content)}`)
      if (from === assistant.user) resolve()
    },
  })
})
await new Publisher(ann).publish(topic, 'Tell me a story')
await done

for (const client of [ann, assistant]) client.close()
await node.close()
