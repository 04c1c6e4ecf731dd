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

const upload = (url: string, type?: Outcome) => op('upload', 'files', {}, { url, hash: url }, type)
const withdraw = (url: string, type?: Outcome) => op('delete-message', 'u', { url }, {}, type)
const show = (url: string) => op('show', 'files', { url }, {})

/** What a user gets, and what a stranger: the hash, `404` or `503`. The hash of each upload is its name. */
type Gets = Readonly<Record<string, readonly [string, string] | null>>

function downloads(gets: Gets): OpDraft[] {
  const all: Gets = {
    sent: ['sent', '404'],
    face: ['face', 'face'],
    withdrawn: ['404', '404'],
    late: ['late', '404'],
    brief: ['404', '404'],
    ...gets,
  }
  return Object.entries(all).flatMap(([url, answers]) =>
    (answers ?? []).flatMap((hash, i) => {
      const asked = { url, by: i === 0 ? 'user' : 'stranger' }
      const told = hash === '404' ? { absent: true } : { hash }
      return op('download', 'files', asked, told, hash === '503' ? 'fail' : 'ok')
    }),
  )
}

/** Every node had an attached file and an avatar, and knew that one is withdrawn. Two came in the last moments. */
function withFiles(gets: Gets, parts: Parts = {}): OpDraft[] {
  const owed = ['sent', 'face', 'withdrawn'].flatMap((url) => upload(url))
  const before = [...whole.before, ...owed, ...show('face'), ...withdraw('withdrawn')]
  const late = [...upload('late'), ...show('late'), ...upload('brief'), ...withdraw('brief')]
  return [...linesOf({ before, last: [...whole.last, ...late], ...parts }), ...downloads(gets)]
}

const burnt = (missingFiles: number, ...withoutCopy: string[]): Parts => ({
  disaster: fact('disaster', { withoutCopy }),
  operator: [...rescue({ missingFiles }), ...restore],
})
const lacksP1 = { ...hopeless, operator: [...withoutP1, ...restore] }
const [gone, unserved] = [['404', '404'] as const, ['503', '404'] as const]

test.for<[string, Gets, Parts, string[]]>([
  ['all are there', {}, {}, []],
  ['one of the last moments is lost', { late: gone }, {}, []],
  ['it has become an avatar', { late: ['late', 'late'] }, {}, []],
  ['a deletion of the last moments is lost', { brief: ['brief', '404'] }, {}, []],
  ['an owed one is lost', { sent: gone }, {}, ['file-lost']],
  ['an owed one is not served', { sent: unserved }, {}, ['file-not-served']],
  ['nor one of the last moments', { late: unserved }, {}, ['file-not-served']],
  ['one has other bytes', { late: ['other', '404'] }, {}, ['file-changed']],
  ['an avatar has, for strangers', { face: ['face', 'other'] }, {}, ['file-changed']],
  ['a deleted one is back', { withdrawn: ['withdrawn', '404'] }, {}, ['file-back']],
  ['everybody gets an attachment', { sent: ['sent', 'sent'] }, {}, ['file-public']],
  ['an avatar needs a login', { face: ['face', '404'] }, {}, ['avatar-hidden']],
  ['no copy is left, and that is told', { sent: unserved }, burnt(1, 'sent'), []],
  ['it is not told', { sent: unserved }, burnt(0, 'sent'), ['files-untold']],
  ['it is hushed up', { sent: gone }, burnt(0, 'sent'), ['files-untold']],
  [
    'one of two is told',
    { sent: unserved, late: unserved },
    burnt(1, 'sent', 'late'),
    ['files-untold'],
  ],
  ['nobody knows of one without a copy', { late: gone }, burnt(0, 'late'), []],
  ['a whole copy is given up', { sent: unserved }, burnt(1), ['file-not-served']],
  ['one goes with a partition', { sent: gone }, lacksP1, []],
  ['but is not changed', { sent: ['other', '404'] }, lacksP1, ['file-changed']],
])('files: %s', ([, gets, parts, wrong]) => {
  const verdict = judge(recovery, withFiles(gets, parts))
  expect(kinds(verdict)).toEqual(wrong)
  expect(verdict.result).toBe(wrong.length > 0 ? 'invalid' : 'valid')
})

test.for<[string, OpDraft[]]>([
  ['a file that nobody has asked for', withFiles({ sent: null })],
  ['no owed file', linesOf({ before: [...whole.before, ...upload('sent', 'fail')] })],
])('%s proves nothing', ([, lines]) => {
  expect(judge(recovery, lines).result).toBe('unknown')
})

test('`check` judges the history of a disaster by this checker alone', () => {
  const history = new History(story(linesOf({ read: found(1, 3) })))
  const { verdicts } = checkHistory(history, undefined, defaultCheckOptions)
  expect(verdicts).toMatchObject([
    { checker: 'recovery', result: 'valid', counts: { owed: 2, 'last-moments-lost': 2 } },
  ])
})
