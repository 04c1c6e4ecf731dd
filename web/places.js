// @ts-check
// Shows a message in its chat, however far back. The app draws all messages that it has, as if none were missing between
// them. So while somebody reads at a place far back, it gets only those around that place, and more as they scroll.
// Other gaps are filled before somebody scrolls to them.
;(() => {
  'use strict'
  /** @typedef {{ topic: string, seq: number, ts: string, hi?: number, head?: { replace?: string }, _deleted?: boolean }} Message */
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
  /** Edits take no room. A chat that does not fill its panel loads earlier messages, until it has so many. */
  const mostToFill = 2_000
  /** Among so many pages of messages that it lacks, the newest first, the page looks for edits. It misses older ones. */
  const editPages = 5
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

  /** @param {any} topic @param {number} seq */
  const enter = async (topic, seq) => {
    leave()
    const pins = pinsOf(topic)
    // The SDK keeps a marker for each range that was deleted, however far back.
    const isBehind = (/** @type {Message} */ it) =>
      it.seq > seq && !it._deleted && !pins.includes(it.seq)
    const last = topic._messages.buffer.find(isBehind)?.seq ?? topic.seq + 1
    const since = Math.min(seq, last) // a quote may name any number
    place = { topic, since, before: since, last }
    const { messages } = topic
    // Messages that wait to be sent are asked for by number.
    topic.messages = (/** @type {any} */ each, /** @type {any} */ ...[since, before, context]) => {
      const isAll = since === undefined && before === undefined
      const part = isAll && place !== null ? [place.since, place.before] : [since, before]
      messages.call(topic, each, ...part, context)
    }
    topic.getMessagesPage = loadEarlier
    await load((at) => addEarlier(at, lead).then(() => addLater(at)))
  }

  /** An edit changes its message, and takes no place of its own. @param {any} topic @param {Message[]} messages */
  const keepEdits = (topic, messages) => {
    for (const message of messages)
      if (message.head?.replace)
        topic._maybeUpdateMessageVersionsCache({ ...message, ts: new Date(message.ts) })
      else if (pinsOf(topic).includes(message.seq)) keep(topic, message) // the app has asked for it meanwhile
  }

  /** By chat, where the gaps begin that were searched for edits. @type {WeakMap<object, Set<number>>} */
  const searched = new WeakMap()

  /** The server does not say whether a message was edited. False: there was nothing to search. @param {any} topic @param {number} seq */
  const findEdits = async (topic, seq) => {
    const done = searched.get(topic) ?? new Set()
    searched.set(topic, done)
    const gaps = gapsIn(topic._messages.buffer).filter((it) => it.since > seq && !done.has(it.since))
    for (const { since } of gaps) done.add(since)
    let left = editPages
    for (const { since, next } of gaps.toReversed())
      for (let before = next.seq; before > since && left > 0; left--) {
        /** @type {Message[]} */
        const messages = await loadMessages(topic.name, since, before, page)
        keepEdits(topic, messages)
        before = messages.sort((a, b) => a.seq - b.seq).at(-page)?.seq ?? since
      }
    return gaps.length > 0
  }

  /**
   * Shows a message of a chat in its place. `version`: the number of an edit that is known, or its own.
   * @param {string} name @param {number} seq @param {number} version
   */
  const showMessage = async (name, seq, version) => {
    const topic = await open(name)
    if (topic === undefined) return
    const isShown = () => flotilla.chat.getOrCreateMessageRef(seq).current
    if (!isShown()) await enter(topic, seq)
    if (version > seq) keepEdits(topic, await loadMessages(name, version, version + 1))
    if (openChat() !== name) return
    await draw()
    const { chat } = flotilla
    if (!isShown()) {
      leave()
      await draw()
      throw new Error(say('This message is no longer there.'))
    }
    follow(chat)
    isShown().scrollIntoView({ block: 'center' })
    chat.handleQuoteClick(seq) // it flashes
    if (await findEdits(topic, seq)) await draw()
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

  /**
   * What is missing between the messages of a chat, and the place of the one behind it.
   * @param {Message[]} messages @param {number} since 1: also what lies before the first. The app loads that at a scroll.
   */
  const gapsIn = (messages, since = Infinity) => {
    const gaps = []
    for (const [at, next] of messages.entries()) {
      const isSent = /** @type {any} */ (window).tinode.Tinode.isServerAssignedSeq(next.seq)
      if (isSent && next.seq > since && !asked.has(next)) gaps.push({ since, next, at })
      const end = (next._deleted && next.hi) || next.seq + 1
      if (since < Infinity) since = Math.max(since, end)
      else if (!next._deleted) since = end
    }
    return gaps
  }

  /** The gap that somebody sees, or will soon. @param {any} chat @param {any} topic */
  const nextGap = (chat, topic) => {
    const { messagesScroller: scroller } = chat
    const { buffer } = topic._messages
    const hasRoom = scroller.clientHeight > 0 && scroller.scrollHeight <= scroller.clientHeight
    if (hasRoom) return buffer.length < mostToFill ? gapsIn(buffer, 1).at(-1) : undefined
    const gaps = gapsIn(buffer)
    if (gaps.length === 0) return undefined
    const { min, max } = chat.getVisibleMessageRange(scroller.getBoundingClientRect())
    const top = topic._messages.find({ seq: min }, true)
    return gaps.findLast(({ since, at }) => since <= max && at >= top - ahead)
  }

  /** The app asks only for the last 24 new messages, and for others at the very top of all that it has. @param {any} chat @param {any} topic */
  const fillGap = (chat, topic) => {
    const gap = nextGap(chat, topic)
    if (gap === undefined) return
    asked.add(gap.next)
    chat.setState({ fetchingMessages: true }) // the app ends that behind the last message
    const query = topic.startMetaQuery().withData(gap.since, gap.next.seq, lead).build()
    topic.getMeta(query).catch((/** @type {Error} */ { message }) => {
      chat.setState({ fetchingMessages: false })
      chat.props.onError(message, 'err')
      setTimeout(() => asked.delete(gap.next) && chat.forceUpdate(), againMs)
    })
  }

  /** Loads what the open chat lacks: messages in view, and edits of those that are pinned. @param {any} chat */
  const fillChat = (chat) => {
    const { state, props, messagesScroller } = chat
    if (place !== null || state.fetchingMessages || !state.topic || !messagesScroller) return
    const topic = props.tinode.getTopic(state.topic)
    if (!topic?.isSubscribed() || state.isReader === false) return
    fillGap(chat, topic)
    const pins = pinsOf(topic).filter((seq) => topic.findMessage(seq))
    if (pins.length > 0)
      findEdits(topic, Math.min(...pins)).then(
        (hasSearched) => hasSearched && chat.forceUpdate(),
        ({ message }) => props.onError(message, 'err'),
      )
  }

  window.addEventListener('hashchange', () => {
    if (place !== null && openChat() !== place.topic.name) leave()
  })
  Object.assign(flotilla, { fillChat, openChat, showMessage })
})()
