import { expect, test } from 'vitest'
import { checkHistory } from '../../jepsen-lite/check-history.ts'
import { defaultCheckOptions } from '../../jepsen-lite/checker/checker.ts'
import { recovery } from '../../jepsen-lite/checker/recovery.ts'
import type { OpDraft } from '../../jepsen-lite/op.ts'
import { History } from '../../jepsen-lite/operations.ts'
import type { Outcome } from '../../jepsen-lite/operations.ts'
import { judge, kinds, publish, story } from './story.ts'

function op(f: string, key: string, asked: object, told: object, type: Outcome = 'ok'): OpDraft[] {
  return [
    { process: f, type: 'invoke', f, key, value: asked },
    { process: f, type, f, key, value: told },
  ]
}

const fact = (f: string, value: object = {}): OpDraft[] => [
  { process: 'observer', type: 'ok', f, node: 'n1', value },
]
const deleted = (seq: number, type?: Outcome) => op('delete-message', 't', { seq }, {}, type)
const rescue = (told: object = {}, ...words: string[]) =>
  op('rescue', '', { words }, { has: 'all', ...told })
const failed = (f: string, code: number) => op(f, '', {}, { code }, 'fail')
const restore = op('restore', '', {}, {})

/** Message `a.3` belongs at seq 3. */
function found(...rows: readonly (number | object)[]): OpDraft[] {
  const messages = rows.map((seq) => (typeof seq === 'number' ? { seq, id: `a.${seq}` } : seq))
  return op('found', 't', { partition: 'p1' }, { messages })
}

function getIn(by: Readonly<Record<string, readonly string[]>>): OpDraft[] {
  const all = { stays: ['password', 'token'], gone: [], late: ['password', 'token'], ...by }
  return Object.entries(all).flatMap(([user, ways]) => op('get-in', user, {}, { by: ways }))
}

/** Every node had 1 and 3, and knew that 2 and an account are deleted. The last moments follow. */
const whole = {
  before: [
    ...[1, 2, 3].flatMap((seq) => publish(`a.${seq}`, seq)),
    ...deleted(2),
    ...op('delete-account', 'gone', {}, {}),
  ],
  kept: fact('kept'),
  last: [
    ...[4, 5].flatMap((seq) => publish(`a.${seq}`, seq)),
    ...deleted(4),
    ...op('delete-account', 'late', {}, {}),
    ...publish('a.6', 6),
    ...publish('a.7', 'info'),
    ...publish('a.8', 'fail'),
  ],
  disaster: fact('disaster'),
  weighed: fact('stored', { after: 'disaster', bytes: 1_000 }),
  operator: [...rescue(), ...rescue(), ...restore],
  weighedAgain: fact('stored', { after: 'rescue', bytes: 700 }),
  read: found(1, 3, 5, 6),
  write: op('go-on', 't', {}, { seq: 1_000_007 }),
  accounts: getIn({}),
}

type Parts = Partial<typeof whole>
const linesOf = (parts: Parts): OpDraft[] => Object.values({ ...whole, ...parts }).flat()
const hopeless = { disaster: fact('disaster', { isHopeless: true }) }
const nobody = { read: [], write: [], accounts: [] }
const withoutP1 = [...failed('rescue', 9), ...rescue({ lacking: ['p1'] }, '--incomplete')]
const accepted = [...op('accept-loss', '', {}, {}), ...op('serve', '', {}, {})]
const goOnAt = (seq: number) => op('go-on', 't', {}, { seq })

test.for<[string, Parts, string[]]>([
  ['all is there', {}, []],
  ['the last moments are lost', { read: found(1, 3) }, []],
  ['a deletion is lost with all behind it', { read: found(1, 3, 4, 5) }, []],
  ['a message without an answer is there', { read: found(1, 3, 5, 6, 7) }, []],
  ['a deletion without an answer has happened', { last: deleted(1, 'info'), read: found(3) }, []],
  ['a refused deletion has happened', { last: deleted(1, 'fail'), read: found(3) }, ['lost']],
  ['the last owed message is lost', { read: found(1) }, ['lost']],
  ['the topic is lost', { read: found() }, ['lost', 'lost']],
  ['the last moments have a hole', { read: found(1, 3, 6) }, ['gap']],
  ['a deleted message is back', { read: found(1, 2, 3) }, ['undeleted']],
  ['a deletion is lost before a later message', { read: found(1, 3, 4, 5, 6) }, ['undeleted']],
  ['a message is changed', { read: found(1, { seq: 3, id: 'a.3', damaged: true }) }, ['changed']],
  ['nobody has sent a message', { read: found(1, 3, { seq: 4, id: 'x' }) }, ['phantom']],
  ['a refused message is there', { read: found(1, 3, 5, 6, 8) }, ['phantom']],
  ['a message is there twice', { read: found(1, 3, { seq: 4, id: 'a.3' }) }, ['twice']],
  ['a message has another number', { read: found(1, 3, { seq: 4, id: 'a.5' }) }, ['moved']],
  ['a topic cannot be read', { read: op('found', 't', {}, {}, 'fail') }, ['not-served']],
  ['a topic takes no message', { write: op('go-on', 't', {}, {}, 'info') }, ['not-served']],
  ['numbers do not leap', { read: found(1, 3), write: goOnAt(4) }, ['number-again']],
  [
    'they need not after accept-loss',
    { operator: accepted, read: found(1, 3), write: goOnAt(4) },
    [],
  ],
  ['but they go on', { operator: accepted, read: found(1, 3), write: goOnAt(3) }, ['number-again']],
  ['a late deletion of an account is half there', { accounts: getIn({ late: ['token'] }) }, []],
  ['an account is back', { accounts: getIn({ gone: ['token'] }) }, ['account-back']],
  ['somebody is logged out', { accounts: getIn({ stays: ['password'] }) }, ['account-lost']],
  ['a store is emptied', { weighedAgain: fact('stored', { bytes: 10 }) }, ['folder-emptied']],
  [
    'the rescue has taken something away',
    { operator: [...rescue(), ...rescue({ has: 'less' }), ...restore] },
    ['rescue-differs'],
  ],
  ['the rescue refuses', { ...nobody, operator: failed('rescue', 9) }, ['not-recovered']],
  ['it may if nothing is sound', { ...hopeless, ...nobody, operator: failed('rescue', 9) }, []],
  ['but not crash', { ...hopeless, ...nobody, operator: failed('rescue', 1) }, ['not-recovered']],
  [
    'the restore refuses',
    { ...hopeless, ...nobody, operator: [...rescue(), ...failed('restore', 9)] },
    ['not-recovered'],
  ],
  ['a sound copy is given up', { operator: [...withoutP1, ...restore] }, ['given-up']],
  ['a loss is told', { ...hopeless, operator: [...withoutP1, ...restore], read: found() }, []],
  ['a loss is not told', { ...hopeless, read: found(3) }, ['lost']],
  [
    'another loss is told',
    { ...hopeless, operator: [...rescue({ doubtful: ['p2'] }), ...restore], read: found(3) },
    ['lost'],
  ],
  [
    'a loss is told, and the rescue goes on unasked',
    { ...hopeless, operator: [...rescue({ lacking: ['p1'] }), ...restore] },
    ['not-stopped'],
  ],
])('%s', ([, parts, wrong]) => {
  const verdict = judge(recovery, linesOf(parts))
  expect(kinds(verdict)).toEqual(wrong)
  expect(verdict.result).toBe(wrong.length > 0 ? 'invalid' : 'valid')
})

test.for<[string, Parts]>([
  ['no point up to which all is owed', { kept: [] }],
  ['no operator', { operator: [] }],
  ['no reader', nobody],
  ['nothing owed', { before: [], read: found(), accounts: [] }],
  ['a harness that broke off', { accounts: fact('broken-off', { why: 'no account' }) }],
])('%s proves nothing', ([, parts]) => {
  expect(judge(recovery, linesOf(parts)).result).toBe('unknown')
})

test('`check` judges the history of a disaster by this checker alone', () => {
  const history = new History(story(linesOf({ read: found(1, 3) })))
  const { verdicts } = checkHistory(history, undefined, defaultCheckOptions)
  expect(verdicts).toMatchObject([
    { checker: 'recovery', result: 'valid', counts: { owed: 2, 'last-moments-lost': 2 } },
  ])
})
