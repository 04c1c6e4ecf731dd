import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { codecs, packClient } from '../../src/wire/client-codec.ts'
import type { ClientCodec } from '../../src/wire/client-codec.ts'

function found(codec: ClientCodec, bytes: Buffer, chunk = bytes.length): object {
  const reader = codecs[codec].requestId()
  for (let at = 0; at < bytes.length; at += chunk) reader.take(bytes.subarray(at, at + chunk))
  return reader.found
}

const both = { id: '7', topic: 'grpX' }
const json: readonly (readonly [text: string, found: object])[] = [
  ['{"pub":{"id":"7","topic":"grpX","content":"…', both],
  ['{ "pub" : { "topic" : "grpX" , "noecho" : true , "id" : "7" } }', both],
  [
    '{"pub":{"content":{"id":"no","topic":["no",{"id":"no"}]},"head":{},"id":"7","topic":"grpX"}}',
    both,
  ],
  ['{"pub":{"content":"\\"id\\":\\"no\\"","id":"7"}}', { id: '7' }],
  ['{"pub":{"content":"\\\\","id":"\\u0037","topic":"grp\\u0058"}}', both],
  ['{"id":"no","pub":{"id":7,"topic":null}}', {}],
  ['{"pub":{"id":"","x":"id","topic":"grpX"}}', { topic: 'grpX' }],
  [`{"pub":{"id":"${'7'.repeat(300)}"}}`, {}],
  ['{"pub":["id","7"]}', {}],
  ['nonsense"{{"}}}]]', {}],
]

test.for(json)('%s', ([text, expected]) => {
  for (const chunk of [1, 3, 1_000]) {
    expect(found('json', Buffer.from(text), chunk)).toEqual(expected)
  }
})

test.for([
  ['"\\x"', ':'],
  ['', '"a":'],
  ['"id":', '"\\x"'],
] as const)('the search ends where no request has so many members: %s and many %s', (parts) => {
  const reader = codecs.json.requestId()
  reader.take(Buffer.from(`{"pub":{"topic":"grpX",${parts[0]}${parts[1].repeat(100)},"id":"7"}}`))
  expect(reader.isDone).toBe(true)
  expect(reader.found).toEqual({ topic: 'grpX' })
})

test('in any request the id is found as the parser would', async () => {
  const body = fc.dictionary(fc.string(), fc.jsonValue())
  const request = fc.record({
    before: body,
    after: body,
    id: fc.string({ minLength: 1, maxLength: 40 }),
  })
  await fc.assert(
    fc.property(request, ({ before, after, id }) => {
      const text = JSON.stringify({ pub: { ...before, id, ...after, topic: 't' } })
      const { pub } = JSON.parse(text) as { pub: { id: unknown } }
      const expected = typeof pub.id === 'string' && pub.id !== '' ? pub.id : undefined
      expect((found('json', Buffer.from(text), 7) as { id?: string }).id).toBe(expected)
    }),
  )
})

test('msgpack: as long as it stands before what is no text', async () => {
  const request = { pub: { id: '7', topic: 'grpX', content: 'x'.repeat(5_000) } }
  expect(found('msgpack', packClient(request), 10)).toEqual(both)
  expect(found('msgpack', packClient({ pub: { noecho: true, id: '7' } }))).toEqual({})
  await fc.assert(
    fc.property(fc.uint8Array(), (any) => {
      expect(typeof found('msgpack', Buffer.from(any))).toBe('object')
    }),
  )
})
