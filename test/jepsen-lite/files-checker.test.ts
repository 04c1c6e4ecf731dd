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

table(files, [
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
