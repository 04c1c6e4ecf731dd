import { packClient } from '../../src/wire/client-codec.ts'
import { parseKeepingNumbers } from '../../src/wire/exact-numbers.ts'

/** Values that mean something to JavaScript, to a library or to the server, as JSON text. */
export const oddValues: Readonly<Record<string, string>> = {
  'keys of every object': object(
    'constructor toJSON toString valueOf then length hasOwnProperty __proto__',
    '1',
  ),
  'the same keys, with objects': object('constructor __proto__ prototype', '{"long":12345678901}'),
  'keys of times': object('ts when created expires', '1e99'),
  'a list of objects that are no text': `[${object('toString valueOf', '1')},null]`,
  'the name of a method': '"constructor"',
  'the name of the prototype': '"__proto__"',
  'half a character': '"a\\ud800"',
  'half a character in a key': '{"\\ud800":1,"\\udc00":"\\udc00"}',
  'a zero byte': '"a\\u0000"',
  'the mark of long numbers': '"\\ufdd0x"',
  'that mark behind a quote': '"\\"\\ufdd01"',
  'a number that is cut behind its point': `${'1'.repeat(254)}.5`,
  'a number beyond all floats': '1e400',
  'a large float': '1e99',
  'the largest whole number': String(Number.MAX_SAFE_INTEGER),
  'a negative number': '-1',
  'a fraction': '0.5',
  'the first time': '"0000-01-01T00:00:00+23:59"',
  'the last time': '"9999-12-31T23:59:59.999999999-23:59"',
  'many levels': `${'{"a":'.repeat(28)}1${'}'.repeat(28)}`,
  'too many levels': `${'['.repeat(5_000)}${']'.repeat(5_000)}`,
}

/** What only MessagePack can say. */
export const packedValues: Readonly<Record<string, Buffer>> = {
  'bytes that are no text': Buffer.from('c402ff00', 'hex'),
  'a text that is no UTF-8': Buffer.from('a3eda080', 'hex'),
  'a number of 64 bits': Buffer.from('cfffffffffffffffff', 'hex'),
  'a time beyond all dates': Buffer.from('c70cff000000007fffffffffffffff', 'hex'),
  'a record of msgpackr': Buffer.from('d4724091a16101', 'hex'),
  'a map with a number as its key': Buffer.from('810102', 'hex'),
}

function object(keys: string, value: string): string {
  const members = keys.split(' ').map((key) => `"${key}":${value}`)
  return `{${members.join(',')}}`
}

const place = 'the odd value'

/** Fields in and below which clients may write any JSON. */
const free = /\b(public|private|trusted|aux|head|content|payload)\b/

/**
 * `sample` once for each field, at any depth, that takes the type of the odd value, with a place for it there. That other
 * types are refused is shown by test/session/fuzz.test.ts.
 */
export function variantsFor(sample: object, odd: string | Buffer): [string, unknown][] {
  const type = typeof odd === 'string' ? typeof JSON.parse(odd) : 'string'
  // The server keeps long numbers as texts.
  const isKept = type === 'number' && parseKeepingNumbers(`[${String(odd)}]`) !== null
  const takes = (path: string): boolean => {
    const usual = typeof path.split('.').reduce((at: any, key) => at[key], sample)
    return free.test(path) || usual === type || (isKept && usual === 'string')
  }
  return [...variantsOf(sample)].filter(([path]) => takes(path))
}

function* variantsOf(sample: unknown): Generator<[path: string, variant: unknown]> {
  if (typeof sample !== 'object' || sample === null) return
  for (const [key, inner] of Object.entries(sample)) {
    const holding = (value: unknown): unknown =>
      Array.isArray(sample) ? sample.with(Number(key), value) : { ...sample, [key]: value }
    yield [key, holding(place)]
    for (const [path, variant] of variantsOf(inner)) yield [`${key}.${path}`, holding(variant)]
  }
}

/** A variant with the odd value in its place: JSON text, or MessagePack if the value is. */
export function filled(variant: unknown, odd: string | Buffer): string | Buffer {
  if (typeof odd === 'string') return JSON.stringify(variant).replace(`"${place}"`, () => odd)
  const marker = Buffer.from(packClient(place))
  const packed = packClient(variant)
  const at = packed.indexOf(marker)
  return Buffer.concat([packed.subarray(0, at), odd, packed.subarray(at + marker.length)])
}
