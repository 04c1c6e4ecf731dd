import { access } from '../../jepsen-lite/checker/access.ts'
import { ack } from '../../jepsen-lite/checker/ack.ts'
import { chain } from '../../jepsen-lite/checker/chain.ts'
import { fifo } from '../../jepsen-lite/checker/fifo.ts'
import { realTime } from '../../jepsen-lite/checker/real-time.ts'
import { subscriber } from '../../jepsen-lite/checker/subscriber.ts'
import { emptyDigest, extended } from '../../jepsen-lite/list-digest.ts'
import { around, call, table } from './checker-table.ts'
import type { Line } from './checker-table.ts'
import { attach, deliver, final } from './story.ts'

/** An attempt to send `a.1`, the first message of a. It ends with a seq, or without one. */
function sent(id: string, end: number | 'fail' | 'info', more: object = {}): [Line, Line] {
  const [sender, n] = id.split('.')
  const value = { id, sender, n: Number(n), ...more }
  return typeof end === 'number'
    ? call('publish', 'ok', 't', value, { ...value, seq: end })
    : call('publish', end, 't', value)
}

table(realTime, [
  [
    'a retried one is overtaken after its ack',
    [...sent('a.1', 'info'), ...sent('a.1', 2), ...sent('b.1', 1)],
    ['overtaken'],
  ],
  [
    'a retried one lies before what was acknowledged before its first attempt',
    [...sent('b.1', 2), ...sent('a.1', 'info'), ...sent('a.1', 1)],
    ['overtaken'],
  ],
  [
    'so does one that was never acknowledged',
    [...sent('b.1', 2), ...sent('a.1', 'info'), ...sent('a.1', 'info'), ...final(['a.1', 'b.1'])],
    ['overtaken'],
  ],
  [
    'the first ack counts, not that of a repetition',
    [...sent('a.1', 2), ...sent('b.1', 1), ...sent('a.1', 2)],
    ['overtaken'],
  ],
  [
    'also if it answers a later attempt',
    around(sent('a.1', 2), [...sent('a.1', 2), ...sent('b.1', 1)]),
    ['overtaken'],
  ],
  [
    'the first attempt stored it',
    [...sent('a.1', 'info'), ...sent('b.1', 2), ...sent('a.1', 1)],
    [],
  ],
  [
    'the last attempt stored it',
    [...sent('a.1', 'info'), ...sent('b.1', 1), ...sent('a.1', 2)],
    [],
  ],
  ['a repetition keeps its old seq', [...sent('a.1', 1), ...sent('b.1', 2), ...sent('a.1', 1)], []],
])

const keyed = { producer: 'p' }
const elsewhere = { sender: 'other' }

table(fifo, [
  [
    'a repetition after the ack excuses nothing',
    [...around(sent('a.1', 2), sent('a.2', 1)), ...sent('a.1', 2, elsewhere)],
    ['sender-reordered'],
  ],
  [
    'a refused retry excuses nothing',
    [...sent('a.1', 'info'), ...sent('a.2', 1), ...sent('a.1', 'fail'), ...final(['a.2', 'a.1'])],
    ['sender-reordered'],
  ],
  [
    'a refused one is sent again behind the next',
    [...sent('a.1', 'fail'), ...sent('a.2', 1), ...sent('a.1', 2)],
    [],
  ],
  [
    'an unknown one is sent again behind the next',
    [...sent('a.1', 'info'), ...sent('a.2', 1), ...sent('a.1', 2, elsewhere)],
    [],
  ],
  [
    'a retry over another connection overtakes',
    around(sent('a.1', 2), [...sent('a.2', 'info'), ...sent('a.2', 1, elsewhere)]),
    [],
  ],
  [
    'a producer has one order over all connections',
    [
      ...around(sent('a.1', 'info', keyed), sent('a.2', 'info', keyed)),
      ...around(sent('b.1', 2, { ...keyed, id: 'a.1' }), sent('b.2', 1, { ...keyed, id: 'a.2' })),
    ],
    ['sender-reordered'],
  ],
  ['two producers have none', [...sent('a.1', 2, keyed), ...sent('b.2', 1, { producer: 'q' })], []],
])

const first = sent('a.1', 1, keyed)
const refused = (refusal: string): [Line, Line] => sent('a.1', 'fail', { ...keyed, refusal })
const many = (count: number, make: (i: number) => Line[]): Line[] =>
  Array.from({ length: count }, (_, i) => make(i + 2)).flat()
const own = (count: number): Line[] => many(count, (i) => sent(`a.${i}`, i, keyed))
const others = (count: number): Line[] => many(count, (i) => sent(`b${i}.1`, i))

table(ack, [
  ['a repetition is out of order', [...first, ...refused('out of order')], ['repetition-refused']],
  ['it is taken for another message', [...first, ...refused('key reused')], ['repetition-refused']],
  ['it is refused for another reason', [...first, ...refused('must attach first')], []],
  ['out of order before the ack', [...refused('out of order'), ...first], []],
  ['out of order beside the ack', around(refused('out of order'), first), []],
  [
    'retired among the last 256',
    [...first, ...own(255), ...refused('key retired'), ...sent('a.257', 257, keyed)],
    ['repetition-refused'],
  ],
  ['retired before them', [...first, ...around(refused('key retired'), own(256))], []],
  [
    'retired among 1,024 producers',
    [...first, ...others(1_023), ...refused('key retired')],
    ['repetition-refused'],
  ],
  ['retired among more', [...first, ...others(1_024), ...refused('key retired')], []],
])

const repeatedAfterAttach = [...sent('a.1', 1), ...attach(undefined), ...sent('a.1', 1)]

table(subscriber, [['a repetition is not due to who came later', repeatedAfterAttach, []]])

table(access, [
  [
    'who came later has not missed a repetition',
    [...repeatedAfterAttach, ...sent('a.2', 2), ...deliver(2, 'a.2')],
    [],
  ],
])

const seenItself = { seen: { seq: 1, digest: extended(emptyDigest, 'a.1') } }

table(chain, [
  [
    'who repeats a message may have seen it',
    [...sent('a.1', 1), ...sent('a.1', 1, seenItself), ...final(['a.1'])],
    [],
  ],
])
