import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { openStoppedNode } from '../../src/placement/stopped-node.ts'
import { runProgram, TestCluster, until } from './cluster.ts'
import { RawClient } from './raw-client.ts'

/** The log of a stopped node knows of a loss, and no longer proves that anything in it was committed. */
async function loseCommits(data: string): Promise<void> {
  const { log, close } = await openStoppedNode(data)
  for (const id of log.groups()) {
    const here = log.group(id)
    const hardState = { ...here.initialState().hardState, commit: here.marker.index }
    const step = { hardState, entries: [], snapshot: null, conf: null }
    await new Promise<void>((resolve) => log.append(id, step, true, resolve))
  }
  await log.noteLoss(0)
  await close()
}

const readiness = (admin: string): Promise<string> =>
  fetch(`http://${admin}/readyz`).then(
    (answer) => answer.text(),
    () => '',
  )

/** Two of three machines are gone for ever, in the middle of a conversation. What the third has is brought into a new cluster. */
test('what one node has of a lost cluster is restored into a new one', async () => {
  const place = mkdtempSync(join(tmpdir(), 'flotilla-rescue-'))
  const secret = join(place, 'secret')
  const backups = join(place, 'backups')
  const rounds = 30
  const topics: string[] = []
  let token = ''
  {
    await using lost = await TestCluster.start(3)
    copyFileSync(join(lost.dir, 'secret'), secret)
    const anna = await RawClient.signUp(lost.nodes[0]!.client, 'anna')
    token = anna.token
    for (let i = 0; i < 3; i++) topics.push(await anna.newGroup())
    for (let n = 1; n <= rounds; n++) {
      for (const topic of topics) expect((await anna.publish(topic, `say ${n}`)).code).toBe(202)
    }
    const { data } = lost.nodes[2]!
    const rescue = ['backup', 'rescue', backups, '--data', data, '--json']
    const running = await runProgram(...rescue)
    expect(running).toMatchObject({ code: 9, error: expect.stringContaining('must be stopped') })
    await Promise.all([0, 1, 2].map((at) => lost.stop(at, 'SIGKILL')))
    await loseCommits(data)
    // A start that finds nobody to refill it must not remove what may be the last copy.
    lost.launch(2)
    await until('n3 waits', async () =>
      /were damaged here/.test(await readiness(lost.nodes[2]!.admin)),
    )
    await lost.stop(2, 'SIGKILL')
    const made = await runProgram(...rescue)
    expect(made, made.error).toMatchObject({ code: 0 })
    expect(JSON.parse(made.out)).toMatchObject({ users: 1, missingPartitions: [] })
    anna.close()
  }

  await using found = await TestCluster.start(1, {}, 16, 1, async (_, dir) =>
    copyFileSync(secret, join(dir, 'secret')),
  )
  const restored = await found.flotilla('backup', 'restore', backups)
  expect(restored, restored.error).toMatchObject({ code: 0 })
  await found.ready()
  const anna = await RawClient.logIn(found.nodes[0]!.client, token)
  for (const topic of topics) {
    const said: string[] = []
    anna.onData = ({ content }) => said.push(content)
    await anna.must({ sub: { topic } })
    await anna.must({ get: { topic, what: 'data', data: { limit: 100 } } })
    // The last message may have been acknowledged by the two others alone.
    expect(said.length).toBeGreaterThanOrEqual(rounds - 1)
    const ordered = said.toSorted((a, b) => Number(a.slice(4)) - Number(b.slice(4)))
    expect(ordered).toEqual(ordered.map((_, i) => `say ${i + 1}`))
    expect((await anna.publish(topic, 'it goes on')).code).toBe(202)
  }
  anna.close()
  rmSync(place, { recursive: true })
}, 120_000)
