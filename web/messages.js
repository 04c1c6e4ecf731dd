// @ts-check
// Messages that the app has not asked for: those with some words, and those around one of them. They come over its
// connection.
;(() => {
  'use strict'
  /**
   * @typedef {{ topic: string, from?: string, seq: number, ts: string, content: any }} Message
   * @typedef {{ id: string, code: number, text: string, params?: any }} Ctrl
   */
  const flotilla = /** @type {any} */ (window).flotilla
  const { say } = flotilla

  // Messages that were found come as all others do, and only the answer behind them says which they are. The app would
  // show them among the last ones of their chat. So messages wait for that answer: half a second at most, usually.
  /** @type {{ id: string, topic: string, end: (ctrl?: Ctrl) => void, held: [Message, string][] } | null} */
  let question = null
  let asked = 0
  /** @type {WeakSet<object>} */
  const heard = new WeakSet()

  /** @param {any} connection */
  const listen = (connection) => {
    if (heard.has(connection)) return
    heard.add(connection)
    const { onMessage, onDisconnect } = connection
    connection.onMessage = (/** @type {string} */ text) => {
      const { data, ctrl } = question !== null && text ? flotilla.inShape(JSON.parse(text)) : {}
      if (data && ['me', data.topic].includes(question?.topic)) question?.held.push([data, text])
      else if (ctrl && ctrl.id === question?.id) question?.end(ctrl)
      else onMessage(text)
    }
    connection.onDisconnect = (/** @type {any[]} */ ...why) => {
      question?.end()
      onDisconnect(...why)
    }
  }

  /** Why there is no result, in words for people. Undefined: there is one. @param {string} topic @param {Ctrl} [ctrl] */
  const problemOf = (topic, ctrl) => {
    if (ctrl === undefined) return say('There is no connection. Press Enter when it is back.')
    const { code, params } = ctrl
    // Nodes of earlier versions take it for a question without words.
    if (code === 501 || (code === 403 && topic === 'me') || (code === 208 && !params?.found))
      return say(
        'The server is being upgraded, and a part of it cannot search yet. Try again later.',
      )
    return code < 300 ? undefined : `${flotilla.explain(ctrl)}.`
  }

  /** The last question. The next one waits for its answer. @type {Promise<unknown>} */
  let last = Promise.resolve()

  /**
   * Asks for messages, and keeps those from the app that `isAsked` says are the answer.
   * @param {{ topic: string, data: object }} get @param {object | undefined} extra
   * @param {(message: Message, params: any) => boolean} isAsked
   * @returns {Promise<{ ctrl: Ctrl | undefined, messages: Message[] }>}
   */
  const ask = (get, extra, isAsked) => {
    const answer = last.then(async () => {
      const connection = flotilla.app.tinode._connection
      listen(connection)
      const id = `search-${++asked}`
      /** @type {[Message, string][]} */
      const held = []
      /** @type {Ctrl | undefined} */
      const ctrl = await new Promise((end) => {
        question = { id, topic: get.topic, end, held }
        try {
          connection.sendText(JSON.stringify({ get: { id, what: 'data', ...get }, extra }))
        } catch {
          end(undefined) // there is no connection
        }
      })
      question = null
      /** @type {Map<string, Message>} */
      const messages = new Map()
      for (const [message, text] of held) {
        const place = `${message.topic} ${message.seq}`
        if (isAsked(message, ctrl?.params) && !messages.has(place)) messages.set(place, message)
        else connection.onMessage(text) // the app has asked for it, or somebody has just written it
      }
      if (ctrl?.code === 403) flotilla.needAttached(get.topic)
      return { ctrl, messages: [...messages.values()] }
    })
    last = answer.catch(() => {})
    return answer
  }

  /**
   * @param {string} topic `me`: all chats @param {{ search: string, from?: string }} extra words, and who wrote them
   * @param {{ limit: number, before?: number }} data
   * @returns {Promise<{ messages: Message[], params: any }>}
   */
  const findMessages = async (topic, extra, data) => {
    const { ctrl, messages } = await ask({ topic, data }, extra, (message, params) => {
      const found = params?.found ?? []
      return (topic === 'me' ? (found[message.topic] ?? []) : found).includes(message.seq)
    })
    const problem = problemOf(topic, ctrl)
    if (problem !== undefined) throw new Error(problem)
    return { messages, params: ctrl?.params ?? {} }
  }

  /**
   * The newest `limit` messages of a chat in [since, before). The server sends 100 at most.
   * @param {string} topic @param {number} since @param {number} before
   */
  const loadMessages = async (topic, since, before, limit = before - since) => {
    const data = { since, before, limit }
    const isAsked = (/** @type {Message} */ { seq }) => seq >= since && seq < before
    const read = () => ask({ topic, data }, undefined, isAsked)
    const first = await read()
    // What was deleted on its way counts, but does not come. Such a page would pass for the last one.
    const { ctrl, messages } = first.messages.length < first.ctrl?.params?.count ? await read() : first
    if (ctrl === undefined || ctrl.code >= 300) throw new Error(problemOf(topic, ctrl))
    return messages
  }

  /**
   * The number of the first message of a chat in [since, before), or `before` if there is none.
   * @param {string} topic @param {number} since @param {number} before @returns {Promise<number>}
   */
  const firstNumber = async (topic, since, before) => {
    const anyTime = { time: new Date(1) }
    const { ctrl } = await ask({ topic, data: { since, before } }, anyTime, () => false)
    if (ctrl === undefined || ctrl.code >= 300) throw new Error(problemOf(topic, ctrl))
    return ctrl.params?.seq ?? before
  }

  Object.assign(flotilla, { findMessages, firstNumber, loadMessages })
})()
