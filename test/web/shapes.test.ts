import { expect, test } from 'vitest'
import { pagePart } from './page-part.ts'
import { pageSdk } from './page-sdk.ts'

/** What the SDK of the page makes of a `{meta}` from the server. */
function heard(meta: object): unknown {
  const { Tinode } = pageSdk<any>({
    setTimeout: () => {},
    console,
    flotilla: pagePart('shapes.js'),
    indexedDB: { deleteDatabase: () => ({}) },
  })
  Tinode.setNetworkProviders(class {}, class {})
  const tinode = new Tinode({ appName: 'test', host: 'h', apiKey: 'k', transport: 'ws' })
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
