import { expect, test } from 'vitest'
import { appMethod, loggedInPage, storage } from './page-sdk.ts'

const removed = [{ topic: 'grpA', deleted: new Date(2) }]
const rightsOfBen = (dacs: object) => ({ what: 'acs', src: 'usrBen', dacs })

/** A page that has logged in, with `grpA` open. The list of chats will have `rows`, and has not come yet. `tab`: what it has stored. */
async function pageWith(rows: object[], type = 'reload', tab = storage(), hash = '#/grpA') {
  const places: string[] = []
  const location = { hash, replace: (place: string) => places.push(place) }
  const replaceState = (state: unknown, _: string, address = location.hash) => {
    history.state = state
    location.hash = address
  }
  const history = { state: null as unknown, replaceState }
  const page = loggedInPage(['one-user.js', 'memberships.js'], {
    performance: { getEntriesByType: () => [{ type }] },
    location,
    history,
    sessionStorage: tab,
    localStorage: storage({ 'kept-for': 'usrAnn' }),
  })
  const { tinode, flotilla } = page
  const [me, chat] = [tinode.getMeTopic(), tinode.getTopic('grpA')]
  let shown: string | null = 'grpA'
  flotilla.app.handleTopicSelected = (name: string | null) => (shown = name)
  flotilla.chat = {
    state: { topic: 'grpA' },
    forceUpdate: (drawn: () => void) => drawn(),
    subscribe: (it: any) => it.subscribe(),
  }
  tinode.getMeta = async () => me._processMetaSubs(rows)
  delete chat._new // the device has it
  await me.subscribe()
  const joined = () => page.sent.filter(({ sub }) => sub?.topic === 'grpA').length
  // As the app does.
  me.onContactUpdate = (what: string) => what === 'gone' && flotilla.app.handleTopicSelected(null)
  /** The browser has a state only for addresses that it has shown before. */
  const arrive = (by: 'Back' | 'link' | 'notice' | 'start') => {
    if (by !== 'start') me._processMetaSubs([])
    location.hash = by === 'notice' ? '#/grpA?notice=1' : '#/grpA'
    const state = by === 'Back' ? history.state : null
    for (const name of [undefined, 'grpA']) {
      flotilla.open = name
      page.window.dispatchEvent(Object.assign(new Event('popstate'), { state }))
    }
  }
  return { ...page, me, chat, joined, shown: () => shown, arrive, places, tab, location }
}

test('a chat that the user is no longer in is closed, and not joined again', async () => {
  const { chat, joined, shown } = await pageWith(removed)
  await expect(chat.subscribe()).rejects.toThrow('no longer in this chat')
  expect([joined(), shown()]).toEqual([0, null])
})

test('while the list of chats is refused, a chat is refused for the moment, too', async () => {
  // Who is not attached to `me` gets their own row in it, and no chats.
  const { me, chat, joined } = await pageWith([{ user: 'usrAnn' }])
  me._resetSub()
  await expect(chat.subscribe()).rejects.toMatchObject({ code: 503 })
  await expect(chat.subscribe()).rejects.toMatchObject({ code: 503 })
  expect(joined()).toBe(0)
})

test('a member opens the chat', async () => {
  const { chat, joined } = await pageWith([{ topic: 'grpA' }])
  await chat.subscribe()
  expect(joined()).toBe(1)
})

test.for([
  ['that the device does not know', 'reload', true],
  ['that the device still has', 'navigate', false],
] as const)('a link joins a former group %s', async ([, type, isNew]) => {
  const { me, chat, joined, shown, arrive, sent } = await pageWith(removed, type)
  chat._new = isNew
  if (isNew) arrive('link')
  else chat.setAccessMode({ want: 'JRW', given: 'JRW' })
  await chat.subscribe()
  expect(sent.at(-1).extra).toBeUndefined()
  me._processMetaSubs(removed) // it is older than that
  expect([joined(), shown(), me.getContact('grpA') === chat]).toEqual([1, 'grpA', true])
})

test('the open chat goes on when a ban is lifted, and not before', async () => {
  const { me, chat, joined } = await pageWith([])
  me._processMetaSubs([])
  chat.setAccessMode({ want: 'JRW', given: 'N' })
  me._routePres({ what: 'acs', src: 'grpA', dacs: { given: 'R' } })
  expect(joined()).toBe(0)
  me._routePres({ what: 'acs', src: 'grpA', dacs: { given: 'JRW' } })
  expect(joined()).toBe(1)
})

test.for([
  ['R', 0],
  ['JRW', 1],
] as const)('a ban may end with an `upd`: then the row decides, here %s', async ([given, subs]) => {
  const { me, chat, tinode, joined } = await pageWith([])
  me._processMetaSubs([])
  chat.setAccessMode({ want: 'JRW', given: 'N' })
  const acs = chat.acs.copy().updateAll({ given })
  tinode.getMeta = () => Promise.resolve([{ topic: 'grpA', acs }]).then(me._processMetaSubs)
  me._routePres({ what: 'upd', src: 'grpA' })
  await new Promise(setImmediate)
  expect(joined()).toBe(subs)
})

test.for<[string, (page: { me: any; chat: any }) => void]>([
  ['is deleted', ({ me }) => me._routePres({ what: 'gone', src: 'grpA' })],
  ['has removed the user', ({ chat }) => chat._gone()], // as the SDK does at "evicted"
])('the page says why it closes a group that %s', async ([, befall]) => {
  const page = await pageWith([])
  befall(page)
  expect([page.shown(), page.said]).toEqual([null, ['You are no longer in this chat.']])
})

test.for(['leave', 'delTopic'])('who ends a chat by %s needs no word of it', async (request) => {
  const { chat, said, shown } = await pageWith([])
  await chat[request](true)
  expect([shown(), said]).toEqual([null, []])
})

test('a chat that the app has only asked its SDK for is no contact, so no blocked one', async () => {
  const { me, chat, tinode } = await pageWith([])
  chat.setAccessMode({ want: 'N', given: 'JRW' })
  tinode.getTopic('new123') // as after a group was made
  tinode.getTopic('usrBen').setAccessMode({ want: 'JRW', given: 'JRW' }) // nobody has written yet
  const names: string[] = []
  me.contacts((it: any) => names.push(it.name))
  expect(names).toEqual(['grpA', 'usrBen'])
})

test('an open group that the user is out of before its row has come is no contact', async () => {
  const { me, chat } = await pageWith([])
  chat._new = true
  chat.setAccessMode({ want: 'JRW', given: 'JRW' })
  me._processMetaSubs(removed)
  me.contacts(() => expect.unreachable())
})

test('a group that somebody has left comes back with its name when they are invited', async () => {
  const { me, tinode } = await pageWith([{ topic: 'grpB', public: { fn: 'Lunch' } }])
  const left = tinode.getTopic('grpB') // the app asks for it once more
  me._routePres({ what: 'acs', src: 'grpB', dacs: { want: 'JRW', given: 'JRW' } })
  expect(left.public).toEqual({ fn: 'Lunch' })
})

test.for(['msg', 'upd'])('who has opened a new chat sees it begin at %s', async (what) => {
  const { me, chat, joined } = await pageWith([{ topic: 'grpA' }])
  chat._new = true
  chat.setAccessMode({ want: 'JRW', given: 'JRW' })
  me._routePres({ what, src: 'grpA', seq: 1 })
  await expect.poll(joined).toBe(1)
})

test.for<[string, string[], (chat: any) => unknown]>([
  ['is removed', ['usrAnn'], (chat) => chat.delSubscription('usrBen')],
  ['leaves', ['usrAnn'], (chat) => chat._routePres(rightsOfBen({ want: 'N', given: 'N' }))],
  ['is banned', ['usrAnn', 'usrBen'], (chat) => chat._routePres(rightsOfBen({ given: 'N' }))],
])('a group lists and counts its members after one %s', async ([, members, befall]) => {
  const { chat } = await pageWith([{ topic: 'grpA' }])
  await chat.subscribe()
  const acs = chat.setAccessMode({ want: 'JRW', given: 'JRW' })
  chat.subcnt = 0
  chat._processMetaSubs(['usrAnn', 'usrBen'].map((user) => ({ user, acs, updated: new Date() })))
  await befall(chat)
  expect([Object.keys(chat._users), chat.subcnt]).toEqual([members, members.length])
})

/** The open group has Ben, who is there and has read three messages. */
async function groupWithBen() {
  const { chat } = await pageWith([{ topic: 'grpA' }])
  const acs = chat.setAccessMode({ want: 'JRW', given: 'JRW' })
  const ben = { user: 'usrBen', acs, updated: new Date(), read: 3, recv: 3, online: true }
  chat._processMetaSubs([ben])
  return chat
}

test.for([
  ['the user', null, '-W', { want: 'JR', given: 'JRW' }],
  ['a member', 'usrBen', '-W', { want: 'JRW', given: 'JR' }],
] as const)(
  'rights of %s change when the server agrees, and only then',
  async ([, user, change, acs]) => {
    const chat = await groupWithBen()
    const rights = () => (user === null ? chat : chat.subscriber(user)).acs.jsonHelper()
    chat._tinode.setMeta = () => Promise.reject(new Error('not now'))
    await expect(chat.updateMode(user, change)).rejects.toThrow('not now')
    expect(rights()).toMatchObject({ want: 'JRW', given: 'JRW' })
    const params = { acs: new chat.acs.constructor(acs) }
    chat._tinode.setMeta = async () => ({ code: 200, ts: new Date(), params })
    await chat.updateMode(user, change)
    expect(rights()).toMatchObject(acs)
  },
)

test('earlier messages of a member do not take back what they have read', async () => {
  const chat = await groupWithBen()
  const comes = (seq: number) => chat._routeData({ seq, ts: new Date(), from: 'usrBen' })
  comes(1)
  expect(chat.msgReadCount(3)).toBe(1)
  comes(5)
  expect(chat.msgReadCount(4)).toBe(1)
})

test('a member whose rights change stays online', async () => {
  const chat = await groupWithBen()
  chat._routePres(rightsOfBen({ given: '+P' }))
  expect(chat.subscriber('usrBen').online).toBe(true)
})

const rightsOf = {
  'has left': { want: 'N', given: 'N' },
  'has blocked': { want: 'RW', given: 'JRW' },
  'is in': { want: 'JRW', given: 'JRW' },
  'is banned from': { want: 'JRW', given: 'N' },
}

test.for([
  [['Back'], 'has left', 'attaches'],
  [['Back'], 'has blocked', 'attaches'],
  [['Back'], 'is in', 'attaches'],
  [[], 'is in', 'attaches'], // a reload, or a message that waits: the block may be on its way
  [[], 'has left', 'attaches'],
  [['start'], 'has left', 'attaches'], // the app clears the address until it has logged in
  [['notice'], 'has left', 'attaches'], // and may have blocked before
  [['link'], 'has blocked', 'attaches'],
  [['link'], 'is in', 'joins'], // it accepts an invitation
  [['link'], 'has left', 'joins'],
  [['link', 'Back'], 'has left', 'joins'], // chosen, and not written to yet
] as const)('after %j, a chat that the user %s: the page %s', async ([ways, what, does]) => {
  const { chat, arrive, sent } = await pageWith([])
  chat._new = what === 'has left'
  chat.setAccessMode(rightsOf[what])
  for (const by of ways) arrive(by)
  await chat.subscribe()
  expect(sent.at(-1).extra?.attachOnly ? 'attaches' : 'joins').toBe(does)
})

// The device keeps each chat that the app has named, also one that has not begun.
test.for([
  ['nothing else', 'attaches'],
  ['a link', 'joins'],
  ['a first message that waits', 'joins'],
] as const)('a chat without rights on the device, and %s: the page %s', async ([what, does]) => {
  const { chat, arrive, sent } = await pageWith([])
  if (what === 'a link') arrive('link')
  if (what === 'a first message that waits') chat._messages.put({ seq: 0xfffffff, content: 'Hi' })
  await chat.subscribe()
  expect(sent.at(-1).extra?.attachOnly ? 'attaches' : 'joins').toBe(does)
})

test('a link holds over a reload, until the chat is attached', async () => {
  const before = await pageWith([])
  before.arrive('link')
  const first = await pageWith([], 'reload', before.tab)
  await first.chat.subscribe()
  const second = await pageWith([], 'reload', first.tab)
  await second.chat.subscribe()
  const extras = [first, second].map(({ sent }) => sent.at(-1).extra)
  expect(extras).toEqual([undefined, { attachOnly: true }])
})

test('a link joins once: a new connection only attaches', async () => {
  const { chat, sent } = await pageWith([{ topic: 'grpA' }], 'navigate')
  chat.setAccessMode(rightsOf['is in'])
  await chat.subscribe()
  chat._resetSub()
  await chat.subscribe()
  expect(sent.slice(-2).map(({ extra }) => extra)).toEqual([undefined, { attachOnly: true }])
})

test('a link on a new device waits for the list of chats, which tells of a block', async () => {
  const { me, chat, sent, tinode } = await pageWith([], 'navigate')
  chat._new = true
  const acs = new chat.acs.constructor(rightsOf['has blocked'])
  tinode.getMeta = async () => me._processMetaSubs([{ topic: 'grpA', acs }])
  await chat.subscribe()
  expect(sent.at(-1).extra).toEqual({ attachOnly: true })
})

test.for([
  ['has left', ['#/'], ['You are no longer in this chat.']],
  ['has blocked', ['#/'], ['You have blocked this chat.']],
  ['is banned from', [], []],
] as const)('the server refuses a chat that the user %s', async ([what, ...outcome]) => {
  const { chat, answer, places, said } = await pageWith([])
  chat._new = what === 'has left'
  chat.setAccessMode(rightsOf[what])
  answer.code = 403
  await expect(chat.subscribe()).rejects.toMatchObject({ code: 403 })
  expect([places, said]).toEqual(outcome)
})

test.for([
  ['in "Forward to" takes the message along', true, 'Hi'],
  ['elsewhere does not', false, null],
] as const)('a stranger who is chosen %s', ([, forwardDialogVisible, kept]) => {
  const app = {
    state: { forwardDialogVisible, forwardMessage: 'Hi' as string | null },
    tinode: { isTopicCached: () => false },
    handleTopicSelected: () => app.setState({ forwardMessage: null }),
    setState: (state: object, drawn?: () => void) => {
      Object.assign(app.state, state, { forwardDialogVisible: false })
      drawn?.()
    },
  }
  const Tinode = { isP2PTopicName: () => true }
  appMethod('handleStartTopicRequest', { Ts: { Tinode } }).call(app, 'usrBen')
  expect(app.state.forwardMessage).toBe(kept)
})

test.for([
  ['reload', '', '#/grpA'],
  ['reload', '#register', '#register/grpA'],
  ['back_forward', '', '#/grpA'], // from another system's page to sign in
] as const)('a link holds over a %s to the form at "%s"', async ([type, form, address]) => {
  const { flotilla, window, tab } = await pageWith([], 'navigate')
  flotilla.open = undefined // the app clears the address
  window.dispatchEvent(Object.assign(new Event('popstate'), { state: null }))
  const { location } = await pageWith([], type, tab, form)
  expect(location.hash).toBe(address)
})

test.for<[string, (page: { chat: any; flotilla: any }) => unknown]>([
  ['its chat was attached', ({ chat }) => chat.subscribe()],
  ['a logout', ({ flotilla }) => flotilla.dropLink()],
])('"Back" to the form finds no link after %s', async ([, befall]) => {
  const page = await pageWith([], 'navigate')
  await befall(page)
  const { location } = await pageWith([], 'back_forward', page.tab, '')
  expect(location.hash).toBe('')
})

test('a reload of the list of chats opens no chat that a link has led to before', async () => {
  const { flotilla, window, tab, me } = await pageWith([], 'navigate')
  me._processMetaSubs([])
  flotilla.open = undefined
  window.dispatchEvent(Object.assign(new Event('popstate'), { state: null }))
  const { location } = await pageWith([], 'reload', tab, '#/')
  expect(location.hash).toBe('#/')
})

test.for([
  ['You are no longer in this chat.', [undefined]],
  ['Something else.', []],
] as const)('who joins again is no longer told that they are out: %s', async ([note, news]) => {
  const { chat, flotilla, arrive, said } = await pageWith([])
  flotilla.app.state.errorText = note
  arrive('link')
  await chat.subscribe()
  expect(said).toEqual(news)
})

test.for([[[]], [[{ topic: 'grpA' }]]])('the app hears once of the list %j', async ([rows]) => {
  const { me } = await pageWith([])
  let heard = 0
  me.onSubsUpdated = () => heard++
  me._processMetaSubs(rows)
  expect(heard).toBe(1)
})

test.for([
  ['usrAnn', 'grpA'],
  ['usrBen', undefined],
])('Ann comes back to a tab in which %s has asked for a chat', async ([user, asked]) => {
  const { tinode, tab, arrive } = await pageWith([])
  tinode._myUID = user
  arrive('link')
  const { flotilla } = await pageWith([], 'back_forward', tab)
  expect(flotilla.askedChat()).toBe(asked)
})

test.for([
  ['goes on in its group', 'You are no longer in this chat.', ['#/grpB?notice=1']],
  ['stays where they are if they have gone on meanwhile', '', []],
] as const)('a reader of the open channel who is made a member %s', async ([, note, opened]) => {
  const { me, tinode, flotilla, places } = await pageWith([])
  const channel = tinode.getTopic('chnB')
  flotilla.open = 'chnB'
  flotilla.app.forceUpdate = (drawn: () => void) => drawn()
  me._routePres({ what: 'gone', src: 'chnB' })
  flotilla.open = undefined
  flotilla.app.state.errorText = note
  const acs = new channel.acs.constructor(rightsOf['is in'])
  me._processMetaSubs([{ topic: 'grpA', acs }])
  expect(places).toEqual([])
  me._processMetaSubs([{ topic: 'grpB', acs }])
  expect(places).toEqual(opened)
})
