import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { OwnLog } from '../../src/node/own-log.ts'
import { silentLogger } from '../../src/ports.ts'
import type { Log } from '../../src/store/log.ts'
import { allUp, introduce, realTimers, startNode, until } from '../peer/surroundings.ts'

function folder(): string {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-starts-'))
  onTestFinished(() => rmSync(data, { recursive: true }))
  return data
}

function ownLog(bootId: number, syncedFrames: number, fence = 0, data = folder()) {
  const stats = { syncedFrames, ceiling: 16 }
  const [noted, ends]: [number[], string[]] = [[], []]
  const noteLoss = async (term: number) => void noted.push(term)
  const log = { fence, stats: () => stats, noteLoss } as unknown as Log
  const onFatal = (error: Error) => void ends.push(error.message)
  const own = new OwnLog(bootId, data, { log, logger: silentLogger, timers: realTimers, onFatal })
  return { own, stats, noted, ends }
}

test.for([
  ['all of the start before', [1, 100, 16], 0, false],
  ['less than the start before, whatever it has written since', [1, 101, 16], 0, true],
  ['all of this start', [2, 150, 16], 0, false],
  ['less than this start had', [2, 151, 16], 0, true],
  ['less, and a fence for that', [1, 900, 16], 16, false],
  ['less, and a fence that is too low', [1, 900, 32], 16, true],
] as const)('a log that has %s', ([, had, fence, isLacking]) => {
  const { own, stats } = ownLog(2, 100, fence)
  stats.syncedFrames = 150
  expect(own.lacks(had)).toBe(isLacking)
})

test('what was heard of a start is compared with the next one, however many have followed', () => {
  const data = folder()
  writeFileSync(join(data, 'starts.json'), '[[1, ')
  ownLog(2, 100, 0, data)
  ownLog(3, 110, 0, data)
  const { own } = ownLog(4, 120, 0, data)
  const heard = (bootId: number, frames: number): boolean => own.lacks([bootId, frames, 16])
  expect([heard(1, 100), heard(2, 110), heard(3, 120)]).toEqual([false, false, false])
  expect([heard(1, 101), heard(2, 111), heard(3, 121)]).toEqual([true, true, true])
})

test.for([
  [100, []],
  [99, [17]],
] as const)('a node had 100 frames, and comes back with %i', async ([frames, terms]) => {
  const witness = await startNode({ index: 1 })
  const first = await startNode({ index: 2 }, { log: ownLog(1, 100).own })
  const { port } = first.peers
  introduce([witness, first])
  await until(() => witness.peers.rtt(2) !== undefined, 'a pong')
  first.close()
  await until(() => !witness.peers.isUp(2), 'down')

  const { own, noted, ends } = ownLog(2, frames)
  const second = await startNode({ index: 2, bootId: 2 }, { log: own }, port)
  onTestFinished(() => [witness, second].forEach((node) => node.close()))
  introduce([witness, second])
  const refusals = () => witness.seen.values.get('peer_refused_lost_writes_total') ?? 0
  await until(() => allUp([witness, second]) || refusals() > 1, 'a link, or two refusals')
  expect(noted).toEqual(terms)
  expect(ends).toEqual(terms.map(() => expect.stringContaining('n1 has heard of 100 writes')))
  expect(witness.events.includes('up 2 boot 2')).toBe(terms.length === 0)
})
