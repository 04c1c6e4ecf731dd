import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { FlotillaNode } from '../../src/node/node.ts'
import { startNode } from '../../src/node/start-node.ts'
import { EntityMemory } from '../../src/partition/entity-memory.ts'
import { SetHeap } from '../topic/set-heap.ts'

test('a node whose heap is full shrinks its cache, takes no new client, and stays ready', async () => {
  const heap = new SetHeap()
  const start = FlotillaNode.start.bind(FlotillaNode)
  const starts = vi.spyOn(FlotillaNode, 'start')
  starts.mockImplementation((config, deps) => start(config, { ...deps, heap }))
  onTestFinished(() => starts.mockRestore())
  const node = await startNode()
  onTestFinished(() => node.close())
  const connect = (): Promise<string> =>
    new Promise((done) => {
      const socket = new WebSocket(`ws://${node.client}/v0/channels?apikey=${node.apiKey}`)
      socket.on('error', ({ message }) => done(message))
      socket.on('open', () => (socket.close(), done('open')))
    })

  const settles = vi.spyOn(EntityMemory.prototype, 'settle')
  onTestFinished(() => settles.mockRestore())
  heap.collected(0.85)
  expect(settles).toHaveBeenCalledWith(0.5)
  expect(await connect()).toContain('503')
  expect((await fetch(`http://${node.admin}/readyz`)).status).toBe(200)
  heap.collected(0.84)
  expect(await connect()).toBe('open')
}, 60_000)
