import { expect, test } from 'vitest'
import { loggedInPage } from './page-sdk.ts'

/** The user has read an open chat up to its sixth message. */
function readChat() {
  const { tinode, sent } = loggedInPage([])
  const chat = Object.assign(tinode.getTopic('grpA'), { _attached: true, _users: { usrAnn: {} } })
  chat.noteRead(6)
  return { chat, me: tinode.getMeTopic(), sent }
}

test('an older description of a chat makes nothing unread', () => {
  const { chat } = readChat()
  chat._routeMeta({ desc: { seq: 5, read: 5, recv: 5 } })
  expect([chat.seq, chat.read]).toEqual([6, 6])
})

test('an open chat is read again if the list of chats says that it is not', () => {
  const { chat, me, sent } = readChat()
  me._routeMeta({ sub: [{ topic: 'grpA', seq: 6, read: 5, recv: 6 }] })
  expect(chat.unread).toBe(1)
  chat.noteRead(6)
  expect([chat.unread, sent.length]).toEqual([0, 2])
})

test('late news of an earlier message take nothing from the count', () => {
  const { chat, me } = readChat()
  me._routePres({ what: 'msg', src: 'grpA', seq: 9, act: 'usrBen' })
  me._routePres({ what: 'msg', src: 'grpA', seq: 7, act: 'usrAnn' })
  expect(chat.unread).toBe(2)
})
