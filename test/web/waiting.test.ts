import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'
import { loggedInPage } from './page-sdk.ts'

interface Message {
  readonly seq: number
  readonly content: unknown
  readonly head?: object
  _failed?: boolean
  _sending?: boolean
  _refused?: boolean
}

/** A page on which `messages` wait in a chat that nobody has open. Returns what happens at its next look. */
async function look(messages: Message[]): Promise<string[]> {
  const did: string[] = []
  let isSubscribed = false
  const chat = {
    name: 'usrBen',
    queuedMessages: (each: (message: Message) => void) => messages.forEach(each),
    publishDraft: () => undefined,
    publishMessage: async ({ seq }: Message) => void did.push(`sent ${seq}`),
    cancelSend: (seq: number) => did.push(`gone ${seq}`),
    isSubscribed: () => isSubscribed,
    subscribe: async () => void (did.push('came'), (isSubscribed = true)),
    leave: async () => void (did.push('left'), (isSubscribed = false)),
    startMetaQuery: () => query,
    _tinode: { isAuthenticated: () => true, cacheGetTopic: (): object => chat },
  }
  const query: object = new Proxy({}, { get: () => () => query })
  class Tinode {
    _db = { readMessages: async () => [] }
    getLargeFileHelper() {}
    getTopic() {
      return chat
    }
    getMeTopic() {
      const contacts = (each: (it: object) => void) => each(chat)
      return { isSubscribed: () => true, contacts }
    }
    isAuthenticated() {
      return true
    }
    getCurrentUserID() {
      return 'usrAnn'
    }
  }
  const flotilla = { app: { tinode: new Tinode() }, say: String }
  let next = async (): Promise<void> => {}
  runInNewContext(readFileSync(join(root, 'web/uploads.js'), 'utf8'), {
    window: { flotilla, tinode: { Tinode }, addEventListener: () => {} },
    location: { hash: '#contacts' },
    setInterval: (task: () => Promise<void>) => void (next = task),
    console,
    BroadcastChannel: class {},
  })
  await next()
  return did
}

const failed = { content: 'hello', _failed: true }

test('what waits in a closed chat goes, and the page leaves the chat again', async () => {
  const two = [
    { seq: 1, ...failed },
    { seq: 2, ...failed },
  ]
  expect(await look(two)).toEqual(['came', 'sent 1', 'sent 2', 'left'])
})

test('what is on its way, was refused, rings late or has lost its file does not', async () => {
  const file = { ent: [{ data: { _processing: true } }] }
  const messages = [
    { seq: 1, ...failed, _sending: true },
    { seq: 2, ...failed, _refused: true },
    { seq: 3, ...failed, head: { webrtc: 'started' } },
    { seq: 4, ...failed, content: file },
    { seq: 5, content: 'somebody writes it now' },
  ]
  expect(await look(messages)).toEqual([])
})

/** Two tabs with the same open chat. */
function twoTabs() {
  const channels: Channel[] = []
  class Channel {
    onmessage = (_event: object): void => undefined
    constructor() {
      channels.push(this)
    }
    postMessage(data: object): void {
      for (const other of channels) if (other !== this) other.onmessage({ data })
    }
  }
  const tab = () => {
    const page = loggedInPage(['once.js', 'uploads.js'], { BroadcastChannel: Channel })
    const chat = Object.assign(page.tinode.getTopic('grpA'), { _attached: true })
    const write = async (text: string, code: number): Promise<Message> => {
      const message = chat.createMessage(text)
      Object.assign(page.answer, { code, text: 'because' })
      await chat.publishDraft(message)
      return message
    }
    /** What the app sends when the chat is connected again. */
    const again = (): unknown[] => {
      const contents: unknown[] = []
      chat.queuedMessages(({ content }: Message) => contents.push(content))
      return contents
    }
    return { ...page, chat, write, again }
  }
  return [tab(), tab()] as const
}

test.for(['cancelSend', 'flushMessage'])(
  'what one tab gives up by %s, no other sends',
  async (how) => {
    const [first, second] = twoTabs()
    const [one, two] = [await first.write('one', 500), await first.write('two', 500)]
    second.flotilla.app = second.tinode._myUID = undefined // it has had no connection yet
    second.chat._messages.put({ ...one })
    second.chat._messages.put({ ...two, content: 'its own', _key: { producer: 'other', n: 1 } })
    for (const { seq } of [one, two]) first.chat[how](seq)
    expect(second.again()).toEqual(['its own'])
  },
)

test('a refused message says why, and does not go again, also from a later page', async () => {
  const [first, later] = twoTabs()
  let stored: object = {}
  const table = { put: (row: object) => (stored = row) }
  first.tinode._db.db = { transaction: () => ({ objectStore: () => table, commit: () => {} }) }
  await first.write('angry words', 403)
  expect([first.said, first.again()]).toEqual([['Not sent: because (403)'], []])
  later.tinode._db.readMessages = async () => [stored]
  await later.chat._loadMessages(later.tinode._db)
  expect([later.chat.messageCount(), later.again()]).toEqual([1, []])
})

test.for([
  ['key retired', ['Not sent: key retired (409)'], []],
  ['out of order', ['Not sent: out of order (409)'], []],
  ['must attach first', [], ['hello']],
] as const)('a message that goes again and gets 409 %s', async ([text, said, again]) => {
  const [tab] = twoTabs()
  await tab.write('hello', 500)
  Object.assign(tab.answer, { code: 409, text })
  await tab.chat.sendWaiting()
  expect([tab.said, tab.again()]).toEqual([said, again])
})

test('a message that has failed is the latest of its chat only until there is a newer one', async () => {
  const [{ chat, write }] = twoTabs()
  await write('failed', 413)
  expect(chat.latestMessage().content).toBe('failed')
  chat._routeData({ seq: 1, ts: new Date(Date.now() + 1), from: 'usrBen', content: 'newer' })
  expect(chat.latestMessage().content).toBe('newer')
})

test.for([
  [0, ['new'], []],
  [2, [], ['An edit was not sent. Make it again.']],
] as const)('an edit that an earlier page has left %i hours ago', async ([hours, sent, said]) => {
  const [tab] = twoTabs()
  const ts = new Date(Date.now() - hours * 3_600_000)
  tab.tinode._db.readMessages = async () => [
    { seq: 1, ts, from: 'usrAnn', content: 'old' },
    { seq: 0xfffffff, ts, from: 'usrAnn', content: 'new', head: { replace: ':1' } },
  ]
  await tab.chat._loadMessages(tab.tinode._db)
  const shown: unknown[] = []
  tab.chat.messages(({ content }: Message) => shown.push(content))
  expect([shown, tab.again(), tab.said]).toEqual([['old'], sent, said])
})
