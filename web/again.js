// @ts-check
// While a partition has no owner, the server refuses for the moment. The app asks only once for a login, for the list of chats and
// for the open chat: it then showed nothing new until somebody loaded the page again. So this script lets it ask again.
;(() => {
  'use strict'
  const { flotilla, tinode: sdk } = /** @type {any} */ (window)
  const { Tinode } = sdk
  const { getMeta, setMeta, subscribe } = Tinode.prototype

  /** It may succeed in a moment (docs/errors.md). The SDK also says 503 when the connection has broken. */
  const passing = [429, 503, 504]
  /** Pause before the next attempt, ms. Pages that were refused together must not all come again together. */
  const pauseMs = () => 2_000 + 2_000 * Math.random()

  /** Of each kind one attempt waits at most. */
  const timers = { login: 0, list: 0, chat: 0 }
  /**
   * With a new connection the app begins again by itself.
   * @param {any} tinode @param {keyof timers} kind @param {() => void} attempt
   */
  const soon = (tinode, kind, attempt) => {
    const greeting = tinode.getServerInfo()
    if (greeting === null) return
    clearTimeout(timers[kind])
    timers[kind] = setTimeout(() => tinode.getServerInfo() === greeting && attempt(), pauseMs())
  }

  /** After a login by token has failed. Only 503 says that it has not happened. @param {any} app @param {{ code?: number }} error */
  const logInAgain = (app, { code }) => {
    if (code !== 503) return
    soon(app.tinode, 'login', () => {
      // Somebody may have sent the form meanwhile, and the server refuses the second of two logins.
      if (app.state.loginDisabled || app.tinode.isAuthenticated()) return
      app.setState({ loginDisabled: true })
      app.handleConnected()
    })
  }

  /** After the list of chats has failed. False: it would fail again. @param {any} app @param {{ code: number }} error */
  const listsAgain = (app, { code }) => {
    if (!passing.includes(code)) return false
    soon(app.tinode, 'list', () => app.enter())
    return true
  }

  /** @param {any} tinode @param {string} name @param {Error} error */
  const openAgain = (tinode, name, { message }) => {
    if (flotilla.chat?.state.topic !== name) return
    if (flotilla.app.state.errorText === message) flotilla.app.handleError()
    flotilla.chat.subscribe(tinode.getTopic(name))
  }

  /** What was asked for with the `{sub}` of a chat, or of the list. @type {WeakMap<object, object | undefined>} */
  const queries = new WeakMap()

  /** Something that was asked about an attached topic has not come. @param {any} tinode @param {string} name @param {{ code: number, message: string }} error */
  const askAgain = (tinode, name, { code, message }) => {
    const topic = tinode.cacheGetTopic(name)
    const isShown = () => topic?.isSubscribed() && ['me', flotilla.openChat()].includes(name)
    if (!passing.includes(code) || !isShown() || !queries.get(topic)) return
    flotilla.app.handleError(message, 'err')
    soon(tinode, name === 'me' ? 'list' : 'chat', async () => {
      if (flotilla.app.state.errorText === message) flotilla.app.handleError()
      // If that fails, it leads here again.
      if (isShown()) await Promise.allSettled([topic.getMeta(queries.get(topic))])
    })
  }

  /** Topics for which the server has said 504. @type {Set<string>} */
  const unanswered = new Set()

  /** The SDK asks by itself, as about a new chat, and only once. @param {string} name @param {object} query */
  Tinode.prototype.getMeta = async function (name, query) {
    try {
      return await getMeta.call(this, name, query)
    } catch (/** @type {any} */ error) {
      // If only the SDK has lost its patience, the answer is still on its way, and another would stand behind it.
      if (error.code !== 504 || unanswered.delete(name)) askAgain(this, name, error)
      throw error
    }
  }

  /**
   * Until a topic is attached, the server answers as to a stranger (protocol.md 5.6). This throws a refusal for the moment in the
   * place of such an answer. Not so for a user who is banned: no attach will follow. @param {string} name
   */
  const needAttached = (name) => {
    const topic = flotilla.app.tinode.cacheGetTopic(name)
    const isAwaited = name === 'me' || (name === flotilla.openChat() && topic?.acs.isJoiner())
    if (!isAwaited || topic?.isSubscribed()) return
    const why = flotilla.explain({ text: 'service unavailable', params: { error: 'no-owner' } })
    throw Object.assign(new Error(why), { code: 503 })
  }

  /** Of a stranger's description of a chat the server takes only the private part, and says 200 or 304. @param {string} name @param {any} change */
  Tinode.prototype.setMeta = async function (name, change) {
    const answer = await setMeta.call(this, name, change).catch((/** @type {any} */ error) => {
      if (error.code === 403) needAttached(name)
      throw error
    })
    if (name !== 'me' && Object.keys(change.desc ?? {}).some((it) => it !== 'private')) needAttached(name)
    return answer
  }

  /** Each part of a question has its own answer, and the SDK waits only for the first: that to `{sub}` is a 200. @param {any} tinode */
  const watch = (tinode) => {
    const { onCtrlMessage } = tinode
    tinode.onCtrlMessage = (/** @type {any} */ ctrl) => {
      onCtrlMessage?.(ctrl)
      const isAwaited = ctrl.id in tinode._pendingPromises
      if (ctrl.code === 504 && isAwaited) unanswered.add(ctrl.topic)
      if (ctrl.code < 400 || isAwaited) return
      askAgain(tinode, ctrl.topic, { code: ctrl.code, message: flotilla.explain(ctrl) })
    }
  }

  /** @type {WeakSet<object>} */
  const watched = new WeakSet()
  /** @param {string} name @param {any[]} args */
  Tinode.prototype.subscribe = async function (name, ...args) {
    if (!watched.has(this)) watch(this)
    watched.add(this)
    const topic = this.cacheGetTopic(name)
    if (topic) queries.set(topic, args[0])
    try {
      return await subscribe.call(this, name, ...args)
    } catch (/** @type {any} */ error) {
      // To ask for a new group again could make two.
      const isOpen = flotilla.openChat() === name && !Tinode.isNewGroupTopicName(name)
      if (isOpen && passing.includes(error.code))
        soon(this, 'chat', () => openAgain(this, name, error))
      throw error
    }
  }
  Object.assign(flotilla, { logInAgain, listsAgain, needAttached })
})()
