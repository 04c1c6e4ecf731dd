// @ts-check
// What is deleted goes from the whole page and from the device. The SDK removes it only from a chat that is open, and the app
// goes on showing it in the list of chats.
;(() => {
  'use strict'
  const { flotilla, tinode: sdk } = /** @type {any} */ (window)
  const { Tinode } = sdk
  const { getMeTopic } = Tinode.prototype

  /** Messages that wait to be sent have numbers from here on. */
  const firstWaiting = 0xfffffff

  /** Messages have gone from a chat: all that showed them is drawn again. @param {any} chat */
  const showRemoval = (chat) => {
    chat.onData?.()
    chat._tinode.getMeTopic().onContactUpdate?.('read', chat) // its row in the list
    flotilla.unspeak(chat)
    flotilla.searchAgain(chat.name)
  }

  /** The number of the last deletion up to which a chat has missed none. @param {any} chat */
  const lastKnown = (chat) => Math.max(chat.clear || 0, chat._maxDel || 0)

  /**
   * A closed chat hears of a deletion. Its `_maxDel` stays, so it asks for those that it may have missed when it is opened.
   * @param {any} chat @param {{ clear: number, delseq?: { low: number, hi?: number }[] }} notice
   */
  const remove = (chat, { clear, delseq = [] }) => {
    for (const { low, hi } of delseq) chat.flushMessageRange(low, hi || low + 1)
    if (clear === lastKnown(chat) + 1) chat.clear = clear
    chat._tinode._db.updTopic(chat)
    showRemoval(chat)
  }

  /** Only who opens a chat is told what was deleted meanwhile. So all its messages go, and come again then. @param {any} chat */
  const removeAll = (chat) => {
    chat.flushMessageRange(1, firstWaiting)
    chat._minSeq = chat._maxSeq = 0
    showRemoval(chat)
  }

  /** @param {any} tinode @param {any} me */
  const watch = (tinode, me) => {
    const { _routePres, _processMetaSubs } = me
    me._routePres = (/** @type {any} */ pres) => {
      const chat = pres.what === 'del' && tinode.cacheGetTopic(pres.src)
      if (chat) remove(chat, pres)
      _routePres.call(me, pres)
    }
    me._processMetaSubs = (/** @type {{ topic: string, clear?: number }[]} */ rows) => {
      for (const { topic, clear = 0 } of rows) {
        const chat = tinode.cacheGetTopic(topic)
        const isClosed = chat?._maxSeq > 0 && !chat.isSubscribed() && flotilla.openChat() !== topic
        if (!chat || clear <= lastKnown(chat)) continue
        if (isClosed) removeAll(chat)
        else flotilla.searchAgain(topic)
      }
      _processMetaSubs.call(me, rows)
    }
  }

  /** @type {WeakSet<object>} */
  const watched = new WeakSet()
  Tinode.prototype.getMeTopic = function () {
    const me = getMeTopic.call(this)
    if (!watched.has(me)) watch(this, me)
    watched.add(me)
    return me
  }
  Object.assign(flotilla, { showRemoval })
})()
