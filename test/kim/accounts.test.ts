import { expect, onTestFinished, test } from 'vitest'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import type { KimTokens } from '../../src/kim/tokens.ts'
import { LiveWorld } from '../session/live-world.ts'
import { kimSecret, StockKimClient } from './stock-client.ts'

/** One node, on which tokens make accounts. */
async function nodeWith(more: Partial<KimTokens> = {}) {
  const tokens = { secret: kimSecret, makesAccounts: true, ...more }
  const live = await LiveWorld.open(1, { upgradesPerAddress: 0 }, () => [
    kimProtocol({ listen: ['ws://127.0.0.1:0'], tokens, maxMessageBytes: 128 * 1024 }),
  ])
  onTestFinished(() => live.close())
  const enter = async (account: string): Promise<StockKimClient> => {
    const client = await StockKimClient.login(live.edges[0]!.otherPorts[0]!, account)
    onTestFinished(() => client.close())
    return client
  }
  return { live, enter }
}

test('a message goes to the account that its token names, also if login names are spelled otherwise', async () => {
  const { enter } = await nodeWith()
  const [ann, other] = [await enter('ann'), await enter('ipek')]
  for (const name of ['İpek', 'jose\u0301']) {
    const named = await enter(name)
    await named.index()
    await ann.talk('user', name, 'hello')
    await ann.talk('user', 'ipek', `after ${name}`)
    await other.holds('its own', () => other.pushes.at(-1)?.body === `after ${name}`)
    expect(other.pushes.map(({ body }) => body)).not.toContain('hello')
    await named.holds('the message', () => named.pushes.length === 1)
  }
})

test('with onlyWithoutPassword a token opens no account whose name somebody has chosen', async () => {
  const { live, enter } = await nodeWith({ onlyWithoutPassword: true })
  const eve = await live.client('ann')
  await expect(enter('ann')).rejects.toThrow('105')
  const secret = Buffer.from('boss:another1').toString('base64')
  expect((await eve.request('acc', { scheme: 'basic', secret })).outcome.kind).toBe('ok')
  await expect(enter('boss')).rejects.toThrow('105')
  await enter('bob')
  await enter('bob')
})
