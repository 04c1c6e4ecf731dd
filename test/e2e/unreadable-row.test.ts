import { join } from 'node:path'
import { expect, test } from 'vitest'
import { tables } from '../../src/chat/tables.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { openStoppedNode } from '../../src/placement/stopped-node.ts'
import { TestCluster } from './cluster.ts'
import { connectStock } from './stock-client.ts'

const partitions = 2

/** Cuts short the head of each topic and the account of each user, on all nodes. */
async function spoil(cluster: TestCluster, names: readonly string[]): Promise<void> {
  await cluster.digestsAgree()
  await Promise.all(cluster.nodes.map((_, i) => cluster.stop(i, 'SIGTERM')))
  for (const [i, { data }] of cluster.nodes.entries()) {
    const { store, close } = await openStoppedNode(data)
    for (const name of names) {
      const row = rowKey(entityKey(name), tables.self, new Uint8Array(0))
      const key = Buffer.concat([groupPrefix(partitionOf(name, partitions)), row])
      await store.write([{ key, value: Uint8Array.of(1) }])
    }
    await close()
    cluster.launch(i)
  }
  await cluster.ready()
}

test('an operator replaces a topic and a user whose rows cannot be parsed', async () => {
  await using cluster = await TestCluster.start(3, {}, partitions)
  const place = join(cluster.dir, 'backups')
  const done = async (...words: string[]): Promise<any> => {
    const ran = await cluster.flotilla(...words, '--json')
    expect(ran, ran.error).toMatchObject({ code: 0 })
    return JSON.parse(ran.out)
  }
  const refused = async (says: string, ...words: string[]): Promise<void> => {
    const ran = await cluster.flotilla(...words)
    expect(ran.code).not.toBe(0)
    expect(ran.error).toContain(says)
  }
  const { tinode } = await connectStock('anna', cluster.nodes[0]!.client)
  await tinode.createAccountBasic('anna', 'anna-secret', { public: { fn: 'Anna' } })
  const uid: string = tinode.getCurrentUserID()
  const topic = tinode.getTopic(tinode.newGroupTopicName())
  const group: string = (await topic.subscribe()).topic
  await topic.publishMessage(topic.createMessage('hello', true))
  tinode.disconnect()
  const { id } = await done('backup', 'create', place)

  await spoil(cluster, [group, uid])
  await done('backup', 'create', place)
  const restore = ['backup', 'restore', place]
  await refused(`a row of ${group} cannot be parsed`, ...restore, '--topic', group)
  await refused('flotilla topic delete', ...restore, id, '--topic', group)
  await refused(`has failed on ${group}`, 'topic', 'messages', group)
  await refused(`has failed on ${uid}`, ...restore, id, '--user', 'anna')

  await done('topic', 'delete', group, '--yes')
  await done('users', 'delete', 'anna', '--yes')
  expect(await done(...restore, id, '--user', 'anna')).toMatchObject({ topics: [group] })

  const again = (await connectStock('anna', cluster.nodes[1]!.client)).tinode
  await again.loginBasic('anna', 'anna-secret')
  const back = again.getTopic(group)
  await back.subscribe()
  await back.publishMessage(back.createMessage('again', true))
  again.disconnect()
  const { messages } = await done('topic', 'messages', group)
  expect(messages).toMatchObject([{ seq: 1, content: 'hello' }, { content: 'again' }])
  await cluster.digestsAgree()
}, 120_000)
