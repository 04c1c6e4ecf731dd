import { expect, test } from 'vitest'
import { appMethod, loggedInPage, pageClient } from './page-sdk.ts'

test.for([
  ['usrBen', ':7', 'disconnected', true],
  ['usrBen', ':7', 'missed', true],
  ['usrBen', ':7', 'declined', true],
  ['usrBen', ':7', 'finished', true],
  ['usrBen', ':7', 'accepted', false],
  ['usrBen', ':7', undefined, false],
  ['usrBen', ':5', 'finished', false],
  ['usrCat', ':7', 'finished', false],
] as const)('a page that has missed the end of its call reads %s%s: %s', (row) => {
  const [topic, replace, webrtc, ends] = row
  let isClosed = false
  const app = {
    state: { callTopic: 'usrBen', callSeq: 7 },
    handleCallClose: () => (isClosed = true),
  }
  const hear = appMethod('handleDataMessage', { Ni: 'started' })
  hear.call(app, { topic, seq: 8, head: { replace, webrtc } })
  expect(isClosed).toBe(ends)
})

test('people can decline a call while there is no connection', () => {
  const app = { tinode: pageClient() }
  expect(() => appMethod('handleCallHangup').call(app, 'usrBen', 7)).not.toThrow()
})

test('with a connection the other side hears of it', () => {
  const { tinode } = loggedInPage([])
  const notes: object[] = []
  tinode._connection.isConnected = () => true
  tinode._connection.sendText = (text: string) => notes.push(JSON.parse(text).note)
  appMethod('handleCallHangup').call({ tinode }, 'usrBen', 7)
  expect(notes).toEqual([{ topic: 'usrBen', what: 'call', event: 'hang-up', seq: 7 }])
})
