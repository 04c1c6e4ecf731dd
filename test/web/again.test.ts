import { expect, test } from 'vitest'
import { appMethod, loggedInPage } from './page-sdk.ts'

const query = { what: 'desc sub' }

/** A page whose list of chats and whose open chat `grpA` are attached. `pause` lets the time before new attempts pass. */
async function attachedPage() {
  const timers = new Map<number, () => void>()
  const pauses: number[] = []
  let last = 0
  const page = loggedInPage(['again.js'], {
    setTimeout: (task: () => void, ms: number) =>
      pauses.push(ms) && timers.set(++last, task) && last,
    clearTimeout: (timer: number) => timers.delete(timer),
  })
  const { tinode, flotilla, sent } = page
  flotilla.app.state = {}
  for (const name of ['me', 'grpA', 'grpB']) await tinode.getTopic(name).subscribe(query)
  const subs = sent.splice(0).map(({ sub }) => sub)
  /** As the server does after its 200. */
  const refusePart = (topic: string, code: number) => {
    const { id } = subs.find((it) => it.topic === topic)
    tinode._connection.onMessage(JSON.stringify({ ctrl: { id, topic, code, text: 'not now' } }))
  }
  /** → what the page has asked then */
  const pause = async () => {
    sent.length = 0
    const due = [...timers.values()]
    timers.clear()
    await Promise.all(due.map(async (task) => task()))
    return sent.map(({ get: { topic, what } }) => ({ topic, what }))
  }
  return { ...page, refusePart, pause, pauses }
}

test.for(['me', 'grpA'])(
  'a part of %s that is refused is asked for until it comes',
  async (topic) => {
    const { answer, said, refusePart, pause } = await attachedPage()
    refusePart(topic, 503)
    expect(said).toEqual(['not now'])
    answer.code = 504
    expect(await pause()).toEqual([{ topic, ...query }])
    answer.code = 200
    expect(await pause()).toEqual([{ topic, ...query }])
    expect(await pause()).toEqual([])
  },
)

test('so is the list if the question about one chat is refused', async () => {
  const { tinode, answer, pause } = await attachedPage()
  answer.code = 503
  await expect(tinode.getMeta('me', { what: 'sub', sub: { topic: 'grpC' } })).rejects.toThrow('503')
  answer.code = 200
  expect(await pause()).toEqual([{ topic: 'me', ...query }])
})

test('nothing is asked again while the answer is still on its way', async () => {
  const { tinode, pause } = await attachedPage()
  const { sendText } = tinode._connection
  tinode._connection.sendText = () => {}
  const asked = tinode.getMeta('grpA', { what: 'desc' })
  tinode._connection.sendText = sendText
  // As the SDK does when its own time is over.
  Object.values<any>(tinode._pendingPromises).at(-1).reject({ code: 504, message: 'timeout (504)' })
  await expect(asked).rejects.toMatchObject({ code: 504 })
  expect(await pause()).toEqual([])
})

test('but not what would be refused again, a chat that is not open, or one in which a change has failed', async () => {
  const { tinode, answer, refusePart, pause } = await attachedPage()
  refusePart('grpA', 403)
  refusePart('grpB', 503)
  answer.code = 503
  await expect(tinode.setMeta('grpA', { desc: { private: 'x' } })).rejects.toThrow('503')
  expect(await pause()).toEqual([])
})

test('the pauses differ, so that a crowd of pages does not ask again at once', async () => {
  const { refusePart, pauses } = await attachedPage()
  for (let n = 0; n < 3; n++) refusePart('me', 503)
  expect(new Set(pauses).size).toBe(3)
})

test('a list that is drawn without a connection does not use up the signal to open the chat', () => {
  const { flotilla, tinode } = loggedInPage([])
  const Bi = { prepareSearchableContacts: () => [] }
  const drawList = appMethod('resetContactList', { flotilla, Bi })
  const state = { ready: false }
  const app = { tinode, state, setState: (change: object) => Object.assign(state, change) }
  tinode._authenticated = false
  drawList.call(app)
  expect(state.ready).toBe(false)
  tinode._authenticated = true
  drawList.call(app)
  expect(state.ready).toBe(true)
})
