// @ts-check
// Files on their way. The web app publishes whatever waits as soon as a chat is connected again, also a message whose
// file is still being uploaded: then others get an empty attachment or a blurred picture. It gives up an upload when
// the node dies that takes it, and keeps a message to itself if another chat is open when its file has arrived.
// This script stands between the app and its SDK. It lets a message go when its file is there, and then at once.
;(() => {
  'use strict'
  /**
   * @typedef {{ isBusy?: boolean, upload: (...args: any[]) => Promise<string>, cancel: () => void }} Uploader
   * @typedef {{ ent?: { data?: { _processing?: boolean } }[] }} Content
   * @typedef {{ seq: number, ts: Date, head?: { webrtc?: string, replace?: string }, content?: Content,
   *   _uploader?: Uploader, _failed?: boolean, _sending?: boolean, _refused?: boolean, _cancelled?: boolean,
   *   _key?: object }} Message
   */
  const { flotilla, tinode: sdk } = /** @type {any} */ (window)
  const { Tinode } = sdk
  const { getLargeFileHelper, getTopic } = Tinode.prototype

  /** How long an upload is tried again after its connection broke, and the longest pause between two attempts, ms. */
  const giveUpMs = 600_000
  const longestPauseMs = 8_000
  /** How often is looked for messages that wait, ms. */
  const everyMs = 3_000
  /** An edit that has waited longer is given up: it could undo a later one. Ms. */
  const editMs = 3_600_000
  /** Until a message is stored, it has a number of this device's, from this one on. */
  const firstWaiting = 0xfffffff
  /** The newest messages that a chat loads if it is connected only to publish. */
  const page = 24

  // The app notes at each message what uploads its files. That is busy until the message goes.
  /** Uploads that have not ended. */
  let underWay = 0
  /** Contents whose files could not be uploaded. @type {WeakSet<Content>} */
  const failed = new WeakSet()

  /** @param {number} ms */
  const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

  /** The SDK marks a file until its upload has ended. @param {Message} message */
  const lacksFile = ({ content }) =>
    content?.ent?.some?.(({ data }) => data?._processing === true) === true

  /**
   * True if another node may take it: the connection broke, which the SDK reports by an event that is no error; or the
   * node is stopping.
   * @param {any} error
   */
  const mayPass = (error) => !('message' in error) || [502, 503, 504].includes(error.code)

  Tinode.prototype.getLargeFileHelper = function () {
    /** @type {Uploader} */
    const uploader = getLargeFileHelper.call(this)
    const { upload, cancel } = uploader
    let isCancelled = false
    uploader.cancel = () => {
      isCancelled = true
      cancel.call(uploader)
    }
    uploader.upload = async (...args) => {
      const until = Date.now() + giveUpMs
      underWay++
      uploader.isBusy = true
      try {
        for (let wait = 250; ; wait = Math.min(2 * wait, longestPauseMs)) {
          try {
            return await upload.apply(uploader, args)
          } catch (error) {
            if (isCancelled || !mayPass(error)) throw error
            if (Date.now() + wait > until)
              throw new Error(flotilla.say('The file could not be sent. Send it again.'))
          }
          await pause(wait)
          if (isCancelled) throw new Error('upload cancelled by user')
        }
      } catch (error) {
        uploader.isBusy = false
        throw error
      } finally {
        underWay--
      }
    }
    return uploader
  }

  /** The SDK of this page. `flotilla.app` is there only after a login. @type {any} */
  let client
  /** A tab that opens loads what waits on the device. So each tells the others which message it has given up, by its key. */
  const tabs = new BroadcastChannel('taken-back')
  /** The device keeps one message of a chat under each number. So tabs also tell each other which they have taken. */
  let firstFree = firstWaiting
  tabs.onmessage = ({ data: { name, key, taken } }) => {
    if (taken) return void (firstFree = Math.max(firstFree, taken + 1))
    const topic = client?.cacheGetTopic(name)
    const isIt = (/** @type {Message} */ it) => JSON.stringify(it._key) === key
    const message = topic?._messages.buffer.find(isIt)
    if (!message || message.seq < firstWaiting) return
    // Before a login the SDK cancels nothing: it does not know whose messages it has.
    message._cancelled = true
    topic._messages.filter((/** @type {Message} */ it) => it !== message)
    topic.onData?.()
  }

  /** @param {any} topic */
  const tellOtherTabs = (topic) => {
    const { cancelSend, flushMessage, swapMessageId } = topic
    topic._getQueuedSeqId = () => {
      const taken = Math.max(topic._queuedSeqId, firstFree)
      topic._queuedSeqId = taken + 1
      tabs.postMessage({ taken })
      return taken
    }
    /** @param {Message} [message] */
    const tell = (message) => {
      if (message?._key && message.seq >= firstWaiting)
        tabs.postMessage({ name: topic.name, key: JSON.stringify(message._key) })
    }
    /** @param {number} seq */
    topic.cancelSend = (seq) => {
      const message = topic.findMessage(seq)
      // The app would only hide one that is under way, and it would go again and again.
      if (message) message._sending = false
      const isCancelled = cancelSend.call(topic, seq)
      if (isCancelled) tell(message)
      return isCancelled
    }
    /** It is stored. If it was taken back too late, it shows again. @param {Message} message @param {number} seq */
    topic.swapMessageId = (message, seq) => {
      const hasIt = (/** @type {any} */ it) => it._deleted && it.seq <= seq && seq < (it.hi || it.seq + 1)
      if (topic._messages.buffer.some(hasIt)) {
        // An earlier answer was lost, and somebody has deleted the message since. Without its head it edits nothing.
        if (message.seq >= firstWaiting) topic.flushMessage(message.seq)
        return void Object.assign(message, { seq, head: undefined })
      }
      if (message._cancelled) topic._messages.put(Object.assign(message, { _cancelled: false }))
      swapMessageId.call(topic, message, seq)
    }
    /** At "Retry" the app makes a new message in its place. @param {number} seq */
    topic.flushMessage = (seq) => {
      tell(topic.findMessage(seq))
      return flushMessage.call(topic, seq)
    }
  }

  /** @param {any} topic */
  const watch = (topic) => {
    const { publishDraft, publishMessage, queuedMessages, subscribe, leave: detach } = topic
    const isOpen = () => location.hash.includes(topic.name)
    const isReady = () => topic._tinode.isAuthenticated() && (topic.isSubscribed() || !isOpen())

    // What the app asks for when somebody opens a chat. It asks for nothing if the chat is connected already.
    const all = () => {
      const query = topic.startMetaQuery().withLaterDesc().withLaterSub().withAux()
      return query.withLaterData(page).withLaterDel().build()
    }
    // To send what is written in a chat that is not attached, the app attaches it without a question. It never asked for what it had missed.
    // A chat that only begins has missed nothing.
    const missed = () => (topic.isCommType() && !topic._new ? all() : undefined)
    // The SDK has forgotten a chat that the user is out of. A file that was on its way would join it again.
    const isOver = () => topic._tinode.cacheGetTopic(topic.name) !== topic
    topic.subscribe = (get = missed(), /** @type {object} */ set) =>
      isOver()
        ? Promise.reject(new Error(flotilla.say('You are no longer in this chat.')))
        : subscribe.call(topic, get, set)
    // The SDK drops an answer that comes after 30 s. It took the chat for attached from then on, and nothing came or went there.
    topic.leave = (/** @type {boolean} */ forGood) =>
      detach.call(topic, forGood).catch((/** @type {{ code?: number }} */ error) => {
        if (error.code === 504 && !forGood) topic._resetSub()
        throw error
      })
    const leave = async () => {
      if (isOpen()) return
      await topic.leave(false)
      if (isOpen()) await topic.subscribe(all()) // somebody was quick
    }

    /** @param {Message} message @param {Promise<unknown>} [files] */
    topic.publishDraft = (message, files) => {
      // It also fails if there is no connection. Then a message without files goes later.
      files?.catch(() => message._uploader && message.content && failed.add(message.content))
      return publishDraft.call(topic, message, files)
    }

    /** @param {Message} message */
    topic.publishMessage = async (message) => {
      const { content, _uploader: uploader } = message
      if (content && failed.has(content))
        throw new Error(flotilla.say('The file did not arrive. Send it again.'))
      if (uploader === undefined) return publishMessage.call(topic, message)
      // The upload may have found another node before the app did.
      const until = Date.now() + giveUpMs
      while (!isReady() && Date.now() < until) await pause(50)
      // The app leaves a chat when another is opened.
      const isAway = !topic.isSubscribed() && !isOpen()
      try {
        if (isAway) await topic.subscribe(all())
      } finally {
        uploader.isBusy = false // if that fails, it waits like any other message
      }
      const sent = publishMessage.call(topic, message)
      if (isAway) sent.finally(leave).catch(() => {})
      return sent
    }

    /** The messages that wait, without edits that are too old: those go. */
    const stillWaiting = () => {
      /** @type {Message[]} */
      const waiting = []
      queuedMessages.call(topic, (/** @type {Message} */ message) => {
        const { head, ts, seq, _refused } = message
        const isOld = head?.replace && Date.now() - ts.getTime() > editMs
        if (!isOld) waiting.push(message)
        else if (topic.cancelSend(seq) && !_refused)
          flotilla.app?.handleError(flotilla.say('An edit was not sent. Make it again.'), 'err')
      })
      return waiting
    }

    // The app sends what waits when somebody opens the chat. Who closes it in a tunnel does not know that.
    topic.sendWaiting = async () => {
      const waiting = stillWaiting().filter((message) => {
        const { _failed, _sending, _refused, _uploader, head } = message
        const isLate = head?.webrtc || _uploader?.isBusy || lacksFile(message) // a call, or a file
        return _failed && !_sending && !_refused && !isLate
      })
      if (waiting.length === 0 || (isOpen() && !topic.isSubscribed())) return
      const isAway = !topic.isSubscribed()
      try {
        if (isAway) await topic.subscribe(all())
      } catch (/** @type {any} */ error) {
        for (const message of waiting) flotilla.noteRefusal(topic._tinode, message, error)
        throw error
      }
      await Promise.all(waiting.map((message) => topic.publishMessage(message)))
      if (isAway) await leave()
    }

    /** What the app sends again. @param {(message: Message) => void} callback */
    topic.queuedMessages = (callback) => {
      let lost = 0
      for (const message of stillWaiting()) {
        if (message._uploader?.isBusy || message._refused) continue // goes by itself, or never
        if (!lacksFile(message)) callback(message)
        // The page that had the file was closed.
        else if (topic.cancelSend(message.seq)) lost++
      }
      if (lost > 0)
        flotilla.app?.handleError(
          flotilla.say('The page was closed before a file was sent. Send it again.'),
          'err',
        )
    }
  }

  /** @type {WeakSet<object>} */
  const watched = new WeakSet()
  /** @param {string} name */
  Tinode.prototype.getTopic = function (name) {
    client = this
    const topic = getTopic.call(this, name)
    if (topic && !watched.has(topic)) {
      watched.add(topic)
      watch(topic)
      tellOtherTabs(topic)
    }
    return topic
  }

  let isSending = false
  const sendWaiting = async () => {
    const { tinode } = flotilla.app ?? {}
    if (isSending || !tinode?.isAuthenticated() || !tinode.getMeTopic().isSubscribed()) return
    isSending = true
    try {
      /** @type {string[]} */
      const names = []
      tinode.getMeTopic().contacts((/** @type {any} */ { name }) => void names.push(name))
      for (const name of names)
        await tinode
          .getTopic(name)
          .sendWaiting()
          .catch((/** @type {unknown} */ error) => console.warn('a message waits on:', error))
    } finally {
      isSending = false
    }
  }
  setInterval(sendWaiting, everyMs)

  window.addEventListener('beforeunload', (event) => {
    if (underWay > 0) event.preventDefault() // the browser asks whether to leave
  })
})()
