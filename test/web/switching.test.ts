import { expect, test } from 'vitest'
import { loggedInPage } from './page-sdk.ts'

test.for([
  ['has learnt meanwhile that it may read', false, true, ['sub', 'get']],
  ['has asked for them already', true, true, ['sub']],
  ['may not read, or asks by itself when it learns that', false, false, ['sub']],
] as const)(
  'the messages of a chat that is attached, if the view %s',
  async ([, hasAsked, isReader, requests]) => {
    const { flotilla, tinode, sent } = loggedInPage(['switching.js'])
    const chat = tinode.getTopic('grpA')
    const query = chat.startMetaQuery().withLaterDesc()
    flotilla.chat = { state: { isReader } }
    await flotilla.attach(chat, (hasAsked ? query.withLaterData(24) : query).build())
    expect(sent.flatMap(Object.keys)).toEqual(requests)
    if (requests.length > 1) expect(sent[1].get).toMatchObject({ topic: 'grpA', what: 'data' })
  },
)

test('a view that has learnt meanwhile that it may read also asks what was deleted', async () => {
  const { flotilla, tinode, sent } = loggedInPage(['switching.js'])
  flotilla.chat = { state: { isReader: true } }
  await flotilla.attach(Object.assign(tinode.getTopic('grpA'), { _maxSeq: 3 }), { what: 'desc' })
  expect(sent[1].get).toMatchObject({ what: 'data del', del: { since: 1 } })
})
