import { expect, onTestFinished, test, vi } from 'vitest'
import { KimHistory } from '../../src/kim/history.ts'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import { LiveWorld } from '../session/live-world.ts'
import { kimSecret, StockKimClient } from './stock-client.ts'

test('P10: an index has large messages of many pages, and reads no hundred old ones to find one new', async () => {
  const tokens = { secret: kimSecret }
  const live = await LiveWorld.open(1, { upgradesPerAddress: 0 }, () => [
    kimProtocol({ listen: ['ws://127.0.0.1:0'], tokens, maxMessageBytes: 128 * 1024 }),
  ])
  onTestFinished(() => live.close())
  const [ann, zeno] = [await live.client('ann'), await live.client('zeno')]
  await zeno.subscribe(ann.user!)
  for (let n = 0; n < 30; n++) await zeno.publish(ann.user!, 'x'.repeat(100_000))
  using takes = vi.spyOn(KimHistory.prototype, 'takes')
  async function index(after: bigint): Promise<bigint[]> {
    takes.mockClear()
    const kim = await StockKimClient.login(live.edges[0]!.otherPorts[0]!, 'ann')
    onTestFinished(() => kim.close())
    return (await kim.index(after)).map(({ messageId }) => messageId)
  }
  const all = await index(0n)
  expect(new Set(all).size).toBe(30)
  expect(await index(all[28]!)).toEqual([all[29]])
  expect(takes.mock.calls.length).toBeLessThan(15)
})
