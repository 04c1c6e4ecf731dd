// @ts-check
// Only people join chats. To the server, opening a chat and joining it are the same request, and the app opens its chat again at
// each connection: it joined groups that the user had left meanwhile, or had been removed from, and lifted blocks. So a `{sub}` only
// attaches, unless the user has asked for that chat and has not blocked it.
;(() => {
  'use strict'
  const { flotilla, tinode: sdk } = /** @type {any} */ (window)
  const { Tinode } = sdk
  const { delTopic, leave, subscribe } = Tinode.prototype
  const { keptFor, openChat, say } = flotilla

  /** The chat that a new address asks for. A notice asks for none: it may be older than a block. */
  const askedFor = () => (/[?&]notice=/.test(location.hash) ? undefined : openChat())
  const [visit] = /** @type {any[]} */ (performance.getEntriesByType('navigation'))
  /** To load the page again, or to come back to it, is no link. */
  const hasJustCome = visit?.type === 'navigate'
  /** The chat to which a link has led, until it is attached. */
  let linked = hasJustCome ? askedFor() : undefined
  /** Chats to which a link or a click has led, until they are attached or gone. */
  const asked = new Set([linked])
  /** In the storage of the tab: the chat that it shows, while that is asked for. The history would keep it for later users. */
  const askedItem = 'asked-for'
  const dropLink = () => sessionStorage.removeItem(askedItem)
  const waiting = sessionStorage.getItem(askedItem)
  /** There as well: who has asked, if they were logged in. While the tab was away, another one may have logged them out. */
  const askerItem = 'asked-by'
  const asker = sessionStorage.getItem(askerItem)
  if (!hasJustCome && waiting && (!asker || asker === keptFor())) {
    // Until the login the app keeps the chat out of the address.
    const address = location.hash.replace(/^#?([^/?]*)[^?]*/, `#$1/${waiting}`)
    history.replaceState(history.state, '', address)
    asked.add(askedFor())
  }
  /** The connection over which the list of chats has come last, by the server's greeting. @type {unknown} */
  let listed

  /** Somebody has asked for this chat, whether they are in it or not. @param {any} chat */
  const isWanted = (chat) => chat._new || chat.name === linked
  const ended = () => say('You are no longer in this chat.')
  /** The list of chats was refused or has not come, so nobody knows whether the user is in a chat. `again.js` asks for both again. */
  const notYet = () => {
    const why = flotilla.explain({ text: 'service unavailable', params: { error: 'no-owner' } })
    return Object.assign(new Error(why), { code: 503 })
  }

  /** The group of the channel that the page has closed last. @type {string | undefined} */
  let group
  /** A reader who is made a member loses the channel, and gets it again by the name of its group. Like a notice, that asks for nothing. */
  const follow = () => {
    const { app } = flotilla
    const name = group
    if (!name || !app.tinode.cacheGetTopic(name)?.acs.isJoiner()) return
    group = undefined
    app.forceUpdate(() => app.state.errorText === ended() && !openChat() && location.replace(`#/${name}?notice=1`))
  }
  /** @param {any} chat */
  const sayEnded = (chat) => {
    flotilla.app.handleError(ended(), 'warn')
    group = chat.isChannelType() ? chat.name.replace('chn', 'grp') : undefined
    follow()
  }

  /** @param {any} chat */
  const close = (chat) => {
    if (openChat() !== chat.name) return
    flotilla.app.handleTopicSelected(null)
    sayEnded(chat)
  }

  /** Attaches the chat if it is open. The server does not, as when it lifts a ban. @param {any} chat */
  const resume = (chat) => {
    const view = flotilla.chat
    // First the view has to see the new rights: it asks for messages only if it may read.
    view?.forceUpdate(() => view.state.topic === chat.name && view.subscribe(chat))
  }

  /** Asks for the row of a chat in the list. @param {any} me @param {string} name */
  const askAbout = (me, name) => me.getMeta(me.startMetaQuery().withOneSub(new Date(1), name).build())

  /**
   * Somebody else has invited the user, or has written first. The SDK asks only about chats of which it has never heard, but the
   * app may have named this one before. @param {any} me @param {any} chat
   */
  const meet = async (me, chat) => {
    await askAbout(me, chat.name)
    if (!chat._new && chat.acs.isJoiner()) resume(chat)
  }

  /** The user may read a chat again. Nobody tells what has happened there meanwhile. @param {any} tinode @param {any} pres */
  const catchUp = (tinode, { topic, what, src, tgt, dacs }) => {
    const isOwn = topic === 'me' ? !tgt : !src || tinode.isMe(src)
    const chat = what === 'acs' && isOwn && tinode.cacheGetTopic(topic === 'me' ? src : topic)
    const givesReading = [dacs?.want, dacs?.given].some((mode) => /^[^-]*R/.test(mode ?? ''))
    if (!chat || !givesReading || !hasBegun(chat) || !chat.acs.isReader()) return
    const me = tinode.getMeTopic()
    void me.getMeta(me.startMetaQuery().withOneSub(undefined, chat.name).build())
    if (!chat.isSubscribed()) return
    void chat.getMeta(chat.startMetaQuery().withLaterData(24).withLaterDel().build())
    flotilla.reacting.askAnew(tinode, chat.name)
  }

  /** Chats that the user ends on this page. Of others that end the page tells them. @type {WeakSet<object>} */
  const givenUp = new WeakSet()
  /** @param {string} name @param {boolean} [forGood] */
  Tinode.prototype.leave = function (name, forGood) {
    if (forGood) givenUp.add(this.getTopic(name))
    return leave.call(this, name, forGood)
  }
  /** @param {string} name @param {boolean} [hard] */
  Tinode.prototype.delTopic = function (name, hard) {
    givenUp.add(this.getTopic(name))
    return delTopic.call(this, name, hard)
  }

  /** @param {any} tinode @param {any} me */
  const watch = (tinode, me) => {
    const { _routePres, _processMetaSubs } = me
    tinode.onPresMessage = (/** @type {any} */ pres) => catchUp(tinode, pres)
    const { onCtrlMessage } = tinode
    // The SDK drops the news of a ban if the list of members has not come yet.
    tinode.onCtrlMessage = (/** @type {any} */ ctrl) => {
      onCtrlMessage?.(ctrl)
      if (ctrl.code === 205 && ctrl.topic && !ctrl.params?.unsub) void askAbout(me, ctrl.topic)
    }
    me._routePres = (/** @type {any} */ pres) => {
      const chat = tinode.cacheGetTopic(pres.src)
      const wasBanned = chat && ['acs', 'upd'].includes(pres.what) && !chat._new && !chat.acs.isJoiner('given')
      const isTaken = chat && pres.what === 'gone' && openChat() === chat.name && !givenUp.has(chat)
      const isMet = chat?._new && !pres.tgt && ['acs', 'msg', 'upd'].includes(pres.what)
      if (pres.what === 'gone') asked.delete(pres.src)
      _routePres.call(me, pres)
      if (isTaken) sayEnded(chat) // the app has closed it
      if (wasBanned && chat.acs.isJoiner()) resume(chat)
      // If who lifts a ban may not write, only the row has the new rights (protocol.md 4.4).
      if (isMet || (wasBanned && pres.what === 'upd')) void meet(me, chat)
      // It may be all that comes when a reader of a channel is made a member.
      if (!chat && pres.what === 'upd') void askAbout(me, pres.src)
    }
    me._processMetaSubs = (/** @type {{ topic?: string, deleted?: Date }[]} */ rows) => {
      // While `me` is not attached, the server answers with the user's own row. The SDK would fail on it, and wait for 30 s.
      if (rows.some(({ topic }) => topic === undefined)) return
      const valid = []
      for (const row of rows) {
        const chat = row.deleted && tinode.cacheGetTopic(row.topic)
        // Rights of which only the news has come would keep it in the list, also if the user is not let in again.
        if (chat?._new && chat.isGroupType() && !chat.isSubscribed()) chat.setAccessMode(null)
        // It is being joined, or has been since the list was made.
        if (chat && (chat.isSubscribed() || (isWanted(chat) && openChat() === chat.name))) continue
        if (chat) close(chat)
        if (chat) asked.delete(chat.name)
        valid.push(row)
      }
      listed = tinode.getServerInfo()
      _processMetaSubs.call(me, valid)
      follow()
      // After a new connection the app opens no chat until it hears of the list. The SDK does not tell it of an empty one.
      if (valid.length === 0) me.onSubsUpdated?.([], 0)
    }
  }

  // The page marks each address that it shows. A link or a click makes one without a mark, "Back" and "Forward" do not.
  let shown = openChat()
  const askedChat = () => (asked.has(shown) ? shown : undefined)
  const mark = () => {
    history.replaceState({}, '')
    sessionStorage.setItem(askedItem, askedChat() ?? '')
    sessionStorage.setItem(askerItem, flotilla.app?.tinode.getCurrentUserID() ?? '')
  }
  mark()
  window.addEventListener('popstate', ({ state }) => {
    if (state === null && openChat() !== shown) asked.add(askedFor())
    if (listed || openChat()) shown = openChat() // the app clears the address while it starts
    mark()
  })

  /** The device also keeps a chat that was chosen and has not begun. It has no rights. @param {any} chat */
  const hasBegun = (chat) => !chat._new && Number.isInteger(chat.acs.want)
  /** @param {any} chat */
  const isBlocked = (chat) => hasBegun(chat) && !chat.acs.isJoiner('want')
  /** It was written before the page was loaded. @param {any} chat */
  const hasFirstMessage = (chat) => !chat._new && !hasBegun(chat) && chat.messageCount() > 0
  /** The server has refused a chat that the user has left or blocked. @param {any} chat @param {Error} error */
  const stayOut = (chat, error) => {
    error.message = isBlocked(chat) ? say('You have blocked this chat.') : ended()
    if (openChat() !== chat.name) return
    location.replace('#/')
    flotilla.app.handleError(error.message, 'warn')
  }

  /** @type {WeakSet<object>} */
  const watched = new WeakSet()
  /** @param {string} name @param {object} [get] @param {object} [set] */
  Tinode.prototype.subscribe = async function (name, get, set) {
    const [me, chat] = [this.getMeTopic(), this.cacheGetTopic(name)]
    if (!watched.has(me)) watch(this, me)
    watched.add(me)
    if (Tinode.isNewGroupTopicName(name) || !chat?.isCommType()) return subscribe.call(this, name, get, set)
    // The server would say 401 or 409. After such a refusal the app drops a message that somebody has just written.
    if (this.isConnected() && !this.isAuthenticated()) throw notYet()
    // The app does not wait for the list of chats.
    if (listed !== this.getServerInfo()) {
      await askAbout(me, name)
      if (this.cacheGetTopic(name) !== chat) throw new Error(ended())
      if (!me.isSubscribed()) throw notYet()
    }
    const attachOnly = !(asked.has(name) || hasFirstMessage(chat)) || isBlocked(chat)
    try {
      const answer = await subscribe.call(this, name, get, attachOnly ? { attachOnly } : set)
      // Late news of an earlier end have taken it from the list.
      if (this.cacheGetTopic(name) !== chat) void askAbout(me, name)
      asked.delete(name)
      mark()
      if (name === linked) linked = undefined
      if (name === openChat() && flotilla.app.state.errorText === ended()) flotilla.app.handleError()
      return answer
    } catch (/** @type {any} */ error) {
      if (attachOnly && error.code === 403 && !chat.acs.isJoiner('want')) stayOut(chat, error)
      throw error
    }
  }
  Object.assign(flotilla, { askedChat, dropLink, hasJustCome })
})()
