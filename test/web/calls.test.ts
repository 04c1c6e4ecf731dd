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

test.for([
  ['still rings', {}, true],
  ['was accepted', { callState: 3 }, false],
  ['was followed by another', { callSeq: 9 }, false],
] as const)('when its time to ring is over, a call that %s', ([, since, ends]) => {
  let isClosed = false
  const timers: [() => void, number][] = []
  const app = {
    state: { callState: 0 },
    tinode: { getTopic: () => ({ latestMsgVersion: () => null }), getServerParam: () => 20 },
    setState: (state: object, then?: () => void) => {
      Object.assign(app.state, state)
      then?.()
    },
    handleCallClose: () => (isClosed = true),
  }
  const hear = appMethod('handleDataMessage', {
    Ni: 'started',
    Ts: { Tinode: { isP2PTopicName: () => true } },
    setTimeout: (end: () => void, ms: number) => timers.push([end, ms]),
  })
  hear.call(app, { topic: 'usrBen', from: 'usrBen', seq: 7, head: { webrtc: 'started' } })
  app.setState(since)
  for (const [end] of timers) end()
  expect([timers.map(([, ms]) => ms), isClosed]).toEqual([[20_000], ends])
})
