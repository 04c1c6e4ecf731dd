import { files } from '../../jepsen-lite/checker/files.ts'
import { around, call, table } from './checker-table.ts'
import type { Line } from './checker-table.ts'

const sent = { url: '/a', size: 3, hash: 'x' }
const upload = (type: 'ok' | 'info' = 'ok'): [Line, Line] =>
  call('upload', type, 'files', { size: 3, hash: 'x' }, type === 'ok' ? sent : undefined)
const fetched = (told: object, type: 'ok' | 'fail' = 'ok'): [Line, Line] =>
  call('fetch', type, 'files', { url: '/a' }, told)
const atFour = (lines: readonly Line[]): Line[] => lines.map((line) => ({ ...line, node: 'n4' }))
const fourIsOut: Line = { process: 'observer', type: 'ok', f: 'out', node: 'n4' }
const at = (seconds: number, lines: readonly Line[]): Line[] =>
  lines.map((line) => ({ ...line, time: seconds * 1e9 }))
const refused = (seconds: number, error = 'HTTP 503'): Line[] => {
  const [begin, end] = fetched({ url: '/a' }, 'fail')
  return at(seconds, [begin, { ...end, error }])
}
const fault = (f: string, seconds: number): Line[] =>
  at(seconds, [{ process: 'nemesis', type: 'info', f, key: 'kill', value: {} }])

table(files, [
  ['refused to the end', [...upload(), ...refused(1), ...refused(20)], ['unreadable-file']],
  ['refused for a moment', [...upload(), ...refused(1), ...refused(5)], 'unknown'],
  ['never reached', [...upload(), ...refused(1, 'reset'), ...refused(20, 'reset')], 'unknown'],
  [
    'refused, and served at last',
    [...upload(), ...refused(1), ...refused(20), ...at(21, fetched(sent))],
    [],
  ],
  [
    'refused during a fault',
    [...upload(), ...fault('start', 1), ...refused(2), ...fault('stop', 19), ...refused(20)],
    'unknown',
  ],
  [
    'served only before the fault',
    [
      ...upload(),
      ...fetched(sent),
      ...fault('start', 1),
      ...fault('stop', 2),
      ...refused(3),
      ...refused(20),
    ],
    ['unreadable-file'],
  ],
  ['whole', [...upload(), ...fetched(sent)], []],
  ['never acknowledged', upload('info'), []],
  ['gone', [...upload(), ...fetched({ url: '/a', absent: true })], ['lost-file']],
  ['half of it', [...upload(), ...fetched({ ...sent, size: 1, hash: 'y' })], ['damaged-file']],
  ['another', [...upload(), ...fetched({ ...sent, hash: 'y' })], ['damaged-file']],
  ['not there yet', around(upload(), fetched({ url: '/a', absent: true })), []],
  ['a node never answered', [...upload(), ...fetched({ url: '/a' }, 'fail')], 'unknown'],
  [
    'but it is gone for good',
    [...upload(), ...atFour(fetched({ url: '/a' }, 'fail')), fourIsOut],
    [],
  ],
  [
    'or has left the cluster',
    [...upload(), ...atFour(fetched({ url: '/a' }, 'fail')), { ...fourIsOut, f: 'removed' }],
    [],
  ],
  [
    'and had lost it before',
    [...upload(), ...atFour(fetched({ url: '/a', absent: true })), fourIsOut],
    ['lost-file'],
  ],
])
