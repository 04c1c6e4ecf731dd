// @ts-check
// Only the open chat is attached, and only it speaks to the view. The app counted on answers that come before the next click. A
// late one led back to the chat that had asked, or cut off the one that was open again. And on a phone, "Back" left the chat
// attached to a view that nobody saw, which marked all new messages as read.
;(() => {
  'use strict'
  const { flotilla } = /** @type {any} */ (window)
  const { chatIn, openChat } = flotilla

  /** What the view sets when it shows a chat. */
  const listeners = [
    'onData',
    'onAllMessagesReceived',
    'onInfo',
    'onMetaDesc',
    'onSubsUpdated',
    'onPres',
    'onAuxUpdated',
  ]
  /** @param {any} chat */
  const silence = (chat) => {
    for (const name of listeners) chat[name] = undefined
  }

  /** @param {any} chat one that is not open */
  const detach = async (chat) => {
    silence(chat)
    if (!chat.isSubscribed()) return
    // A connection that breaks meanwhile detaches it, too.
    await Promise.allSettled([chat.leave(false)])
    // The panel "Info" puts listeners back when it closes.
    if (openChat() !== chat.name) silence(chat)
    else if (flotilla.chat?.state.topic === chat.name) flotilla.chat.subscribe(chat)
  }

  /**
   * The view asks for messages with `{sub}` if it may read, or when it learns that of an attached chat. It asked for none if the
   * list of chats came in between. @param {any} chat @param {{ data?: object }} [get]
   */
  const askForMessages = (chat, get) => {
    if (get?.data || !chat.isSubscribed() || !flotilla.chat?.state.isReader) return
    void chat.getMeta(chat.startMetaQuery().withLaterData(24).withLaterDel().build())
  }

  /** For the view, which hears the answer only if the chat is still open. @param {any} chat @param {object} [get] @param {object} [set] */
  const attach = (chat, get, set) => {
    const { name } = chat // a new group gets another one
    const answer = chat.subscribe(get, set)
    return new Promise((tell) => {
      const end = () => {
        if (openChat() !== name) return detach(chat)
        askForMessages(chat, get)
        tell(answer)
      }
      answer.then(end, end)
    })
  }

  /**
   * The view as it is at "Send". The app first reads or scales a file, and then sent it to whichever chat was open, as a reply to
   * whatever was quoted there.
   * @param {any} view
   */
  const atSend = (view) => {
    const { props, state } = view
    const chat = props.tinode.getTopic(state.topic)
    /** The app attaches the chat for it. @param {any[]} args */
    const sendMessage = async (...args) => {
      await flotilla.app.sendMessageToTopic(chat, ...args)
      if (openChat() !== chat.name) await detach(chat)
    }
    if (state.reply) view.handleCancelReply()
    return Object.assign(Object.create(view), {
      state,
      props: { ...props, sendMessage },
      sendMessage: Object.getPrototypeOf(view).sendMessage, // the view's own is bound to it
      handleCancelReply: () => {},
    })
  }

  window.addEventListener('hashchange', ({ oldURL }) => {
    const chat = flotilla.app?.tinode.cacheGetTopic(chatIn(oldURL))
    if (chat && chat.name !== openChat()) void detach(chat)
  })
  Object.assign(flotilla, { attach, atSend })
})()
