import { join } from 'node:path'
import { expect, test } from 'vitest'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import { program, TestCluster, until } from './cluster.ts'
import { chatInPairs } from './chats.ts'
import { history, RawClient } from './raw-client.ts'
import { rollUnderLoad } from './rolling.ts'

/** The folder of an earlier release that was built: `FLOTILLA_BEFORE=../older npx vitest run test/e2e/upgrade.test.ts`. */
const before = process.env['FLOTILLA_BEFORE']
const older = join(before ?? '', 'dist/src/cli/flotilla.cjs')

/** The earlier release founds it, because it may not know the format of a new store. */
function olderCluster(): Promise<TestCluster> {
  return TestCluster.start(3, {}, 16, 3, async (nodes) => {
    for (const node of nodes) node.program = older
  })
}

test.runIf(before !== undefined)(
  'from the version before to this one and back, node by node, while people talk',
  { timeout: 400_000 },
  async () => {
    await using cluster = await olderCluster()
    const isOlder: boolean[][] = []
    await rollUnderLoad(cluster, [0, 2, 1, 0, 2, 1], (at, turn) => {
      cluster.nodes[at]!.program = turn < 3 ? program : older
      isOlder.push(cluster.nodes.map((node) => node.program === older))
    })
    expect(isOlder).toContainEqual([false, false, false])
    expect(isOlder.at(-1)).toEqual([true, true, true])
    await cluster.digestsAgree()
  },
)

test.runIf(before !== undefined)(
  'typing and receipts arrive while nodes of both versions run',
  { timeout: 200_000 },
  async () => {
    await using cluster = await olderCluster()
    for (const at of [0, 1]) {
      await cluster.stop(at, 'SIGTERM')
      cluster.nodes[at]!.program = program
      await cluster.restart(at)
    }
    await cluster.settled(cluster.nodes.map(({ name }) => name))
    await chatInPairs(cluster)
    await cluster.digestsAgree()
  },
)

test.runIf(before !== undefined)(
  'a message that is sent later is sent once, though the version before has the cluster when its time comes',
  { timeout: 600_000 },
  async () => {
    await using cluster = await olderCluster()
    const roll = async (to: string): Promise<void> => {
      for (const [at, node] of cluster.nodes.entries()) {
        await cluster.stop(at, 'SIGTERM')
        node.program = to
        await cluster.restart(at)
      }
    }
    await roll(program)
    const address = cluster.nodes[0]!.client
    const author = await until('an account', () => RawClient.signUp(address, 'author'), 60_000)
    const { token } = author
    const topics: string[] = []
    for (let n = 0; n < 8; n++) topics.push(await author.newGroup())
    const at = Date.now() + 45_000
    for (const [n, topic] of topics.entries()) {
      const extra = { producer: makeProducerId(Date.now(), n), time: new Date(at).toISOString() }
      await author.must({ pub: { topic, content: 'later' }, extra })
    }
    author.close()
    const textsOf = async (topic: string): Promise<string[]> => [
      ...(await history(address, token, topic)).values(),
    ]

    await roll(older)
    expect(Date.now()).toBeLessThan(at)
    await until('the time to send it', () => Date.now() > at + 2_000, 120_000)
    const friend = await RawClient.logIn(address, token)
    for (const topic of topics) {
      await friend.must({ sub: { topic } })
      await friend.must({ pub: { topic, content: 'meanwhile' } })
    }
    friend.close()

    await roll(program)
    for (const topic of topics) {
      await until(`it in ${topic}`, async () => (await textsOf(topic)).length > 1)
      expect((await textsOf(topic)).toSorted()).toEqual(['later', 'meanwhile'])
    }
    await cluster.digestsAgree()
  },
)
