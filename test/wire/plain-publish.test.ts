import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { readPlainPublish } from '../../src/wire/plain-publish.ts'

/** What the whole parser makes of the message, with the content as the verb would print it. */
function parsed(json: string): object {
  const { pub, extra, ...rest } = JSON.parse(json) as { pub: { content: unknown }; extra?: object }
  return { pub: { ...pub, content: { text: JSON.stringify(pub.content) } }, extra, ...rest }
}

const read = (json: string) => readPlainPublish(Buffer.from(json))

test.each([
  ['the stock SDK', '{"pub":{"id":"104","topic":"grpAbcDefGhiJk","noecho":true,"content":"Hi"}}'],
  [
    'our client',
    '{"pub":{"id":"7","topic":"usrA","content":"x"},"extra":{"producer":"p1","n":12}}',
  ],
  ['no id, and an echo', '{"pub":{"topic":"slf","noecho":false,"content":""}}'],
  ['lines, quotes, emoji', '{"pub":{"topic":"slf","content":"a\\n\\"b\\" \\\\ 🚢 grüß"}}'],
  ['a key behind emoji', '{"pub":{"topic":"t","content":"🚢"},"extra":{"producer":"p","n":1}}'],
])('%s: it is read as the parser reads it', (_, json) => {
  expect(read(json)).toEqual(parsed(json))
})

test.each([
  ['a head', '{"pub":{"topic":"slf","head":{},"content":"x"}}'],
  ['content that is no text', '{"pub":{"topic":"slf","content":{"txt":"x"}}}'],
  ['another order', '{"pub":{"content":"x","topic":"slf"}}'],
  ['a key twice', '{"pub":{"topic":"slf","content":"a","content":"b"}}'],
  ['an id beyond ASCII', '{"pub":{"id":"ü","topic":"slf","content":"x"}}'],
  ['a very long text', `{"pub":{"topic":"slf","content":"${'\\n'.repeat(40_000)}"}}`],
  ['no content', '{"pub":{"topic":"slf"}}'],
  ['an escape that is printed otherwise', '{"pub":{"topic":"slf","content":"\\u0041\\/"}}'],
  ['an escape in a name', '{"pub":{"topic":"s\\u006cf","content":"x"}}'],
  ['a second verb', '{"pub":{"topic":"t","content":"x"},"hi":{"id":"1"}}'],
  [
    'more in extra',
    '{"pub":{"topic":"t","content":"x"},"extra":{"producer":"p","n":1,"obo":"usrA"}}',
  ],
  [
    'a number that is not whole',
    '{"pub":{"topic":"t","content":"x"},"extra":{"producer":"p","n":1.5}}',
  ],
  [
    'a long number',
    '{"pub":{"topic":"t","content":"x"},"extra":{"producer":"p","n":9007199254740993}}',
  ],
  [
    'no JSON: a zero in front',
    '{"pub":{"topic":"t","content":"x"},"extra":{"producer":"p","n":01}}',
  ],
  ['no JSON: a line break', '{"pub":{"topic":"t","content":"a\nb"}}'],
  ['no JSON: something behind it', '{"pub":{"topic":"t","content":"x"}}}'],
])('%s: it is left to the parser', (_, json) => {
  expect(read(json)).toBeNull()
})

test('bytes that are not UTF-8 are left to the parser, which refuses them', () => {
  const bytes = Buffer.from('{"pub":{"topic":"slf","content":"gr\xfc\xdf"}}', 'latin1')
  expect(readPlainPublish(bytes)).toBeNull()
})

test('whatever it reads is JSON, and means the same to the parser', async () => {
  const text = fc.oneof(fc.string(), fc.string({ unit: 'binary' }))
  const name = fc.oneof({ weight: 6, arbitrary: fc.stringMatching(/^\w*$/) }, text)
  const message = fc.record(
    {
      pub: fc.record({ id: name, topic: name, noecho: fc.boolean(), content: text }),
      extra: fc.record({ producer: name, n: fc.nat() }),
    },
    { requiredKeys: ['pub'] },
  )
  const change = fc.tuple(fc.nat(), fc.nat(2), fc.constantFrom('', ...'"\\{},:0 \ntu'.split('')))
  let taken = 0
  await fc.assert(
    fc.property(message, fc.array(change, { maxLength: 2 }), (value, changes) => {
      const letters = Array.from(JSON.stringify(value))
      for (const [at, count, letter] of changes) letters.splice(at % letters.length, count, letter)
      const json = letters.join('')
      const plain = read(json)
      if (plain === null) return
      taken++
      expect(plain).toEqual(parsed(json))
    }),
    { numRuns: 10_000 },
  )
  expect(taken).toBeGreaterThan(1_000)
})
