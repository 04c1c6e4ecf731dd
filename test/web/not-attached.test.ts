import { expect, test } from 'vitest'
import { loggedInPage } from './page-sdk.ts'

/** The `{sub}` of the open chat has got `code`. The node says `later` to all that follows. */
async function pageAfter(code: number, later: number, given = 'JRWPASDO') {
  const page = loggedInPage(['messages.js', 'again.js'], { setTimeout() {}, clearTimeout() {} })
  const chat = page.tinode.getTopic('grpA')
  chat.setAccessMode({ want: 'JRWPASDO', given })
  page.answer.code = code
  await Promise.allSettled([chat.subscribe()])
  Object.assign(page.answer, { code: later, text: 'as to a stranger' })
  return { ...page, chat }
}

const name = { desc: { public: { fn: 'Dinner' } } }

test.for<[string, object, number]>([
  ['a new name', name, 304],
  ['a new name beside a comment', { desc: { ...name.desc, private: { comment: 'mine' } } }, 200],
  ['the rights of newcomers', { desc: { defacs: { auth: 'N' } } }, 304],
  ['a ban', { sub: { user: 'usrBen', mode: 'N' } }, 403],
  ['the time of messages', { aux: { keep: 60 } }, 403],
])('%s fails for the moment while the chat is not attached', async ([, change, code]) => {
  const { chat } = await pageAfter(503, code)
  await expect(chat.setMeta(change)).rejects.toMatchObject({ code: 503 })
})

test('so does a search, and a page of messages', async () => {
  const { flotilla } = await pageAfter(503, 403)
  const why = 'service unavailable'
  await expect(flotilla.findMessages('grpA', { search: 'soup' }, {})).rejects.toThrow(why)
  await expect(flotilla.findMessages('me', { search: 'soup' }, {})).rejects.toThrow(why)
  await expect(flotilla.loadMessages('grpA', 1, 5)).rejects.toThrow(why)
})

test('what needs no attach is done', async () => {
  const { chat, tinode } = await pageAfter(503, 200)
  expect(await chat.setMeta({ desc: { private: { arch: true } } })).toMatchObject({ code: 200 })
  expect(await tinode.setMeta('me', name)).toMatchObject({ code: 200 })
})

test('an attached chat has its true answers, and so has one from which the user is banned', async () => {
  expect(await (await pageAfter(200, 304)).chat.setMeta(name)).toMatchObject({ code: 304 })
  for (const { chat } of [await pageAfter(200, 403), await pageAfter(403, 403, 'N')])
    await expect(chat.setMeta(name)).rejects.toMatchObject({ code: 403 })
})
