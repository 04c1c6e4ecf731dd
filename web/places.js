// @ts-check
// Shows a message in its chat, however far back. The app draws all messages that it has, as if none were missing between
// them. So while somebody reads at a place far back, it gets only those around that place, and more as they scroll.
// Other gaps are filled before somebody scrolls to them.
;(() => {
  'use strict'
  /** @typedef {{ topic: string, seq: number, ts: string, hi?: number, _deleted?: boolean }} Message */
  const flotilla = /** @type {any} */ (window).flotilla
  const { firstNumber, loadMessages, say } = flotilla

  /** How long a chat may take to open, ms. */
  const openMs = 10_000
  /** Messages that are loaded at once, and how many stand before the one that was looked for, and at least behind it. */
  const page = 100
  const lead = 50
  /** More is loaded when the end is so near, px. */
  const near = 400
  /** A gap is filled when it is so few messages above those that are seen. */
  const ahead = 12
  /** Pause before a gap is asked for again after a failure, ms. */
  const againMs = 5_000

  /**
   * Where somebody reads: the messages in [since, before) of a chat. `last`: the first of those behind them that the app
   * had already.
   * @typedef {{ topic: any, since: number, before: number, last: number, isLoading?: boolean }} Place
   */
  /** @type {Place | null} */
  let place = null

  /** @param {number} ms */
  const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

  /** The open chat. @returns {string | undefined} */
  const openChat = () => location.hash.split('?')[0]?.split('/')[1] || undefined

  /** Opens a chat and waits for its last messages. Undefined: somebody has gone elsewhere. @param {string} name */
  const open = async (name) => {
    if (openChat() !== name) location.hash = `#/${name}`
    const topic = flotilla.app.tinode.getTopic(name)
    const isReady = () => {
      const { topic: shown, fetchingMessages } = flotilla.chat?.state ?? {}
      return topic.isSubscribed() && shown === name && !fetchingMessages
    }
    const until = Date.now() + openMs
    while (!isReady()) {
      if (Date.now() > until) throw new Error(say('The chat does not open. Try again in a moment.'))
      await pause(50)
      if (openChat() !== name) return undefined
    }
    return topic
  }

  const draw = () => new Promise((drawn) => flotilla.chat.forceUpdate(drawn))

  /** The app keeps some messages wherever they are. @param {any} topic @returns {number[]} */
  const pinsOf = (topic) => topic.aux('pins') || []

  /** The app draws all that it has again. */
  const end = () => {
    for (const own of ['messages', 'getMessagesPage']) delete place?.topic[own]
    place = null
  }

  /** Back to the last messages. The app loads earlier ones by itself. */
  const leave = () => {
    if (place === null) return
    const { topic, last } = place
    end()
    const pins = pinsOf(topic)
    topic._messages.filter((/** @type {Message} */ { seq }) => seq >= last || pins.includes(seq))
  }

  /** @param {any} topic @param {Message} message */
  const keep = (topic, message) => {
    const one = { ...message, ts: new Date(message.ts) }
    topic._messages.put(one)
    topic._maybeUpdateMessageVersionsCache(one)
  }

  /** Adds so many messages before a place, however far back they are. @param {Place} at @param {number} count */
  const addEarlier = async (at, count) => {
    if (at.since <= 1) return
    /** @type {Message[]} */
    const messages = await loadMessages(at.topic.name, 1, at.since, count)
    if (place !== at) return // somebody has gone elsewhere
    for (const message of messages) keep(at.topic, message)
    // A pinned message that the app has asked for meanwhile may be among them, from further back.
    at.since = messages.sort((a, b) => a.seq - b.seq).slice(-count)[0]?.seq ?? 1
  }

  /**
   * Adds messages behind a place, enough to scroll on. The server sends the newest of a range first, so this asks for a page of
   * numbers. Millions may be gone in a row: by a deletion, or by the leap of a restore. @param {Place} at
   */
  const addLater = async (at) => {
    const { topic, last } = at
    for (let added = 0; added < lead && at.before < last;) {
      let before = Math.min(at.before + page, last)
      const messages = await loadMessages(topic.name, at.before, before)
      if (messages.length === 0 && before < last)
        before = await firstNumber(topic.name, before, last)
      if (place !== at) return
      for (const message of messages) keep(topic, message)
      added += messages.length
      at.before = before
    }
  }

  /** Lets the place grow, at one end at a time. @param {(at: Place) => Promise<void>} add */
  const load = async (add) => {
    const at = place
    if (at === null || at.isLoading) return
    at.isLoading = true
    try {
      await add(at)
      if (place === at && at.before === at.last) end() // nothing is missing any more
    } finally {
      at.isLoading = false
    }
  }

  const loadEarlier = async () => {
    if (place === null) return
    const scroller = flotilla.chat.messagesScroller
    const below = scroller.scrollHeight - scroller.scrollTop
    await load((at) => addEarlier(at, page))
    await draw()
    scroller.scrollTop = scroller.scrollHeight - below
  }

  const loadLater = async () => {
    if (place === null) return
    await load(addLater)
    await draw()
  }

  /** @param {any} topic @param {number} seq @param {number} version */
  const enter = async (topic, seq, version) => {
    leave()
    const pins = pinsOf(topic)
    // The SDK keeps a marker for each range that was deleted, however far back.
    const isBehind = (/** @type {Message} */ it) =>
      it.seq > seq && !it._deleted && !pins.includes(it.seq)
    const last = topic._messages.buffer.find(isBehind)?.seq ?? topic.seq + 1
    place = { topic, since: seq, before: seq, last }
    const { messages } = topic
    // Messages that wait to be sent are asked for by number.
    topic.messages = (/** @type {any} */ each, /** @type {any} */ ...[since, before, context]) => {
      const isAll = since === undefined && before === undefined
      const part = isAll && place !== null ? [place.since, place.before] : [since, before]
      messages.call(topic, each, ...part, context)
    }
    topic.getMessagesPage = loadEarlier
    await load((at) => addEarlier(at, lead).then(() => addLater(at)))
    if (place === null || version < place.before) return
    for (const edit of await loadMessages(topic.name, version, version + 1)) keep(topic, edit)
  }

  /**
   * Shows a message of a chat in its place. `version`: the number of its last edit, or its own.
   * @param {string} name @param {number} seq @param {number} version
   */
  const showMessage = async (name, seq, version) => {
    const topic = await open(name)
    if (topic === undefined) return
    const isShown = () => flotilla.chat.getOrCreateMessageRef(seq).current
    if (!isShown()) await enter(topic, seq, version)
    if (openChat() !== name) return
    await draw()
    const { chat } = flotilla
    if (!isShown()) throw new Error(say('This message is no longer there.'))
    follow(chat)
    isShown().scrollIntoView({ block: 'center' })
    chat.handleQuoteClick(seq) // it flashes
  }

  /** Chats that are followed. @type {WeakSet<object>} */
  const followed = new WeakSet()
  /** Loads more where somebody scrolls to, and goes back to the last messages when they want to. @param {any} chat */
  const follow = (chat) => {
    if (followed.has(chat)) return
    followed.add(chat)
    const { goToLatestMessage } = chat
    // The app calls it by itself for each new message, and only a click has an event.
    chat.goToLatestMessage = (/** @type {Event | undefined} */ event) => {
      if (place === null) return goToLatestMessage()
      const { topic } = place
      if (event === undefined && !topic._tinode.isMe(topic.latestMessage()?.from)) return
      leave()
      void draw().then(goToLatestMessage)
    }
    const scrolled = (/** @type {any} */ { target }) => {
      if (target !== chat.messagesScroller || place === null) return
      if (target.scrollHeight - target.scrollTop - target.offsetHeight < near)
        loadLater().catch(({ message }) => flotilla.app.handleError(message, 'err'))
    }
    document.addEventListener('scroll', scrolled, { capture: true, passive: true })
  }

  /** Messages before which the server was asked for more. A gap that stays there has none. @type {WeakSet<Message>} */
  const asked = new WeakSet()

  /** What is missing between the messages of a chat, and the place of the one behind it. @param {Message[]} messages */
  const gapsIn = (messages) => {
    const gaps = []
    let since = Infinity // the app itself loads what lies before the first
    for (const [at, next] of messages.entries()) {
      const isSent = /** @type {any} */ (window).tinode.Tinode.isServerAssignedSeq(next.seq)
      if (isSent && next.seq > since && !asked.has(next)) gaps.push({ since, next, at })
      const end = (next._deleted && next.hi) || next.seq + 1
      if (since < Infinity) since = Math.max(since, end)
      else if (!next._deleted) since = end
    }
    return gaps
  }

  /** The app asks only for the last 24 new messages, and for others at the very top of all that it has. @param {any} chat */
  const fillGap = (chat) => {
    const { state, props, messagesScroller } = chat
    if (place !== null || state.fetchingMessages || !state.topic || !messagesScroller) return
    const topic = props.tinode.getTopic(state.topic)
    const gaps = topic?.isSubscribed() ? gapsIn(topic._messages.buffer) : []
    if (gaps.length === 0) return
    const { min, max } = chat.getVisibleMessageRange(messagesScroller.getBoundingClientRect())
    const top = topic._messages.find({ seq: min }, true)
    const gap = gaps.findLast(({ since, at }) => since <= max && at >= top - ahead)
    if (gap === undefined) return
    asked.add(gap.next)
    chat.setState({ fetchingMessages: true }) // the app ends that behind the last message
    const query = topic.startMetaQuery().withData(gap.since, gap.next.seq, lead).build()
    topic.getMeta(query).catch((/** @type {Error} */ { message }) => {
      chat.setState({ fetchingMessages: false })
      props.onError(message, 'err')
      setTimeout(() => asked.delete(gap.next), againMs)
    })
  }

  window.addEventListener('hashchange', () => {
    if (place !== null && openChat() !== place.topic.name) leave()
  })
  Object.assign(flotilla, { fillGap, openChat, showMessage })
})()
