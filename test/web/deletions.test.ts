import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'
import { pageClient } from './page-sdk.ts'

/** A closed chat that has been drawn. `left`: what the device has of it, and what the list of chats shows. */
function chatWith(messages: readonly (readonly [content: string, replace?: string])[]) {
  const flotilla = { unspeak: () => {}, openChat: () => {}, searchAgain: () => {} }
  const tinode = pageClient({ flotilla })
  runInNewContext(readFileSync(join(root, 'web/deletions.js'), 'utf8'), {
    window: { flotilla, tinode: { Tinode: tinode.constructor } },
  })
  let stored: number[] = []
  tinode._db.addMessage = ({ seq }: { seq: number }) => stored.push(seq)
  tinode._db.remMessages = (_: string, low: number, hi = low + 1) =>
    (stored = stored.filter((seq) => seq < low || seq >= hi))
  tinode.delMessages = async () => ({ params: { del: 1 } })
  const [me, chat] = [tinode.getMeTopic(), tinode.getTopic('grpA')]
  let preview: string | undefined
  me.onContactUpdate = (what: string) => {
    if (what !== 'del') preview = chat.latestMessage()?.content // the app does nothing then
  }
  messages.forEach(([content, replace], i) =>
    chat._routeData({ seq: i + 1, ts: new Date(1), from: 'usrA', head: { replace }, content }),
  )
  chat.messages(() => undefined)
  return { me, chat, left: () => ({ stored, preview }) }
}

const edited = [['a'], ['b'], ['c'], ['b2', ':2']] as const
const delseq = [{ low: 2 }, { low: 4 }]

test('a message that the user deletes takes its edit along', async () => {
  const { chat, left } = chatWith(edited)
  chat._attached = true
  await chat.delMessagesEdits(2, true)
  expect(left()).toEqual({ stored: [1, 3], preview: 'c' })
})

test('what others delete goes from an open chat', () => {
  const { chat, left } = chatWith(edited)
  chat._routePres({ what: 'del', clear: 1, delseq })
  expect(left()).toEqual({ stored: [1, 3], preview: 'c' })
})

test('what others delete goes from a closed chat, and the rest stays', () => {
  const { me, left } = chatWith(edited)
  me._routePres({ what: 'del', src: 'grpA', clear: 1, delseq })
  me._processMetaSubs([{ topic: 'grpA', clear: 1 }])
  expect(left()).toEqual({ stored: [1, 3], preview: 'c' })
})

test('a closed chat that has missed a deletion keeps nothing, and asks for all again', () => {
  const { me, chat, left } = chatWith(edited)
  me._routePres({ what: 'del', src: 'grpA', clear: 2, delseq })
  me._processMetaSubs([{ topic: 'grpA', clear: 2 }])
  expect(left()).toEqual({ stored: [], preview: undefined })
  expect(chat.startMetaQuery().withLaterData().build().data.since).toBeUndefined()
})

test('the device tells the number of the last deletion, so that a new page asks for later ones', async () => {
  const { _db: store } = pageClient({ IDBKeyRange: { bound: () => undefined } })
  const request: { onsuccess?: (event: object) => void } = {}
  const table = { index: () => ({ openCursor: () => request }) }
  store.db = { transaction: () => ({ objectStore: () => table }) }
  const last = store.maxDelId('grpA')
  request.onsuccess?.({ target: { result: { value: { clear: 7, low: 1, hi: 2 } } } })
  expect(await last).toBe(7)
})
