import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import { LiveWorld } from '../session/live-world.ts'
import { kimSecret, kimToken, StockKimClient } from './stock-client.ts'
import { loadWebSdk, webSdkFolder } from './web-sdk.ts'

test.runIf(webSdkFolder !== undefined)(
  'the web SDK comes again after an index that failed, and gets what it has missed',
  async () => {
    const out = mkdtempSync(join(tmpdir(), 'flotilla-kim-'))
    onTestFinished(() => rmSync(out, { recursive: true }))
    const { KIMClient } = await loadWebSdk(webSdkFolder!, out)
    const tokens = { secret: kimSecret, app: 'kim', makesAccounts: true }
    const live = await LiveWorld.open(3, { upgradesPerAddress: 0 }, () => [
      kimProtocol({ listen: ['ws://127.0.0.1:0'], tokens, maxMessageBytes: 128 * 1024 }),
    ])
    onTestFinished(() => live.close())
    const port = live.edges[0]!.otherPorts[0]!
    ;(await StockKimClient.login(port, 'ria')).close()
    const sam = await StockKimClient.login(port, 'sam')
    onTestFinished(() => sam.close())
    await sam.talk('user', 'ria', 'missed')

    const { hub } = live.world.node(1)
    const ask = hub.ask.bind(hub)
    hub.ask = (entity, question) =>
      question.kind === 'list' ? Promise.resolve(undefined) : ask(entity, question)
    const ria = new KIMClient(`ws://127.0.0.1:${port}`, { token: kimToken('ria') })
    const senders: string[][] = []
    ria.onofflinemessage((messages) => senders.push(messages.listUsers()))
    await ria.login()
    onTestFinished(() => ria.logout())
    hub.ask = ask
    await expect.poll(() => senders, { timeout: 20_000 }).toEqual([[], ['sam']])
  },
  60_000,
)
