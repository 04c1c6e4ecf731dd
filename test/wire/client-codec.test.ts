import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Packr } from 'msgpackr'
import {
  clientObjectLimits,
  codecNames,
  codecs,
  decodeClient,
  packClient,
  type ClientCodec,
} from '../../src/wire/client-codec.ts'
import { commonPeerVersion, peerVersion } from '../../src/wire/versions.ts'

/** What a client sends. */
function bytes(codec: ClientCodec, value: object): Buffer {
  return codec === 'json' ? Buffer.from(JSON.stringify(value)) : packClient(value)
}

describe.for(codecNames)('%s', (codec) => {
  test('any JSON object comes back as it was', async () => {
    const json = fc.dictionary(fc.string(), fc.jsonValue({ maxDepth: 4 }))
    await fc.assert(
      fc.property(json, (sent) => {
        const expected: unknown = JSON.parse(JSON.stringify(sent))
        expect(decodeClient(codec, bytes(codec, sent))).toMatchObject({ ok: true, value: expected })
      }),
      { numRuns: 200 },
    )
  })

  test('content may have keys that mean something to JavaScript', () => {
    const json = '{"data":{"content":{"constructor":1,"toJSON":1}}}'
    const frame = Buffer.from(codecs[codec].fromJson(json))
    expect(decodeClient(codec, frame)).toMatchObject({ ok: true, json })
  })

  test('a description may have more keys than 16 bits count', () => {
    const keys = Array.from({ length: 0x10000 }, (_, n) => `"k${n}":1`)
    const json = `{"public":{${keys.join(',')}}}`
    const bounds = { maxBytes: Infinity, maxDepth: 2, maxKeys: Infinity }
    const read = decodeClient(codec, Buffer.from(codecs[codec].fromJson(json)), bounds)
    expect(read.ok && read.json === json).toBe(true)
  })

  test.for([
    ['depth at the bound', nested(32), true],
    ['depth above the bound', nested(33), 'too-deep'],
    ['keys at the bound', { a: Array(8_191).fill(0) }, true],
    ['keys above the bound', { a: Array(8_192).fill(0) }, 'too-many-keys'],
    ['keys of many objects', { a: Array(4_100).fill({ b: 1 }) }, 'too-many-keys'],
    ['bytes above the bound', { a: 'x'.repeat(clientObjectLimits.maxBytes) }, 'too-large'],
    ['an array', [1, 2], 'not-an-object'],
  ] as const)('%s', ([, value, expected]) => {
    const decoded = decodeClient(codec, bytes(codec, value))
    expect(decoded.ok || decoded.fault).toBe(expected)
  })

  test('any bytes are read or refused, never thrown about', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (any) => {
        const decoded = decodeClient(codec, Buffer.from(any))
        expect(typeof decoded.ok).toBe('boolean')
      }),
      { numRuns: 500 },
    )
  })

  test('depth far beyond the stack is refused, not run into', () => {
    const levels = 20_000
    const deep =
      codec === 'json'
        ? Buffer.from('{"a":'.repeat(levels) + '1' + '}'.repeat(levels))
        : Buffer.concat([Buffer.from('81a161'.repeat(levels), 'hex'), Buffer.from([1])])
    expect(decodeClient(codec, deep)).toEqual({ ok: false, fault: 'too-deep' })
  })

  test('a prefix is never taken for the whole', () => {
    const whole = bytes(codec, {
      pub: { id: '1', topic: 'grpx', content: [1, 'two', { 3: null }] },
    })
    for (let cut = 0; cut < whole.length; cut++) {
      const decoded = decodeClient(codec, whole.subarray(0, cut))
      expect(decoded).toEqual({ ok: false, fault: 'malformed' })
    }
  })
})

describe('msgpack from strangers', () => {
  const full = new Packr({ useRecords: true, moreTypes: true })

  test.for([
    ['an array of 2^32-1 elements', '81a161ddffffffff', 'malformed'],
    ['a map of 2^32-1 pairs', '81a161dfffffffff', 'malformed'],
    ['a text of 2^32-1 bytes', '81a161dbffffffff', 'malformed'],
    ['an extension', '81a161d60000000000', 'extension'],
    ['a key that is no text', '810101', 'key-not-text'],
    ['infinity', '81a161cb7ff0000000000000', 'not-finite'],
    ['two values', '81a161018001', 'malformed'],
    ['too many items, which are not read', `81a161dc2000${'c1'.repeat(8_192)}`, 'too-many-keys'],
    ['nil', 'c0', 'not-an-object'],
  ] as const)('%s', ([, hex, fault]) => {
    expect(decodeClient('msgpack', Buffer.from(hex, 'hex'))).toEqual({ ok: false, fault })
  })

  test.for([
    ['NaN', NaN, 'not-finite'],
    ['a number as a key', new Map([[1, 2]]), 'key-not-text'],
    ['a long extension', new Uint16Array(200), 'extension'],
  ] as const)('the refusal of %s has the id, wherever that stands', ([, value, fault]) => {
    const packr = new Packr({ useRecords: false, moreTypes: true })
    const packed = packr.pack({ pub: { content: { id: 'other', value }, id: '5' } })
    expect(decodeClient('msgpack', packed)).toEqual({ ok: false, fault, id: '5' })
  })

  test('records, which make code, are refused', () => {
    const record = full.pack({ a: 1, b: 2 })
    expect(decodeClient('msgpack', record)).toMatchObject({ ok: false })
  })

  test('bytes become base64, as in JSON; integers of every width are numbers', () => {
    const numbers = [0, 127, 128, 65_535, 2 ** 32, 2 ** 53 - 1, -1, -32, -33, -129, -40_000, -3e9]
    const packed = packClient({ secret: Buffer.from('me:pw'), numbers, big: 10n, half: 0.5 })
    expect(decodeClient('msgpack', packed)).toMatchObject({
      ok: true,
      value: { secret: 'bWU6cHc=', numbers, big: 10, half: 0.5 },
    })
  })

  test('a key named __proto__ is a key', () => {
    const packed = Buffer.concat([
      Buffer.from([0x81, 0xa9]),
      Buffer.from('__proto__'),
      packClient({ x: 1 }),
    ])
    const decoded = decodeClient('msgpack', packed)
    expect(decoded.ok && Object.getPrototypeOf(decoded.value)).toBe(Object.prototype)
    expect(decoded.ok && Object.keys(decoded.value)).toEqual(['__proto__'])
  })
})

test.for([
  '{"a":1161888007138312193}',
  '{"a":[-9223372036854775808,18446744073709551615]}',
  '{"a":{"b":1161888007138312193,"c":"1161888007138312193","d":0.5}}',
])('%s keeps its digits, as text and as msgpack', (json) => {
  expect(decodeClient('json', Buffer.from(json))).toMatchObject({ ok: true, json })
  const packed = codecs.msgpack.fromJson(json)
  expect(decodeClient('msgpack', packed)).toMatchObject({ ok: true, json })
})

test.for([
  [String.raw`"hi \ud83d"`, 'hi \ufffd'],
  [String.raw`{"\uDE00":["\ud83d\ud83d\ude00\ude00"]}`, { '\ufffd': ['\ufffd😀\ufffd'] }],
  [String.raw`["\\ud83d\ude00","\\\ud83d",4294967296]`, ['\\ud83d\ufffd', '\\\ufffd', 2n ** 32n]],
  [String.raw`"\uD83D\uDE00\ud7ff"`, '😀\ud7ff'],
] as const)('msgpack has only whole characters: %s', ([json, value]) => {
  expect(codecs.msgpack.fromJson(json)).toEqual(packClient(value))
})

test('whole numbers travel as such, because typed readers take no others for them', () => {
  const types = (json: string) => codecs.msgpack.fromJson(`{"a":${json}}`).toString('hex').slice(6)
  expect(types('1767225600000')).toBe('d30000019b76daa800')
  expect(types('-2147483649')).toBe('d3ffffffff7fffffff')
  expect(types('4294967295')).toBe('ceffffffff')
  expect(types('18446744073709551615')).toBe('cfffffffffffffffff')
  expect(types('100000000000000000000')).toBe('cb4415af1d78b58c40')
  expect(types('1767225600000.5')).toBe('cb4279b76daa800800')
})

test.for([
  '{"a":4294967296,"__proto__":{"b":1}}',
  '{"4294967296":"\\":4294967296,","a":[4294967296,"\\\\",-4294967296,"😀"]}',
])('beside a long number all else stays as it is: %s', (json) => {
  expect(decodeClient('msgpack', codecs.msgpack.fromJson(json))).toMatchObject({ json })
})

test('a text of millions of escapes, which the largest msgpack can carry, is written beside a long number', () => {
  const packed = packClient([2n ** 60n, '\n'.repeat(4_000_000)])
  const json = `[${2n ** 60n},"${'\\n'.repeat(4_000_000)}"]`
  expect(packed.equals(codecs.msgpack.fromJson(json) as Buffer)).toBe(true)
})

test('P10: a long number does not make objects with numbers as keys costly to write as msgpack', () => {
  const json = `[4294967296${',{"1000":0}'.repeat(4_000)}]`
  const before = process.memoryUsage().heapUsed
  codecs.msgpack.fromJson(json)
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(10_000_000)
})

test('what msgpack has no number for becomes the nearest one; of repeated keys the last counts', () => {
  const packed = codecs.msgpack.fromJson('{"a":1161888007138312193,"a":123456789012345678901234}')
  expect(decodeClient('msgpack', packed)).toMatchObject({ json: '{"a":1.2345678901234569e+23}' })
})

describe('versions', () => {
  test.for([
    [{ min: 1, max: peerVersion }, peerVersion],
    [{ min: peerVersion, max: peerVersion + 3 }, peerVersion],
    [{ min: peerVersion + 1, max: peerVersion + 3 }, 0],
    [{ min: 0, max: 0 }, 0],
  ] as const)('peer %j speaks %i', ([range, version]) => {
    expect(commonPeerVersion(range)).toBe(version)
  })
})

/** Objects inside one another, `depth` of them. */
function nested(depth: number): object {
  let value: object = {}
  for (let n = 1; n < depth; n++) value = { a: value }
  return value
}

describe('msgpack grows when it becomes JSON', () => {
  const most = clientObjectLimits.maxBytes - 20
  const values = clientObjectLimits.maxKeys - 2

  test.for([
    ['text of another script', '語'.repeat(most / 3)],
    ['line breaks and quotes', '\n"'.repeat(most / 2)],
    ['bytes', Buffer.alloc(most)],
    ['as many times as it may have', Array(values).fill(new Date(0))],
    ['both', ['"'.repeat(most - 6 * values), ...Array(values).fill(new Date(0))]],
  ] as const)('%s, up to the limit, pass', ([, content]) => {
    expect(decodeClient('msgpack', packClient({ content })).ok).toBe(true)
  })

  test('what grows far more is too large', () => {
    const frame = packClient({ content: '\u0007'.repeat(most) })
    expect(decodeClient('msgpack', frame)).toEqual({ ok: false, fault: 'too-large' })
  })
})
