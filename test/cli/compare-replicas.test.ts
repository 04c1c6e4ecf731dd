import { expect, test } from 'vitest'
import {
  compareReplicas,
  ifCaughtUp,
  isReplica,
  type DigestRound,
} from '../../src/cli/cluster/compare-replicas.ts'

/** `7a 8b -`: n1 has the digest a at index 7, n2 has b at 8, and n3 says nothing. */
function round(text: string): DigestRound {
  const said = (word: string) =>
    word === '-' ? null : { group: 1, applied: parseInt(word, 10), digest: word.slice(-1) }
  return new Map(text.split(' ').map((word, at) => [`n${at + 1}`, said(word)]))
}

test.for<[rounds: string, result: string, sets: string]>([
  ['7a 7a 7a', 'equal', 'n1,n2,n3'],
  ['7a 7b 7a', 'different', 'n1,n3 n2'],
  ['7a 7b 7b', 'different', 'n2,n3 n1'],
  ['7a 7b 8c', 'different', 'n1 n2'],
  ['7a 7b 8c, 9d 9e 9d', 'different', 'n1,n3 n2'],
  ['7a 7a 8b', 'open', ''],
  ['7a 7a -', 'open', ''],
  ['-', 'open', ''],
  ['7a 8a 9a', 'open', ''],
  ['8b 7a 7a, 9c 9c 8b', 'equal', 'n1,n2,n3'],
  ['6z 7a 7a, 9c 9c 8b', 'equal', 'n1,n2,n3'],
  ['8b 7a 7a, 9c 8d 7a', 'different', 'n1 n2'],
])('%s: %s', ([rounds, result, sets]) => {
  const comparison = compareReplicas(rounds.split(', ').map(round))
  expect([comparison.result, comparison.sets.join(' ')]).toEqual([result, sets])
})

const report = { group: 1, voters: [1, 2], last: 9 }

test('a voter that has not opened the group yet is one of its replicas', () => {
  const all = [1, 2, 3, 4].map((index) => ({ node: { index }, groups: index % 2 ? [report] : [] }))
  expect(all.map((holder) => isReplica(holder, 1, all))).toEqual([true, true, true, false])
})

test('a digest does not count while its node may be applying old entries once more', () => {
  const holder = { node: { index: 1 }, groups: [report] }
  const counts = (applied: number) =>
    ifCaughtUp({ group: 1, applied, digest: 'a' }, holder) !== null
  expect([8, 9, 10].map(counts)).toEqual([false, true, true])
})
