import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { loggedInPage } from './page-sdk.ts'

interface Publish {
  readonly pub: { readonly id: string; readonly content: string }
  readonly extra: object
}

const firstWaiting = 0xfffffff
const texts = (count: number): string[] => Array.from({ length: count }, (_, i) => `m${i}`)

/** A browser: its tabs share the messages on the device, and hear each other. */
class Device {
  readonly rows = new Map<number, any>()
  /** Ranges of messages that were deleted. */
  readonly deleted: { low: number }[] = []
  /** What the latest tab does every few seconds. */
  look = async (): Promise<void> => {}
  readonly #listeners: { onmessage?: (event: object) => void }[] = []

  /** A tab with the chat open. Its pauses take no time, unless `setTimeout` keeps them. */
  async tab(
    setTimeout: (then: () => void) => unknown = (then) => queueMicrotask(then),
  ): Promise<Tab> {
    const listeners = this.#listeners
    class BroadcastChannel {
      onmessage?: (event: object) => void
      constructor() {
        listeners.push(this)
      }
      postMessage(data: object): void {
        for (const other of listeners) if (other !== this) other.onmessage?.({ data })
      }
    }
    const setInterval = (look: () => Promise<void>) => (this.look = look)
    const globals = { BroadcastChannel, setTimeout, setInterval }
    const IDBKeyRange = { bound: () => {} }
    const { tinode, said } = loggedInPage(['once.js', 'uploads.js'], globals, { IDBKeyRange })
    Object.assign(tinode._db, {
      db: { transaction: () => ({ objectStore: () => this.#table, commit: () => {} }) },
      remMessages: (_topic: string, seq: number) => this.rows.delete(seq),
      readDelLog: async () => this.deleted,
      updTopic: () => {},
      updMessageStatus: () => {},
    })
    const tab = new Tab(tinode, said)
    await tab.chat._loadMessages(tinode._db)
    return tab
  }

  /** As much of IndexedDB as the SDK needs to put a message, and to read from the last one on. */
  readonly #table = {
    put: (row: any) => this.rows.set(row.seq, structuredClone(row)),
    openCursor: () => {
      const rows = [...this.rows.values()].toSorted((a, b) => a.seq - b.seq)
      const request = { onsuccess: (_event: object) => {} }
      const step = (): void => {
        const value = structuredClone(rows.pop())
        request.onsuccess({ target: { result: value && { value, continue: step } } })
      }
      queueMicrotask(step)
      return request
    },
  }
}

class Tab {
  readonly chat: any
  /** What it has shown of errors. */
  readonly said: string[]
  /** What it has sent, and has no answer to. */
  readonly underWay: Publish[] = []
  /** What was answered with 202. */
  readonly stored: string[] = []
  readonly #tinode: any

  constructor(tinode: any, said: string[]) {
    this.#tinode = tinode
    this.said = said
    this.chat = Object.assign(tinode.getTopic('grpA'), { _attached: true })
    tinode._connection.sendText = (text: string) => {
      if (text.startsWith('{"pub"')) this.underWay.push(JSON.parse(text))
    }
  }

  async write(...contents: string[]): Promise<void> {
    for (const it of contents) void this.chat.publishDraft(this.chat.createMessage(it))
    await setImmediate()
  }

  /** Sends what waits, as when a connection is back. */
  async goOn(): Promise<void> {
    this.chat._attached = true
    void this.chat.sendWaiting()
    await setImmediate()
  }

  /** The connection breaks, and a moment later there is a new one. */
  async reconnect(meanwhile = () => {}): Promise<void> {
    this.underWay.length = 0
    this.#tinode._connection.onDisconnect(Object.assign(new Error('broken'), { code: 503 }))
    await setImmediate()
    meanwhile()
    await setImmediate()
    this.#tinode._authenticated = true
    await this.goOn()
  }

  /** Answers the earliest of what is under way. */
  async answer(count: number, code: number, text = 'because'): Promise<void> {
    for (const { pub } of this.underWay.splice(0, count)) {
      const params = code === 202 ? { seq: this.stored.push(pub.content) } : {}
      const ctrl = { id: pub.id, topic: 'grpA', code, text, params, ts: new Date() }
      this.#tinode._connection.onMessage(JSON.stringify({ ctrl }))
    }
    await setImmediate()
  }

  async storeAll(): Promise<string[]> {
    while (this.underWay.length > 0) await this.answer(1, 202)
    return this.stored
  }
}

test('a long outbox keeps its order when the node refuses all that it has read', async () => {
  const tab = await new Device().tab()
  await tab.write(...texts(300))
  await tab.answer(3, 202)
  await tab.answer(256, 503)
  expect(await tab.storeAll()).toEqual(texts(300))
})

test.for([429, 503, 504])('a message that gets %i is not overtaken by the next', async (code) => {
  const tab = await new Device().tab()
  await tab.write('m0', 'm1')
  await tab.answer(1, code)
  expect(await tab.storeAll()).toEqual(texts(2))
})

test('a message that is refused for good holds up no later one', async () => {
  const tab = await new Device().tab()
  await tab.write('m0', 'm1')
  await tab.answer(1, 403)
  expect(await tab.storeAll()).toEqual(['m1'])
})

test('a new message does not overtake one that waits for its turn', async () => {
  const tab = await new Device().tab()
  await tab.write('m0')
  await tab.answer(1, 503)
  await tab.write('m1', 'm2')
  await tab.answer(1, 202)
  await tab.write('m3')
  expect(await tab.storeAll()).toEqual(texts(4))
})

test('a message that waits for its turn can be taken back', async () => {
  const tab = await new Device().tab()
  await tab.write(...texts(20))
  expect(tab.chat.cancelSend(firstWaiting + 18)).toBe(true)
  expect(await tab.storeAll()).toEqual(texts(20).toSpliced(18, 1))
})

test('what waits for its turn when the chat is left goes later, in its order', async () => {
  const tab = await new Device().tab()
  await tab.write(...texts(40))
  tab.chat._attached = false
  expect(await tab.storeAll()).toEqual(texts(1))
  await tab.goOn()
  expect([await tab.storeAll(), tab.said]).toEqual([texts(40), []])
})

test('a later page sends all that waits on the device', async () => {
  const device = new Device()
  await (await device.tab()).write(...texts(60))
  const later = await device.tab()
  await later.goOn()
  expect(await later.storeAll()).toEqual(texts(60))
})

test('two tabs keep what they write side by side on the device', async () => {
  const device = new Device()
  const tabs = [await device.tab(), await device.tab()]
  for (const [i, text] of texts(4).entries()) await tabs[i % 2]!.write(text)
  const later = await device.tab()
  await later.goOn()
  expect(await later.storeAll()).toEqual(texts(4))
})

test.for([
  ['key retired', ['Not sent: key retired (409)']],
  ['must attach first', []],
] as const)('a later page keeps the key of what may be stored, at 409 %s', async ([text, said]) => {
  const device = new Device()
  await (await device.tab()).write('m0')
  const later = await device.tab()
  await later.goOn()
  await later.answer(1, 409, text)
  expect([later.underWay, later.said]).toEqual([[], said])
})

test('a key that has replaced a useless one is on the device', async () => {
  const device = new Device()
  const first = await device.tab()
  await first.write('m0')
  await first.answer(1, 409, 'key retired')
  const later = await device.tab()
  await later.goOn()
  expect(later.underWay[0]!.extra).toEqual(first.underWay[0]!.extra)
})

test.for([0, 4])(
  'an outbox keeps its order if the line breaks after %i refusals',
  async (count) => {
    const pauses: (() => void)[] = []
    const tab = await new Device().tab((then) => pauses.push(then))
    await tab.write(...texts(50))
    await tab.answer(count, 503)
    await tab.reconnect()
    for (const end of pauses) end()
    await setImmediate()
    expect([await tab.storeAll(), tab.said]).toEqual([texts(50), []])
  },
)

test('an outbox keeps its order if only the first of its pauses ends without a connection', async () => {
  const pauses: (() => void)[] = []
  const tab = await new Device().tab((then) => pauses.push(then))
  await tab.write(...texts(20))
  await tab.answer(4, 503)
  await tab.reconnect(pauses.shift())
  for (const end of pauses) end()
  await setImmediate()
  expect(await tab.storeAll()).toEqual(texts(20))
})

test('a call does not wait for a message that is stuck: it would ring when nobody calls any more', async () => {
  const tab = await new Device().tab(() => {})
  await tab.write('stuck')
  await tab.answer(1, 507)
  const call = Object.assign(tab.chat.createMessage('call'), { head: { webrtc: 'started' } })
  void tab.chat.publishDraft(call)
  await setImmediate()
  expect(await tab.storeAll()).toEqual(['call'])
})

test.for([
  [503, []],
  [202, [1]],
] as const)('a message that is taken back on its way, and then gets %i', async ([code, seqs]) => {
  const device = new Device()
  const tab = await device.tab()
  await tab.write('m0')
  expect(tab.chat.cancelSend(firstWaiting)).toBe(true)
  await tab.answer(1, code)
  const shown: [number, number][] = []
  tab.chat.messages((it: any) => shown.push([it.seq, tab.chat.msgStatus(it)]))
  const sent = 50
  expect([tab.underWay, [...device.rows.keys()]]).toEqual([[], seqs])
  expect(shown).toEqual(seqs.map((seq) => [seq, sent]))
})

test('a later page sends a message that waits under the number of a deleted one', async () => {
  const device = new Device()
  device.deleted.push({ low: firstWaiting }) // as the app does with a call that has failed
  await (await device.tab()).write('m0')
  const later = await device.tab()
  await later.goOn()
  expect(await later.storeAll()).toEqual(['m0'])
})

test.for([403, 486, 503])('a call that gets %i says why, and does not go again', async (code) => {
  const tab = await new Device().tab()
  const call = Object.assign(tab.chat.createMessage('call'), { head: { webrtc: 'started' } })
  void tab.chat.publishDraft(call)
  await setImmediate()
  await tab.answer(1, code)
  expect([tab.underWay, tab.said]).toEqual([[], [`Not sent: because (${code})`]])
})

test('what the app removes while the page looks for messages that wait stays away', async () => {
  for (let steps = 0; steps < 12; steps++) {
    const device = new Device()
    await (await device.tab()).write('a call that has failed')
    const { chat } = await device.tab()
    Object.assign(chat, { _attached: false, _new: false })
    chat._tinode.getMeTopic()._attached = true
    const looked = device.look()
    for (let step = 0; step < steps; step++) await Promise.resolve()
    chat.flushMessage(firstWaiting)
    await looked
    expect([steps, chat.messageCount()]).toEqual([steps, 0])
  }
})

test('a message that the app sends twice at once holds up no later one', async () => {
  const tab = await new Device().tab()
  await tab.write('m0')
  void tab.chat.publishMessage(tab.chat.findMessage(firstWaiting))
  await tab.storeAll()
  await tab.write('m1')
  await tab.answer(1, 503)
  expect(await tab.storeAll()).toEqual(texts(2))
})

test('a tab that has sent the message of another one does not take its next key', async () => {
  const device = new Device()
  const first = await device.tab()
  await first.write('m0')
  const second = await device.tab()
  await second.goOn()
  for (const tab of [first, second]) {
    await tab.storeAll()
    await tab.write('next')
  }
  expect(second.underWay[0]!.extra).not.toEqual(first.underWay[0]!.extra)
})

test('a message that is deleted before its answer comes shows no more', async () => {
  const device = new Device()
  const tab = await device.tab()
  await tab.write('m0')
  tab.chat._messages.put({ seq: 1, _deleted: true })
  await tab.storeAll()
  expect([tab.chat.latestMessage(), device.rows.size]).toEqual([undefined, 0])
})
