// A bot that connects by gRPC: docs/grpc.md. Programs in other languages do the same with what is generated from model.proto.
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import grpc from '@grpc/grpc-js'
import loader from '@grpc/proto-loader'
import { startNode } from 'flotilla'
import { FlotillaClient, Publisher, textOf } from 'flotilla/client'

const address = '127.0.0.1:16099'
const node = await startNode({ options: { 'grpc-listen': [address] } })

const proto = new URL('src/grpc/model.proto', import.meta.resolve('flotilla/package.json'))
const definition = loader.loadSync(fileURLToPath(proto), { keepCase: true, enums: String })
const { pbx } = grpc.loadPackageDefinition(definition)
const channel = new pbx.Node(address, grpc.credentials.createInsecure())
const bot = channel.MessageLoop()

/** Contents are JSON in bytes. */
const json = (value) => Buffer.from(JSON.stringify(value))
const open = new Set()
const ready = new Promise((resolve) => {
  bot.on('data', ({ ctrl, pres, data }) => {
    if (ctrl?.id === 'account') resolve(JSON.parse(ctrl.params.user))
    // News of chats come on `me`. The bot opens each chat when somebody writes there.
    if (pres?.what === 'MSG' && !open.has(pres.src)) {
      open.add(pres.src)
      bot.write({ sub: { topic: pres.src, get_query: { what: 'data' } } })
    }
    if (data !== undefined) {
      const content = json(`You said: ${textOf(JSON.parse(data.content))}`)
      bot.write({ pub: { topic: data.topic, no_echo: true, content } })
    }
  })
})
bot.write({ hi: { ver: '0.25', user_agent: 'bot' } })
const secret = Buffer.from('echo:correct horse')
const desc = { public: json({ fn: 'Echo' }) }
bot.write({ acc: { id: 'account', user_id: 'new', scheme: 'basic', secret, login: true, desc } })
bot.write({ sub: { topic: 'me' } })
const botId = await ready

// Somebody talks to it, over a WebSocket.
const ann = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
await ann.connect()
await ann.createAccount({ login: 'ann', password: 'correct horse' })
const answered = new Promise((resolve) => {
  void ann.subscribe(botId, {
    since: 1,
    data: ({ from, content }) => {
      console.log(`${from === ann.user ? 'Ann ' : 'Echo'}: ${textOf(content)}`)
      if (from === botId) resolve()
    },
  })
})
await new Publisher(ann).publish(botId, 'Hello')
await answered

ann.close()
bot.end() // the node answers what is left, and ends the call
await once(bot, 'end')
channel.close()
await node.close()
