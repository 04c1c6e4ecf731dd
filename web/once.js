// @ts-check
// Each message once. If the answer to a message is lost, nobody knows whether it was stored, and the app sends it again
// when the connection is back: others saw it twice. So it gets an idempotency key before it goes, and keeps that, also
// on the device, until the server has said that it is stored. What the server refuses for the moment goes again by itself.
;(() => {
  'use strict'
  /**
   * @typedef {{ producer: string, n: number }} Key
   * @typedef {{ topic: string, seq?: number, _key?: Key, head?: { webrtc?: string }, _cancelled?: boolean,
   *   _tried?: boolean, _refused?: boolean }} Message
   */
  const { flotilla, tinode: sdk } = /** @type {any} */ (window)
  const { Tinode } = sdk
  const { createMessage, hello, publishMessage } = Tinode.prototype

  /** Ids of producers begin with the time since then, ms since 1970 (docs/protocol-extensions.md). */
  const epochMs = Date.UTC(2025, 0)
  /** The server refuses it for the moment, or nobody knows whether it is stored (docs/errors.md). */
  const passing = [429, 503, 504, 507]
  /** It would be refused again. */
  const refusing = [400, 403, 404, 405, 413, 422]
  /** Pauses before a message is sent again, each twice the one before, ms. */
  const [firstPauseMs, longestPauseMs] = [250, 8_000]

  /** How far the server's clock is ahead of this device's, ms. Clocks of phones may be wrong. */
  let aheadMs = 0
  const serverNow = () => Date.now() + aheadMs
  /**
   * By topic, the last key whose message is stored. The next message goes on from there, but only one: so no key ever
   * waits for a message that was taken back. @type {Map<string, Key>}
   */
  const stored = new Map()

  /** Keys that this page has made. It also sends those of other tabs, which go on from there themselves. @type {WeakSet<Key>} */
  const own = new WeakSet()

  /** @returns {Key} */
  const newProducer = () => {
    const [random = 0] = crypto.getRandomValues(new Uint32Array(1))
    const time = BigInt(Math.floor(serverNow() - epochMs))
    return { producer: ((time << 22n) | BigInt(random >>> 10)).toString(36), n: 1 }
  }

  /** @param {string} topic */
  const nextKey = (topic) => {
    const last = stored.get(topic)
    stored.delete(topic)
    const key = last === undefined ? newProducer() : { producer: last.producer, n: last.n + 1 }
    own.add(key)
    return key
  }

  /** @param {any[]} args */
  Tinode.prototype.hello = function (...args) {
    this.onCtrlMessage ??= (/** @type {{ ts?: Date }} */ { ts }) => {
      if (ts !== undefined) aheadMs = ts.getTime() - Date.now()
    }
    return hello.apply(this, args)
  }

  /** @param {string} topic @param {any[]} args */
  Tinode.prototype.createMessage = function (topic, ...args) {
    return Object.assign(createMessage.call(this, topic, ...args), { _key: nextKey(topic) })
  }

  /**
   * By topic, the end of the latest message, until it has come. Each message waits for the one before it: a node may refuse one for
   * the moment and take the next. @type {Map<string, Promise<unknown>>}
   */
  const latest = new Map()

  /** So a later page knows what has become of a message. @param {any} tinode @param {Message} message */
  const keep = (tinode, message) => {
    if (message.seq !== undefined && !message._cancelled) tinode._db.addMessage(message)
  }

  /** So would a key that is of no use. Who has just left the chat gets 409, too, and that passes. @param {number} code @param {string} reason */
  const isKeyRefused = (code, reason) =>
    code === 409 && !reason.startsWith(flotilla.explain({ text: 'must attach first' }))

  /**
   * Says why a message was refused. It stays in its chat, and goes again only if its author says so, also on a later page.
   * @param {any} tinode @param {Message} message @param {Error & { code?: number }} error
   */
  const noteRefusal = (tinode, message, { code = 0, message: reason }) => {
    // A call never goes again, whatever it has met. The app removes it.
    const isCall = message.head?.webrtc !== undefined
    const isRefused = isCall ? tinode.isAuthenticated() : refusing.includes(code) || isKeyRefused(code, reason)
    if (!isRefused || message._cancelled) return
    if (!isCall) keep(tinode, Object.assign(message, { _refused: true }))
    flotilla.app?.handleError(flotilla.say('Not sent: {reason}', { reason }), 'err')
  }

  /** @param {any} tinode @param {Message} message @param {any[]} args @param {Promise<unknown> | undefined} before */
  const sendOnce = async (tinode, message, args, before) => {
    // The app sends it again when its chat is connected again.
    const isOver = () =>
      message._cancelled ||
      !tinode.isAuthenticated() ||
      !tinode.getTopic(message.topic)?.isSubscribed()
    if (before) {
      await Promise.allSettled([before])
      if (isOver()) throw new Error('it was taken back, or its chat is not connected')
    }
    let isRenewed = false
    for (let pauseMs = firstPauseMs; ; pauseMs = Math.min(2 * pauseMs, longestPauseMs)) {
      const key = /** @type {Key} */ (message._key)
      const isFirst = !message._tried
      message._tried = true
      if (isFirst) keep(tinode, message)
      try {
        const answer = await publishMessage.call(tinode, message, ...args)
        if (own.has(key)) stored.set(message.topic, key)
        return answer
      } catch (/** @type {any} */ error) {
        // The clock was wrong when the key was made, or the server has forgotten its producer: nothing is stored.
        const isVoid = isFirst && !isRenewed && !message._cancelled && [400, 409].includes(error.code)
        // A call that begins later would surprise people.
        const isPassing = passing.includes(error.code) && !message.head?.webrtc
        if (!isVoid) noteRefusal(tinode, message, error)
        if (!isVoid && !isPassing) throw error
        if (isVoid) {
          Object.assign(message, { _key: newProducer(), _tried: false })
          isRenewed = true
          continue
        }
        // The SDK waits for 30 s, and some lines take longer. What comes late answers the next attempt: it has the same id.
        if (error.code !== 504 && !isOver()) await new Promise((resolve) => setTimeout(resolve, pauseMs))
        if (isOver()) throw error
      }
    }
  }

  /**
   * Of messages that are under way or stored. The app may send one twice at once. The SDK would take both attempts for one, and never
   * end the first: that would hold up all later messages. @type {WeakMap<Message, Promise<unknown>>}
   */
  const ends = new WeakMap()

  /** @param {Message} message @param {any[]} args */
  Tinode.prototype.publishMessage = function (message, ...args) {
    if (message._key === undefined) return publishMessage.call(this, message, ...args)
    if (ends.has(message)) return ends.get(message)
    const { topic, head } = message
    // A call waits for nothing: it would ring when its caller has long given up.
    const end = sendOnce(this, message, args, head?.webrtc ? undefined : latest.get(topic)).finally(() => {
      if (latest.get(topic) === end) latest.delete(topic)
    })
    if (!head?.webrtc) latest.set(topic, end)
    ends.set(message, end)
    end.catch(() => ends.delete(message))
    return end
  }

  /**
   * What goes at "Retry". The first attempt may be stored unless it was refused, so its key stays. It counts as
   * not tried: if the server has no use for it, it is replaced.
   * @param {any} chat @param {Message & { content: unknown }} message
   */
  const sameAgain = (chat, { content, head, _key, _refused }) => {
    const message = chat.createMessage(content, false)
    if (head?.webrtc) return message // it must not ring
    message.head = head
    if (_key !== undefined && !_refused) message._key = _key
    return message
  }

  Object.assign(flotilla, { serverNow, newProducer, noteRefusal, sameAgain })
})()
