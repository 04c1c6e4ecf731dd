import Fastify from 'fastify'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { ApiTools } from '../../src/api/api-server.ts'
import { ServerMessage } from '../../src/edge/server-message.ts'
import { goimProtocol } from '../../src/goim/goim-protocol.ts'
import { pushApi } from '../../src/goim/push-api.ts'
import { topicOfRoom } from '../../src/goim/rooms.ts'
import { LiveWorld } from '../session/live-world.ts'
import { StockGoimClient } from './stock-client.ts'

test('a message is not refused for good because its room cannot be entered for the moment', async () => {
  const live = await LiveWorld.open(1, {}, () => [
    goimProtocol({ listen: ['tcp://127.0.0.1:0'], trustsMids: false }),
  ])
  const goim = await StockGoimClient.tcp(live.edges[0]!.otherPorts[0]!)
  onTestFinished(() => {
    goim.close()
    return live.close()
  })
  const [ann, ben] = [await live.client('ann'), await live.client('ben')]
  const { topic } = (await ann.subscribe('new')).subscription!
  await ann.set(topic, { desc: { defacs: { auth: 'N' } } })
  await goim.auth({ token: ben.token, room_id: `grp://${topic.slice(3)}` })
  await ann.set(topic, { sub: { user: ben.user!, mode: 'JRWP' } })
  const send = async (): Promise<string> => (await goim.ask(4, 'x')).body.toString()

  const { hub } = live.world.node(1)
  const request = hub.request.bind(hub)
  const away = vi.spyOn(hub, 'request').mockImplementation((from, asked, done) => {
    if (asked.command.kind !== 'sub') return request(from, asked, done)
    const ctrl = { id: asked.id, topic: asked.said, code: 503, text: 'service unavailable', ts: '' }
    from.deliver(new ServerMessage(JSON.stringify({ ctrl })))
    done()
  })
  expect(await send()).toBe('{"code":503}')
  away.mockRestore()
  expect(await send()).toBe('')
})

test.for([
  [undefined, 503],
  [null, 200],
])('the list of the fullest rooms, if one of them answers %s: %i', async ([facts, status]) => {
  const sessions = { top: async () => [{ topic: topicOfRoom('live://1000'), sessions: 2 }] }
  const hub = { askIfReadable: async () => facts }
  const tools = { api: { hub, sessions }, admit: async () => ({}) }
  const app = Fastify()
  pushApi({ listen: [], hosts: () => [] })(app, tools as unknown as ApiTools)
  expect((await app.inject('/goim/online/top?type=live&limit=5')).statusCode).toBe(status)
})
