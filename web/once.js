// @ts-check
// Each message once. If the answer to a message is lost, nobody knows whether it was stored, and the app sends it again
// when the connection is back: others saw it twice. So it gets an idempotency key before it goes, and keeps that, also
// on the device, until the server has said that it is stored. What the server refuses for the moment goes again by itself.
;(() => {
  'use strict'
  /**
   * @typedef {{ producer: string, n: number }} Key
   * @typedef {{ topic: string, seq?: number, _key?: Key, head?: { webrtc?: string }, _cancelled?: boolean,
   *   _refused?: boolean }} Message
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
    return last === undefined ? newProducer() : { producer: last.producer, n: last.n + 1 }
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

  /** Keys under which something was sent already. @type {WeakSet<Key>} */
  const attempted = new WeakSet()
  /**
   * By topic, what has no answer yet, the earliest first. `isHeld`: it waits to be sent again, so later ones wait for it.
   * @typedef {{ isHeld: boolean, end: Promise<unknown> }} Attempt @type {Map<string, Attempt[]>}
   */
  const open = new Map()

  /** Messages between two attempts. People can take them back. @type {WeakSet<Message>} */
  const held = new WeakSet()

  /** So would a key that is of no use. Who has just left the chat gets 409, too, and that passes. @param {number} code @param {string} reason */
  const isKeyRefused = (code, reason) =>
    code === 409 && !reason.startsWith(flotilla.explain({ text: 'must attach first' }))

  /**
   * Says why a message was refused. It stays in its chat, and goes again only if its author says so, also on a later page.
   * @param {any} tinode @param {Message} message @param {Error & { code?: number }} error
   */
  const noteRefusal = (tinode, message, { code = 0, message: reason }) => {
    const isRefused = refusing.includes(code) || isKeyRefused(code, reason)
    // A call says itself what has failed.
    if (!isRefused || message._cancelled || message.head?.webrtc) return
    message._refused = true
    if (message.seq !== undefined) tinode._db.addMessage(message)
    flotilla.app?.handleError(flotilla.say('Not sent: {reason}', { reason }), 'err')
  }

  /** @param {any} tinode @param {Message} message @param {any[]} args @param {Attempt} attempt @param {Attempt[]} earlier */
  const sendOnce = async (tinode, message, args, attempt, earlier) => {
    const inTurn = () => Promise.allSettled(earlier.map(({ end }) => end))
    if (earlier.some(({ isHeld }) => isHeld)) await inTurn()
    let isRenewed = false
    for (let pauseMs = firstPauseMs; ; pauseMs = Math.min(2 * pauseMs, longestPauseMs)) {
      const key = /** @type {Key} */ (message._key)
      const isFirst = !attempted.has(key)
      attempted.add(key)
      try {
        const answer = await publishMessage.call(tinode, message, ...args)
        stored.set(message.topic, key)
        return answer
      } catch (/** @type {any} */ error) {
        // The clock was wrong when the key was made, or the server has forgotten its producer: nothing is stored.
        const isVoid = isFirst && !isRenewed && [400, 409].includes(error.code)
        // The app sends it again when its chat is connected again. A call that begins later would surprise people.
        const isOver = () =>
          message._cancelled ||
          !tinode.isAuthenticated() ||
          !tinode.getTopic(message.topic)?.isSubscribed()
        const isPassing = passing.includes(error.code) && !message.head?.webrtc
        if (!isVoid) noteRefusal(tinode, message, error)
        if (!isVoid && (!isPassing || isOver())) throw error
        if (isVoid) {
          message._key = newProducer()
          isRenewed = true
          continue
        }
        attempt.isHeld = true
        held.add(message)
        // The SDK waits for 30 s, and some lines take longer. What comes late answers the next attempt: it has the same id.
        if (error.code !== 504) await new Promise((resolve) => setTimeout(resolve, pauseMs))
        await inTurn()
        held.delete(message)
        if (isOver()) throw error
      }
    }
  }

  /** @param {Message} message */
  const isHeld = (message) => held.has(message)

  /** @param {Message} message @param {any[]} args */
  Tinode.prototype.publishMessage = function (message, ...args) {
    if (message._key === undefined) return publishMessage.call(this, message, ...args)
    const earlier = open.get(message.topic) ?? []
    /** @type {Attempt} */
    const attempt = { isHeld: false, end: Promise.resolve() }
    const end = sendOnce(this, message, args, attempt, earlier).finally(() => {
      const others = open.get(message.topic)?.filter((it) => it !== attempt) ?? []
      if (others.length > 0) open.set(message.topic, others)
      else open.delete(message.topic)
    })
    open.set(message.topic, [...earlier, Object.assign(attempt, { end })])
    return end
  }

  /**
   * What goes at "Retry". The first attempt may be stored unless it was refused, so its key stays. That is a copy, which counts as
   * not attempted: if the server has no use for it, it is replaced.
   * @param {any} chat @param {Message & { content: unknown }} message
   */
  const sameAgain = (chat, { content, head, _key, _refused }) => {
    const message = chat.createMessage(content, false)
    if (head?.webrtc) return message // it must not ring
    message.head = head
    if (_key !== undefined && !_refused) message._key = { ..._key }
    return message
  }

  Object.assign(flotilla, { serverNow, isHeld, newProducer, noteRefusal, sameAgain })
})()
