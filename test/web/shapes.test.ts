import { expect, test } from 'vitest'
import { pagePart } from './page-part.ts'
import { pageClient } from './page-sdk.ts'

/** What the SDK of the page makes of a `{meta}` from the server. */
function heard(meta: object): unknown {
  const tinode = pageClient({ flotilla: pagePart('shapes.js') })
  let got: unknown
  tinode.onMessage = (message: { meta: unknown }) => (got = message.meta)
  tinode._connection.onMessage(JSON.stringify({ meta }))
  return got
}

test.for([[{ toString: 1 }], [7], [[{}]], [null]])('%j is no name, picture or pin', ([odd]) => {
  const card = { fn: odd, note: odd, photo: { type: odd, data: odd, ref: odd } }
  const left = { public: { photo: {} } }
  expect(heard({ desc: { public: card }, sub: [{ public: card }], aux: { pins: odd } })).toEqual({
    desc: left,
    sub: [left],
    aux: { pins: [] },
  })
})

test('what has its shape stays', () => {
  const card = { fn: 'Ann', note: '␡', photo: { type: 'png', ref: '/a.png' }, own: [1] }
  const meta = { desc: { public: 'a query' }, sub: [{ public: card }, {}], aux: { pins: [3] } }
  expect(heard(meta)).toEqual(meta)
})

test('no field is named like something that all objects inherit', () => {
  const [odd, left] = [{ own: [{ isPrototypeOf: 1, a: 2 }] }, { own: [{ a: 2 }] }]
  const meta = (it: object) => ({ desc: { public: it }, sub: [{ trusted: it }], aux: it })
  expect(heard(meta(odd))).toEqual(meta(left))
})

test('a description changes nothing that is inherited', () => {
  const shared = { colours: { sky: 'blue' } }
  const chat = pageClient().getTopic('grpA')
  chat._aux = Object.assign(Object.create(shared), { sizes: { a: 1 } })
  chat._processMetaAux({ colours: { sky: 'grey' }, sizes: { b: 2 } })
  expect(shared).toEqual({ colours: { sky: 'blue' } })
  expect({ ...chat._aux }).toEqual({ colours: { sky: 'grey' }, sizes: { a: 1, b: 2 } })
})

/** The SDK's store on a device that has this one record. */
function storeWith(record: object) {
  const { _db: store } = pageClient({
    flotilla: pagePart('shapes.js'),
    IDBKeyRange: { only: () => {}, bound: () => {} },
  })
  const finds = (result: object) => () => ({
    set onsuccess(found: (event: object) => void) {
      found({ target: { result: structuredClone(result) } })
    },
  })
  const table = { getAll: finds([record]), openCursor: finds({ value: record }) }
  return Object.assign(store, { db: { transaction: () => ({ objectStore: () => table }) } })
}

test.for(['mapTopics', 'mapUsers'])('what %s reads on the device is put in shape', async (read) => {
  const got: unknown[] = []
  await storeWith({ public: { fn: 'Ann', isPrototypeOf: 1 } })[read]((it: unknown) => got.push(it))
  expect(got).toEqual([{ public: { fn: 'Ann' } }])
})

const { inShape } = pagePart<{ inShape: (message: object) => unknown }>('shapes.js')

test.for([
  [{ head: { reply: false, replace: false, own: false } }, { head: { own: false } }],
  [{ head: false }, {}],
  [{ content: { txt: null, fmt: null, ent: null } }, { content: {} }],
  [{ content: { fmt: [{ len: 1 }, { tp: 'ST', at: 'a' }] } }, { content: { fmt: [{ tp: 'ST' }] } }],
  [
    { content: { ent: [false, { tp: 'LN', data: { name: false, width: 'wide' } }] } },
    { content: { ent: [{}, { tp: 'LN', data: {} }] } },
  ],
])('of the message %j stays %j', ([data, left]) => {
  expect(inShape({ data })).toEqual({ data: left })
})

test('messages that have their shape stay', () => {
  const ent = [
    { tp: 'IM', data: { mime: 'image/png', val: 'AAAA', width: 1, height: 1 } },
    { tp: 'EX', data: { mime: 'application/json', val: { resp: { yes: 1 } } } },
  ]
  const fmt = [{ len: 1 }, { tp: 'ST', at: 1, len: 2 }, { at: -1, key: 1 }]
  for (const content of ['Hi', null, [1], { own: 1 }, { txt: ' Hi', fmt, ent }]) {
    const data = { head: { reply: 3, replace: ':4' }, content }
    expect(inShape(structuredClone({ data }))).toEqual({ data })
  }
})

test.for([{ limit: 1 }, { ranges: [{ low: 1 }] }])(
  'stored messages in shape: %j',
  async (query) => {
    const store = storeWith({ seq: 1, head: { mime: 7 } })
    expect(await store.readMessages('grpA', query)).toEqual([{ seq: 1, head: {} }])
  },
)

test.for([
  ['inside each other', 16, (at: number) => ({ tp: 'ST', at, len: 40 - 2 * at })],
  ['in a row', 4_096, (at: number) => ({ tp: 'BR', at, len: 1 })],
] as const)('a message with too many formats %s is plain text', ([, most, format]) => {
  const txt = 'x'.repeat(5_000)
  const withFormats = (length: number) => ({
    data: { content: { txt, fmt: Array.from({ length }, (_, at) => format(at)) } },
  })
  expect(inShape(withFormats(most))).toEqual(withFormats(most))
  expect(inShape(withFormats(most + 1))).toEqual({ data: { content: { txt } } })
})
