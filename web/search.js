// @ts-check
// The panel in which people search messages, which the web app does not offer. A magnifier above the chats and one in the
// open chat show it in the place of the chats; `app-changes.mjs` puts both into the app. What is found, `messages.js` asks the
// server; what of it is shown, `found.js` decides.
;(() => {
  'use strict'
  /**
   * @typedef {{ topic: string, seq: number, from?: string, ts: string, text: string, version: number }} Row
   * @typedef {{ limit: number, before?: number }} Page
   * @typedef {{ text: string, from: string, topic: string, next: Page | null, rows: Row[], isCut: boolean }} Search
   */
  const flotilla = /** @type {any} */ (window).flotilla
  const { merged, marked, nextPage } = flotilla.found
  const { findMessages, make, openChat, say, showMessage } = flotilla

  /** Nothing is sent while somebody types without a longer pause, ms. */
  const pauseMs = 350

  const arrow = make('i', { className: 'material-icons', ariaHidden: 'true' }, 'arrow_back')
  const closer = make('button', { type: 'button', ariaLabel: say('Close search') }, arrow)
  const field = make('input', {
    type: 'search',
    placeholder: say('Search messages'),
    ariaLabel: say('Search messages'),
    maxLength: 256, // the server takes no more
    autocomplete: 'off',
    dir: 'auto',
  })
  const form = make('form', {}, closer, field)
  const only = make('input', { type: 'checkbox' })
  const chatName = make('span', { dir: 'auto' })
  const scope = make('label', {}, only, ' ', chatName)
  const author = make('select') // the value of an option is a user, or empty: anybody
  const authors = make('label', {}, say('Author'), ' ', author)
  const status = make('div', { role: 'status' })
  const list = make('ol')
  const end = make('li') // when it comes into view, more is asked for
  const panel = make('section', { id: 'message-search', role: 'search', hidden: true })
  panel.append(form, scope, authors, status, list)

  /** @type {Search} */
  let current = { text: '', from: '', topic: 'me', next: null, rows: [], isCut: false }
  /** The last question. The next one waits for its answer. */
  let last = Promise.resolve()
  /** Until somebody has paused. */
  let timer = 0
  /** What was found has been thrown away. */
  let isOutdated = false
  /** What had the focus before. @type {any} */
  let before = null

  /** @param {string} name */
  const titleOf = (name) => {
    const topic = flotilla.app.tinode.cacheGetTopic(name)
    return topic?.isSelfType() ? say('Saved messages') : (topic?.public?.fn ?? say('Unnamed'))
  }
  /** Empty: the title of the chat says it, or the page does not know them. @param {Row} row */
  const authorOf = ({ topic, from }) => {
    const { tinode } = flotilla.app
    if (from === undefined || from === topic) return ''
    if (tinode.isMe(from)) return say('You')
    return tinode.cacheGetTopic(topic)?.userDesc(from)?.public?.fn ?? ''
  }
  /** @param {string} ts */
  const timeOf = (ts) => {
    const at = new Date(ts)
    return at.toDateString() === new Date().toDateString()
      ? at.toLocaleTimeString([], { timeStyle: 'short' })
      : at.toLocaleDateString([], { dateStyle: 'medium' })
  }

  /** @type {WeakMap<Row, Element>} */
  const drawn = new WeakMap()
  /** @param {Row} row */
  const draw = (row) => {
    const isAll = current.topic === 'me'
    const author = authorOf(row)
    const title = make('b', { dir: 'auto' }, (!isAll && author) || titleOf(row.topic))
    const time = make('time', { dateTime: row.ts }, timeOf(row.ts))
    const said = make('div', { className: 'said', dir: 'auto' })
    if (isAll && author !== '') said.append(make('bdi', {}, author), ': ')
    for (const [text, isMarked] of marked(row.text, current.text))
      said.append(isMarked ? make('mark', {}, text) : text)
    const about = make('div', { className: 'about' }, title, time)
    const button = make('button', { type: 'button' }, about, said)
    button.addEventListener('click', () => {
      for (const other of list.querySelectorAll('[aria-current]')) other.ariaCurrent = null
      button.ariaCurrent = 'true'
      if (matchMedia('(max-width: 640px)').matches) panel.hidden = true // it covers the chat
      showMessage(row.topic, row.seq, row.version).catch((/** @type {Error} */ { message }) => {
        // The panel covers the place where the app says such things.
        if (panel.hidden) flotilla.app.handleError(message, 'err')
        else status.textContent = message
      })
    })
    const item = make('li', {}, button)
    drawn.set(row, item)
    return item
  }

  const summary = () => {
    const { text, from, topic, next, rows, isCut } = current
    if (rows.length === 0 && next !== null) return say('Searching…')
    const where = topic === 'me' ? say('all chats') : titleOf(topic)
    const count = `${rows.length}${next !== null || isCut ? '+' : ''}`
    const nothing =
      from === ''
        ? say('Nothing found for “{text}” in {where}.', { text, where })
        : say('Nothing found in {where}.', { where })
    const result = rows.length === 0 ? nothing : say('{count} found in {where}.', { count, where })
    return isCut ? `${result} ${say('For older ones, search in their chat.')}` : result
  }

  /** Rows that are there stay, with the focus and the place to which somebody has scrolled. */
  const show = () => {
    const { rows, next } = current
    for (const [i, row] of rows.entries()) {
      const item = drawn.get(row) ?? draw(row)
      if (list.children[i] !== item) list.insertBefore(item, list.children[i] ?? null)
    }
    while (list.children.length > rows.length) list.lastChild.remove()
    list.append(end)
    status.textContent = summary()
    // Then it tells again whether the end is in view.
    sight.unobserve(end)
    if (next !== null) sight.observe(end)
  }

  /** @param {Search} search */
  const goOn = async (search) => {
    const { text, from, topic, next } = search
    if (search !== current || next === null) return // somebody has typed on
    try {
      const extra = { search: text, ...(from && { from }) }
      const { messages, params } = await findMessages(topic, extra, next)
      if (search !== current) return
      search.next = nextPage(topic === 'me', next, params)
      search.isCut = search.next === null && params.more === true
      search.rows = merged(search.rows, messages)
      show()
    } catch (error) {
      if (search === current) status.textContent = /** @type {Error} */ (error).message
    }
  }
  const more = () => {
    const search = current
    last = last.then(() => goOn(search))
  }
  const sight = new IntersectionObserver((seen) => seen.at(-1)?.isIntersecting && more(), {
    root: list,
    rootMargin: '0px 0px 300px', // before somebody has to wait for it
  })

  const begin = () => {
    clearTimeout(timer)
    isOutdated = false
    const topic = (only.checked && openChat()) || 'me'
    const text = field.value.trim()
    const from = author.value
    current = { text, from, topic, next: nextPage(topic === 'me'), rows: [], isCut: false }
    sight.unobserve(end)
    list.replaceChildren()
    const isAsked = text !== '' || from !== ''
    status.textContent = isAsked ? say('Searching…') : ''
    if (isAsked) more()
  }

  /** Messages have gone from a chat, perhaps some that were found. The panel asks again as soon as it is seen. @param {string} name */
  const searchAgain = (name) => {
    if (!current.rows.some(({ topic }) => topic === name)) return
    if (!panel.hidden) return begin()
    current = { ...current, next: null, rows: [] }
    list.replaceChildren()
    isOutdated = true
  }

  /** In all chats only oneself: what others write is in the chats with them. @param {string} topic */
  const showAuthors = (topic) => {
    const { tinode } = flotilla.app
    /** @type {Map<string, string>} */
    const names = new Map()
    if (topic !== 'me') {
      const chat = tinode.cacheGetTopic(topic)
      if (chat?.isP2PType()) names.set(topic, titleOf(topic))
      chat?.subscribers((/** @type {any} */ { user, public: card }) =>
        names.set(user, card?.fn ?? say('Unnamed')),
      )
    }
    const self = tinode.getCurrentUserID()
    names.delete(self)
    const others = [...names].sort(([, a], [, b]) => a.localeCompare(b))
    const chosen = author.value
    const rows = [['', say('Anybody')], [self, say('You')], ...others]
    author.replaceChildren(...rows.map(([value, name]) => make('option', { value }, name)))
    author.value = rows.some(([value]) => value === chosen) ? chosen : ''
    authors.hidden = topic.startsWith('chn') // its readers are not told who writes
  }
  const showScope = () => {
    const name = openChat()
    scope.hidden = name === undefined
    if (name !== undefined) chatName.textContent = say('Only in {chat}', { chat: titleOf(name) })
    showAuthors((only.checked && name) || 'me')
    if (isOutdated || current.topic !== ((only.checked && name) || 'me')) begin()
  }
  /** @param {boolean} isInChat */
  const open = (isInChat) => {
    if (panel.hidden) before = document.activeElement
    document.getElementById('app-container')?.append(panel)
    panel.hidden = false
    only.checked = isInChat
    showScope()
    field.focus()
    field.select()
  }
  const close = () => {
    panel.hidden = true
    before?.focus()
  }

  field.addEventListener('input', () => {
    clearTimeout(timer)
    timer = setTimeout(begin, pauseMs)
  })
  form.addEventListener('submit', (/** @type {Event} */ event) => {
    event.preventDefault()
    begin()
  })
  only.addEventListener('change', showScope)
  author.addEventListener('change', begin)
  closer.addEventListener('click', close)
  window.addEventListener('hashchange', () => panel.hidden || showScope())
  flotilla.closesByEscape(panel, close)
  document.addEventListener('keydown', (event) => {
    const { ctrlKey, metaKey, shiftKey, key } = event
    const isOurs = (ctrlKey || metaKey) && shiftKey && key.toLowerCase() === 'f'
    if (!isOurs || !flotilla.app?.tinode.isAuthenticated()) return
    event.preventDefault()
    open(openChat() !== undefined)
  })

  /** The app draws it. @param {boolean} isInChat */
  const searchButton = (isInChat) => {
    const { createElement } = /** @type {any} */ (window).React
    const name = isInChat ? say('Search this chat') : say('Search all chats')
    const onClick = (/** @type {Event} */ event) => {
      event.preventDefault()
      open(isInChat)
    }
    const about = { title: `${name} (Ctrl+Shift+F)`, 'aria-label': name }
    const icon = createElement('i', { className: 'material-icons', 'aria-hidden': true }, 'search')
    return createElement('a', { href: '#', role: 'button', ...about, onClick }, icon)
  }
  Object.assign(flotilla, { searchAgain, searchButton })
})()
